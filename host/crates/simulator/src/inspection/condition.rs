//! Conditions over the states of all nodes, in the Common Expression Language (<https://cel.dev>). `nodes`
//! lists the running nodes that expose a state, each with its `id` and `state`. `time` is in seconds since
//! the load began.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock, PoisonError, RwLock};
use std::{fmt, thread};

use cel::common::ast::{EntryExpr, Expr, IdedExpr};
use cel::{Context, Env, ExecutionError, Program, Value};
use glomers_protocol::excerpt;
use rustc_hash::FxHashSet;
use serde_json::Value as Json;

use super::reads;

/// The variables that an expression can use.
const VARIABLES: [&str; 2] = ["nodes", "time"];

/// The maximum length of an expression, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// How deep operations may nest. `a + b + c` is two deep; evaluation recurses once per level.
const MAX_DEPTH: usize = 200;

/// The parser recurses once per operator, before the depth is known. This is enough for any expression of
/// [`MAX_BYTES`].
const PARSER_STACK_BYTES: usize = 256 << 20;

/// How much of an expression an error quotes, in characters.
const QUOTED: usize = 400;

/// The maximum number of input hashes that a condition caches.
const MAX_REMEMBERED: usize = 100_000;

/// The standard functions and macros.
static STANDARD: LazyLock<Arc<Env>> = LazyLock::new(|| Arc::new(Env::stdlib()));

/// An expression that is true or false at a moment of a run.
pub struct Condition {
    text: String,
    program: Program,
    fields: Option<BTreeSet<String>>,
    /// The hashes of inputs that satisfy the condition. The runs of a search mostly repeat a few inputs.
    satisfied: RwLock<FxHashSet<blake3::Hash>>,
}

/// A node's state, in the form in which conditions read it.
#[derive(Clone)]
pub struct Seen(Value);

impl Seen {
    /// Converts the JSON state of node `id` to a CEL value.
    pub fn new(id: &str, state: &Json) -> Seen {
        let fields = [("id", Value::from(id)), ("state", value(state))];
        Seen(Value::from(HashMap::from(fields)))
    }
}

/// Converts JSON to a CEL value. Integers become signed where they fit, like plain literals, because CEL has
/// no mixed-type arithmetic and unsigned subtraction cannot go below 0.
fn value(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(is_so) => Value::Bool(*is_so),
        Json::Number(number) => {
            let whole = number.as_i64().map(Value::Int).or_else(|| number.as_u64().map(Value::UInt));
            whole.unwrap_or_else(|| Value::Float(number.as_f64().unwrap_or(f64::NAN)))
        }
        Json::String(text) => Value::from(text.as_str()),
        Json::Array(elements) => Value::from(elements.iter().map(value).collect::<Vec<_>>()),
        Json::Object(members) => {
            let members = members.iter().map(|(key, member)| (key.as_str(), value(member)));
            Value::from(members.collect::<HashMap<_, _>>())
        }
    }
}

impl Condition {
    /// Parses an expression. An error is one line, with the column of the problem if it has one.
    pub fn parse(text: &str) -> Result<Condition, String> {
        if text.len() > MAX_BYTES {
            let (start, length) = (excerpt(text, 40), text.len());
            return Err(format!(
                "`{start}` has {length} bytes, and the limit is {MAX_BYTES}; split it into several"
            ));
        }
        thread::scope(|scope| {
            let parser = thread::Builder::new().stack_size(PARSER_STACK_BYTES);
            let parser = parser.spawn_scoped(scope, || Condition::compile(text));
            let parser = parser.map_err(|error| format!("cannot start the parser: {error}"))?;
            parser
                .join()
                .unwrap_or_else(|_| Err(format!("`{}` is not a valid expression", excerpt(text, QUOTED))))
        })
    }

    fn compile(text: &str) -> Result<Condition, String> {
        let shown = excerpt(text, QUOTED);
        let at = |column: usize, what: &str| format!("column {column} of `{shown}`: {what}");
        let program = STANDARD.compile(text).map_err(|errors| match errors.errors.first() {
            _ if errors.errors.iter().any(|error| error.msg.contains("Recursion limit of")) => {
                format!("`{shown}` is nested too deeply; remove brackets, or split it into several")
            }
            Some(error) => {
                let what = error.msg.trim_start_matches("Syntax error: ");
                let what = what.split(" expecting ").next().unwrap_or_default();
                at(usize::try_from(error.pos.1).unwrap_or_default(), what)
            }
            None => format!("`{shown}` is not a valid expression"),
        })?;
        if let Some((expression, what)) =
            find_error(program.expression(), &mut VARIABLES.map(str::to_owned).to_vec(), 0)
        {
            let (start, _) = program.source_info().offset_for(expression).unwrap_or_default();
            return Err(at(start as usize + 1, &what));
        }
        let fields = reads::fields(program.expression());
        Ok(Condition { text: text.to_owned(), program, fields, satisfied: RwLock::default() })
    }

