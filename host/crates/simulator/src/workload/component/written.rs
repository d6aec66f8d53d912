//! Serializes a history entry to pass it to a component.

use glomers_checker::history::{Kind, Op, Process, Value};

use super::types::{self, Entry};

/// The value and error of a history entry as JSON text, from which an [`Entry`] borrows.
pub(super) struct EntryJson {
    value: String,
    error: String,
}

impl EntryJson {
    pub fn of(op: &Op) -> EntryJson {
        let error = op.exception.as_deref().map(Value::from).or_else(|| op.error.as_deref().cloned());
        EntryJson { value: op.value.to_string(), error: error.unwrap_or_default().to_string() }
    }

    pub fn entry<'a>(&'a self, op: &'a Op) -> Entry<'a> {
        Entry {
            index: op.index as u64,
            time_ns: op.time_ns,
            kind: match op.kind {
                Kind::Invoke => types::Kind::Invoke,
                Kind::Ok => types::Kind::Ok,
                Kind::Fail => types::Kind::Fail,
                Kind::Info => types::Kind::Info,
            },
            process: match op.process {
                Process::Client(process) => process,
                Process::Nemesis => u64::MAX,
            },
            f: &op.f,
            value: &self.value,
            error: &self.error,
            is_final: op.is_final,
        }
    }
}
