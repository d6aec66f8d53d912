//! A sequence of integers in a variable-length encoding (LEB128).

/// A buffer of LEB128-encoded integers.
#[derive(Clone, Debug, Default)]
pub struct Column(pub Vec<u8>);

impl Column {
    /// Appends an integer.
    pub fn push(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }
}

/// Decodes the next integer from the bytes of a [`Column`], and advances `bytes` past it.
pub fn take(bytes: &mut &[u8]) -> u64 {
    let (mut number, mut shift) = (0, 0);
    while let Some((byte, rest)) = bytes.split_first() {
        *bytes = rest;
        number |= u64::from(byte & 0x7f) << shift;
        shift += 7;
        if *byte < 0x80 {
            break;
        }
    }
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read() {
        let numbers = [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX, 7];
        let mut column = Column::default();
        numbers.iter().for_each(|number| column.push(*number));
        let mut rest = &column.0[..];
        assert_eq!(numbers.map(|_| take(&mut rest)), numbers);
        assert!(rest.is_empty());
    }
}
