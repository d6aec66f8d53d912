#!/usr/bin/env python3
"""Lints the files that are not Rust, and type-checks those that are not tests.

Usage: .ci/lint.py [FILE ...]

Without arguments it checks every file not listed in lint-exempt.txt. It needs no Git history.
Each tool is installed under target/linters when a file first needs it.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TOOLS = ROOT / "target" / "linters"
CONDA_VERSIONS = {
    "actionlint": "1.7.12",
    "biome": "2.4.10",
    "cppcheck": "2.20.1",
    "mypy": "2.3.0",
    "ruff": "0.16.9",
    "shellcheck": "0.11.0",
    "yamllint": "1.38.0",
}
NPM_PACKAGES = ["typescript@5.9.3", "@types/node@20.19.0"]
ZIG_PACKAGE = "ziglang==0.17.1"


def run(*command: str | Path, cwd: Path = ROOT) -> bool:
    return subprocess.run(command, cwd=cwd, check=False).returncode == 0


def install(name: str, *command: str) -> Path:
    """Runs an installer once, with the destination as its last argument."""
    prefix = TOOLS / name.replace("/", "-")
    marker = prefix / ".installed"
    if not marker.exists():
        if not run(*command, prefix):
            sys.exit(f"cannot install {name}")
        marker.touch()
    return prefix


def tool(name: str) -> Path:
    version = CONDA_VERSIONS[name]
    create = ["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
    return install(f"{name}-{version}", *create, f"{name}={version}", "--prefix") / "bin" / name


def exempt_files() -> list[str]:
    return [line for line in Path(".ci/lint-exempt.txt").read_text().splitlines() if not line.startswith("#")]


def is_test(file: Path) -> bool:
    return "tests" in file.parts or file.stem.startswith("test_") or file.stem.endswith(("_test", ".test"))


def python(file: Path) -> bool:
    passed = run(tool("ruff"), "check", "--quiet", "--no-cache", "--target-version=py311", file)
    if is_test(file):
        return passed
    # Imports may be exempt files, or bindings that exist only while a plugin is built.
    imports = ["--follow-imports=silent", "--ignore-missing-imports", "--explicit-package-bases"]
    options = ["--check-untyped-defs", "--no-error-summary", f"--cache-dir={TOOLS / 'mypy-cache'}"]
    if "guest-sdk" in file.parts:
        # Guests run on the Python of componentize-py, whose syntax the Python of mypy cannot parse.
        options += ["--python-version=3.14", "--native-parser"]
    return run(tool("mypy"), *imports, *options, file) and passed


def web(file: Path) -> bool:
    return run(tool("biome"), "lint", "--error-on-warnings", file)


def javascript(file: Path) -> bool:
    return web(file) & (is_test(file) or javascript_types(file))


@cache
def typescript_errors(directory: Path, suffix: str) -> list[str]:
    """Checks a directory's scripts together, because the scripts of a page share their globals."""
    prefix = install("-".join(NPM_PACKAGES), "npm", "install", "--silent", *NPM_PACKAGES, "--prefix")
    modules = prefix / "node_modules"
    options = ["--noEmit", "--allowJs", "--checkJs", "--skipLibCheck", "--target", "esnext", "--module", "preserve"]
    files = [*directory.glob(f"*{suffix}"), Path(".ci/modules.d.ts")]
    result = subprocess.run(
        [modules / ".bin/tsc", *options, "--typeRoots", modules / "@types", *files],
        stdout=subprocess.PIPE,
        text=True,
        check=False,
    )
    if result.returncode != 0 and not result.stdout:
        return [f"error: tsc crashed on {directory}"]
    return result.stdout.splitlines()


def javascript_types(file: Path) -> bool:
    errors = [line for line in typescript_errors(file.parent, file.suffix) if line.startswith((f"{file}(", "error"))]
    for error in errors:
        print(error)
    return not errors


def shell(file: Path) -> bool:
    return run(tool("shellcheck"), file)


def yaml(file: Path) -> bool:
    if file.parent.name == "workflows":
        return run(tool("actionlint"), "-shellcheck", tool("shellcheck"), file)
    return run(tool("yamllint"), "--no-warnings", "-d", "relaxed", file)


