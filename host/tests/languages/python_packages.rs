//! A Python program gets only the requirements that it imports, and no other package's code runs. pip sees only
//! local files.

use std::fs;
use std::path::Path;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::output;
use glomers_test_support::tools::with_language;

use super::support::call;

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
    let output = output(
        shell
            .args(["-c", command])
            .current_dir(directory)
            .env("PATH", path)
            .env_remove("VIRTUAL_ENV")
            .env("PIP_NO_CACHE_DIR", "1"),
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
            ("import acme.one, acme.two", &["acme_one 1", "acme_two 1", "acme_one 1, acme_two 1"], &[]),
            ("import sys\nif sys.platform == 'win32':\n    import colorama", &[], &[]),
            ("def unused():\n    import ipdb", &[], &[]),
            ("from core import attribute", &["core 1"], &[]),
            ("from core import plug", &["core 1", "core 1, core_plug 1", "core 1, core_plug 1"], &[]),
            ("import core.plug", &["core 1", "core 1, core_plug 1", "core 1, core_plug 1"], &[]),
            ("import importlib\nimportlib.import_module('renamed')", &["distant 1"], &[]),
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
            assert!(!shell(&project, test).1.contains("requirements.txt"), "the cache has the packages");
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
            ("../unused\n../vendor/l", "import deep", 1),
            ("../unused\n../vendor/g", "import gen", 1),
            ("outer\n../fork/inner", "import outer\nassert outer.inner.origin == 'fork'", 1),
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
