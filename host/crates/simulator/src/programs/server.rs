//! A server that knows nothing of Maelstrom: its configuration for each node, and its client program.

use glomers_runtime::program::{Hosts, Options};

use super::SimulatedProgram;

/// What a server needs besides its own [`SimulatedProgram`], whose arguments and variables may have placeholders.
#[derive(Clone)]
pub struct Server {
    /// The program that turns each node's Maelstrom requests into calls to the server.
    pub client: SimulatedProgram,
    /// The files on a new node's disk, by their absolute paths. Those that are text may have placeholders.
    pub files: Vec<(String, Vec<u8>)>,
}

/// Fills in the placeholders for one node of a cluster.
#[derive(Clone, Copy)]
pub struct Placeholders<'a> {
    /// All nodes.
    pub nodes: &'a [String],
    /// The index of this one.
    pub node: usize,
}

impl Placeholders<'_> {
    /// The names of the placeholders. The last two are lists, and may have a format after a colon.
    pub const NAMES: [&'static str; 5] = ["node", "ip", "number", "nodes", "peers"];

    /// The text with its placeholders replaced. Other braces stay, because configuration files are full of them.
    pub fn expand(self, mut text: &str) -> String {
        let mut expanded = String::new();
        while let Some(start) = text.find('{') {
            expanded += &text[..start];
            let (value, length) = self.first(&text[start..]).unwrap_or_else(|| ("{".to_owned(), 1));
            expanded += &value;
            text = &text[start + length..];
        }
        expanded + text
    }

    /// The value and the length of the placeholder with which the text begins, if it does.
    fn first(self, text: &str) -> Option<(String, usize)> {
        let name = Placeholders::NAMES.into_iter().rfind(|name| text[1..].starts_with(name))?;
        let rest = &text[1 + name.len()..];
        let (format, length) = match rest.strip_prefix(':') {
            Some(rest) => closed(rest).map(|format| (Some(format), format.len() + 1))?,
            None => rest.starts_with('}').then_some((None, 0))?,
        };
        let list = |has_self: bool| {
            let nodes = (0..self.nodes.len()).filter(|node| has_self || *node != self.node);
            let items = nodes.map(|node| Placeholders { node, ..self }.expand(format.unwrap_or("{node}")));
            items.collect::<Vec<_>>().join(",")
        };
        let value = match (name, format) {
            ("node", None) => self.nodes[self.node].clone(),
            ("ip", None) => Hosts::node_address(self.node).to_string(),
            ("number", None) => (self.node + 1).to_string(),
            // Lists inside lists would grow without a limit.
            (_, Some(format)) if format.contains("{nodes") || format.contains("{peers") => return None,
            ("nodes", _) => list(true),
            ("peers", _) => list(false),
            _ => return None,
        };
        Some((value, name.len() + length + 2))
    }

    pub(super) fn expand_options(self, options: &Options) -> Options {
        let mut options = options.clone();
        let values = options.environment.iter_mut().map(|(_, value)| value);
        options.arguments.iter_mut().chain(values).for_each(|text| *text = self.expand(text));
        options
    }

    pub(super) fn expand_file(self, bytes: &[u8]) -> Vec<u8> {
        str::from_utf8(bytes).map_or_else(|_| bytes.to_vec(), |text| self.expand(text).into())
    }
}

/// The text up to the brace that closes one which is already open.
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
            ("{node} {ip} {number}", "b 10.0.0.2 2"),
            ("{nodes}; {peers}", "a,b,c; a,c"),
            ("--join={peers:{node}=http://{ip}:80}", "--join=a=http://10.0.0.1:80,c=http://10.0.0.3:80"),
            (r#"{"all":[{nodes:{"id":{number}}}]}"#, r#"{"all":[{"id":1},{"id":2},{"id":3}]}"#),
            ("cluster {node: 1} {nodes:open {nodeid} {ä} {", "cluster {node: 1} {nodes:open {nodeid} {ä} {"),
        ] {
            assert_eq!(Placeholders { nodes: &nodes, node: 1 }.expand(text), expected);
        }
    }
}
