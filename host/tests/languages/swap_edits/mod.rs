//! Generates ordinary edits of a plugin, and swaps a real node to each. A swap must keep every acknowledged
//! value or be refused, and few harmless edits may be refused. The oracle knows only requests and replies.
//!
//! `GLOMERS_TEST_SEEDS=3,4` runs other seeds. `GLOMERS_TEST_NODE` names another executable for the nodes.

mod edits;
mod go;
mod js;
mod node;
mod python;
mod rust;
mod schema;
mod values;

use std::path::PathBuf;
use std::{env, fs};

use glomers_toolchains::Language;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use tempfile::TempDir;

use self::edits::Edit;
use self::node::Node;
use self::schema::Version;
use self::values::{Values, Writer};
use super::support::build_source;

const SIZES: [(&str, usize); 2] = [("10 KB", 10_000), ("1 MB", 1_000_000)];
const MAX_REFUSED_PERCENT: usize = 5;

/// Builds each version once, in one project.
struct Builds {
    language: &'static Language,
    place: TempDir,
    /// A version's index is its edition, which its replies state.
    versions: Vec<Version>,
}

impl Builds {
    fn of(&mut self, version: &Version) -> PathBuf {
        let known = self.versions.iter().position(|it| it == version);
        let edition = known.unwrap_or(self.versions.len());
        let file = self.place.path().join(format!("{edition}.wasm"));
        if known.is_none() {
            let source = match self.language.name {
                "rust" => rust::source(version, edition),
                "go" => go::source(version, edition),
                "js" => js::source(version, edition),
                "python" => python::source(version, edition),
                other => panic!("there is no generator for {other}"),
            };
            fs::copy(build_source(self.place.path(), "edited", self.language, &source), &file).unwrap();
            self.versions.push(version.clone());
        }
        file
    }

    /// Returns the node's values, and the version that has answered. An error has neither.
    fn read(&self, node: &mut Node) -> (Values, Option<&Version>) {
        let (reply, mut values) = (node.ask(json!({"type": "read"})), Values::new());
        let version = reply["edition"].as_u64().map(|edition| &self.versions[edition as usize]);
        values::collect(&mut values, "", version.map_or(&[], |it| &it.fields), &reply["state"]);
        (values, version)
    }
}

struct Outcome {
    refusal: Option<String>,
    loss: Option<String>,
}

fn try_edit(builds: &mut Builds, edit: &Edit, state_bytes: usize, random: &mut ChaCha8Rng) -> Outcome {
    let (old, new) = (builds.of(&edit.from), builds.of(&edit.to));
    let (mut node, mut acknowledged) = (Node::start(&old), Values::new());
    for state in (Writer { random, unused: edit.unused }).requests(&edit.from.fields, state_bytes) {
        values::collect(&mut acknowledged, "", &edit.from.fields, &state);
        let reply = node.ask(json!({"type": "put", "state": state}));
        assert_eq!(reply["type"], "put_ok", "{}: {reply}\n{}", edit.label, node.log());
    }

    let refusal = node.swap(&new).err();
    let (mut found, version) = builds.read(&mut node);
    if refusal.is_none() {
        acknowledged.retain(|path, _| edit.abandoned.is_none_or(|id| !values::is_within(path, id)));
    }
    let expected = if refusal.is_some() { &edit.from } else { &edit.to };
    // A crash of the new version must not pass for a successful swap.
    let refusal = refusal.or((version != Some(expected)).then(|| "the new version has failed".to_owned()));
    // A value whose field was removed is not lost if the old version can still read it.
    if acknowledged.keys().any(|path| !found.contains_key(path)) && node.swap(&old).is_ok() {
        found = builds.read(&mut node).0.into_iter().chain(found).collect();
    }
    let lost = acknowledged.iter().find(|(path, value)| found.get(*path) != Some(value));
    let loss = lost.map(|(path, value)| {
        format!("{path} was {value:.20}, and is {:.20}", found.get(path).map_or("missing", String::as_str))
    });
    Outcome { refusal, loss }
}

#[derive(Default)]
struct Tally {
    harmless: usize,
    harmless_refused: usize,
    lossy: usize,
    lossy_refused: usize,
    losses: usize,
    /// One line for each loss, and for each refusal of a harmless edit.
    findings: String,
}

impl Tally {
    fn add(&mut self, context: &str, edit: &Edit, Outcome { refusal, loss }: Outcome) {
        let (all, refused) = if edit.is_harmless {
            (&mut self.harmless, &mut self.harmless_refused)
        } else {
            (&mut self.lossy, &mut self.lossy_refused)
        };
        *all += 1;
        *refused += usize::from(refusal.is_some());
        if let Some(refusal) = refusal.filter(|_| edit.is_harmless) {
            self.findings += &format!("  refused ({context}): {}: {refusal}\n", edit.label);
        }
        if let Some(loss) = loss {
            self.losses += 1;
            self.findings += &format!("  lost ({context}): {}: {loss}\n", edit.label);
        }
    }
}

fn a_swap_keeps_every_value_or_is_refused(language: &'static Language) {
    let mut builds = Builds { language, place: tempfile::tempdir().unwrap(), versions: Vec::new() };
    let mut tally = Tally::default();
    for seed in env::var("GLOMERS_TEST_SEEDS").as_deref().unwrap_or("1").split(',') {
        let mut random = ChaCha8Rng::seed_from_u64(seed.parse().unwrap());
        for edit in edits::generate(&mut random) {
            for (size, state_bytes) in SIZES {
                let outcome = try_edit(&mut builds, &edit, state_bytes, &mut random);
                tally.add(&format!("seed {seed}, {size}"), &edit, outcome);
            }
        }
    }
    let Tally { harmless, harmless_refused, lossy, lossy_refused, losses, findings } = tally;
    let report = format!(
        "{}: refused {harmless_refused} of {harmless} harmless swaps and {lossy_refused} of {lossy} lossy ones; \
         {losses} lost a value\n{findings}",
        language.name
    );
    assert!(losses == 0 && harmless_refused * 100 <= harmless * MAX_REFUSED_PERCENT, "{report}");
    print!("{report}");
}

crate::each_language!(
    @suites a_swap_keeps_every_value_or_is_refused
    rust "suite: swap-edits" go "suite: swap-edits" js "suite: swap-edits" python "suite: swap-edits"
);
