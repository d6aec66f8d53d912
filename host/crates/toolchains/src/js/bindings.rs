//! Finds the names that a declaration binds, including those of a destructuring pattern. The input is
//! esbuild's output, so it is valid JavaScript without types.

/// The keywords after which a slash begins a regular expression.
const OPERATORS: [&str; 9] = ["case", "delete", "else", "in", "of", "return", "typeof", "void", "yield"];

/// The target of a JavaScript variable declaration: a single name or a destructuring pattern.
pub(super) struct Pattern<'a> {
    /// Each variable name that the pattern binds, with the number of line breaks between the start of the
    /// pattern and that name.
    pub names: Vec<(&'a str, usize)>,
    /// The number of line breaks in the source text of this declaration target.
    pub line_breaks: usize,
}

impl<'a> Pattern<'a> {
    pub fn parse(code: &'a str) -> Option<Pattern<'a>> {
        let mut parser = Parser { rest: code, pattern: Pattern { names: Vec::new(), line_breaks: 0 } };
        parser.target().map(|()| parser.pattern)
    }
}

pub(super) fn is_name_char(letter: char) -> bool {
    letter.is_alphanumeric() || "_$".contains(letter)
}

struct Parser<'a> {
    rest: &'a str,
    pattern: Pattern<'a>,
}

impl<'a> Parser<'a> {
    fn target(&mut self) -> Option<()> {
        match self.token()? {
            "{" => self.members("}", Self::property),
            "[" => self.members("]", Self::target),
            name => self.bind(name),
        }
    }

    fn bind(&mut self, name: &'a str) -> Option<()> {
        let is_name =
            name.starts_with(|first: char| first == '\\' || is_name_char(first) && !first.is_numeric());
        is_name.then(|| self.pattern.names.push((name, self.pattern.line_breaks)))
    }

    fn members(&mut self, end: &str, member: fn(&mut Self) -> Option<()>) -> Option<()> {
        while !self.eat(end) {
            if !self.eat(",") {
                self.eat("...");
                member(self)?;
                // Skip the member's default value (`= expression`), if it has one.
                self.skip_until(&[',', ']', '}'])?;
            }
        }
        Some(())
    }

    fn property(&mut self) -> Option<()> {
        let key = self.token()?;
        self.skip_contents(key)?;
        if self.rest.starts_with(':') && self.eat(":") { self.target() } else { self.bind(key) }
    }

    /// Skips code up to the next character in `ends` that is outside nested brackets and literals.
    fn skip_until(&mut self, ends: &[char]) -> Option<()> {
        let mut is_after_value = false;
        while !self.skip_space().starts_with(ends) {
            let token = self.token()?;
            let is_division = token == "/" && is_after_value;
            let had_contents = !is_division && self.skip_contents(token)?;
            is_after_value = had_contents
                || matches!(token, "++" | "--")
                || token.starts_with(is_name_char) && !OPERATORS.contains(&token);
        }
        Some(())
    }

    /// If `token` opens a bracket, a string, a template or a regular expression, skips past its end and
    /// returns `Some(true)`. Returns `Some(false)` for any other token.
    fn skip_contents(&mut self, token: &str) -> Option<bool> {
        match token {
            "(" | "[" | "{" => {
                self.skip_until(&[')', ']', '}'])?;
                self.take(1);
            }
            "\"" | "'" | "`" | "/" => self.skip_literal(token)?,
            _ => return Some(false),
        }
        Some(true)
    }

    fn skip_literal(&mut self, end: &str) -> Option<()> {
        loop {
            match self.letter()? {
                "\\" => _ = self.letter()?,
                "[" if end == "/" => self.skip_literal("]")?,
                "$" if end == "`" && self.rest.starts_with('{') => {
                    self.take(1);
                    self.skip_contents("{")?;
                }
                letter if letter == end => return Some(()),
                _ => {}
            }
        }
    }

    /// Consumes the next token: a word, `++`, `--` or any other single character. A word may contain
    /// backslashes, because esbuild writes the non-ASCII letters of a name as escapes.
    fn token(&mut self) -> Option<&'a str> {
        let rest = self.skip_space();
        match rest.find(|letter| !is_name_char(letter) && letter != '\\')? {
            0 if rest.starts_with("++") || rest.starts_with("--") => Some(self.take(2)),
            0 => self.letter(),
            // The escape `\u{…}` is not supported.
            length => Some(self.take(length)).filter(|word| !word.ends_with("\\u")),
        }
    }

    fn eat(&mut self, text: &str) -> bool {
        let is_next = self.skip_space().starts_with(text);
        if is_next {
            self.take(text.len());
        }
        is_next
    }

    /// Skips white space and comments, and returns the remaining code.
    fn skip_space(&mut self) -> &'a str {
        loop {
            self.take(self.rest.len() - self.rest.trim_start().len());
            let end = match self.rest.get(..2) {
                Some("//") => "\n",
                Some("/*") => "*/",
                _ => return self.rest,
            };
            self.take(self.rest.find(end).map_or(self.rest.len(), |at| at + end.len()));
        }
    }

    fn letter(&mut self) -> Option<&'a str> {
        Some(self.take(self.rest.chars().next()?.len_utf8()))
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        self.pattern.line_breaks += taken.matches('\n').count();
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_binds_its_targets_but_not_its_keys_or_defaults() {
        for code in [
            "{ a, b } = c;",
            "[, a, , ...b] = c;",
            "{ x: a, default: { y: [b] = [z] } } = c;",
            r#"{ "x,y": a, [k[0] + "]"]: { 0: {}, ...b } } = c;"#,
            "{ a = f(x, { y }), b = /* @__PURE__ */ new Map() } = c;",
            r#"{ a = "\"}, x" + `}, ${`y, ${z}`}`, b } = c;"#,
            r#"{ a = /[/}],"\//g, b = () => { return /}/; } } = c;"#,
            "[a = x++ / 2, b = f(y) / 3] = c;",
        ] {
            assert_eq!(Pattern::parse(code).expect(code).names, [("a", 0), ("b", 0)], "{code}");
        }
    }

    #[test]
    fn each_name_has_its_line() {
        let pattern = Pattern::parse("{\n  a,\n  // it's x,\n  b\n} = c;\n").unwrap();
        assert_eq!((pattern.names, pattern.line_breaks), (vec![("a", 1), ("b", 3)], 4));
    }

    #[test]
    fn other_text_binds_nothing() {
        for code in ["", "1 = 2;", "{ a = '", "[a, (b)] = c;"] {
            assert!(Pattern::parse(code).is_none(), "{code}");
        }
    }
}
