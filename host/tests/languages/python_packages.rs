//! A Python program or plugin gets only the modules and requirements that it imports, and no other package's code
//! runs. pip sees only local files.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;

use super::support::{PATIENCE, call, new_project};

/// Writes wheels, source archives and directories. Building the package `NAME` creates the file `ran-NAME`.
const PACKAGES: &str = r#"
import os, pathlib, tarfile
WHEEL = """
import zipfile
def wheel(directory, name, module, text="", needs="", v=1):
    file = f"{name}-{v}-py3-none-any.whl"
    with zipfile.ZipFile(f"{directory}/{file}", "w") as archive:
        archive.writestr(f"{module}.py", text)
        archive.writestr(f"{name}-{v}.dist-info/METADATA", f"Metadata-Version: 2.1\\nName: {name}\\nVersion: {v}\\n{needs}")
        archive.writestr(f"{name}-{v}.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n")
        archive.writestr(f"{name}-{v}.dist-info/RECORD", "")
    return file
"""
exec(WHEEL)
here = os.getcwd()
for name in "sourced", "unused", "local", "needy":
    tree = pathlib.Path(name); tree.mkdir()
    (tree / f"{name}.py").write_text("import inner" if name == "needy" else "")
    (tree / "pyproject.toml").write_text("[build-system]\nrequires = []\nbuild-backend = 'backend'\nbackend-path = ['.']")
    needs = "Requires-Dist: inner\n" if name == "needy" else ""
    (tree / "backend.py").write_text(f"{WHEEL}\nopen('{here}/ran-{name}', 'w')\n"
        f"def build_wheel(directory, *_, **__): return wheel(directory, '{name}', '{name}', '', {needs!r})")
    with tarfile.open(f"{name}-1.tar.gz", "w:gz") as archive: archive.add(tree, f"{name}-1")
for place, name in ("old", "marked"), ("new", "marked"), ("fork", "inner"):
    tree = pathlib.Path(place, name); tree.mkdir(parents=True)
    text = f"origin = '{place}'"
    (tree / f"{name}.py").write_text(text)
    (tree / "pyproject.toml").write_text(pathlib.Path("local/pyproject.toml").read_text())
    (tree / "backend.py").write_text(f"{WHEEL}\ndef build_wheel(directory, *_, **__): return wheel(directory, '{name}', '{name}', {text!r})")
tree = pathlib.Path("vendor/l"); (tree / "lib/deep").mkdir(parents=True)
(tree / "lib/deep/__init__.py").write_text("")
pathlib.Path("vendor/g/gen").mkdir(parents=True)
pathlib.Path("vendor/g/gen/__init__.py").write_text("from ._version import v")
for tree, name, module in (tree, "deep", "deep"), (pathlib.Path("vendor/g"), "gen", "gen/_version"):
    (tree / "pyproject.toml").write_text(pathlib.Path("local/pyproject.toml").read_text())
    (tree / "backend.py").write_text(f"{WHEEL}\ndef build_wheel(directory, *_, **__): return wheel(directory, '{name}', '{module}', 'v = 1')")
pathlib.Path("bounded").mkdir()
pathlib.Path("bounded/bounded.py").write_text("import dep")
pathlib.Path("bounded/pyproject.toml").write_text("[project]\nname = 'bounded'\ndependencies = ['dep[x]<2']")
for v in 1, 2: wheel(".", "dep", "dep", f"v = {v}", v=v)
wheel("vendor", "dep", "dep", "v = 0", v=0)
wheel(".", "top", "top", "import dep", "Requires-Dist: dep\n")
wheel(".", "old_top", "old_top", "import dep", "Requires-Dist: dep<2\n")
wheel("vendor", "mid", "mid", "import sourced", "Requires-Dist: sourced\n")
wheel(".", "core", "core/__init__", "attribute = 1")
wheel(".", "core_plug", "core/plug", "", "Requires-Dist: core\n")
wheel(".", "outer", "outer", "import inner", "Requires-Dist: inner\n")
wheel(".", "inner", "inner")
wheel(".", "spare", "spare")
wheel(".", "distant", "renamed")
wheel(".", "outer2", "outer2", "import renamed", "Requires-Dist: distant\n")
wheel(".", "lazy", "lazy", "def load():\n  import renamed")
wheel(".", "sloppy", "sloppy", "import sourced")
wheel(".", "acme_one", "acme/one")
wheel(".", "acme_two", "acme/two")
for name, listed in ("disguised", "hidden"), ("opaque", "backend_only"):
    tree = pathlib.Path(name); tree.mkdir()
    (tree / f"{listed}.py").write_text("")
    (tree / "pyproject.toml").write_text(pathlib.Path("local/pyproject.toml").read_text())
    (tree / "backend.py").write_text(f"{WHEEL}\nopen('{here}/ran-{name}', 'w')\n"
        f"def build_wheel(directory, *_, **__): return wheel(directory, '{name}', 'hidden')")
    with tarfile.open(f"{name}-1.tar.gz", "w:gz") as archive: archive.add(tree, f"{name}-1")
