#!/usr/bin/env python3
"""Runs the gate on two versions of a small workspace, in which `host` re-exports from an inner crate.

Each case is a module of the inner crate. In its source, `[[old|new]]` marks what changes between the versions.
"""

import re
import shutil
import subprocess
import tempfile
import unittest
from functools import cache
from pathlib import Path
from unittest import mock

import gate
from additions import Additions, entries
from crates import Workspace
from surface import Surface

# For each case: its source, and text that the gate must print about it.
BREAKING = {
    "removed_item": ("[[pub fn f() {}|]]", "removed"),
    "private_item": ("[[pub|pub(crate)]] struct S;", "removed"),
    "moved_item": ("pub mod a { [[pub struct S;|]] } pub mod b { [[|pub struct S;]] }", "removed"),
    "removed_alias": ("pub struct S; pub mod old { [[pub use super::S;|]] }", "old::S"),
    "alias_of_a_copy": ("pub struct S; pub mod old { [[pub use super::S;|pub struct S;]] }", "old::S"),
    "removed_module": ("[[pub mod m {}|]]", "removed"),
    "removed_hidden_item": ("[[#[doc(hidden)] pub fn f() {}|]]", "removed"),
    "changed_kind": ("pub [[struct|enum]] S {}", "removed"),
    "removed_method": ("pub struct S; impl S { [[pub|]] fn f() {} }", "- fn f()"),
    "argument_type": ("pub fn f(_: [[u32|u64]]) {}", "+ fn (u64)"),
    "added_argument": ("pub struct S; impl S { pub fn f([[|_: bool]]) {} }", "+ fn f(bool)"),
    "return_type": ("pub fn f() -> Option<[[u8|i8]]> { None }", "+ fn () -> Option<i8>"),
    "namesake_type": (
        "pub mod a { pub struct S; } pub mod b { pub struct S; } pub fn f(_: [[a|b]]::S) {}",
        "b::S)",
    ),
    "receiver": ("pub struct S; impl S { pub fn f(&[[|mut]] self) {} }", "+ fn f(self: &mut Self)"),
    "lost_receiver": ("pub struct S; impl S { pub fn f([[&self|_: &S]]) {} }", "- fn f(self: &Self)"),
    "tighter_bound": ("pub fn f<T: Clone [[|+ Send]]>(_: T) {}", "T0: Send"),
    "tighter_impl": ("pub struct S<T>(T); impl<T[[|: Copy]]> S<T> { pub fn f() {} }", "T0: Copy"),
    "tighter_lifetime": ("pub fn f(_: &[[|'static]] str) {}", "&'static str"),
    "weaker_result": ("pub fn f() -> impl Clone [[+ Send|]] {}", "- fn () -> impl Clone + Send"),
    "now_async": ("pub [[|async]] fn f() {}", "+ async fn"),
    "now_unsafe": ("pub [[|unsafe]] fn f() {}", "+ unsafe fn"),
    "lost_const": ("pub [[const|]] fn f() {}", "- const fn"),
    "constant_type": ("pub const C: [[u8|u16]] = 0;", "+ type: u16"),
    "alias_target": ("pub type A = [[u8|u16]];", "+ type: u16"),
    "added_parameter": ("pub struct S[[|<T>]]([[u8|T]]);", "+ generics: <T0>"),
    "field_type": ("pub struct S { pub a: [[u8|u16]] }", "+ field a: u16"),
    "private_field": ("#[non_exhaustive] pub struct S { [[pub|]] a: u8 }", "- field a: u8"),
    "added_field": ("pub struct S { pub a: u8, [[|pub b: u8]] }", "+ all fields: {a, b}"),
    "added_private_field": ("pub struct S { pub a: u8, [[|b: u8]] }", "- all fields: {a}"),
    "added_tuple_field": ("pub struct S(pub u8, [[|pub u8]]);", "+ all fields: (0, 1)"),
    "unit_struct": ("pub struct S[[;|{}]]", "- all fields: unit"),
    "added_variant": ("pub enum E { A, [[|B]] }", "+ all variants: A, B"),
    "removed_variant": ("#[non_exhaustive] pub enum E { A, [[B|]] }", "- variant B"),
    "discriminant": ("pub enum E { [[A, B|B, A]] }", "+ all variants: B, A"),
    "variant_type": ("pub enum E { A([[u8|u16]]) }", "+ field A.0: u16"),
    "variant_field": ("#[non_exhaustive] pub enum E { A { a: u8, [[|b: u8]] } }", "+ all fields of A: {a, b}"),
    "non_exhaustive_enum": ("[[|#[non_exhaustive] ]] pub enum E { A }", "- all variants: A"),
    "non_exhaustive_struct": ("[[|#[non_exhaustive] ]] pub struct S { pub a: u8 }", "- all fields: {a}"),
    "non_exhaustive_variant": ("pub enum E { [[|#[non_exhaustive] ]] A }", "- all fields of A: unit"),
    "required_method": ("pub trait T { [[|fn f(&self);]] }", "+ required items: f"),
    "required_type": ("pub trait T { [[|type A;]] }", "+ required items: A"),
    "lost_default": ("pub trait T { fn f(&self)[[{}|;]] }", "+ required items: f"),
    "supertrait": ("pub trait T[[|: Send]] {}", "+ supertraits: Send"),
    "not_dyn_compatible": ("pub trait T { [[|fn f<A>(&self) {}]] }", "- dyn compatible"),
    "lost_derive": ("[[#[derive(Clone)] |]] pub struct S;", "- impl Clone"),
    "lost_conversion": ("pub struct S; [[impl From<S> for u8 { fn from(_: S) -> u8 { 0 } }|]]", "for u8"),
    "lost_blanket_impl": ("pub trait T {} [[impl<A: Copy> T for A {}|]]", "for T0 where T0: Copy"),
    "associated_type": (
        "pub struct S; impl Iterator for S { type Item = [[u8|i8]]; fn next(&mut self) -> Option<Self::Item> { None } }",
        "- impl Iterator: type Item = u8",
    ),
    "lost_send": ("pub struct S(std::[[sync::Arc|rc::Rc]]<u8>);", "- impl Send"),
    "lost_sync": ("pub struct S([[u8|std::cell::Cell<u8>]]);", "- impl Sync"),
    "type_without_path": (
        "mod m { pub struct type_without_path { pub a: [[u8|i8]] } } pub fn f(_: m::type_without_path) {}",
        "+ field a: i8",
    ),
}