def c_family(file: Path) -> bool:
    language = "c" if file.suffix in (".c", ".h") else "c++"
    options = ["--quiet", "--enable=warning,portability", "--inline-suppr", "--error-exitcode=1"]
    # The SDK's headers are exempt, but define macros that plugins use.
    options += [f"-Iguest-sdk/{folder}" for folder in ("abi", "c", "cpp")]
    options += [f"--suppress=*:{name}" for name in exempt_files() if name.endswith((".h", ".hpp"))]
    return run(tool("cppcheck"), *options, f"--language={language}", file)


@cache
def go_vet(package: Path) -> bool:
    # The SDK's harness for unit tests is compiled only natively, and with its tag.
    is_harness_clean = not (package / "harness.go").exists() or run("go", "vet", "-tags=glomers_harness", ".", cwd=package)
    return run("env", "GOOS=wasip1", "GOARCH=wasm", "go", "vet", ".", cwd=package) and is_harness_clean


def go(file: Path) -> bool:
    """Vets the file's package. Templates and test programs get a temporary module that points at the SDK."""
    manifest = next((parent / "go.mod" for parent in file.parents if (parent / "go.mod").exists()), None)
    if manifest and re.search(r"\w\.\w+/\S+ v\d", manifest.read_text()) and not manifest.with_name("go.sum").exists():
        # Vetting needs the libraries' source, so only the syntax and the format are checked.
        return run("sh", "-c", 'gofmt -e "$0" | diff "$0" -', file)
    if file.parent.name != "template" and manifest:
        return go_vet(file.parent)
    with tempfile.TemporaryDirectory() as module:
        sdk = f'require glomers v0.0.0\nreplace glomers => "{ROOT}/guest-sdk/go"\n'
        Path(module, "go.mod").write_text(f"module lint\ngo 1.26\n{sdk}")
        for source in file.parent.glob("*.go"):
            if source.name == file.name or not all("\nfunc main()" in path.read_text() for path in (source, file)):
                Path(module, source.name).write_bytes(source.read_bytes())
        return go_vet(Path(module))


def zig(file: Path) -> bool:
    prefix = install(ZIG_PACKAGE, sys.executable, "-m", "pip", "install", "--quiet", ZIG_PACKAGE, "--target")
    return run(prefix / "ziglang/zig", "fmt", "--check", "--ast-check", file)


CHECKS: dict[str, Callable[[Path], bool]] = {
    **dict.fromkeys([".c", ".h", ".cc", ".cpp", ".hpp"], c_family),
    **dict.fromkeys([".js", ".mjs", ".cjs", ".ts"], javascript),
    **dict.fromkeys([".css", ".html"], web),
    **dict.fromkeys([".yaml", ".yml"], yaml),
    **dict.fromkeys([".py", ".pyi"], python),
    ".go": go,
    ".sh": shell,
    ".zig": zig,
}


def check_for(file: Path) -> Callable[[Path], bool] | None:
    if file.suffix:
        return CHECKS.get(file.suffix)
    first_line = file.read_bytes().partition(b"\n")[0]
    interpreters = {b"python": python, b"node": web, b"sh": shell} if first_line.startswith(b"#!") else {}
    return next((check for name, check in interpreters.items() if name in first_line), None)


def tree_files(root: Path) -> list[Path]:
    """Lists the tree against an empty repository, so that .gitignore applies in an export too."""
    with tempfile.TemporaryDirectory() as empty:
        git = ["git", f"--git-dir={empty}", f"--work-tree={root}", "-C", str(root)]
        subprocess.run([*git, "init", "--quiet"], check=True)
        names = subprocess.check_output([*git, "ls-files", "-z", "--others", "--exclude-standard"], text=True)
    return [Path(name) for name in names.split("\0") if (root / name).is_file()]


def project_files() -> list[Path]:
    exempt = tuple(f"/{name}" for name in exempt_files())
    return [file for file in tree_files(ROOT) if not f"/{file}".endswith(exempt)]


def main() -> None:
    named = [Path(os.path.relpath(name, ROOT)) for name in sys.argv[1:]]
    os.chdir(ROOT)
    results = {file: check(file) for file in named or project_files() if (check := check_for(file))}
    if failed := [str(file) for file, passed in results.items() if not passed]:
        sys.exit(f"lint failed: {' '.join(failed)}")
    print(f"lint passed: {len(results)} files")


if __name__ == "__main__":
    main()