wheel(".", "sly", "sly", "", f"Requires-Dist: unused @ file://{here}/unused-1.tar.gz\n")
"#;

const ECHO: &str = r#"
import json, sys
for line in sys.stdin:
    message = json.loads(line); body = message["body"]
    reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

fn shell(directory: &Path, command: &str) -> (bool, String) {
    let path = format!(
        "{}:{}",
        Path::new(host_executable()).parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let mut shell = Command::new("sh");
    let output = output_within(
        shell
            .args(["-c", command])
            .current_dir(directory)
            .env("PATH", path)
            .env_remove("VIRTUAL_ENV")
            .env("PIP_NO_CACHE_DIR", "1"),
        PATIENCE,
    );
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
#[ignore = "suite: python-programs"]
fn only_the_providers_of_imports_are_installed_and_a_build_comes_last() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        assert!(call("python3", place.path(), &["-c", PACKAGES]).status.success());
        let test = "host test -w echo --node-count 1 --time-limit 1 --program echo.py";
        for (number, (imports, installed, built)) in [
            ("", &[][..], &[][..]),
            ("# See plot.py.\nimport outer", &["inner 1, outer 1"], &[]),
            ("import renamed, local", &["distant 1"], &[]),
            ("try:\n    import ujson\nexcept ImportError:\n    pass", &[], &[]),
            ("import os\nif os.environ.get('DEBUG'):\n    import debugpy", &[], &[]),
            ("from contextlib import suppress\nwith suppress(ImportError):\n    import uvloop", &[], &[]),
            ("import utils.tested", &[], &[]),
            ("import importlib\nimportlib.import_module('plot')", &["spare 1"], &[]),
            ("import utils.spare", &["spare 1"], &[]),
            ("try:\n    import renamed\nexcept ImportError:\n    raise", &["distant 1"], &[]),
            ("import acme.one, acme.two", &["acme_one 1", "acme_one 1, acme_two 1"], &[]),
            ("import sys\nif sys.platform == 'win32':\n    import colorama", &[], &[]),
            ("def unused():\n    import ipdb", &[], &[]),
            ("from core import attribute", &["core 1"], &[]),
            ("from core import plug", &["core 1", "core 1, core_plug 1"], &[]),
            ("import core.plug", &["core 1", "core 1, core_plug 1"], &[]),
            ("import importlib\nimportlib.import_module('renamed')", &["distant 1"], &[]),
            ("import sly", &["sly 1"], &[]),
            ("import sourced", &["sourced 1"], &["sourced"]),
            ("def load():\n    import sourced\nload()", &["sourced 1"], &["sourced"]),
            (
                "try:\n    import sourced\nexcept ImportError:\n    pass\nsourced",
                &["sourced 1"],
                &["sourced"],
            ),
        ]
        .into_iter()
        .enumerate()
        {
            let project = place.path().join(format!("project-{number}"));
            [".git", "utils"].iter().for_each(|it| fs::create_dir_all(project.join(it)).unwrap());
            let more = "unused\n../unused\n../unused-1.tar.gz\n-e ../local\nsly\nspare\ndistant\nsourced\nacme-one\nacme-two\ncore\ncore-plug\n";
            let list = "--no-index\n--find-links ..\n-r more.txt\nouter==1\n";
            let program = format!("{imports}\n{ECHO}");
            for (name, text) in [
                ("requirements.txt", list),
                ("more.txt", more),
                ("plot.py", "import spare"),
                ("utils/spare.py", "import spare"),
                ("utils/tested.py", "if __name__ == '__main__':\n    import hypothesis"),
                ("echo.py", &program),
            ] {
                fs::write(project.join(name), text).unwrap();
            }
            let (has_passed, text) = shell(&project, test);
            let named = Vec::from_iter(
                text.lines().filter_map(|it| Some(it.split_once("installed from requirements.txt: ")?.1)),
            );
            let has_run = |name: &&str| place.path().join(format!("ran-{name}")).exists();
            let ran = Vec::from_iter(["sourced", "unused", "local"].into_iter().filter(has_run));
            assert!(has_passed && named == installed && ran == built, "{imports}: {ran:?}\n{text}");
            assert_eq!(text.matches("runs its code").count(), built.len(), "{text}");
            assert!(!shell(&project, test).1.contains("installed from"), "the cache has the packages");
        }

        let project = place.path().join("project-0");
        fs::write(project.join("requirements.txt"), "--no-index\n--find-links ..\n../unused\n../needy\n")
            .unwrap();
        fs::write(project.join("echo.py"), format!("import needy\n{ECHO}")).unwrap();
        let (has_passed, text) = shell(&project, test);
        assert!(
            has_passed && text.contains("inner 1") && !place.path().join("ran-unused").exists(),
            "{text}"
        );

        let hash = |name: &str| {
            let file = format!("{name}-1-py3-none-any.whl");
            let code =
                format!("import hashlib; print(hashlib.sha256(open('{file}', 'rb').read()).hexdigest())");
            let sum = String::from_utf8(call("python3", place.path(), &["-c", &code]).stdout).unwrap();
            format!("{name}==1 \\\n  --hash=sha256:{sum}")
        };
        let hashed = hash("distant") + &hash("outer2");
        for (list, check, builds) in [
            (
                "../old/marked ; python_version < '3'\n../new/marked ; python_version >= '3'",
                "import marked\nassert marked.origin == 'new'",
                0,
            ),
            (
                "../old/marked ; python_version >= '3'\n../new/marked ; python_version < '3'",
                "import marked\nassert marked.origin == 'old'",
                0,
            ),
            ("top\n../vendor/dep-0-py3-none-any.whl", "import top\nassert top.dep.v == 0", 0),
            ("lazy\ndistant\n../unused", "import lazy\nlazy.load()", 0),
            ("../unused\nsloppy\n../sourced-1.tar.gz", "import sloppy", 1),
            (&hashed, "import outer2", 0),
            ("dep\nold-top", "import dep, \\\n  old_top\nassert dep.v == 1", 0),
            ("../vendor/mid-1-py3-none-any.whl\n../sourced-1.tar.gz", "import mid", 1),
            ("dep\n../bounded", "import bounded\nassert bounded.dep.v == 1", 0),
            ("opaque\ndisguised", "import hidden", 1),
            ("../unused\n../vendor/l", "import deep", 1),
            ("../unused\n../vendor/g", "import gen", 1),
            ("outer\n../fork/inner", "import outer\nassert outer.inner.origin == 'fork'", 0),
            (
                "outer\n../fork/inner ; python_version < '3'",
                "import outer\nassert not hasattr(outer.inner, 'origin')",
                0,
            ),
        ] {
            fs::write(project.join("requirements.txt"), format!("--no-index\n--find-links ..\n{list}\n"))
                .unwrap();
            fs::write(project.join("echo.py"), format!("{check}\n{ECHO}")).unwrap();
            let (has_passed, text) = shell(&project, test);
            assert!(has_passed && text.matches("runs its code").count() == builds, "{list}: {text}");
        }

        fs::write(project.join("requirements.txt"), "--no-index\n--find-links ..\ndistant==7\n").unwrap();
        fs::write(project.join("echo.py"), format!("import renamed\n{ECHO}")).unwrap();
        let (has_passed, text) = shell(&project, test);
        assert!(!has_passed && text.contains("cannot install `distant==7`"), "{text}");

        let project = place.path().join("project-1");
        let version = "import outer\nfrom importlib.metadata import version\nversion('outer')";
        fs::write(project.join("echo.py"), format!("{version}\n{ECHO}")).unwrap();
        let (has_passed, text) = shell(&project, test);
        assert!(!has_passed && text.contains("reads the metadata of the package outer"), "{text}");

        fs::write(project.join("echo.py"), format!("import outer\nopen('more.txt')\n{ECHO}")).unwrap();
        let (_, text) = shell(&project, test);
        let native = text.lines().find_map(|line| line.split_once("in real time: ")).expect(&text).1;
        let (has_passed, text) = shell(&project, native);
        assert!(has_passed, "{native}: {text}");

        fs::create_dir(project.join("mine")).unwrap();
        fs::write(project.join("mine/echo.py"), format!("import utils.tested\nopen('more.txt')\n{ECHO}"))
            .unwrap();
        let (_, text) = shell(&project, &test.replace("echo.py", "mine/echo.py"));
        let native = text.lines().find_map(|line| line.split_once("in real time: ")).expect(&text).1;
        assert!(shell(&project, native).0, "the project's root is on the path of {native}");

        let wrong = ECHO.replace("{**body,", "{**body, 'echo': 1,");
        fs::write(project.join("echo.py"), format!("import outer\n{wrong}")).unwrap();
        let (has_passed, text) =
            shell(&project, &format!("! {test} && rm echo.py && host shrink store/latest --budget 2s"));
        assert!(
            has_passed && text.contains("the build that the run recorded"),
            "a stored run keeps its modules: {text}"
        );
    });
}