    /// The top-level state fields that the condition reads, or `None` if any change may affect it.
    pub(crate) fn fields(&self) -> Option<&BTreeSet<String>> {
        self.fields.as_ref()
    }

    /// Calls `evaluate`, unless the condition is known to hold for the input with this hash.
    pub(crate) fn memoized(
        &self,
        input: Option<blake3::Hash>,
        evaluate: impl FnOnce() -> Result<bool, String>,
    ) -> Result<bool, String> {
        let Some(input) = input else { return evaluate() };
        if self.satisfied.read().unwrap_or_else(PoisonError::into_inner).contains(&input) {
            return Ok(true);
        }
        let holds = evaluate()?;
        if holds {
            let mut satisfied = self.satisfied.write().unwrap_or_else(PoisonError::into_inner);
            if satisfied.len() == MAX_REMEMBERED {
                satisfied.clear();
            }
            satisfied.insert(input);
        }
        Ok(holds)
    }

    /// Evaluates the condition. Returns an error message if evaluation fails, for example on a missing field.
    pub fn holds<'s>(&self, nodes: impl Iterator<Item = &'s Seen>, seconds: f64) -> Result<bool, String> {
        let mut context = Context::with_env(Arc::clone(&STANDARD));
        let nodes: Vec<Value> = nodes.map(|Seen(node)| node.clone()).collect();
        context.add_variable_from_value("nodes", nodes);
        context.add_variable_from_value("time", Value::Float(seconds));
        match self.program.execute(&context) {
            Ok(Value::Bool(holds)) => Ok(holds),
            Ok(other) => Err(format!("it evaluates to {:?}, not to true or false", other.type_of())),
            Err(ExecutionError::NoSuchKey(key)) => Err(format!("no state has a field `{key}`")),
            Err(ExecutionError::UnsupportedBinaryOperator(
                _,
                Value::Float(_) | Value::Int(_),
                Value::Float(_) | Value::Int(_),
            )) => Err("it mixes an integer and a floating-point number; write 1.0 for 1, or `double(…)` around a field"
                .to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Condition({self})")
    }
}

/// Finds the first subexpression that uses an unknown name or is nested too deeply, and returns its ID with
/// an error message. `names` are the variables in scope.
fn find_error(part: &IdedExpr, names: &mut Vec<String>, depth: usize) -> Option<(u64, String)> {
    if depth > MAX_DEPTH {
        return Some((
            part.id,
            format!("more than {MAX_DEPTH} operations are chained or nested; split it into several"),
        ));
    }
    let find_error = |part, names: &mut Vec<String>| find_error(part, names, depth + 1);
    match &part.expr {
        Expr::Ident(name) if !names.contains(name) => {
            let known = VARIABLES.join("` and `");
            Some((part.id, format!("unknown variable `{name}`; expected `{known}`")))
        }
        Expr::Call(call) => {
            let name = &call.func_name;
            if !is_function(name, call.target.is_some()) {
                return Some((part.id, format!("unknown function `{name}`")));
            }
            call.target.as_deref().into_iter().chain(&call.args).find_map(|part| find_error(part, names))
        }
        Expr::Select(select) => find_error(&select.operand, names),
        Expr::List(list) => list.elements.iter().find_map(|part| find_error(part, names)),
        Expr::Map(map) => map.entries.iter().find_map(|entry| match &entry.expr {
            EntryExpr::MapEntry(entry) => {
                find_error(&entry.key, names).or_else(|| find_error(&entry.value, names))
            }
            EntryExpr::StructField(field) => find_error(&field.value, names),
        }),
        Expr::Comprehension(each) => {
            let outside = [&each.iter_range, &each.accu_init];
            outside.into_iter().find_map(|part| find_error(part, names)).or_else(|| {
                let before = names.len();
                names.extend([&each.iter_var, &each.accu_var].into_iter().chain(&each.iter_var2).cloned());
                let inside = [&each.loop_cond, &each.loop_step, &each.result];
                let found = inside.into_iter().find_map(|part| find_error(part, names));
                names.truncate(before);
                found
            })
        }
        Expr::Ident(_) | Expr::Literal(_) | Expr::Struct(_) | Expr::Unspecified => None,
    }
}

/// Whether CEL has a function or method of this name. Operators always pass: CEL represents them as functions
/// whose names do not start with a letter.
fn is_function(name: &str, is_method: bool) -> bool {
    if !name.starts_with(char::is_alphabetic) {
        return true;
    }
    let call = if is_method { format!("''.{name}()") } else { format!("{name}()") };
    let called = STANDARD.compile(&call).map(|call| call.execute(&Context::with_env(Arc::clone(&STANDARD))));
    !matches!(called, Ok(Err(ExecutionError::UndeclaredReference(_))))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn nodes() -> [Seen; 2] {
        [("n1", "leader", 2), ("n2", "follower", 3)].map(|(id, role, term)| {
            Seen::new(
                id,
                &json!({"role": role, "term": term, "peers": {"n2": 4}, "load": 0.5, "most": u64::MAX}),
            )
        })
    }

    #[test]
    fn a_condition_is_about_all_states_and_the_time() {
        for (text, holds) in [
            ("nodes.all(n, n.state.term >= 2)", true),
            ("nodes.filter(n, n.state.role == 'leader').size() > 1", false),
            ("nodes.all(a, nodes.all(b, a.id == b.id || a.state.term != b.state.term))", true),
            ("time < 1.0 || nodes.exists(n, n.id == 'n3')", false),
            ("nodes.all(n, has(n.state.peers.n2) && !has(n.state.gone))", true),
            ("nodes.all(a, nodes.all(b, a.state.term - b.state.term < 2))", true),
            (
                "nodes.all(n, n.state.term * 2 - 7 < 0 && n.state.peers.n2 % 2 == 0 && -n.state.term < 0)",
                true,
            ),
            ("nodes.map(n, n.state.term) == [2, 3] && nodes[0].state.term + size(nodes) == 4", true),
            (
                "nodes.all(n, n.state.load * double(n.state.term) < 2.0 && n.state.most > 1 && time - 1.0 > 0)",
                true,
            ),
        ] {
            assert_eq!(Condition::parse(text).unwrap().holds(nodes().iter(), 1.5), Ok(holds), "{text}");
        }
    }

    #[test]
    fn a_parse_error_reports_its_column() {
        for (text, expected) in [
            ("nodes.all(n, n.state.term >", "column 28 of"),
            ("nodes.all(n, n.state.term = 3)", "column 27 of"),
            ("node.all(n, true)", "column 1 of `node.all(n, true)`: unknown variable `node`"),
            ("nodes.all(n, m.id == 'n1')", "column 14 of `nodes.all(n, m.id == 'n1')`: unknown variable `m`"),
            ("nodes.al(n, true)", "unknown function `al`"),
            ("size(nodes) > least(1)", "unknown function `least`"),
            ("", "column 1 of"),
        ] {
            let error = Condition::parse(text).unwrap_err();
            assert!(error.contains(expected) && error.lines().count() == 1, "{error}");
        }
    }

    #[test]
    fn deep_brackets_are_refused_with_advice() {
        let nested = |depth| Condition::parse(&format!("{}true{}", "(".repeat(depth), ")".repeat(depth)));
        assert!(nested(90).is_ok());
        let error = nested(190).unwrap_err();
        assert!(error.contains("is nested too deeply") && !error.contains("Error"), "{error}");
    }

    #[test]
    fn long_chains_are_refused_and_those_within_the_limit_are_evaluated() {
        for (start, link, end) in
            [("1", "+1", ">0"), ("nodes", "[0]", ""), ("nodes", ".a", ""), ("", "true?true:", "true")]
        {
            for count in [(MAX_BYTES - 8) / link.len(), 30_000] {
                let error = Condition::parse(&format!("{start}{}{end}", link.repeat(count))).unwrap_err();
                assert!(error.len() < 1_000, "{link} {count} times: {error}");
            }
        }
        let sum = format!("1{} == {MAX_DEPTH}", "+1".repeat(MAX_DEPTH - 1));
        assert_eq!(Condition::parse(&sum).unwrap().holds(nodes().iter(), 0.0), Ok(true));
    }

    #[test]
    fn missing_fields_and_type_errors_are_reported_on_evaluation() {
        for (text, expected) in [
            ("nodes.all(n, n.state.rol == 'leader')", "no state has a field `rol`"),
            ("nodes.size()", "not to true or false"),
            ("nodes.all(n, n.state.role > 3)", "no matching overload"),
            ("time - 1 > 0.0", "write 1.0 for 1"),
            ("nodes.all(n, n.state.load * n.state.term > 3)", "`double(…)` around a field"),
        ] {
            let error = Condition::parse(text).unwrap().holds(nodes().iter(), 0.0).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
