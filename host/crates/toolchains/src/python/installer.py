"""Installs the requirements that provide some missing modules. `installer.rs` runs this script with the machine's Python.

pip runs in this process. It parses the whole requirements file, and hooks then hide the entries that are not chosen. Another
hook stops pip before it runs the code of a source tree, unless that tree is known to provide a missing module.

A requirement's *key* is its name, or its URL if it has no name.
"""

from __future__ import annotations

import hashlib
import io
import json
import os
import platform
import re
import shutil
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import asdict, dataclass, field
from functools import partial
from importlib import import_module, metadata, util
from pathlib import Path
from typing import Any

VERSION = ("3", "14", "0")
"""The version of the CPython in componentize-py."""

FLAGS = ["--quiet", "--disable-pip-version-check", "--no-input", "--no-compile", "--no-user", "--prefer-binary"]
MANIFESTS = ["pyproject.toml", "setup.cfg", "setup.py"]
DECLARED_NAME = r"""(?ms)^\[(?:project|tool\.poetry|metadata)\].*?^name\s*=\s*["']?([\w.-]+)|setup\(.*?\bname\s*=\s*["']([\w.-]+)"""
NOT_INSTALLED = {"build", "conftest", "doc", "docs", "examples", "scripts", "setup", "test", "tests", "tools"}
"""The modules of a source tree that its build leaves out, by convention."""

UNLIKELY, POSSIBLE, CERTAIN = range(3)
"""The variants of `Need` in `imports.rs`."""

CACHE = Path(__file__).parent
request = json.loads(Path(sys.argv[1]).read_text("utf-8"))
listing: dict[str, Any] = {"files": [], "variables": ["PIP_CONSTRAINT"]}
"""The answer to a request without missing modules. `installer.rs` describes the fields."""
answer: dict[str, Any] = {"files": [], "failures": [], "unbuilt": []}
entries: dict[str, Any] = {}
"""The requirements of the file that apply to Python 3.14, by key."""


class PipError(Exception):
    """pip's messages."""


@dataclass
class Selection:
    """The requirements that pip installs, with their dependencies."""

    chosen: list[str] = field(default_factory=list)
    built: list[str] = field(default_factory=list)
    """The source trees whose code may run."""
    deferred: dict[str, list[str]] = field(default_factory=dict)
    """The other source trees that pip has met and left out, with the modules of each."""
    modules: list[str] = field(default_factory=list)


def normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def key_of(requirement: Any) -> str:
    return normalized(requirement.name) if requirement.name else requirement.link.url


def directory_of(key: str) -> Path | None:
    link = key in entries and entries[key].link
    return Path(link.file_path) if link and link.is_existing_dir() else None


def name_of(key: str) -> str:
    """The name of a requirement, as far as it is known without a build."""
    if ":" not in key:
        return key
    directory = directory_of(key)
    for file in [directory / name for name in MANIFESTS] if directory else []:
        if file.is_file() and (match := re.search(DECLARED_NAME, file.read_text("utf-8", "replace"))):
            return normalized(match[1] or match[2])
    return normalized(re.split(r"-\d|[.@]", entries[key].link.filename)[0])


def modules_below(root: Path) -> Iterator[str]:
    """The dotted names of the modules below a directory. A package `p` also yields `p.__init__`, unless it is a namespace."""
    for directory, inner, names in os.walk(root):
        inner[:] = filter(str.isidentifier, inner)
        for name in (name for name in names if name.endswith((".py", ".so", ".pyd"))):
            parts = [*Path(directory).relative_to(root).parts, name.partition(".")[0]]
            yield from (".".join(parts[:count]) for count in range(1, len(parts) + 1))