fn write(directory: &Path, files: &[(&str, &str)]) {
    for (path, text) in files {
        fs::create_dir_all(directory.join(path).parent().unwrap()).unwrap();
        fs::write(directory.join(path), text).unwrap();
    }
}

/// Runs `code` at the top level of a program, and then of a plugin. `prefix` starts the command.
fn run_both(project: &Path, prefix: &str, code: &str) -> [(bool, String); 2] {
    write(project, &[("main.py", code), ("plugin.py", code)]);
    ["--program main.py </dev/null", "build"].map(|it| shell(project, &format!("{prefix} host {it}")))
}

#[test]
#[ignore = "suite: python"]
fn plugins_and_programs_read_requirements_as_pip_does_and_build_nothing_on_a_guess() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        assert!(call("python3", place.path(), &["-c", PACKAGES]).status.success());
        let project = new_project(place.path(), "trial", "python");
        let trap = format!("open({:?}, 'w')", place.path().join("ran-project"));
        write(&project, &[("1/pins.txt", "dep==1"), ("2/pins.txt", "dep==2")]);
        write(&project, &[("sitecustomize.py", &trap), ("pip.py", &trap), ("optparse.py", &trap)]);
        let list = |lines: &str| {
            write(
                &project,
                &[("requirements.txt", &format!("--no-index\n-f ..\nopaque\n../unused\ntop\n{lines}"))],
            );
        };
        let wide = "\u{feff}-c 1/pins.txt\r\n".encode_utf16().flat_map(u16::to_le_bytes);
        fs::write(project.join("wide.txt"), Vec::from_iter(wide)).unwrap();
        for (lines, variables, version) in [
            ("# C:\\pins\\\ndep==1", "PYTHONPATH=.", 1),
            ("-r ${DIR}/pins.txt", "DIR=1", 1),
            ("-r ${DIR}/pins.txt", "DIR=2", 2),
            ("dep==1 --config-settings a=b", "", 1),
            ("-r wide.txt", "", 1),
        ] {
            list(lines);
            let code = format!("import top\nassert top.dep.v == {version}");
            for (has_passed, text) in run_both(&project, variables, &code) {
                assert!(has_passed, "{lines}: {text}");
            }
        }
        for (lines, code, error) in [
            ("-r absent.txt", "", "absent.txt"),
            ("dep=1", "import top", "Invalid requirement"),
            ("dep==7", "import top", "dep==7"),
            ("", "import hidden", "python -m pip install -r requirements.txt"),
        ] {
            list(lines);
            for (has_passed, text) in run_both(&project, "", code) {
                assert!(!has_passed && text.contains(error), "{lines}: {text}");
            }
        }
        for name in ["opaque", "unused", "project"] {
            assert!(!place.path().join(format!("ran-{name}")).exists(), "{name}");
        }
    });
}

