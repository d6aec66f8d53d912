//! The edits, each of which is harmless or lossy by construction. A seed chooses their fields, names and types.

use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::schema::{Conversion, Field, Flaw, Kind, Record, Version, siblings_of};

const TOP_LEVEL: [&str; 6] = ["balance", "label", "frozen", "history", "orders", "accounts"];
const IN_LITERAL: [&str; 3] = ["item", "quantity", "urgent"];
const IN_CLASS: [&str; 3] = ["owner", "credit", "verified"];
const NEW_NAMES: [&str; 5] = ["current", "latest", "stored", "detail", "summary"];

/// The ID of the field that an edit adds.
const ADDED: &str = "extra";

pub struct Edit {
    pub label: String,
    /// Whether the new version can hold every value that its author wants to keep.
    pub is_harmless: bool,
    pub from: Version,
    pub to: Version,
    /// A field that the author removes on purpose, so its values need not survive.
    pub abandoned: Option<&'static str>,
    /// A field to which the clients write only blank values.
    pub unused: Option<&'static str>,
}

impl Edit {
    fn harmless(label: impl Into<String>, from: &Version, to: &Version) -> Edit {
        let (label, from, to) = (label.into(), from.clone(), to.clone());
        Edit { label, is_harmless: true, from, to, abandoned: None, unused: None }
    }

    fn lossy(label: impl Into<String>, from: &Version, to: &Version) -> Edit {
        Edit { is_harmless: false, ..Edit::harmless(label, from, to) }
    }
}

impl Version {
    fn base() -> Version {
        let fields = |ids: &[&'static str], kinds: Vec<Kind>| {
            ids.iter().zip(kinds).map(|(id, kind)| Field::new(id, kind)).collect()
        };
        let records = |type_name, is_literal, ids| {
            let fields = fields(ids, vec![Kind::Text, Kind::Integer, Kind::Flag]);
            Kind::Records(Record { type_name, is_literal, fields })
        };
        let (orders, accounts) = (records("Order", true, &IN_LITERAL), records("Account", false, &IN_CLASS));
        let kinds = vec![Kind::Integer, Kind::Text, Kind::Flag, Kind::List, orders, accounts];
        Version { number: 1, fields: fields(&TOP_LEVEL, kinds), conversion: None, remark: "stored" }
    }

    /// Changes the list of fields that has `id`. `change` also gets that field's position.
    fn edited(&self, id: &str, change: impl FnOnce(&mut Vec<Field>, usize)) -> Version {
        let mut next = self.clone();
        let fields = siblings_of(&mut next.fields, id);
        let index = fields.iter().position(|field| field.id == id).expect("the field exists");
        change(fields, index);
        next
    }

    fn adding(&self, beside: &str, kind: Kind, starts_true: bool) -> Version {
        let field = Field { starts_true, is_new: true, ..Field::new(ADDED, kind) };
        self.edited(beside, |fields, index| fields.insert(index, field))
    }

    fn renaming(&self, id: &str, name: &'static str) -> Version {
        self.edited(id, |fields, index| (fields[index].name, fields[index].is_new) = (name, true))
    }

    fn retyping(&self, id: &str, kind: Kind) -> Version {
        self.edited(id, |fields, index| fields[index].kind = kind)
    }

    fn removing(&self, id: &str) -> Version {
        self.edited(id, |fields, index| drop(fields.remove(index)))
    }

    fn converting(self, old: &Version, flaw: Option<Flaw>) -> Version {
        let conversion = Some(Conversion { old: old.fields.clone(), flaw });
        Version { number: old.number + 1, conversion, ..self }
    }
}