COMPATIBLE = {
    "added_items": "pub struct S; [[|pub fn f() {} pub mod m {} impl S { pub fn g() {} }]]",
    "added_impl": "[[|#[derive(Clone)] ]] pub struct S;",
    "shorter_path": "pub mod m { pub struct S; } pub fn f(_: m::S) {} [[|pub use m::S;]]",
    "moved_definition": "[[pub struct S;|mod m { pub struct S; } pub use m::S as Renamed; pub use m::S;]] pub fn f(_: S) {}",
    "first_path": "mod m { pub struct first_path; } pub fn f(_: m::first_path) {} [[|pub use m::first_path;]]",
    "hidden_module": "[[|#[doc(hidden)] ]] pub mod m { pub struct S; }",
    "deprecated": "[[|#[deprecated] ]] pub struct S;",
    "open_enum": "#[non_exhaustive] pub enum E { A, [[|B]] }",
    "open_variant": "pub enum E { #[non_exhaustive] A { a: u8, [[|b: u8]] } }",
    "open_struct": "#[non_exhaustive] pub struct S { pub a: u8, [[|pub b: u8]] }",
    "private_fields": "[[|#[non_exhaustive] ]] pub struct S { pub a: u8, b: [[u8|u16]], [[|pub c: u8]] }",
    "now_exhaustive": "[[#[non_exhaustive] |]] pub enum E { A }",
    "reordered": "pub struct S { [[pub a: u8, pub b: i8|pub b: i8, pub a: u8]] }",
    "provided_method": "pub trait T { fn f(&self); [[|fn g(&self) {}]] }",
    "new_default": "pub trait T { fn f(&self)[[;|{}]] }",
    "now_const": "pub [[|const]] fn f() {}",
    "renamed_parameters": "pub fn [[f<'x, A>(a: &'x A)|f<'y, B>(b: &'y B)]] {}",
    "where_clause": "pub fn [[f<A: Send + Clone>(_: A)|f<A>(_: A) where A: Clone + Send]] {}",
    "self_type": "pub struct S; impl S { pub fn new() -> [[S|Self]] { S } }",
    "expanded_alias": "pub type R<A, E = u8> = Result<A, E>; pub fn f(_: [[R<i8>|Result<i8, u8>]]) {}",
    "private_items": "pub struct S; [[|mod m { pub fn f() {} } impl S { pub(crate) fn g() {} }]]",
    "private_trait": "pub struct S; [[trait T {} impl T for S {}|]]",
}