#[test]
#[ignore = "suite: python"]
fn plugins_and_programs_find_editable_installs() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let (project, root) = (new_project(place.path(), "trial", "python"), place.path().display());
        let mapping = format!(
            "MAPPING: dict[str, str] = {{'flat': '{root}/b/code', 'single': '{root}/b/one', 'space.part': '{root}/c'}}"
        );
        write(
            &project.join(".venv/lib/python3.12/site-packages"),
            &[
                ("__editable__.a-1.pth", &format!("{root}/a/src\n")),
                ("__editable__.b-1.pth", "import __editable___b_1_finder; __editable___b_1_finder.install()"),
                ("__editable___b_1_finder.py", &mapping),
            ],
        );
        // The host caches the imports of this much source.
        let package = "from .inner import V\n".to_owned() + &"#".repeat(200 << 10);
        write(place.path(), &[("b/code/__init__.py", &package), ("b/setup.py", "")]);
        for value in [1, 22] {
            let text = format!("V = {value}");
            let files =
                ["a/src/nested/__init__.py", &format!("b/code/v{value}.py"), "b/one.py", "c/__init__.py"];
            write(place.path(), &files.map(|it| (it, &*text)));
            write(place.path(), &[("b/code/inner.py", &format!("from .v{value} import V"))]);
            let code = format!(
                "import nested, flat, single, space.part\nassert nested.V == flat.V == single.V == space.part.V == {value}"
            );
            for (has_passed, text) in run_both(&project, "", &code) {
                assert!(has_passed, "{text}");
            }
        }
        assert!(run_both(&project, "", "import setup").iter().all(|(has_passed, _)| !has_passed));
    });
}

