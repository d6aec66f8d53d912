//! Changes an entry of a user's TOML file without losing a comment or changing the file's encoding.

use toml_edit::visit::{self, Visit};
use toml_edit::{Array, Decor, InlineTable, Item, RawString, Table, TableLike, Value};

/// Sets the entry `name` of a table. An entry with a header keeps that form if it can. Comments inside the
/// old entry move to the start of the new one.
pub(super) fn replace(table: &mut Item, name: &str, mut new: Value) {
    let mut comments = Comments::default();
    match table.get_mut(name) {
        Some(Item::Table(old)) if !new.is_array() && !old.is_dotted() && !old.is_implicit() => {
            comments.visit_table_like(old);
            let fields = new.as_inline_table().cloned();
            let fields = fields.unwrap_or_else(|| InlineTable::from_iter([("program", new)]));
            old.clear();
            old.extend(fields.into_table());
            if let Some((mut key, _)) = old.iter_mut().next() {
                key.leaf_decor_mut().set_prefix(comments.0);
            }
            return;
        }
        Some(Item::Value(old)) => {
            *new.decor_mut() = std::mem::take(old.decor_mut());
            comments.visit_value(old);
        }
        Some(old) => comments.visit_item(old),
        None => {}
    }
    table[name] = new.into();
    let Some(table) = table.as_table_mut() else { return };
    let Some(mut key) = table.key_mut(name) else { return };
    let decor = key.leaf_decor_mut();
    let above = decor.prefix().and_then(RawString::as_str).unwrap_or_default();
    *decor = Decor::new(comments.0 + above, " ");
}

/// Encodes a text that has `\n` line ends as UTF-8, with the line ends of `original`, and a byte-order mark if it has one.
pub(super) fn encode_like(original: &[u8], text: &str) -> Vec<u8> {
    let text = if original.contains(&b'\r') { text.replace('\n', "\r\n") } else { text.to_owned() };
    let is_marked = encoding_rs::Encoding::for_bom(original).is_some();
    if is_marked { format!("\u{feff}{text}") } else { text }.into_bytes()
}

/// The comments of an item, one per line.
#[derive(Default)]
struct Comments(String);

impl Comments {
    fn add(&mut self, text: Option<&RawString>) {
        let lines = text.and_then(RawString::as_str).unwrap_or_default().lines().map(str::trim);
        self.0.extend(lines.filter(|line| line.starts_with('#')).map(|line| format!("{line}\n")));
    }

    fn add_decor(&mut self, decor: &Decor) {
        self.add(decor.prefix());
        self.add(decor.suffix());
    }
}

impl<'a> Visit<'a> for Comments {
    fn visit_table(&mut self, table: &'a Table) {
        self.add_decor(table.decor());
        self.visit_table_like(table);
    }

    fn visit_inline_table(&mut self, table: &'a InlineTable) {
        self.visit_table_like(table);
        self.add(Some(table.trailing()));
    }

    fn visit_table_like(&mut self, table: &'a dyn TableLike) {
        for (name, item) in table.iter() {
            table.key(name).inspect(|key| self.add_decor(key.leaf_decor()));
            self.visit_item(item);
        }
    }

    fn visit_array(&mut self, array: &'a Array) {
        visit::visit_array(self, array);
        self.add(Some(array.trailing()));
    }

    fn visit_value(&mut self, value: &'a Value) {
        self.add_decor(value.decor());
        visit::visit_value(self, value);
    }
}

#[cfg(test)]
mod tests {
    use toml_edit::DocumentMut;

    use super::*;

    #[test]
    fn every_comment_survives_in_every_form_of_an_entry() {
        let forms = [
            "# top\n[challenges]\n# above\n2 = 'old' # beside\n",
            "# top\n[challenges]\n2 = [ # above\n  'old',\n  # beside\n]\n",
            "# top\n[challenges.2]\n# above\nprogram = 'old' # beside\n",
            "# top\n[challenges.2]\nprogram = 'old'\n# above\n[challenges.2.env]\nA = 'old' # beside\n",
            "# top\n[[challenges.2]]\nprogram = 'old' # above\n[[challenges.2]] # beside\nprogram = 'old'\n",
            "# top\n[challenges]\n# above\n2.program = 'old' # beside\n",
        ];
        for form in forms {
            for new in ["'new'", "['new', 'other']", "{ plugin = 'new' }"] {
                let mut document: DocumentMut = form.parse().unwrap();
                replace(&mut document["challenges"], "2", new.parse().unwrap());
                let text = document.to_string();
                let entry = text.parse::<toml::Table>().expect(&text)["challenges"]["2"].to_string();
                assert!(entry.contains("new") && !text.contains("old"), "{text}");
                let counts = ["# top", "# above", "# beside"].map(|comment| text.matches(comment).count());
                assert_eq!(counts, [1; 3], "{text}");
            }
        }
    }

    #[test]
    fn line_ends_and_encodings_stay() {
        assert_eq!(encode_like(b"a\n", "b\n"), b"b\n");
        assert_eq!(encode_like(b"\xef\xbb\xbfa\r\n", "b\n"), b"\xef\xbb\xbfb\r\n");
        assert_eq!(encode_like(b"\xff\xfea\0\r\0\n\0", "b\n"), b"\xef\xbb\xbfb\r\n");
    }
}