# For each case: its source, and the end of an entry that must be listed.
ADDING = {
    "new_function": ("[[|pub fn f() {}]]", "function host::new_function::f"),
    "new_module": ("[[|pub mod m {}]]", "module host::new_module::m"),
    "new_hidden_item": ("[[|#[doc(hidden)] pub struct S;]]", "struct host::new_hidden_item::S"),
    "published_method": ("pub struct S; impl S { [[pub(crate)|pub]] fn f() {} }", "S: fn f()"),
    "method_of_new_type": ("[[|pub struct S; impl S { pub fn f() {} }]]", "S: fn f()"),
    "exposed_type": (
        "mod m { pub struct exposed_type { pub a: u8 } } [[|pub fn f(_: m::exposed_type) {}]]",
        "(unexported)::exposed_type: field a: u8",
    ),
}

# The compatible changes that must be listed too. The others add nothing.
COMPATIBLE_ADDITIONS = {
    "added_items": "S: fn g()",
    "added_impl": "S: impl Clone",
    "shorter_path": "S: path host::shorter_path::S",
    "moved_definition": "S: path host::moved_definition::Renamed",
    "first_path": ": path host::first_path::first_path",
    "open_enum": "E: variant B",
    "open_variant": "E: field A.b: u8",
    "open_struct": "S: field b: u8",
    "private_fields": "S: field c: u8",
    "now_exhaustive": "E: all variants: A",
    "provided_method": "T: fn g(self: &Self)",
    "new_default": "T: required items:",
    "now_const": "f: const fn",
}

CONFIGURATION = gate.Configuration("", ["host"], ["--workspace"])


