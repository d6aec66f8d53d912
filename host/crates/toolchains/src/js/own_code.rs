//! Passes a plugin's source code to the SDK's `state/code.js`, which finds the top-level classes, the
//! constants and the fields of object literals. The SDK needs these to migrate a running node's state to a
//! new version of the plugin.

use serde_json::json;

use super::bindings::is_name_char;
use super::split_exports;

/// The SDK module that defines `glomersReadCode`, the global function that receives the plugin's source
/// code.
const READER: &str = "state/declared.js";

/// The size limit for a module whose source is passed to the SDK. A larger module is generated code or data,
/// and parsing it would slow down every build.
const MAX_MODULE_BYTES: usize = 200_000;

/// Appends a call of the SDK's `glomersReadCode` function to `bundle`, without changing any line numbers. The
/// call passes the plugin's source text and the values of its top-level declarations.
pub(super) fn with_description(bundle: &str) -> Option<String> {
    let (body, exported, rest) = split_exports(bundle)?;
    // esbuild begins each module with a comment that holds its path.
    let modules: Vec<_> = body.split("\n\n// ").skip(1).filter_map(|it| it.split_once('\n')).collect();
    let (reader, _) = modules.iter().find(|(_, code)| code.contains("glomersReadCode"))?;
    let sdk = reader.strip_suffix(READER)?;
    let (own, unread): (Vec<_>, Vec<_>) = modules
        .iter()
        .copied()
        .filter(|(path, _)| !path.starts_with(sdk))
        .partition(|(path, code)| !path.contains("node_modules/") && code.len() <= MAX_MODULE_BYTES);
    let source = own.iter().map(|(_, code)| *code).collect::<Vec<_>>().join("\n");
    // Guard each name with `typeof`, because it may be undeclared: a line inside a template string can look
    // like a declaration.
    let value = |name| format!("{name}: typeof {name} === \"undefined\" ? void 0 : {name},");
    let values: String = source.lines().filter_map(declared_name).map(value).collect();
    let arguments = format!("{}, {}, {{{values}}}", json!(source), unread.is_empty());
    Some(format!("{body}\nglobalThis.glomersReadCode?.({arguments});\nexport {{{exported}}}{rest}"))
}

fn declared_name(line: &str) -> Option<&str> {
    let (name, _) = match line.split_once(' ')? {
        ("var", rest) => rest.split_once(" = ")?,
        ("function" | "function*", rest) => rest.split_once('(')?,
        _ => return None,
    };
    let is_word = name.chars().all(is_name_char);
    (is_word && name.starts_with(|letter: char| !letter.is_numeric())).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_authors_modules_are_passed() {
        let sdk = "var __async = 0;\n\n// glomers/state/declared.js\nvar sdk = \"glomersReadCode\";";
        let own = "\n\n// plugin.js\nvar { a } = b;\nfunction f() {\n}\nexport {\n  node\n};";
        let call = |is_whole| format!(r#"?.("var {{ a }} = b;\nfunction f() {{\n}}", {is_whole}, {{f: "#);
        assert!(with_description(&format!("{sdk}{own}")).unwrap().contains(&call(true)));
        let package = "\n\n// node_modules/heap/index.js\nvar Heap = 1;";
        assert!(with_description(&format!("{sdk}{package}{own}")).unwrap().contains(&call(false)));
        assert_eq!(with_description(own), None);
    }
}
