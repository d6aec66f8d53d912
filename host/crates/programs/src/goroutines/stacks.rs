//! Finds the parked goroutines in the memory of a Go program, and unwinds their stacks. The memory is untrusted,
//! so every read is checked and every loop is bounded. An unknown layout gives no stacks.

use std::collections::BTreeMap;

use super::symbols::{Frame, Symbols, WORD, word};

/// Offsets in the runtime's `g`: the top of its stack, and the registers that it saves when it stops running.
const STACK_TOP: usize = 8;
const SAVED_SP: usize = 56;
const SAVED_PC: usize = 64;
const SAVED_G: usize = 72;

const MAX_GOROUTINES: usize = 10_000;
const MAX_DEPTH: usize = 48;
const MAX_CALL_SITES: usize = 1024;
const MAX_STACKS: usize = 64;

/// The functions in which a goroutine parks, as prefixes, and what it waits for there. Others, such as sleeps and
/// reads, end without the help of another goroutine.
const WAITS: [(&str, &str); 8] = [
    ("sync.(*Mutex).", "for a lock"),
    ("sync.(*RWMutex).", "for a lock"),
    ("sync.(*WaitGroup).Wait", "for a WaitGroup"),
    ("sync.(*Cond).Wait", "for a condition variable"),
    ("runtime.chanrecv", "to receive from a channel"),
    ("runtime.chansend", "to send to a channel"),
    ("runtime.selectgo", "in a select"),
    ("runtime.block", "in a select"),
];

/// Goroutines that wait at the same place.
pub struct GoroutineStack {
    /// Their number.
    pub count: usize,
    /// A phrase that follows "wait", such as "for a lock".
    pub reason: &'static str,
    /// Each call as `FUNCTION (FILE:LINE)`, innermost first.
    pub frames: Vec<String>,
}

/// The goroutines that wait for another goroutine. The rarest stack comes first, because one goroutine holds a
/// lock and many queue behind it.
pub(super) fn parked(memory: &[u8]) -> Vec<GoroutineStack> {
    let Some(symbols) = Symbols::find(memory) else { return Vec::new() };
    // No symbol names the list of goroutines, but each `g` has a pointer to itself.
    let (words, _) = memory.get(SAVED_G..).unwrap_or_default().as_chunks::<WORD>();
    let is_g = |index: &usize| u64::from_le_bytes(words[*index]) == (index * WORD) as u64;
    let (mut frame_sizes, mut counts) = (BTreeMap::new(), BTreeMap::new());
    for index in (1..words.len()).filter(is_g).take(MAX_GOROUTINES) {
        if let Some(calls) = unwind(memory, index * WORD, &symbols, &mut frame_sizes) {
            *counts.entry(calls).or_insert(0) += 1;
        }
    }
    let describe = |(calls, count): (Vec<usize>, usize)| {
        let frames: Vec<Frame> = calls.into_iter().flat_map(|pc| symbols.frames(pc)).collect();
        frames.first().filter(|frame| frame.function == "runtime.gopark")?;
        let wait_in = |frame: &Frame| WAITS.into_iter().find(|(name, _)| frame.function.starts_with(name));
        let (_, reason) = frames.iter().find_map(wait_in)?;
        let written = frames.iter().filter(|frame| !frame.is_generated());
        Some(GoroutineStack { count, reason, frames: written.map(Frame::to_string).collect() })
    };
    let mut stacks: Vec<_> = counts.into_iter().take(MAX_STACKS).filter_map(describe).collect();
    stacks.sort_by_key(|stack| stack.count);
    stacks
}

/// The program counter of each call on the stack of the goroutine at address `g`.
fn unwind(
    memory: &[u8],
    g: usize,
    symbols: &Symbols<'_>,
    frame_sizes: &mut BTreeMap<usize, Option<usize>>,
) -> Option<Vec<usize>> {
    let top = word(memory, g + STACK_TOP)?;
    let (mut sp, mut pc) = (word(memory, g + SAVED_SP)?, word(memory, g + SAVED_PC)?);
    let mut calls = Vec::new();
    while (1..top).contains(&sp) && calls.len() < MAX_DEPTH && frame_sizes.len() < MAX_CALL_SITES {
        let Some(size) = *frame_sizes.entry(pc).or_insert_with(|| symbols.frame_size(pc)) else { break };
        // A return address is just after its call.
        calls.push(pc.checked_sub(1)?);
        pc = word(memory, sp + size).unwrap_or(0);
        sp += size + WORD;
    }
    Some(calls)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};

    use super::super::symbols::HEADER;
    use super::*;

    #[test]
    fn memory_that_only_resembles_that_of_go_has_no_stacks() {
        assert!(parked(&[]).is_empty() && parked(&HEADER).is_empty());
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        for _ in 0..500 {
            let draw = |index: u64| match random.random_range(0..16) {
                0 => u64::MAX >> random.random_range(0..40),
                1..4 => (8 * index).saturating_sub(SAVED_G as u64),
                _ => 8 * random.random_range(0..128),
            };
            let mut words: Vec<u64> = (0..256).map(draw).collect();
            // A header at address 8, and a module that refers to it.
            (words[1], words[5], words[16], words[17]) = (u64::from_le_bytes(HEADER), 64, 8, 72);
            let memory: Vec<u8> = words.into_iter().flat_map(u64::to_le_bytes).collect();
            assert!(parked(&memory).is_empty());
        }
    }
}
