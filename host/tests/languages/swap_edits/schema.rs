//! Describes one version of the generated plugin, in any language.
//!
//! The request `put` stores the values in its `state`, and `read` returns them. Both name each field by its
//! ID, so an edit of the state does not change the protocol.

/// The type of a field.
#[derive(Clone, PartialEq)]
pub enum Kind {
    Integer,
    /// A type that holds every `Integer` of this test: a float, or a `BigInt` in JavaScript.
    Wide,
    /// An integer in a unit that is a hundredth of that of `Integer`.
    Cents,
    Text,
    Flag,
    /// A list of integers.
    List,
    /// A map from strings to records.
    Records(Record),
}

#[derive(Clone, PartialEq)]
pub struct Record {
    pub type_name: &'static str,
    /// Whether JavaScript and Python use a literal instead of a class.
    pub is_literal: bool,
    pub fields: Vec<Field>,
}

#[derive(Clone, PartialEq)]
pub struct Field {
    /// Unique in the whole state. It stays the same in a rename.
    pub id: &'static str,
    pub name: &'static str,
    pub kind: Kind,
    /// Whether a flag starts as true. All other fields start blank.
    pub starts_true: bool,
    /// Whether stored records can lack this name, so that the code needs a default for it.
    pub is_new: bool,
}

impl Field {
    pub fn new(id: &'static str, kind: Kind) -> Field {
        Field { id, name: id, kind, starts_true: false, is_new: false }
    }

    pub fn record(&self) -> Option<&Record> {
        match &self.kind {
            Kind::Records(record) => Some(record),
            _ => None,
        }
    }
}

/// A mistake in a conversion.
#[derive(Clone, Copy, PartialEq)]
pub enum Flaw {
    Forgets(&'static str),
    LeavesEmpty,
    IgnoresVersion,
}

/// Reads the state of the previous version number.
#[derive(Clone, PartialEq)]
pub struct Conversion {
    pub old: Vec<Field>,
    pub flaw: Option<Flaw>,
}

impl Conversion {
    /// The old fields that the conversion's code reads.
    pub fn inputs(&self) -> Vec<Field> {
        let mut fields = self.old.clone();
        match self.flaw {
            Some(Flaw::Forgets(id)) => siblings_of(&mut fields, id).retain(|field| field.id != id),
            Some(Flaw::LeavesEmpty) => fields.clear(),
            Some(Flaw::IgnoresVersion) | None => {}
        }
        fields
    }

    pub fn tests_version(&self) -> bool {
        self.flaw != Some(Flaw::IgnoresVersion)
    }
}

#[derive(Clone, PartialEq)]
pub struct Version {
    /// The version number of the state.
    pub number: u32,
    pub fields: Vec<Field>,
    pub conversion: Option<Conversion>,
    /// A text in the reply to `put`, which is all that a code-only edit changes.
    pub remark: &'static str,
}

impl Version {
    /// The fields as the requests have them.
    pub fn protocol(&self) -> Vec<Field> {
        fn named_by_id(fields: &[Field]) -> Vec<Field> {
            let kind_of = |field: &Field| match &field.kind {
                Kind::Records(record) => {
                    Kind::Records(Record { is_literal: true, fields: named_by_id(&record.fields), ..*record })
                }
                kind => kind.clone(),
            };
            fields.iter().map(|field| Field::new(field.id, kind_of(field))).collect()
        }
        named_by_id(&self.fields)
    }

    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.fields.iter().filter_map(Field::record)
    }
}

/// The fields of the state or the record that has this field.
pub fn siblings_of<'a>(fields: &'a mut Vec<Field>, id: &str) -> &'a mut Vec<Field> {
    let has_field = |field: &Field| field.record().is_some_and(|record| find(&record.fields, id).is_some());
    let Some(index) = fields.iter().position(has_field) else { return fields };
    let Kind::Records(record) = &mut fields[index].kind else { unreachable!("it has a record") };
    &mut record.fields
}

pub fn find<'a>(fields: &'a [Field], id: &str) -> Option<&'a Field> {
    fields.iter().find(|field| field.id == id)
}

/// Writes the code that sets each field of `to` from its counterpart in `from`, if it has one.
pub fn join_pairs(
    to: &[Field],
    from: &[Field],
    separator: &str,
    code: impl Fn(&Field, &Field) -> String,
) -> String {
    let parts: Vec<_> = to.iter().filter_map(|field| Some(code(field, find(from, field.id)?))).collect();
    parts.join(separator)
}

pub fn join(fields: &[Field], separator: &str, code: impl Fn(&Field) -> String) -> String {
    fields.iter().map(code).collect::<Vec<_>>().join(separator)
}
