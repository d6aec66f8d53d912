//! A build finds dependencies where the user's own tools find them, and notices their changes.

use std::fs::File;
use std::time::SystemTime;

use glomers_test_support::host_executable;
use glomers_test_support::tools::with_language;
use serde_json::json;

use super::{ask, assert_fails, assert_succeeds, run, write};
use crate::support::{build_source, call, new_project};

const SITE: &str = ".venv/lib/python3.12/site-packages";

const PYPROJECT: &str = "[build-system]\nrequires = []\nbuild-backend = 'backend'\nbackend-path = ['.']";

/// A build backend that needs no network. Like setuptools, it leaves files in the source directory.
const BACKEND: &str = r#"
import os, zipfile
def build_wheel(directory, config_settings=None, metadata_directory=None):
    os.makedirs("build", exist_ok=True)
    open(f"build/{os.getpid()}", "w").close()
    with zipfile.ZipFile(f"{directory}/rules-1-py3-none-any.whl", "w") as wheel:
        wheel.write("rules.py")
        wheel.writestr("rules-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: rules\nVersion: 1\n")
        wheel.writestr("rules-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("rules-1.dist-info/RECORD", "")
    return "rules-1-py3-none-any.whl"
"#;

/// A Python plugin that answers `get` with the value of an expression.
fn getter(top_level: &str, value: &str) -> String {
    format!(
        "from glomers import node\n{top_level}\n@node.handler('get')\nasync def get(_):\n    return dict(type='get_ok', value={value})"
    )
}

#[test]
#[ignore = "suite: python"]
fn a_requirement_without_a_wheel_is_built_once_after_a_notice() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let (dir, source) = (new_project(place.path(), "trial", "python"), place.path().join("rules-1"));
        write(&source, "pyproject.toml", PYPROJECT);
        write(&source, "backend.py", BACKEND);
        write(&source, "rules.py", "");
        assert!(
            call("python3", place.path(), &["-m", "tarfile", "-c", "rules-1.tar.gz", "rules-1"])
                .status
                .success()
        );
        write(&dir, "requirements.txt", "--no-index\n--find-links ..\nrules\n");
        write(&dir, "plugin.py", "import rules");
        for notices in [1, 0] {
            let text = assert_succeeds(&dir, "host build");
            assert_eq!(text.matches("runs its code").count(), notices, "{text}");
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn an_edit_of_a_local_requirement_is_noticed() {
    with_language("python", |language| {
        let place = tempfile::tempdir().unwrap();
        let (dir, common) = (new_project(place.path(), "trial", "python"), place.path().join("common"));
        write(&common, "pyproject.toml", PYPROJECT);
        write(&common, "backend.py", BACKEND);
        write(&dir, "requirements.txt", "--no-index\n../common\n");
        for edition in [1, 2] {
            write(&common, "rules.py", &format!("EDITION = {edition}"));
            let plugin =
                build_source(place.path(), "trial", language, &getter("import rules", "rules.EDITION"));
            assert_eq!(ask(&plugin, &["get"])[0]["value"], edition);
            assert!(assert_succeeds(&dir, "host build").contains("unchanged"));
        }
        let watched = glomers_toolchains::Inputs::recorded(&dir.canonicalize().unwrap()).unwrap();
        assert!(watched.includes(&common.join("rules.py")));
    });
}

#[test]
#[ignore = "suite: python"]
fn a_local_requirement_is_built_for_its_metadata_and_stays_editable() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let (dir, common) = (new_project(place.path(), "trial", "python"), place.path().join("common"));
        write(&common, "pyproject.toml", PYPROJECT);
        write(&common, "backend.py", BACKEND);
        write(&dir, "requirements.txt", "--no-index\n-e ../common\n");
        write(&dir, "plugin.py", &getter("import rules", "[rules.VERSION, rules.EDITION]"));
        for edition in [1, 2] {
            let rules = "from importlib.metadata import version\nVERSION = version('rules')";
            write(&common, "rules.py", &format!("{rules}\nEDITION = {edition}"));
            assert_eq!(assert_succeeds(&dir, "host build").contains("runs its code"), edition == 1);
            assert_eq!(ask(&dir.join("plugins/trial.wasm"), &["get"])[0]["value"], json!(["1", edition]));
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_stale_copy_in_the_virtual_environment_is_named() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let (dir, common) = (new_project(place.path(), "trial", "python"), place.path().join("common"));
        let record = format!("{SITE}/rules-1.dist-info/direct_url.json");
        write(&common, "rules.py", "");
        write(&dir, &record, &json!({"url": format!("file://{}", common.display())}).to_string());
        assert!(!assert_succeeds(&dir, "host build").contains("warning"));
        File::open(dir.join(record)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        assert!(assert_succeeds(&dir, "host build").contains("common/rules.py is newer than its copy"));
    });
}

#[test]
#[ignore = "suite: python"]
fn package_metadata_is_available_at_the_top_level_and_in_handlers() {
    with_language("python", |language| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        let metadata = dir.join(SITE).join("vote_tally-2.5.dist-info");
        write(
            &metadata,
            "METADATA",
            "Metadata-Version: 2.1\nName: vote-tally\nVersion: 2.5\n\nCounts votes.",
        );
        write(&metadata, "entry_points.txt", "[other]\na = a:b\n\n[rules]\nmajority = tally:majority\n");
        write(&dir.join(SITE), "plain-1.dist-info/METADATA", "Name: plain\nVersion: 1\n");
        let value = "[version('Vote.Tally'), *entry_points(group='rules').names, len([*distributions()]), *distributions(name='vote')]";
        // Opening a file needs a full build.
        for last in ["", "open(__file__).close()"] {
            let top_level = format!("from importlib.metadata import *\nEARLY = {value}\n{last}");
            write(&dir, language.markers[0], &getter(&top_level, &format!("[EARLY, {value}]")));
            assert_eq!(assert_succeeds(&dir, "host build").contains("full build"), !last.is_empty());
            let expected = json!(["2.5", "majority", 2]);
            assert_eq!(
                ask(&dir.join("plugins/trial.wasm"), &["get"])[0]["value"],
                json!([expected, expected])
            );
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_clone_with_dependencies_is_told_to_run_uv_sync() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "python");
        write(&dir, "plugin.py", "import rules");
        assert!(!run(&dir, "host build").1.contains("uv sync"));
        write(&dir, "pyproject.toml", "[project]\ndependencies = ['rules']");
        assert_fails(&dir, "host build", "run `uv sync`");
        write(&dir, "plugin.py", "1 / 0");
        assert!(!run(&dir, "host build").1.contains("uv sync"));
    });
}

