//! Enough JSON for the challenges, so that the project has no dependencies. All numbers are integers.
//! You do not need to change this file.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt::{self, Write};

#[derive(Clone, Debug, PartialEq)]
pub enum Json {
    Null,
    Bool(bool),
    Integer(i128),
    String(String),
    Array(Vec<Json>),
    Object(BTreeMap<String, Json>),
}

impl Json {
    /// Converts a field of an object. Returns `None` if it is missing or has another type.
    pub fn get<T: FromJson>(&self, name: &str) -> Option<T> {
        let Json::Object(fields) = self else { return None };
        T::from_json(fields.get(name)?)
    }

    /// Sets a field of an object.
    pub fn with(mut self, name: &str, value: &(impl ToJson + ?Sized)) -> Json {
        let Json::Object(fields) = &mut self else { panic!("{self} is not an object") };
        fields.insert(name.to_owned(), value.to_json());
        self
    }

    pub fn parse(text: &str) -> Option<Json> {
        let mut parser = Parser(text);
        parser.value().filter(|_| parser.0.trim().is_empty())
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Integer(value) => write!(f, "{value}"),
            Json::String(text) => {
                f.write_char('"')?;
                text.chars().try_for_each(|character| match character {
                    '"' | '\\' => write!(f, "\\{character}"),
                    '\0'..='\x1f' => write!(f, "\\u{:04x}", character as u32),
                    _ => f.write_char(character),
                })?;
                f.write_char('"')
            }
            Json::Array(values) => {
                f.write_char('[')?;
                for (index, value) in values.iter().enumerate() {
                    write!(f, "{}{value}", comma(index))?;
                }
                f.write_char(']')
            }
            Json::Object(fields) => {
                f.write_char('{')?;
                for (index, (name, value)) in fields.iter().enumerate() {
                    write!(f, "{}{}:{value}", comma(index), name.to_json())?;
                }
                f.write_char('}')
            }
        }
    }
}

/// The text that remains to be parsed.
struct Parser<'a>(&'a str);

impl Parser<'_> {
    fn value(&mut self) -> Option<Json> {
        if self.eat("null") {
            Some(Json::Null)
        } else if self.eat("true") {
            Some(Json::Bool(true))
        } else if self.eat("false") {
            Some(Json::Bool(false))
        } else if self.eat("\"") {
            self.string().map(Json::String)
        } else if self.eat("[") {
            self.list("]", Self::value).map(Json::Array)
        } else if self.eat("{") {
            Some(Json::Object(self.list("}", Self::field)?.into_iter().collect()))
        } else {
            let end = self.0.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(self.0.len());
            self.take(end)?.parse().ok().map(Json::Integer)
        }
    }

    fn field(&mut self) -> Option<(String, Json)> {
        self.eat("\"").then_some(())?;
        let name = self.string()?;
        self.eat(":").then_some(())?;
        Some((name, self.value()?))
    }

    fn list<T>(&mut self, close: &str, element: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut elements = Vec::new();
        while !self.eat(close) {
            (elements.is_empty() || self.eat(",")).then_some(())?;
            elements.push(element(self)?);
        }
        Some(elements)
    }

    /// The rest of a string. It is collected as UTF-16, because two escapes can form one character.
    fn string(&mut self) -> Option<String> {
        let mut units = Vec::new();
        loop {
            units.extend(self.take(self.0.find(['"', '\\'])?)?.encode_utf16());
            if self.take(1)? == "\"" {
                return String::from_utf16(&units).ok();
            }
            units.push(match self.take(1)?.as_bytes()[0] {
                b'u' => u16::from_str_radix(self.take(4)?, 16).ok()?,
                b'b' => 0x08,
                b't' => 0x09,
                b'n' => 0x0a,
                b'f' => 0x0c,
                b'r' => 0x0d,
                other => other.into(),
            });
        }
    }

    /// Skips white space, and then `token` if it is next.
    fn eat(&mut self, token: &str) -> bool {
        self.0 = self.0.trim_start();
        self.0.starts_with(token) && self.take(token.len()).is_some()
    }

    fn take(&mut self, length: usize) -> Option<&str> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }
}

/// Types that can be sent: integers, strings, options, tuples, lists, sets and maps with string keys.
pub trait ToJson {
    fn to_json(&self) -> Json;
}

/// Types that can be received.
pub trait FromJson: Sized {
    fn from_json(json: &Json) -> Option<Self>;
}

/// Implements both traits for some types, given a conversion in each direction.
macro_rules! convert {
    ($([$($parameter:tt)*] $type:ty),+; |$value:ident| $to:expr; $pattern:pat => $from:expr) => {$(
        impl<$($parameter)*> ToJson for $type {
            fn to_json(&self) -> Json {
                let $value = self;
                $to
            }
        }

        impl<$($parameter)*> FromJson for $type {
            #[allow(irrefutable_let_patterns)]
            fn from_json(json: &Json) -> Option<Self> {
                let $pattern = json else { return None };
                $from
            }
        }
    )+};
}

convert!([] Json; |json| json.clone(); json => Some(json.clone()));
convert!([] bool; |value| Json::Bool(*value); Json::Bool(value) => Some(*value));
convert!([] String; |text| Json::String(text.clone()); Json::String(text) => Some(text.clone()));
convert!(
    [] i32, [] i64, [] u32, [] u64, [] usize;
    |value| Json::Integer(*value as i128);
    Json::Integer(value) => (*value).try_into().ok()
);
convert!(
    [T: ToJson + FromJson] Option<T>;
    |option| option.as_ref().map_or(Json::Null, T::to_json);
    json => if *json == Json::Null { Some(None) } else { T::from_json(json).map(Some) }
);
convert!(
    [T: ToJson + FromJson] Vec<T>,
    [T: ToJson + FromJson + Ord] BTreeSet<T>,
    [T: ToJson + FromJson + Eq + std::hash::Hash] HashSet<T>;
    |values| Json::Array(values.iter().map(T::to_json).collect());
    Json::Array(values) => values.iter().map(T::from_json).collect()
);
convert!(
    [T: ToJson + FromJson] BTreeMap<String, T>,
    [T: ToJson + FromJson] HashMap<String, T>;
    |map| Json::Object(map.iter().map(|(key, value)| (key.clone(), value.to_json())).collect());
    Json::Object(map) => map.iter().map(|(key, value)| Some((key.clone(), T::from_json(value)?))).collect()
);
convert!(
    [A: ToJson + FromJson, B: ToJson + FromJson] (A, B);
    |pair| Json::Array(vec![pair.0.to_json(), pair.1.to_json()]);
    Json::Array(values) => match values.as_slice() {
        [a, b] => Some((A::from_json(a)?, B::from_json(b)?)),
        _ => None,
    }
);
convert!(
    [A: ToJson + FromJson, B: ToJson + FromJson, C: ToJson + FromJson] (A, B, C);
    |triple| Json::Array(vec![triple.0.to_json(), triple.1.to_json(), triple.2.to_json()]);
    Json::Array(values) => match values.as_slice() {
        [a, b, c] => Some((A::from_json(a)?, B::from_json(b)?, C::from_json(c)?)),
        _ => None,
    }
);

impl ToJson for str {
    fn to_json(&self) -> Json {
        Json::String(self.to_owned())
    }
}
