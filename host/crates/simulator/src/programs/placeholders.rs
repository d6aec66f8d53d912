//! The placeholders in a server's arguments, variables and files, such as `{node}` and `{peers:{node}:7000}`.

use glomers_programs::Hosts;

/// Fills in the placeholders for one node of a cluster.
#[derive(Clone, Copy)]
pub struct Placeholders<'a> {
    /// The names of all nodes.
    pub nodes: &'a [String],
    /// The index of the node for which placeholders are expanded.
    pub node: usize,
}

/// The parts of `{name(separator):format}` or `{name...:format}`.
struct Placeholder<'t> {
    name: &'t str,
    separator: Option<&'t str>,
    /// Whether the placeholder has `...`, which expands it to several arguments.
    is_spread: bool,
    format: Option<&'t str>,
    /// The placeholder's length in bytes, including the braces.
    length: usize,
}

impl<'t> Placeholder<'t> {
    /// Parses a placeholder at the start of `text`. It does not check that the name is known.
    fn parse(text: &'t str) -> Option<Placeholder<'t>> {
        let inside = text.strip_prefix('{')?;
        let (name, rest) = inside.split_at(inside.bytes().take_while(u8::is_ascii_lowercase).count());
        let (separator, is_spread, rest) = match rest.strip_prefix('(') {
            Some(rest) => rest.split_once(')').map(|(separator, rest)| (Some(separator), false, rest))?,
            None => rest.strip_prefix("...").map_or((None, false, rest), |rest| (None, true, rest)),
        };
        let (format, rest) = match rest.strip_prefix(':') {
            Some(rest) => closed(rest).map(|format| (Some(format), &rest[format.len()..]))?,
            None => (None, rest),
        };
        let length = text.len() - rest.strip_prefix('}')?.len();
        // Reject a node list inside another, because its expansion would grow without a limit.
        let is_nested = format.is_some_and(|format| format.contains("{nodes") || format.contains("{peers"));
        (!is_nested).then_some(Placeholder { name, separator, is_spread, format, length })
    }
}

impl Placeholders<'_> {
    /// The text with its placeholders replaced. Other braces stay, because configuration files are full of
    /// them.
    pub fn expand(self, mut text: &str) -> String {
        let mut expanded = String::new();
        while let Some(start) = text.find('{') {
            let (before, rest) = text.split_at(start);
            // `${index}` is a variable of the server's own configuration language.
            let is_variable =
                |name: &str| before.ends_with('$') && matches!(name, "index" | "count" | "first");
            let found = Placeholder::parse(rest).filter(|found| !found.is_spread && !is_variable(found.name));
            let found = found.and_then(|found| Some((self.value(&found)?, found.length)));
            let (value, length) = found.unwrap_or_else(|| ("{".to_owned(), 1));
            expanded.extend([before, &value]);
            text = &rest[length..];
        }
        expanded + text
    }

    /// Expands one argument into a list. `{nodes...:FORMAT}` yields one argument per node and word of the
    /// format.
    pub fn expand_argument(self, text: &str) -> Vec<String> {
        let spread = Placeholder::parse(text).filter(|found| found.is_spread && found.length == text.len());
        let words = spread.and_then(|Placeholder { name, format, .. }| {
            let words = format.unwrap_or("{node}").split_whitespace();
            let of_member = |member: Self| words.clone().map(move |word| member.expand(word));
            Some(self.members(name)?.flat_map(of_member).collect())
        });
        words.unwrap_or_else(|| vec![self.expand(text)])
    }

    pub(super) fn expand_file(self, bytes: &[u8]) -> Vec<u8> {
        str::from_utf8(bytes).map_or_else(|_| bytes.to_vec(), |text| self.expand(text).into())
    }

    fn value(self, &Placeholder { name, separator, format, .. }: &Placeholder<'_>) -> Option<String> {
        if let Some(members) = self.members(name) {
            let items: Vec<_> = members.map(|member| member.expand(format.unwrap_or("{node}"))).collect();
            return Some(items.join(&separator.unwrap_or(",").replace("\\n", "\n")));
        }
        match (name, separator.or(format)) {
            ("literal", Some(text)) if separator.is_none() => Some(format!("{{{text}}}")),
            ("host", Some(name @ ("index" | "count" | "first"))) if separator.is_none() => {
                Some(self.expand(&format!("{{{name}}}")))
            }
            ("node", None) => Some(self.nodes[self.node].clone()),
            ("ip", None) => Some(Hosts::node_address(self.node).to_string()),
            ("index", None) => Some(self.node.to_string()),
            ("number", None) => Some((self.node + 1).to_string()),
            ("count", None) => Some(self.nodes.len().to_string()),
            ("first", None) => Some(self.nodes[0].clone()),
            _ => None,
        }
    }

    /// The members of the list `nodes` or `peers`, or `None` for any other name.
    fn members(self, list: &str) -> Option<impl Iterator<Item = Self>> {
        let left_out = match list {
            "nodes" => None,
            "peers" => Some(self.node),
            _ => return None,
        };
        let nodes = (0..self.nodes.len()).filter(move |node| Some(*node) != left_out);
        Some(nodes.map(move |node| Placeholders { node, ..self }))
    }
}

/// Returns the text before the first unmatched `}`.
fn closed(text: &str) -> Option<&str> {
    let mut depth = 1;
    let end = text.bytes().position(|byte| {
        depth += i32::from(byte == b'{') - i32::from(byte == b'}');
        depth == 0
    })?;
    Some(&text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_in_and_other_braces_stay() {
        let nodes = ["a", "b", "c"].map(str::to_owned);
        for (text, expected) in [
            ("{node} {ip} {number} {index} {count} {first}", "b 10.0.0.2 2 1 3 a"),
            ("{nodes}; {peers}", "a,b,c; a,c"),
            ("{nodes(;):{number},{node}} {peers( )} {peers(\\n):- {node}}", "1,a;2,b;3,c a c - a\n- c"),
            ("--join={peers:{node}=http://{ip}:80}", "--join=a=http://10.0.0.1:80,c=http://10.0.0.3:80"),
            (r#"{"all":[{nodes:{"id":{number}}}]}"#, r#"{"all":[{"id":1},{"id":2},{"id":3}]}"#),
            ("cluster {node: 1} {nodes:open {nodeid} {ä} {", "cluster {node: 1} {nodes:open {nodeid} {ä} {"),
            ("{literal:index} {literal:node} {host:index} {host:other}", "{index} {node} 1 {host:other}"),
            ("${index} {first: 1} {nodes...} {nodes(}", "${index} {first: 1} {nodes...} {nodes(}"),
        ] {
            assert_eq!(Placeholders { nodes: &nodes, node: 1 }.expand(text), expected);
        }
    }

    #[test]
    fn a_list_with_dots_is_several_arguments() {
        let nodes = ["a", "b", "c"].map(str::to_owned);
        let expand = |nodes, text| Placeholders { nodes, node: 0 }.expand_argument(text);
        assert_eq!(expand(&nodes[..], "{nodes...}"), ["a", "b", "c"]);
        assert_eq!(expand(&nodes[..], "{peers...:-peer {node}:80}"), ["-peer", "b:80", "-peer", "c:80"]);
        assert_eq!(expand(&nodes[..], "{peers( )}"), ["b c"]);
        assert!(expand(&nodes[..1], "{peers...}").is_empty());
    }
}
