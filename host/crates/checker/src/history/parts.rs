//! Views that expose a subset of a history's operations under their original indices. Creating and iterating over a
//! view takes time proportional to the subset, not to the whole history.

use std::sync::OnceLock;

use super::{History, NONE, Op, Process, Value};

impl History {
    /// Calls `visit` with a view of each part. A part is an ascending list of indices, and must contain both the
    /// invocation and the completion of each of its operations. `value` transforms the operations' values. In a view,
    /// each record outside the part is replaced by an empty fault-injector record, so all indices stay the same.
    pub(crate) fn for_each_part(
        &self,
        parts: Vec<Vec<usize>>,
        value: impl Fn(&Value) -> Value,
        mut visit: impl FnMut(&History),
    ) {
        let blank = |op: &Op| Op {
            process: Process::Nemesis,
            f: "".into(),
            value: Value::Null,
            error: None,
            exception: None,
            ..*op
        };
        let mut view = History {
            ops: OnceLock::from(self.ops().iter().map(blank).collect::<Vec<Op>>()),
            partner: vec![NONE; self.len()],
            is_untimed: self.is_untimed,
            ..History::default()
        };
        for part in parts {
            for &index in &part {
                let op = &self.ops()[index];
                let (f, error, exception) = (op.f.clone(), op.error.clone(), op.exception.clone());
                view.place(Op { value: value(&op.value), f, error, exception, ..*op }, self.partner[index]);
            }
            view.part = Some(part);
            visit(&view);
            for index in view.part.take().unwrap_or_default() {
                view.place(blank(&self.ops()[index]), NONE);
            }
        }
    }

    fn place(&mut self, op: Op, partner: u32) {
        let index = op.index;
        self.partner[index] = partner;
        self.ops.get_mut().expect("a view has its records side by side")[index] = op;
    }

    /// The indices of the operations in this view. `None` if this history is not a view.
    pub(crate) fn part(&self) -> Option<&[usize]> {
        self.part.as_deref()
    }
}
