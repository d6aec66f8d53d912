//! The template language of starters: a subset of Mustache, with delimiters that no target language uses.
//!
//! `<%name%>` inserts a string. If it has several lines, each repeats the text before the tag, such as a
//! comment marker. `<%#name%>…<%/name%>` is rendered once for `true` or an object, once for each element of a
//! list, and otherwise not at all. Names are looked up in the innermost object first. A line that has only a
//! section's tag leaves no trace.

use serde_json::Value;

/// Fills in a template. Templates are part of the executable, so a mistake in one panics.
pub(super) fn render(template: &str, values: &Value) -> String {
    let is_section_tag = |line: &str| {
        (line.starts_with("<%#") || line.starts_with("<%/")) && line.find("%>") == Some(line.len() - 2)
    };
    let lines = template.lines().flat_map(|line| [line, if is_section_tag(line) { "" } else { "\n" }]);
    let mut output = String::new();
    expand(&lines.collect::<String>(), &[values], &mut output);
    output.lines().flat_map(|line| [line.trim_end(), "\n"]).collect()
}

fn expand(mut template: &str, scopes: &[&Value], output: &mut String) {
    let lookup = |name: &str| {
        let value = scopes.iter().rev().find_map(|scope| scope.get(name));
        value.unwrap_or_else(|| panic!("a template uses the unknown name `{name}`"))
    };
    while let Some((text, rest)) = template.split_once("<%") {
        output.push_str(text);
        let (tag, rest) = rest.split_once("%>").expect("a tag is closed");
        let Some(name) = tag.strip_prefix('#') else {
            insert(lookup(tag).as_str().expect("only strings are inserted"), output);
            template = rest;
            continue;
        };
        let (body, rest) = rest.split_once(&format!("<%/{name}%>")).expect("a section is closed");
        let elements = match lookup(name) {
            Value::Null | Value::Bool(false) => &[],
            Value::Array(elements) => elements.as_slice(),
            value => std::slice::from_ref(value),
        };
        for element in elements {
            expand(body, &[scopes, &[element]].concat(), output);
        }
        template = rest;
    }
    output.push_str(template);
}

fn insert(text: &str, output: &mut String) {
    let prefix = output.rsplit('\n').next().unwrap_or_default();
    let text = text.replace('\n', &format!("\n{prefix}"));
    output.push_str(&text);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn sections_repeat_and_comments_keep_their_marker() {
        let template = "// <%about%>\n<%#calls%>\n<%name%>(<%#loud%><%mark%><%/loud%>)\n<%/calls%>\nend\n";
        let calls = json!([{"name": "a", "loud": true}, {"name": "b", "loud": null}]);
        let values = json!({"about": "one\n\ntwo", "mark": "!", "calls": calls});
        assert_eq!(render(template, &values), "// one\n//\n// two\na(!)\nb()\nend\n");
    }
}