def write_workspace(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(exist_ok=True, parents=True)
        (root / name).write_text(text)
    shutil.copy(gate.ROOT / "rust-toolchain.toml", root)


def document(root: Path, inner: str, host: str) -> Workspace:
    files = {
        "Cargo.toml": '[workspace]\nmembers = ["host"]\nresolver = "3"',
        "Cargo.lock": 'version = 4\n[[package]]\nname = "glomers-inner"\nversion = "0.0.0"\n'
        '[[package]]\nname = "host"\nversion = "0.0.0"\ndependencies = ["glomers-inner"]',
        "inner/Cargo.toml": '[package]\nname = "glomers-inner"\nedition = "2024"',
        "inner/src/lib.rs": f"#![allow(warnings)]\n{inner}",
        "host/Cargo.toml": '[package]\nname = "host"\nedition = "2024"\n[dependencies]\nglomers-inner.path = "../inner"',
        "host/src/lib.rs": f"#![allow(warnings)]\n{host}",
    }
    write_workspace(root, files)
    return gate.document(root, CONFIGURATION)


def version(source: str, number: int) -> str:
    return re.sub(r"\[\[(.*?)\|(.*?)\]\]", lambda change: change[number], source)


class GateTest(unittest.TestCase):
    old: list[str]
    new: list[str]
    leaks: str
    added: set[str]

    @classmethod
    def setUpClass(cls) -> None:
        cases = {name: source for name, (source, _) in (BREAKING | ADDING).items()} | COMPATIBLE
        inner = "\n".join(f"pub mod {name} {{ {source} }}" for name, source in cases.items())
        inner += "\n[[|pub struct Relocated;]] pub struct Dropped; pub struct Extended;"
        inner += "pub mod whole {} pub mod globbed { pub struct Named; } pub mod private {}"
        host = f"pub use glomers_inner::{{{', '.join(cases)}, Extended}};"
        host += """
            pub mod other_crate { [[pub struct Relocated;|pub use glomers_inner::Relocated;]] }
            pub mod facade {
                pub use glomers_inner::{globbed::*, globbed::Named, whole as renamed};
                [[|pub extern crate glomers_inner as inner;]]
                pub(crate) use glomers_inner::private;
                pub use crate::{other_crate, other_crate::*};
            }
            pub mod lost_export { [[pub use glomers_inner::Dropped;|]] }
            pub mod foreign_impl { pub trait T {} [[impl T for glomers_inner::Extended {}|]] }
            pub mod lost_macro { [[#[macro_export] macro_rules! lost_macro { () => {} }|]] }
        """
        with tempfile.TemporaryDirectory() as scratch:
            root = Path(scratch)
            old, new = (document(root / str(n), version(inner, n), version(host, n)) for n in (1, 2))
            gate.write(root, CONFIGURATION, Surface(old, CONFIGURATION.roots, {}).api)
            released = gate.read(root, CONFIGURATION)
        apis = [Surface(workspace, CONFIGURATION.roots, released).api for workspace in (old, new)]
        cls.old, cls.new = (list(gate.breaks(api, released)) for api in apis)
        cls.added = entries(apis[1]) - entries(released)
        cls.leaks = "\n".join(gate.leaks(new))

    def report(self, case: str) -> str:
        return "\n".join(problem for problem in self.new if re.search(rf"::{case}\b", problem))

    def additions(self, case: str) -> str:
        return "".join(f"{entry}\n" for entry in self.added if re.search(rf"::{case}\b", entry))

    def test_a_release_is_compatible_with_itself(self) -> None:
        self.assertEqual(self.old, [])

    def test_each_break_is_reported(self) -> None:
        expected = {name: text for name, (_, text) in BREAKING.items()}
        expected |= {"lost_export": "removed", "foreign_impl": "- impl host::foreign_impl::T", "lost_macro": "removed"}
        for case, text in expected.items():
            with self.subTest(case):
                self.assertIn(text, self.report(case))

    def test_compatible_changes_pass(self) -> None:
        for case in [*COMPATIBLE, *ADDING, "other_crate"]:
            with self.subTest(case):
                self.assertEqual(self.report(case), "")

    def test_each_addition_is_found(self) -> None:
        for case, text in ({name: text for name, (_, text) in ADDING.items()} | COMPATIBLE_ADDITIONS).items():
            with self.subTest(case):
                self.assertIn(f"{text}\n", self.additions(case))

    def test_other_changes_add_nothing(self) -> None:
        for case in [*(COMPATIBLE.keys() - COMPATIBLE_ADDITIONS.keys()), "other_crate"]:
            with self.subTest(case):
                self.assertEqual(self.additions(case), "")

    def test_globs_and_modules_of_an_inner_crate_are_reported(self) -> None:
        for source in ["glomers_inner::globbed::*", "glomers_inner::whole", "inner"]:
            with self.subTest(source):
                self.assertIn(f"`{source}`", self.leaks)

    def test_named_private_and_local_re_exports_pass(self) -> None:
        for source in ["Named", "::private`", "other_crate"]:
            with self.subTest(source):
                self.assertNotIn(source, self.leaks)


# A workspace with the project's public crates, for tests of the whole gate.
PROJECT = {
    "Cargo.toml": '[workspace]\nmembers = ["host", "checker", "sdk"]\nresolver = "3"',
    "host/Cargo.toml": '[package]\nname = "host"\nedition = "2024"',
    "host/src/lib.rs": "#![no_std] pub fn released() {} [[|pub fn added() {}]]",
    "checker/Cargo.toml": '[package]\nname = "glomers-checker"\nedition = "2024"',
    "checker/src/lib.rs": "#![no_std]",
    "sdk/Cargo.toml": '[package]\nname = "guest-sdk"\nedition = "2024"\n'
    "[features]\nlog = []\ntracing = []\n[[|extra = [] ]]",
    "sdk/src/lib.rs": """#![no_std]
        #[cfg(feature = "log")] pub mod logging {}
        [[|#[cfg(target_arch = "wasm32")] pub mod wasm_only {} #[cfg(feature = "extra")] pub mod extra {}]]
    """,
    str(gate.ADDITIONS): "",
}
PROJECT_ADDITIONS = [
    "feature guest-sdk/extra",
    "function host::added",
    "function host::added: fn ()",
    "module guest_sdk::extra",
    "module guest_sdk::wasm_only",
]


class ListTest(unittest.TestCase):
    """Each test starts with the old version of `PROJECT` recorded in both versions."""

    old: Path
    new: Path

    @classmethod
    def setUpClass(cls) -> None:
        scratch = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.old, cls.new = scratch / "old", scratch / "new"
        for number, root in enumerate((cls.old, cls.new), 1):
            write_workspace(root, {name: version(text, number) for name, text in PROJECT.items()})
            subprocess.run(["cargo", "generate-lockfile", "--quiet", "--offline"], cwd=root, check=True)
        # The tests change only the records and the list, so each configuration is documented once.
        cls.enterClassContext(mock.patch.object(gate, "document", cache(gate.document)))

    def setUp(self) -> None:
        for root in (self.old, self.new):
            shutil.rmtree(root / gate.RECORD, ignore_errors=True)
        gate.record(self.old)
        shutil.copytree(self.old / gate.RECORD, self.new / gate.RECORD)

    def check(self, root: Path, listed: list[str]) -> list[str]:
        Additions(frozenset(listed)).write(root / gate.ADDITIONS)
        return gate.check(root)

    def assert_reports(self, problems: list[str], advice: str, expected: list[str]) -> None:
        message, *lines = "\n".join(problems).split("\n")
        self.assertIn(f"{advice} {gate.ADDITIONS}", message)
        self.assertEqual([line.strip() for line in lines], expected)

    def test_unlisted_additions_fail(self) -> None:
        self.assert_reports(self.check(self.new, []), "copy the lines to", PROJECT_ADDITIONS)

    def test_each_addition_needs_its_own_entry(self) -> None:
        for entry in PROJECT_ADDITIONS:
            with self.subTest(entry):
                others = [other for other in PROJECT_ADDITIONS if other != entry]
                self.assert_reports(self.check(self.new, others), "copy the lines to", [entry])

    def test_copying_the_printed_lines_makes_the_gate_pass(self) -> None:
        [problem] = self.check(self.new, [])
        self.assertEqual(self.check(self.new, ["", "# A comment.", *problem.splitlines()[1:]]), [])

    def test_entries_for_missing_or_released_items_fail(self) -> None:
        stale = ["function host::missing", "function host::released"]
        self.assert_reports(self.check(self.new, PROJECT_ADDITIONS + stale), "delete them from", stale)

    def test_recording_a_release_empties_the_list(self) -> None:
        self.check(self.new, PROJECT_ADDITIONS)
        gate.record(self.new)
        self.assertEqual(Additions.read(self.new / gate.ADDITIONS), Additions())
        self.assertEqual(gate.check(self.new), [])

    def record_new_version_in(self, root: Path) -> None:
        gate.record(self.new)
        shutil.copytree(self.new / gate.RECORD, root / gate.RECORD, dirs_exist_ok=True)

    def test_the_list_does_not_excuse_a_break(self) -> None:
        self.record_new_version_in(self.old)
        report = "\n".join(self.check(self.old, PROJECT_ADDITIONS))
        self.assertIn("breaks api: function host::added", report)
        self.assertIn("breaks api: feature guest-sdk/extra", report)
        self.assertIn("breaks api.wasm: module guest_sdk::wasm_only", report)

    def test_the_record_cannot_shrink(self) -> None:
        self.record_new_version_in(self.old)
        with self.assertRaisesRegex(SystemExit, "breaks api: function host::added"):
            gate.record(self.old)
        for file in (self.new / gate.RECORD).iterdir():
            self.assertEqual((self.old / gate.RECORD / file.name).read_text(), file.read_text())

    def test_an_item_of_the_first_release_stays_frozen_after_the_second(self) -> None:
        third = shutil.copytree(self.new, self.new.with_name("third"))
        self.record_new_version_in(third)
        (third / "host/src/lib.rs").write_text("#![no_std] pub fn added() {}")
        [problem, _] = self.check(third, [])
        self.assertIn("breaks api: function host::released", problem)

    def test_a_missing_record_fails(self) -> None:
        shutil.rmtree(self.new / gate.RECORD)
        self.assertIn("is missing", "".join(self.check(self.new, [])))


if __name__ == "__main__":
    unittest.main()