def modules_of_source(key: str, root: Path) -> list[str]:
    """The modules that the build of a source tree would install: those that it declares or contains, or else its name."""
    found = {module for place in (".", "src", "lib", "python") for module in modules_below(root / place)}
    lists = [*root.glob("*.egg-info/top_level.txt"), *root.glob("*/*.egg-info/top_level.txt")]
    if declared := {name for file in lists for name in file.read_text("utf-8").split()}:
        return sorted(declared | {module for module in found if module.partition(".")[0] in declared})
    names = {name_of(key).replace("-", mark) for mark in "_."}
    return sorted(names | {module for module in found if module.partition(".")[0] not in NOT_INSTALLED})


def bounds_of(directory: Path) -> Iterator[Any]:
    """Yields the dependencies in a directory's `pyproject.toml` as constraints, so that they apply without its build."""
    listing["files"] += [str(directory / name) for name in MANIFESTS]
    if (file := directory / "pyproject.toml").is_file():
        toml = import_module("tomllib" if util.find_spec("tomllib") else "pip._vendor.tomli")
        for line in toml.loads(file.read_text("utf-8")).get("project", {}).get("dependencies", []):
            yield import_module("pip._internal.req.constructors").install_req_from_line(re.sub(r"\[.*?\]", "", line), constraint=True)


def wrap(module: str, name: str) -> Callable[[Callable[..., Any]], None]:
    """Replaces a function of pip with the decorated one, which gets the original as its first argument."""
    owner: Any = import_module(f"pip._internal.{module}")
    *classes, name = name.split(".")
    owner = getattr(owner, classes[0]) if classes else owner
    original = getattr(owner, name)
    return lambda hook: setattr(owner, name, lambda *arguments, **options: hook(original, *arguments, **options))


