//! Finds the top-level state fields that a condition reads. The analysis is conservative: any use of a node
//! or a state that it does not understand counts as reading everything.

use std::collections::BTreeSet;

use cel::common::ast::{CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators};

/// The kind of value to which an expression evaluates.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A value that contains no node state other than the fields that are already known to be read.
    Plain,
    /// An element of the variable `nodes`, or a list of such elements.
    Nodes,
    /// The state of a node.
    State,
}

#[derive(Default)]
struct Analysis<'e> {
    fields: BTreeSet<String>,
    /// The variables in scope, the innermost last.
    variables: Vec<(&'e str, Kind)>,
}

/// The fields that decide the value of `expression`. `None` if any change of a state may matter, or if it
/// reads the time.
pub(super) fn fields(expression: &IdedExpr) -> Option<BTreeSet<String>> {
    let mut analysis = Analysis { variables: vec![("nodes", Kind::Nodes)], ..Analysis::default() };
    analysis.plain(expression)?;
    Some(analysis.fields)
}

impl<'e> Analysis<'e> {
    fn plain(&mut self, part: &'e IdedExpr) -> Option<Kind> {
        self.kind(part).filter(|kind| *kind == Kind::Plain)
    }

    /// The kind of a value that contains these parts.
    fn combined(&mut self, parts: impl IntoIterator<Item = &'e IdedExpr>) -> Option<Kind> {
        parts.into_iter().try_fold(Kind::Plain, |all, part| match self.kind(part)? {
            Kind::Plain => Some(all),
            Kind::Nodes => Some(Kind::Nodes),
            Kind::State => None,
        })
    }

    fn kind(&mut self, part: &'e IdedExpr) -> Option<Kind> {
        match &part.expr {
            Expr::Literal(_) => Some(Kind::Plain),
            Expr::Ident(name) => {
                self.variables.iter().rfind(|(other, _)| other == name).map(|(_, kind)| *kind)
            }
            Expr::Select(select) => {
                let kind = self.select(&select.operand, &select.field)?;
                Some(if select.test { Kind::Plain } else { kind })
            }
            Expr::Call(call) => self.call(call),
            Expr::List(list) => self.combined(&list.elements),
            Expr::Map(map) => map.entries.iter().try_fold(Kind::Plain, |_, entry| match &entry.expr {
                EntryExpr::MapEntry(entry) => self.plain(&entry.key).and(self.plain(&entry.value)),
                EntryExpr::StructField(_) => None,
            }),
            Expr::Comprehension(each) => self.comprehension(each),
            Expr::Struct(_) | Expr::Unspecified => None,
        }
    }

    fn select(&mut self, operand: &'e IdedExpr, field: &str) -> Option<Kind> {
        match (self.kind(operand)?, field) {
            (Kind::Plain, _) | (Kind::Nodes, "id") => Some(Kind::Plain),
            (Kind::Nodes, "state") => Some(Kind::State),
            (Kind::Nodes, _) => None,
            (Kind::State, _) => {
                self.fields.insert(field.to_owned());
                Some(Kind::Plain)
            }
        }
    }

    fn call(&mut self, call: &'e CallExpr) -> Option<Kind> {
        let mut parts = call.target.as_deref().into_iter().chain(&call.args);
        match (call.func_name.as_str(), &call.args[..]) {
            (operators::INDEX, [operand, index]) => match &index.expr {
                Expr::Literal(LiteralValue::String(field)) => self.select(operand, field.inner()),
                Expr::Literal(LiteralValue::Int(_)) => self.combined([operand]),
                _ => self.plain(operand).and(self.plain(index)),
            },
            // The `filter` and `map` macros expand to these two operators.
            (operators::ADD | operators::CONDITIONAL, _) => self.combined(parts),
            ("size", _) => self.combined(parts).and(Some(Kind::Plain)),
            _ => parts.try_fold(Kind::Plain, |_, part| self.plain(part)),
        }
    }

    fn comprehension(&mut self, each: &'e ComprehensionExpr) -> Option<Kind> {
        let element = self.combined([&each.iter_range])?;
        self.plain(&each.accu_init)?;
        // The second variable could be bound to a node's state.
        if each.iter_var2.is_some() {
            return None;
        }
        let outer = self.variables.len();
        self.variables.extend([(&*each.iter_var, element), (&*each.accu_var, Kind::Plain)]);
        self.plain(&each.loop_cond)?;
        // Only a macro's generated loop step can refer to the accumulator, and that step only extends it.
        self.variables[outer + 1].1 = self.combined([&each.loop_step])?;
        let result = self.kind(&each.result);
        self.variables.truncate(outer);
        result
    }
}

#[cfg(test)]
mod tests {
    use crate::inspection::condition::Condition;

    fn fields(text: &str) -> Option<String> {
        Some(Condition::parse(text).unwrap().fields()?.iter().cloned().collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn the_fields_that_a_condition_names_are_found() {
        for (text, expected) in [
            ("nodes.all(a, nodes.all(b, a.id == b.id || a.state.term != b.state.term))", "term"),
            ("nodes.filter(n, n.state.role == 'leader').all(n, n.state.log.last > 0)", "log role"),
            ("size(nodes.filter(n, has(n.state.vote))) <= nodes[0].state['last-index']", "last-index vote"),
            ("nodes.map(n, n.state.log).all(n, n.all(i, n[i] != 0))", "log"),
            ("nodes.size() > 1", ""),
        ] {
            assert_eq!(fields(text).as_deref(), Some(expected), "{text}");
        }
    }

    #[test]
    fn any_other_use_of_a_state_reads_all_of_it() {
        for text in [
            "time < 1.0 || nodes.all(n, n.state.term > 0)",
            "nodes.all(n, n.state == nodes[0].state)",
            "nodes.all(a, nodes.all(b, a == b))",
            "nodes.all(n, size(n.state) < 9)",
            "nodes.all(n, 'vote' in n.state)",
            "nodes.all(n, n.state.all(key, key != 'x'))",
            "nodes.all(n, ['a'].all(key, n.state[key] > 0))",
            "nodes.all(n, n.all(key, n[key] != 0))",
            "nodes.map(n, n.state).all(s, s.id > 0)",
            "nodes.all(n, {'n': n}.n.state.term > 0)",
            "nodes.all(n, (n.id == 'n1' ? n.state : n.state).term > 0)",
        ] {
            assert_eq!(fields(text), None, "{text}");
        }
    }
}
