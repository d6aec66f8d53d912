//! Joins input lines into one command when the JSON body of a `call` spans several lines, as pasted JSON
//! often does.

/// Whether a command is a `call` whose brackets are not closed.
pub fn has_open_body(command: &str) -> bool {
    let (mut depth, mut is_quoted, mut is_escaped) = (0, false, false);
    for letter in command.chars() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = is_quoted,
            '"' => is_quoted = !is_quoted,
            '{' | '[' if !is_quoted => depth += 1,
            '}' | ']' if !is_quoted => depth -= 1,
            _ => {}
        }
    }
    depth > 0 && !is_quoted && command.trim_start().starts_with("call")
}

/// Whether `line` can continue an unclosed JSON body. A command, a comment or an empty line cannot.
pub fn continues_body(line: &str) -> bool {
    let first = line.split_whitespace().next();
    first.is_some_and(|word| !word.starts_with('#') && super::verbs().all(|verb| verb != word))
}

/// Splits text into commands. Each command is one line, except that the JSON body of a `call` may span
/// several lines.
pub fn split_commands(text: &str) -> Vec<String> {
    let mut commands: Vec<String> = Vec::new();
    for line in text.split('\n') {
        match commands.last_mut().filter(|last| continues_body(line) && has_open_body(last)) {
            Some(last) => *last += &format!("\n{line}"),
            None => commands.push(line.to_owned()),
        }
    }
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_body_takes_further_lines() {
        for (text, expected) in [
            ("call n1 {\n\t\"a\": [\ntrue]\n}\nstatus", &["call n1 {\n\t\"a\": [\ntrue]\n}", "status"][..]),
            ("call n1 {\"a\":\"{\\\"\"}\n}", &["call n1 {\"a\":\"{\\\"\"}", "}"]),
            ("call n1 {\nstatus\n}", &["call n1 {", "status", "}"]),
            ("call n1 {\n\n}", &["call n1 {", "", "}"]),
            ("# {\n}", &["# {", "}"]),
        ] {
            assert_eq!(split_commands(text), expected);
        }
    }
}
