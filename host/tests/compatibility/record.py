#!/usr/bin/env python3
"""Records compatibility fixtures with a released host.

Usage: record.py HOST PLUGINS CHECKOUT OUTPUT

HOST is the release's binary, PLUGINS its built plugins, CHECKOUT its source tree, and OUTPUT a new directory.
"""

import gzip
import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

HOST, PLUGINS, CHECKOUT, OUTPUT = (Path(argument).resolve() for argument in sys.argv[1:])
FIXTURES = Path(__file__).resolve().parent
SOURCES = FIXTURES / "sources"
FLOOD = "-w broadcast --plugin flood --node-count 3 --seed 1"
SHORT = "--node-count 3 --time-limit 2 --rate 10 --seed 1"
FAULTS = "--nemesis partition,give-up,skew,swap=flood --max-skew 100ms --nemesis-interval 0.3"
# The runs of the store. `host why` explains the last one.
TESTS = [
    f"{FLOOD} {SHORT} {FAULTS} --liveness --max-memory 64MiB --transient-delays=latency",
    f"-w echo --program threads.wasm {SHORT}",
    f"{FLOOD} {SHORT} --nemesis wipe --nemesis-interval 1 --strict",
]
# `designs-A` lacks a field of `designs-C`, so the nodes refuse it until `reset`. `designs-B` crashes.
SHELL = "-w broadcast --plugin designs-C --set crash=request --seed 1 --latency 20"
SHELL_COMMANDS = "call n1 read; swap designs-A; wait 1s; reset; wait 1s; swap designs-B; call n1 broadcast message=1"
# The plugin is not serializable, so this run has an anomaly and the directory `elle`.
ELLE = (
    "-w txn-rw-register --consistency-models serializable --node-count 3 --concurrency 2n --key-count 2 "
    "--time-limit 2 --rate 80 --latency 200 --nemesis partition --nemesis-interval 0.5"
)
# The languages whose projects have a copy of the SDK, and the file of their broadcast example, which has a start hook.
PROJECTS = {
    "c": "plugin.c",
    "cpp": "plugin.cpp",
    "zig": "plugin.zig",
    "go": "plugin.go",
    "js": "plugin.js",
    "python": "plugin.py",
}
# One algorithm with one form of state, on three SDKs.
MIGRATING = {
    "lib.rs": "plugins/broadcast-flood/src/lib.rs",
    "plugin.go": "plugins/lang/broadcast-go/plugin.go",
    "plugin.js": "plugins/lang/broadcast-js/plugin.js",
}
MAX_FILE_BYTES = 400_000
INIT = {"type": "init", "node_id": "n1", "node_ids": ["n1"]}
READ = {"type": "read"}
# For each plugin: the requests that write its state, and a request that reads it after a restart.
DISKS = {
    "broadcast": ([{"type": "broadcast", "message": 7}], READ),
    "broadcast-flood": ([{"type": "broadcast", "message": 7}], READ),
    "g-counter-crdt": ([{"type": "add", "delta": 7}], READ),
    "g-set": ([{"type": "add", "element": 7}], READ),
    "kafka": ([{"type": "send", "key": "a", "msg": 7}], {"type": "poll", "offsets": {"a": 0}}),
    "lin-kv": ([{"type": "write", "key": 1, "value": 7}], {"type": "read", "key": 1}),
    "objects": ([{"type": "open", "accounts": {"a": 7}}], READ),
    "or-set": ([{"type": "add", "element": 7}, {"type": "add", "element": 8}, {"type": "remove", "element": 8}], READ),
    "pn-counter": ([{"type": "add", "delta": 9}, {"type": "add", "delta": -2}], READ),
    "txn-list-append": ([{"type": "txn", "txn": [["append", 1, 7]]}], {"type": "txn", "txn": [["r", 1, None]]}),
    "txn-rw-register": ([{"type": "txn", "txn": [["w", 1, 7]]}], {"type": "txn", "txn": [["r", 1, None]]}),
}
# The keys and values of a bucket. The last key is too long for a subject, so the node stores its hash.
ENTRIES = [("long", "v" * 5000), (1, 7), ("a.b *>é", {"list": [1.5, None, "x"]}), ([1, "k"], "text"), ("k" * 5000, True)]


