//! What the baselines share: one thread, a 64 KiB buffer, and one reused output buffer that is flushed when no complete
//! line waits.

use std::io::{self, Read, Write};

/// Hands every line of standard input to `answer`, which appends its reply to the output.
pub(crate) fn answer_lines(answer: impl Fn(&[u8], &mut Vec<u8>) -> io::Result<()>) -> io::Result<()> {
    let mut stdin = io::stdin().lock();
    let mut stdout = io::stdout().lock();
    let mut input = vec![0; 64 << 10];
    let mut output = Vec::with_capacity(64 << 10);
    let mut filled = 0;
    loop {
        if filled == input.len() {
            input.resize(input.len() * 2, 0);
        }
        let count = stdin.read(&mut input[filled..])?;
        if count == 0 {
            return Ok(());
        }
        filled += count;
        let mut done = 0;
        while let Some(length) = memchr::memchr(b'\n', &input[done..filled]) {
            answer(&input[done..done + length], &mut output)?;
            done += length + 1;
        }
        input.copy_within(done..filled, 0);
        filled -= done;
        stdout.write_all(&output)?;
        stdout.flush()?;
        output.clear();
    }
}
