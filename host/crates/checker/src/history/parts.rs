//! Views of a history that hold only some of its operations, under their original indices. Making one and walking
//! through it takes time in proportion to the part, not to the whole.

use std::sync::OnceLock;

use super::{History, NONE, Op, Process, Value};

impl History {
    /// Calls `visit` with a history for each part, a list of indices in ascending order that splits no invocation from
    /// its completion. `value` maps the operations' values. All other places hold records that are no client's.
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

    /// The indices of this view's operations, if it is the view of a part.
    pub(crate) fn part(&self) -> Option<&[usize]> {
        self.part.as_deref()
    }
}