def host(arguments: str, status: int | None = 0, stdin: str = "") -> str:
    """Returns the output of a command that must exit with `status`. `None` accepts any verdict."""
    command = ["host", *shlex.split(arguments)]
    result = subprocess.run(command, executable=HOST, input=stdin, capture_output=True, text=True, check=False)
    if result.returncode not in ((0, 1, 2) if status is None else (status,)):
        sys.exit(f"host {arguments}: exit status {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def save_compressed(source: Path, name: str) -> None:
    target = OUTPUT / f"{name}.gz"
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(gzip.compress(source.read_bytes(), mtime=0))


def save_tree(source: Path, name: str) -> None:
    for file in filter(Path.is_file, source.rglob("*")):
        save_compressed(file, f"{name}/{file.relative_to(source)}")


def save_run(name: str) -> None:
    run = Path("store/latest").resolve()
    for page in run.glob("*.svg"):
        page.unlink()
    save_tree(run, f"runs/{name}")


def save_archive(directory: str, name: str) -> None:
    """Keeps links and empty directories too."""
    anonymous = ["--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner"]
    subprocess.run(["tar", *anonymous, "-cf", "archive.tar", directory], check=True)
    save_compressed(Path("archive.tar"), f"{name}.tar")


def source(path: str) -> str:
    """Reads a file of the release, without its Rust unit tests."""
    return (CHECKOUT / path).read_text().split("\n#[cfg(test)]")[0]


def record_sources() -> None:
    (OUTPUT / "migrating").mkdir()
    for name, path in MIGRATING.items():
        (OUTPUT / "migrating" / name).write_text(source(path))


def record_projects() -> None:
    """Archives a project in each language with its SDK, because most built plugins are too large to store."""
    for language, file in PROJECTS.items():
        host(f"new released --lang {language}")
        Path("released", file).write_text(source(f"plugins/lang/broadcast-{language}/{file}"))
        save_archive("released", f"projects/{language}")
        shutil.rmtree("released")


def build_plugin(name: str, text: str) -> None:
    Path("flood/src/lib.rs").write_text(text)
    host("build --release flood")
    shutil.move("flood/plugins/flood.wasm", f"plugins/{name}.wasm")


def split_versions(name: str, letters: str) -> None:
    """Replaces a built plugin with one copy for each version letter."""
    plugin = Path(f"plugins/{name}.wasm")
    for letter in letters:
        wasm = plugin.read_bytes().replace(f"{name}-version=A".encode(), f"{name}-version={letter}".encode())
        Path(f"plugins/{name}-{letter}.wasm").write_bytes(wasm)
    plugin.unlink()


def record_plugins() -> None:
    """Builds the plugins in a new project, without local paths in their panic messages."""
    host("new flood")
    sources = {"flood": source(MIGRATING["lib.rs"]), "unstable": source("host/tests/plugins/unstable/src/lib.rs")}
    sources |= {name: (SOURCES / f"{name}.rs").read_text() for name in ("designs", "keeper", "capture")}
    registries = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")).glob("registry/src/*")
    os.environ["RUSTFLAGS"] = " ".join(f"--remap-path-prefix={path}=" for path in [Path.home(), *registries])
    Path("plugins").mkdir()
    for name, text in sources.items():
        build_plugin(name, text)
    for name, letters in (("unstable", "A"), ("designs", "ABC"), ("keeper", "AB")):
        split_versions(name, letters)
    for name in ("flood", "unstable-A", "designs-A", "designs-B", "keeper-A"):
        save_compressed(Path(f"plugins/{name}.wasm"), f"plugins/{name}.wasm")
    shutil.rmtree("flood")
    del os.environ["RUSTFLAGS"]


def record_store() -> None:
    """Archives a whole store, with its links and the builds that its runs have tested."""
    Path("threads.wasm").write_bytes(gzip.decompress((FIXTURES / "725df5b/programs/threads.wasm.gz").read_bytes()))
    for flags in TESTS:
        host(f"test --no-report {flags}", status=None)
    host("why store/latest --branches 4")
    for page in [*Path("store").rglob("*.svg"), *Path("store").rglob("report.html")]:
        page.unlink()
    record_shell_history()
    save_archive("store", "store")


def record_shell_history() -> None:
    """Types a command in a shell on a terminal, because no other shell writes `.shell-history`."""
    keyboard, terminal = os.openpty()
    command = [HOST, "shell", "--no-report", "-w", "broadcast", "--plugin", "flood", "--store", "typed"]
    history = Path("typed/.shell-history")
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal) as shell:
        while not (history.exists() and "call n1 read" in history.read_text()):
            time.sleep(2)
            os.read(keyboard, 1 << 16)
            os.write(keyboard, b"call n1 read\r")
        shell.kill()
    shutil.copy(history, "store")


def record_runs() -> None:
    host(f"shell --no-report {SHELL}", status=1, stdin=SHELL_COMMANDS.replace("; ", "\n"))
    save_run("shell")
    shutil.copy(PLUGINS / "txn-rw-register.wasm", "plugins")
    host(f"test --no-report --plugin txn-rw-register --seed 1 {ELLE}", status=1)
    Path("store/latest/plugin.wasm").unlink()
    save_run("elle")
    host(f"hunt {FLOOD} --nemesis wipe --runs 8 --corpus corpus", status=1)
    shutil.copytree("corpus", OUTPUT / "corpus")


def record_rejection() -> None:
    """Records the data directory of a node that has rolled back from `designs-B` to `designs-A`."""
    shutil.copy("plugins/designs-A.wasm", "live.wasm")
    command = [HOST, "--plugin", "live.wasm", "--data", "rejected", "--set", "crash=request"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as node:
        call(node, 0, INIT)
        swap(node, "designs-B")
        call(node, 1, {"type": "broadcast", "message": 7})
        node.communicate()
    save_tree(Path("rejected"), "rejected")


def record_buckets() -> None:
    """Archives the directory of a NATS server on which a node has used each service, and the node's data."""
    record_server("cluster", ("lin-kv", "seq-kv", "lww-kv", "disk"), "")


def record_stream() -> None:
    """The same for a replicated node, with entries small enough that a commit has several."""
    Path("small.conf").write_text("max_payload: 4096")
    record_server("replicated", ("disk",), "--replicated", "--config", "small.conf")


def record_server(name: str, places: tuple[str, ...], flags: str, *server_flags: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    address = ["--addr", "127.0.0.1", "--port", str(port)]
    command = ["nats-server", "--jetstream", "--store_dir", f"{name}/nats", *address, *server_flags]
    url = f"nats://127.0.0.1:{port}"
    serve = f"serve --nats {url} --node n1 --nodes n1 --plugin plugins/keeper-A.wasm --data {name}/data {flags}"

    def ask(body: dict) -> object:
        return json.loads(host(f"call --nats {url} --timeout 1m n1 {shlex.quote(json.dumps(body))}"))["value"]

    with running(command, "Server is ready"), running([HOST, *serve.split()], "serving"):
        entries = [{"place": place, "key": key, "value": value} for place in places for key, value in ENTRIES][:-1]
        for entry in entries:
            ask({"type": "put", **entry, "value": "replaced"})
            ask({"type": "put", **entry})
        Path(name, "written.json").write_text(json.dumps({"entries": entries, "timestamp": ask({"type": "timestamp"})}))
    save_archive(name, name)


@contextmanager
def running(command: list, ready: str) -> Iterator[None]:
    """Runs a server from the moment when it logs `ready`, and stops it in good order."""
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as server:
        try:
            if not any(ready in line for line in server.stderr):
                sys.exit(f"{command} did not start")
            yield
        finally:
            server.terminate()
            server.communicate()


def record_states() -> None:
    """Records the bytes that `node.state` saves, the plugin's source, and its description of the state before it was saved."""
    for language, name in (("js", "state.js"), ("python", "state.py")):
        host(f"new released --lang {language}")
        directory = OUTPUT / "states" / language
        directory.mkdir(parents=True)
        for parent in (Path("released"), directory):
            shutil.copy(SOURCES / name, parent / PROJECTS[language])
        host("build --draft released")
        shutil.move("released/plugins/released.wasm", "state.wasm")
        shutil.rmtree("released")
        record_state(f"states/{language}", is_extended=False)
        record_state(f"states/{language}/extended", is_extended=True)


def record_state(directory: str, *, is_extended: bool) -> None:
    shutil.copy("state.wasm", "live.wasm")
    pipe = subprocess.PIPE
    with subprocess.Popen([HOST, "--plugin", "live.wasm"], stdin=pipe, stdout=pipe, stderr=pipe, text=True) as node:
        call(node, 0, INIT)
        call(node, 1, {"type": "fill"})
        if is_extended:
            call(node, 2, {"type": "extend"})
        shown = call(node, 3, {"type": "show"})["text"]
        # The host refuses to pass shared references to a plugin in another language.
        swap(node, "capture", needs_force=is_extended)
        Path("saved.json").write_bytes(call(node, 4, {"type": "show"})["text"].encode())
        node.communicate()
    # Compression also keeps editors from trimming the trailing whitespace, which holds the types.
    save_compressed(Path("saved.json"), f"{directory}/saved.json")
    (OUTPUT / directory / "shown.txt").write_bytes(shown.encode())


def swap(node: subprocess.Popen[str], plugin: str, *, needs_force: bool = False) -> None:
    """Swaps a node that runs `live.wasm`. Force accepts a loss only after a refusal has named it."""
    shutil.copy(f"plugins/{plugin}.wasm", "live.wasm")
    for request in (signal.SIGHUP, signal.SIGUSR2) if needs_force else (signal.SIGHUP,):
        node.send_signal(request)
        outcome = next(line for line in node.stderr if "swapped the plugin" in line or "hot swap failed" in line)
        if ("hot swap failed" in outcome) != (needs_force and request == signal.SIGHUP):
            sys.exit(f"{node.args}: {outcome}")


def call(node: subprocess.Popen[str], number: int, body: dict) -> dict:
    print(json.dumps({"src": "c1", "dest": "n1", "body": {**body, "msg_id": number}}), file=node.stdin, flush=True)
    reply = json.loads(node.stdout.readline())["body"]
    if reply["type"] == "error":
        sys.exit(f"{node.args}: {reply}")
    return reply


def last_reply(plugin: str, requests: list[dict]) -> dict:
    command = [HOST, "--plugin", PLUGINS / f"{plugin}.wasm", "--data", f"data/{plugin}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:
        for number, body in enumerate([INIT, *requests]):
            reply = call(node, number, body)
            time.sleep(0.5)  # Lets elections and background syncs finish.
    return {key: value for key, value in reply.items() if key not in ("msg_id", "in_reply_to")}


def record_disks() -> None:
    with (OUTPUT / "reads.jsonl").open("w") as reads:
        for plugin, (writes, read) in DISKS.items():
            last_reply(plugin, writes)
            disk = f"data/{plugin}/n1/disk.redb"
            save_compressed(Path(disk), disk)
            print(json.dumps({"plugin": plugin, "request": read, "reply": last_reply(plugin, [read])}), file=reads)


def flag_lines(command: str) -> list[str]:
    text = host(f"{command} --help")
    options = re.findall(r"^  (?:(-\w), |    )(--[\w-]+)", text, re.MULTILINE)
    lines = [f"host{command}: " + " ".join(flag for option in options for flag in option if flag)]
    for name in re.findall(r"^  (\w[\w-]*)  ", text.partition("\nOptions")[0], re.MULTILINE):
        if name != "help":
            lines += flag_lines(f"{command} {name}")
    return lines


def check_output() -> None:
    """Rejects files that are too large for the repository, or that contain a path of this machine."""
    for file in filter(Path.is_file, OUTPUT.rglob("*")):
        contents = file.read_bytes()
        if len(contents) > MAX_FILE_BYTES:
            sys.exit(f"{file} has more than {MAX_FILE_BYTES} bytes: record a smaller case")
        if file.suffix == ".gz":
            contents = gzip.decompress(contents)
        for path in (Path.home(), Path.cwd(), CHECKOUT, HOST.parent):
            if f"{path}/".encode() in contents:
                sys.exit(f"{file} contains the local path {path}: record it with a relative path")


if __name__ == "__main__":
    # The host would build a missing plugin in its source tree.
    if missing := [plugin for plugin in DISKS if not (PLUGINS / f"{plugin}.wasm").exists()]:
        sys.exit(f"{PLUGINS} lacks {', '.join(missing)}: run `host build` in the release's checkout")
    OUTPUT.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)
        (OUTPUT / "flags.txt").write_text("\n".join(flag_lines("")) + "\n")
        record_plugins()
        record_store()
        record_runs()
        record_rejection()
        record_buckets()
        record_stream()
        record_sources()
        record_projects()
        record_states()
        record_disks()
        check_output()