class Pip:
    """Runs `pip install` for Python 3.14."""

    def __init__(self) -> None:
        self.selection = Selection()
        self.roots: set[str] = set()
        """The keys of the entries that the current run installs."""
        # PEP 508 defines markers such as `python_version >= "3.13"` by these two functions.
        vars(platform).update(python_version=lambda: ".".join(VERSION), python_version_tuple=lambda: VERSION)
        # With `--python-version`, pip would refuse to consider sources.
        wrap("cli.cmdoptions", "check_dist_restriction")(lambda *_, **__: None)
        # Native code cannot run anyway, so a wheel for this machine's Python is as good as any, and saves a build.
        wrap("models.target_python", "get_supported")(lambda original, **options: original(**options) + original())
        wrap("req.req_file", "get_file_content")(self.read_file)
        wrap("cli.req_command", "install_req_from_parsed_requirement")(self.parse_line)
        wrap("cli.req_command", "install_req_from_req_string")(self.parse_dependency)
        wrap("commands.install", "InstallCommand.get_requirements")(self.select)
        wrap("distributions.sdist", "SourceDistribution.prepare_distribution_metadata")(self.prepare_source)
        self.ignored = partial(import_module("pip._internal.req.constructors").install_req_from_req_string, "x; os_name == ''")

    def read_file(self, original: Any, url: str, *arguments: Any, **options: Any) -> Any:
        location, text = original(url, *arguments, **options)
        link = import_module("pip._internal.models.link").Link(url)
        listing["files"].append(link.file_path if link.is_file else os.path.abspath(url))
        listing["variables"] += re.findall(r"\$\{(\w+)\}", text)
        return location, text

    def parse_line(self, original: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return original(*arguments, **options)
        except import_module("pip._internal.exceptions").InstallationError:
            # A line such as the path of an absent directory matters only to code that needs packages.
            if request["missing"]:
                raise
            return self.ignored()

    def select(self, original: Any, command: Any, words: Any, flags: Any, finder: Any, *others: Any, **options: Any) -> list[Any]:
        lines = [line for line in original(command, words, flags, finder, *others, **options) if line.match_markers()]
        entries.update((key_of(line), line) for line in lines if not line.constraint)
        listing["archives"] = [os.path.abspath(re.sub("^file://", "", place)) for place in finder.find_links]
        listing["files"] += [line.link.file_path for line in lines if line.link and line.link.is_file and not line.link.is_existing_dir()]
        finder.format_control.no_binary.clear()
        # An older `pip install` compares a package's `Requires-Python` with the running Python.
        make_resolver = command.make_resolver
        command.make_resolver = lambda **given: make_resolver(**{**given, "py_version_info": tuple(map(int, VERSION))})
        for line in lines:
            line.editable = False
        lines += [bound for directory in filter(None, map(directory_of, entries)) for bound in bounds_of(directory)]
        return [line for line in lines if line.constraint or key_of(line) in self.roots]

    def parse_dependency(self, original: Any, *arguments: Any, **options: Any) -> Any:
        """Chooses the entries that list a dependency, so that their pins, hashes and URLs apply in the next run."""
        dependency = original(*arguments, **options)
        listed = [key for key in entries if name_of(key) == key_of(dependency)]
        self.selection.chosen += [key for key in listed if key not in self.selection.chosen]
        is_ready = all(key in self.roots for key in listed) and key_of(dependency) not in self.selection.deferred
        return dependency if is_ready else self.ignored()

    def prepare_source(self, original: Any, source: Any, *arguments: Any, **options: Any) -> None:
        key = key_of(source.req)
        if key not in self.selection.built:
            self.selection.deferred[key] = modules_of_source(key, Path(source.req.unpacked_source_directory))
            raise PipError
        notify(f"pip builds `{name_of(key)}` from source to provide an import, which runs its code outside the sandbox")
        original(source, *arguments, **options)

    def install(self, selection: Selection, target: Path, is_probe: bool = False) -> None:
        """Repeats pip until the hooks leave `selection` as it is. A probe omits listed dependencies, which get their own."""
        self.selection = selection
        while True:
            chosen, deferred, messages = len(selection.chosen), len(selection.deferred), io.StringIO()
            self.roots = set(selection.chosen) - set(selection.deferred)
            shutil.rmtree(target, ignore_errors=True)
            flags = [*FLAGS, "--python-version", ".".join(VERSION), "--target", str(target), "-r", "requirements.txt"]
            with redirect_stderr(messages), redirect_stdout(messages):
                status = import_module("pip._internal.commands").create_command("install").main(flags)
            del selection.chosen[1 if is_probe else len(selection.chosen) :]
            if (chosen, deferred) == (len(selection.chosen), len(selection.deferred)):
                break
        if status:
            raise PipError("pip reports:\n" + re.sub(r"://[^/\s]*@", "://****@", messages.getvalue().strip()))


def notify(text: str) -> None:
    print(text, file=sys.__stderr__, flush=True)


def path_for(*identity: object) -> Path:
    return CACHE / hashlib.sha256(repr(identity).encode()).hexdigest()[:16]


def probe(key: str) -> Selection:
    """Finds the modules of an entry and of its dependencies. It keeps no package, and runs no code of one."""
    if directory := directory_of(key):
        return Selection(deferred={key: modules_of_source(key, directory)})
    target, selection = path_for(key), Selection([key])
    if (record := target.with_suffix(".json")).exists():
        return Selection(**json.loads(record.read_text()))
    try:
        pip.install(selection, target, is_probe=True)
        selection.modules = sorted(set(modules_below(target)))
        record.write_text(json.dumps(asdict(selection)))
    except PipError as error:
        answer["failures"].append(f"cannot install `{name_of(key)}{entries[key].specifier if entries[key].req else ''}`; {error}")
    shutil.rmtree(target, ignore_errors=True)
    return selection


def remove_copies(target: Path, key: str, directory: Path) -> list[Path]:
    """Removes a built directory's files if they are plain copies, so that edits need no build. Otherwise returns the directory."""
    built = [it for it in metadata.distributions(path=[str(target)]) if entries[key].link.url in (it.read_text("direct_url.json") or "")]
    files = [file for it in built for file in it.files or [] if "-info" not in file.parts[0] and file.parts[0] != ".."]
    for root in directory / "src", directory:
        if files and all((root / it).is_file() and (root / it).read_bytes() == (target / it).read_bytes() for it in files):
            for file in files:
                (target / file).unlink()
            return []
    return [directory]


def add(state: Selection, chosen: list[str], built: list[str]) -> bool:
    """Installs these requirements together with those of `state`. Returns whether that worked."""
    selection = Selection(sorted({*state.chosen, *chosen}), sorted({*state.built, *built}))
    local = {key: directory for key in selection.built if (directory := directory_of(key))}
    # Only the caller knows whether a local directory has changed, so each request has its own build of one.
    target = path_for(selection, local and request)
    if (record := target.with_suffix(".json")).exists() and not local:
        selection = Selection(**json.loads(record.read_text()))
    else:
        try:
            pip.install(selection, target)
        except PipError as error:
            answer["failures"].append(f"cannot install `{'`, `'.join(map(name_of, built or chosen))}`; {error}")
            return False
        record.write_text(json.dumps(asdict(selection)))
        if names := sorted(path.stem.replace("-", " ") for path in target.glob("*.dist-info")):
            notify(f"installed from {request['file']}: {', '.join(names)}")
    files = [str(file) for key, directory in local.items() for file in remove_copies(target, key, directory)]
    answer.update(state=asdict(selection), root=str(target), files=files, failures=[])
    return True


def provide(state: Selection, missing: dict[str, int]) -> None:
    """Adds the safest requirements that provide some of the missing modules: wheels first, then source trees."""
    others = [key for key in entries if key not in state.chosen]
    similar = [key for key in others if any(normalized(module.partition(".")[0]) in name_of(key) for module in missing)]
    sources: list[tuple[list[str], str, list[str], int]] = [([], key, modules, UNLIKELY) for key, modules in state.deferred.items()]
    need = max(missing.values(), default=UNLIKELY)
    # The optional imports of a virtual environment's packages are no reason to download anything else.
    for group in similar, [key for key in others if key not in similar and (need > UNLIKELY or state.chosen or directory_of(key))]:
        wanted, found = set(missing), []
        for key in (key for key in sorted(group, key=lambda key: len(name_of(key))) if wanted or directory_of(key)):
            contents = probe(key)
            sources += [([key], source, modules, POSSIBLE) for source, modules in contents.deferred.items()]
            found += [key] if wanted.intersection(contents.modules) else []
            wanted.difference_update(contents.modules)
        if (len(found) > 1 and add(state, found, [])) or any(add(state, [key], []) for key in found):
            return
    for chosen, key, modules, least in sorted(sources, key=lambda it: name_of(it[1]) not in map(normalized, missing)):
        names = {module.lower() for module in modules}
        is_provider = any(module.lower() in names and missing[module] >= least for module in missing)
        if is_provider or str(directory_of(key)) in request["unfinished"]:
            if add(state, chosen, [key]):
                return
        elif need >= (CERTAIN if directory_of(key) else POSSIBLE):
            answer["unbuilt"].append(name_of(key))
            answer["files"] += [str(directory_of(key))] if directory_of(key) else []


# pip would catch the interrupt, and the next requirement would be tried.
signal.signal(signal.SIGINT, signal.SIG_DFL)
if util.find_spec("pip") is None:
    answer["failures"].append(f"{sys.executable} has no pip; run `host toolchains --install python`")
else:
    pip = Pip()
    try:
        pip.install(Selection(), CACHE / "empty")
    except PipError as failure:
        answer["error"] = str(failure)
    else:
        listing["names"] = [name_of(key).replace("-", "_") for key in entries]
        listing["directories"] = [str(directory) for directory in map(directory_of, entries) if directory]
        if request["missing"] is not None:
            provide(Selection(**request["state"] or {}), request["missing"])
        else:
            answer = listing
print(json.dumps(answer))