#[test]
#[ignore = "suite: go"]
fn only_the_module_settings_of_go_env_apply_and_variables_override_them() {
    with_language("go", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "go");
        let root = place.path().display();
        write(place.path(), "env", &format!("GOPROXY=file://{root}/stored\nGOFLAGS=-race\n"));
        let build = |proxy: &str| {
            let variables = [
                format!("GOENV={root}/env"),
                format!("GOMODCACHE={root}/modules"),
                format!("GOPROXY={proxy}"),
            ];
            let words: Vec<_> =
                variables.iter().map(String::as_str).chain([host_executable(), "build"]).collect();
            String::from_utf8(call("env", &dir, &words).stderr).unwrap()
        };
        assert_eq!(build(""), "");

        // Go's error names the mirror in which it has looked for this module.
        assert_succeeds(&dir, "go mod edit -require team.example/rules@v1.0.0");
        let sum = |suffix| format!("team.example/rules v1.0.0{suffix} h1:{}=\n", "A".repeat(43));
        write(&dir, "go.sum", &["", "/go.mod"].map(sum).concat());
        write(&dir, "rules.go", "package main\nimport _ \"team.example/rules\"\n");
        for (proxy, mirror) in [("", "/stored/"), (&format!("file://{root}/variable"), "/variable/")] {
            let printed = build(proxy);
            assert!(printed.contains(mirror), "{printed}");
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn a_python_component_changes_with_the_data_that_it_has_read_and_not_with_a_log() {
    with_language("python", |_| {
        // Opening a file needs a full build.
        for read in ["__loader__.get_data(PATH)", "open(PATH).read()"] {
            let place = tempfile::tempdir().unwrap();
            let dir = new_project(place.path(), "trial", "python");
            let top_level = format!("PATH = __file__.replace('.py', '.txt')\nVALUE = int({read})");
            write(&dir, "plugin.py", &getter(&top_level, "VALUE"));
            for (log, value, is_same) in [("a", 1, false), ("b", 1, true), ("b", 2, false)] {
                write(&dir, "node.log", log);
                write(&dir, "plugin.txt", &value.to_string());
                assert_eq!(assert_succeeds(&dir, "host build").contains("unchanged"), is_same, "{read}");
                assert_eq!(ask(&dir.join("plugins/trial.wasm"), &["get"])[0]["value"], value);
            }
            let watched = glomers_toolchains::Inputs::recorded(&dir.canonicalize().unwrap()).unwrap();
            assert!(watched.includes(&dir.join("plugin.txt")) && !watched.includes(&dir.join("node.log")));
        }
    });
}

#[test]
#[ignore = "suite: js"]
fn without_its_packages_a_plugin_fails_although_it_was_built() {
    with_language("js", |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", "js");
        let source = std::fs::read_to_string(dir.join("plugin.js")).unwrap() + "import 'rules';\n";
        write(&dir, "plugin.js", &source);
        write(&dir, "node_modules/rules/index.js", "globalThis.rules = 1;");
        let test = "host test -w echo --time-limit 1 --plugin .";
        assert_succeeds(&dir, test);
        std::fs::remove_dir_all(dir.join("node_modules")).unwrap();
        assert_fails(&dir, test, "Could not resolve \"rules\"");
    });
}