/// Exits with an error if a file contains `SECRET`, also in a zlib stream, or if it lacks `PUBLIC`.
const SEARCH: &str = r#"
import re, sys, zlib
data = open(sys.argv[1], "rb").read(); texts = [data]
for start in re.finditer(b"\x78\x9c", data):
    try: texts.append(zlib.decompressobj().decompress(data[start.start():start.start() + 512]))
    except zlib.error: pass
assert not any(b"-SECRET-" in text for text in texts) and any(b"-PUBLIC-" in text for text in texts)
"#;

const LAZY: &str = r#"
import importlib, typing, installed, library
if typing.TYPE_CHECKING:
    import settings
importlib.import_module("EARLY".lower())

def load(kind):
    # scripts.upload is not imported.
    from rules import late
    modules = [late, importlib.import_module("named"), importlib.import_module(f"handlers.on_{kind}")]
    return [*(module.V for module in modules), importlib.import_module("EARLY".lower()).get()]

def load_other():
    try:
        return importlib.import_module("SETTINGS".lower())
    except ImportError:
        return None
"#;

#[test]
#[ignore = "suite: python"]
fn a_component_and_an_image_contain_only_imported_modules() {
    with_language("python", |_| {
        let place = tempfile::tempdir().unwrap();
        let project = new_project(place.path(), "trial", "python");
        let site = |path: &str| format!(".venv/lib/python3.12/site-packages/{path}");
        let secrets = [
            "settings.py",
            "secrets.py",
            "scripts/upload.py",
            "rules/keys.py",
            "handlers/keys.py",
            "../lib/library/keys.py",
        ];
        write(&project, &secrets.map(|it| (it, "KEY = '-SECRET-'")));
        write(
            &project,
            &[
                ("lazy.py", LAZY),
                ("rules/late.py", "from .deep.value import V"),
                ("rules/deep/value.py", "V = '-PUBLIC-'"),
                ("named.py", "V = 2"),
                ("handlers/on_get.py", "V = 3"),
                ("early.py", "def get():\n    import later\n    return later.V"),
                ("later.py", "V = 4"),
                ("../lib/library/__init__.py", ""),
                (&site("library.pth"), place.path().join("lib").to_str().unwrap()),
                (&site("installed/__init__.py"), ""),
                (&site("installed/keys.py"), "KEY = '-SECRET-'"),
            ],
        );
        let plugin = "import lazy, secrets\nfrom glomers import node\n@node.handler('echo')\nasync def echo(message):\n    \
            assert lazy.load('get')[1:] == [2, 3, 4]\n    CALL\n    \
            return {'type': 'echo_ok', 'echo': message.body['echo']}\n";
        let test = "host test -w echo --node-count 1 --time-limit 1 --plugin .";
        // Opening a file needs a full build.
        for top_level in ["", "open(__file__).close()"] {
            write(&project, &[("plugin.py", &(plugin.replace("CALL", "") + top_level))]);
            let (has_passed, text) = shell(&project, &format!("{test} && host build"));
            assert!(has_passed, "{text}");
            assert!(call("python3", &project, &["-c", SEARCH, "plugins/trial.wasm"]).status.success());
        }
        write(&project, &[("plugin.py", &plugin.replace("CALL", "lazy.load_other()"))]);
        let (has_passed, text) = shell(&project, test);
        assert!(!has_passed && text.contains("imports settings by a computed name"), "{text}");

        write(
            &project,
            &[("main.py", "import lazy, early\nprint(lazy.load('get'), flush=True)\nlazy.load_other()")],
        );
        let (has_passed, text) = shell(&project, "host --program main.py </dev/null");
        assert!(text.contains("['-PUBLIC-', 2, 3, 4]"), "{text}");
        assert!(!has_passed && text.contains("imports settings by a computed name"), "{text}");
        write(&project, &[("main.py", &format!("import lazy, early\n{ECHO}"))]);
        let stored = "host test -w echo --time-limit 1 --program main.py && ! grep -r -e -SECRET- store";
        assert!(shell(&project, &format!("{stored} && grep -rq -e -PUBLIC- store")).0);
    });
}
