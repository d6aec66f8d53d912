//! What a node knows of a bucket: its ID, and the end of its log. With `--data`, a file keeps both across a
//! restart. The operator accepts a loss by deleting that file.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::PathBuf;

/// The ID of a bucket that has gone backwards. No bucket has it, so the loss cannot be forgotten.
pub(super) const LOST: u64 = u64::MAX;

#[derive(Default)]
pub(super) struct Position {
    /// The bucket's ID, or 0 if it is not known.
    pub id: u64,
    /// The highest sequence number that this node has observed.
    pub seen: u64,
    file: Option<File>,
}

impl Position {
    /// Reads the file, if there is one. A file that is unreadable counts as a loss.
    pub fn load(path: Option<&PathBuf>) -> Position {
        let text = match path.map(fs::read_to_string) {
            Some(Ok(text)) if !text.is_empty() => text,
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => String::new(),
            _ => return Position::default(),
        };
        let numbers =
            text.trim().split_once(' ').and_then(|(id, seen)| id.parse().ok().zip(seen.parse().ok()));
        let (id, seen) = numbers.unwrap_or((LOST, 0));
        Position { id, seen, file: None }
    }

    pub fn set_id(&mut self, id: u64, path: Option<&PathBuf>) -> io::Result<()> {
        if self.id == LOST || self.id == id && self.file.is_some() {
            return Ok(());
        }
        self.id = id;
        let Some(path) = path else { return Ok(()) };
        self.file = Some(File::options().write(true).create(true).truncate(false).mode(0o600).open(path)?);
        self.save()
    }

    pub fn advance(&mut self, number: u64) {
        if number > self.seen {
            self.seen = number;
            // A write that fails, or that a power failure undoes, leaves a lower position. That is still true.
            let _ = self.save();
        }
    }

    fn save(&self) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        file.write_all_at(format!("{:020} {:020}\n", self.id, self.seen).as_bytes(), 0)
    }
}
