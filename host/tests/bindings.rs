//! The committed bindings are those that `wit-bindgen` generates from `wit/`. Its macro would take longer to compile than a plugin.

use std::fs;
use std::path::Path;

use wit_bindgen_core::WorldGenerator;
use wit_bindgen_core::wit_parser::Resolve;
use wit_bindgen_rust::{Opts, WithOption};

/// A module of bindings.
struct Module {
    /// The test plugin that has it as its module `bindings`. By default it is a part of the SDK.
    test_plugin: Option<&'static str>,
    name: &'static str,
    contract: &'static str,
    /// A package that joins several worlds of the contract into one, if that is wanted.
    joined: Option<&'static str>,
    world: &'static str,
    export_macro: &'static str,
    /// Whose types it shares.
    shares: Option<(&'static str, &'static str)>,
}

const TYPES_OF_NODES: (&str, &str) = ("glomers:node/types@0.1.1", "super::plugin::glomers::node::types");
const TYPES_OF_WORKLOADS: (&str, &str) =
    ("glomers:workload/types@0.1.0", "super::workload::glomers::workload::types");

const PLUGIN: &str = "
    package glomers:sdk;
    world plugin {
        include glomers:node/plugin@0.1.1;
        include glomers:node/batching@0.1.1;
        include glomers:node/expirable@0.1.1;
    }
";

const PUPPET: &str = "
    package test:puppet;
    world puppet {
        include glomers:node/plugin@0.1.1;
        include glomers:node/expirable@0.1.1;
        include glomers:node/migratable@0.1.1;
        include glomers:node/inspectable@0.1.1;
    }
";

const MODULES: [Module; 12] = [
    Module {
        test_plugin: Some("puppet"),
        joined: Some(PUPPET),
        ..module("node.wit", "bindings", "puppet", "export", None)
    },
    Module { test_plugin: Some("saboteur"), ..module("node.wit", "bindings", "plugin", "export", None) },
    Module { joined: Some(PLUGIN), ..module("node.wit", "plugin", "plugin", "export_plugin", None) },
    module("node.wit", "migration", "migratable", "export_migration", Some(TYPES_OF_NODES)),
    module("node.wit", "swapping", "swappable", "export_swapping", Some(TYPES_OF_NODES)),
    module("node.wit", "protection", "job-protection", "export_protection", Some(TYPES_OF_NODES)),
    module("node.wit", "inspection", "inspectable", "export_inspection", Some(TYPES_OF_NODES)),
    module("workload.wit", "workload", "workload", "export_workload", None),
    module("workload.wit", "modelling", "modelling", "export_model", Some(TYPES_OF_WORKLOADS)),
    module("workload.wit", "judging", "judging", "export_judge", Some(TYPES_OF_WORKLOADS)),
    module("workload.wit", "projecting", "projecting", "export_projection", Some(TYPES_OF_WORKLOADS)),
    module("workload.wit", "monitoring", "monitoring", "export_monitor", Some(TYPES_OF_WORKLOADS)),
];

const fn module(
    contract: &'static str,
    name: &'static str,
    world: &'static str,
    export_macro: &'static str,
    shares: Option<(&'static str, &'static str)>,
) -> Module {
    Module { test_plugin: None, name, contract, joined: None, world, export_macro, shares }
}

impl Module {
    fn text(&self, root: &Path) -> String {
        let mut resolve = Resolve::default();
        let contract =
            resolve.push_path(root.join("wit").join(self.contract)).expect("the contract parses").0;
        let package = match self.joined {
            Some(text) => resolve.push_str("sdk.wit", text).expect("it parses"),
            None => contract,
        };
        let world = resolve.select_world(&[package], Some(self.world)).expect("it is there");
        let shared = self.shares.map(|(types, path)| (types.to_owned(), WithOption::Path(path.to_owned())));
        let is_in_sdk = self.test_plugin.is_none();
        let options = Opts {
            format: true,
            pub_export_macro: is_in_sdk,
            export_macro_name: Some(self.export_macro.to_owned()),
            default_bindings_module: is_in_sdk.then(|| format!("guest_sdk::bindings::{}", self.name)),
            generate_all: shared.is_none(),
            with: shared.into_iter().collect(),
            ..Opts::default()
        };
        let mut files = wit_bindgen_core::Files::default();
        options.build().generate(&mut resolve, world, &mut files).expect("it has bindings");
        let (_, text) = files.iter().next().expect("they are one file");
        String::from_utf8(text.to_vec()).expect("Rust is text")
    }
}

#[test]
fn the_bindings_are_those_of_the_contracts() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for module in MODULES {
        let directory = module
            .test_plugin
            .map_or("guest-sdk/src/bindings".to_owned(), |plugin| format!("host/tests/plugins/{plugin}/src"));
        let file = root.join(directory).join(module.name).with_extension("rs");
        let text = module.text(&root);
        if std::env::var_os("GLOMERS_BINDINGS").is_some_and(|wish| wish == "write") {
            fs::write(&file, text).unwrap();
            continue;
        }
        let is_same = fs::read_to_string(&file).is_ok_and(|there| there == text);
        assert!(
            is_same,
            "the bindings are out of date; run: GLOMERS_BINDINGS=write cargo test --test bindings"
        );
    }
}