fn pick(random: &mut ChaCha8Rng, choices: &[&'static str]) -> &'static str {
    choices.choose(random).expect("there is a choice")
}

pub fn generate(random: &mut ChaCha8Rng) -> Vec<Edit> {
    let base = Version::base();
    let mut edits =
        vec![Edit::harmless("change only code", &base, &Version { remark: "put", ..base.clone() })];
    edits.extend(additions_and_removals(&base, random));
    edits.extend(renames(&base, random));
    edits.extend(retypings(&base, random));
    edits.extend(flawed_conversions(&base, random));
    edits
}

/// A removal without a conversion undoes an addition, which saves a build.
fn additions_and_removals(base: &Version, random: &mut ChaCha8Rng) -> Vec<Edit> {
    let mut edits = Vec::new();
    for ids in [&TOP_LEVEL[..], &IN_LITERAL, &IN_CLASS] {
        let (beside, kinds) = (pick(random, ids), [Kind::Integer, Kind::Text, Kind::Flag, Kind::List]);
        let larger = base.adding(beside, kinds.choose(random).expect("there is a choice").clone(), false);
        edits.push(Edit::harmless(format!("add a field beside {beside}"), base, &larger));
        edits.push(Edit::lossy(format!("remove a field beside {beside}"), &larger, base));
        let unused = Edit::harmless(format!("remove an unused field beside {beside}"), &larger, base);
        edits.push(Edit { abandoned: Some(ADDED), unused: Some(ADDED), ..unused });
    }
    for ids in [&TOP_LEVEL[..], &[IN_LITERAL, IN_CLASS].concat()] {
        let id = pick(random, ids);
        let smaller = base.removing(id).converting(base, None);
        let edit = Edit::harmless(format!("remove {id} with a conversion"), base, &smaller);
        edits.push(Edit { abandoned: Some(id), ..edit });
    }
    edits
}

fn renames(base: &Version, random: &mut ChaCha8Rng) -> Vec<Edit> {
    let mut edits = Vec::new();
    for ids in [&TOP_LEVEL[..], &IN_LITERAL, &IN_CLASS] {
        let id = pick(random, ids);
        edits.push(Edit::lossy(format!("rename {id}"), base, &base.renaming(id, pick(random, &NEW_NAMES))));
    }
    for ids in [&TOP_LEVEL[..], &[IN_LITERAL, IN_CLASS].concat()] {
        let id = pick(random, ids);
        let renamed = base.renaming(id, pick(random, &NEW_NAMES)).converting(base, None);
        edits.push(Edit::harmless(format!("rename {id} with a conversion"), base, &renamed));
    }
    let disguised = base.renaming("frozen", pick(random, &NEW_NAMES)).adding("label", Kind::Flag, true);
    edits.push(Edit::lossy("rename frozen, and add a field that starts with its value", base, &disguised));
    edits
}

fn retypings(base: &Version, random: &mut ChaCha8Rng) -> Vec<Edit> {
    let mut edits = Vec::new();
    let in_record = (pick(random, &["quantity", "credit"]), pick(random, &["item", "owner"]));
    for (number, text) in [("balance", "label"), in_record] {
        edits.push(Edit::harmless(format!("widen {number}"), base, &base.retyping(number, Kind::Wide)));
        edits.push(Edit::lossy(format!("make {text} a number"), base, &base.retyping(text, Kind::Integer)));
        let converted = base.retyping(number, Kind::Text).converting(base, None);
        edits.push(Edit::harmless(format!("make {number} a text with a conversion"), base, &converted));
    }
    edits
}

fn flawed_conversions(base: &Version, random: &mut ChaCha8Rng) -> Vec<Edit> {
    let with_flaw = |flaw| base.retyping("balance", Kind::Cents).converting(base, Some(flaw));
    let careless = with_flaw(Flaw::IgnoresVersion);
    let newer = careless.adding("label", Kind::Flag, true).converting(&careless, None);
    let mut edits = vec![
        Edit::lossy("convert to an empty state", base, &with_flaw(Flaw::LeavesEmpty)),
        Edit::harmless("convert to cents, whatever the version", base, &careless),
        Edit::harmless("add a field with a conversion", &careless, &newer),
        Edit::lossy("go back to a conversion that ignores the version", &newer, &careless),
    ];
    // A literal has no declaration, so forgetting one of its fields is the same as removing that field.
    for ids in [&TOP_LEVEL[1..], &IN_CLASS] {
        let id = pick(random, ids);
        edits.push(Edit::lossy(format!("forget {id} in a conversion"), base, &with_flaw(Flaw::Forgets(id))));
    }
    edits
}
