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
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HOST, PLUGINS, CHECKOUT, OUTPUT = (Path(argument).resolve() for argument in sys.argv[1:])
FLOOD = "-w broadcast --plugin flood --node-count 3 --seed 1"
STORES = {
    "valid": "--time-limit 3 --rate 10 --latency 10 --nemesis partition,kill,loss --nemesis-interval 1",
    "invalid": "--time-limit 3 --rate 10 --nemesis wipe --nemesis-interval 1 --strict",
    "compressed": "--time-limit 2 --rate 60 --node-count 10 --topology total",
}
SHORT = "--node-count 3 --time-limit 2 --rate 15"
# Runs of which only the schedule and the history are kept.
SCHEDULES = {
    "rounds": "-w broadcast --plugin flood --node-count 3 --nemesis partition,kill,pause,duplicate --seed 3 "
    "--strategies=rounds,triggers,restarts,holds,timers --liveness=all",
    "actions": f"-w unique-ids --plugin operated {SHORT} --actions add-node,remove-node,reset "
    "--nemesis-interval 0.3 --seed 1",
    "upgrades": f"{FLOOD} {SHORT} --latency 20 --links ordered --nemesis partition,upgrade=plugins/flood.wasm,rollback "
    "--nemesis-interval 0.4",
}
SWAP = f"{SHORT} --latency 20 --nemesis-interval 0.3 --seed 1"
# Schedules of swaps, with their exit statuses. The source of the plugin `unstable` describes its versions.
SWAPS = {
    "swaps": (f"-w broadcast --plugin flood {SWAP} --nemesis partition,swap=plugins/flood.wasm", 0),
    "rollbacks": (f"-w broadcast --plugin unstable-A {SWAP} --rate 40 --nemesis swap=plugins/unstable-B.wasm", 1),
    "busy-rollbacks": (f"-w unique-ids --plugin unstable-A {SWAP} --rate 40 --nemesis swap=plugins/unstable-D.wasm", 1),
    "refused-swaps": (f"-w broadcast --plugin flood {SWAP} --nemesis swap=plugins/unstable-A.wasm", 2),
}
DESIGNS = Path(__file__).resolve().parent / "sources/designs.rs"
# Built on the SDK of a4b294de, the last one that does not list its tasks.
UNLISTED = Path(__file__).resolve().parent / "c4e64b01/plugins/designs-unlisted.wasm.gz"
DESIGN_TEST = "-w broadcast --node-count 3 --rate 8 --latency 40 --time-limit 4 --nemesis-interval 1 --seed 1"
# Some of these partitions last longer than a swap waits.
OUTAGE = "--time-limit 14 --rate 3 --nemesis-interval 4 --nemesis partition,swap"
CALM = "--nemesis swap"
# Runs that reach each decision of a swap. The source of the plugin `designs` describes its settings and versions.
SWAP_RUNS = {
    "flood-in-outage": f"--plugin flood {OUTAGE}=flood",
    "flood-with-kills": "--plugin flood --latency-dist exponential --nemesis kill,pause,loss,swap=flood",
    "fresh": f"--plugin flood --swap-fresh {CALM}=designs-A",
    "fresh-rollback": f"--plugin designs-A --set crash=request --swap-fresh {CALM}=designs-C",
    "degraded-by-request": f"--plugin designs-A --set crash=request {CALM}=designs-C",
    "degraded-by-tick": f"--plugin designs-A --set crash=tick {CALM}=designs-C",
    "poller": f"--plugin designs-A --set design=poller --latency 200 {CALM}=designs-A",
    "staggered-poller": f"--plugin designs-A --set design=poller --latency-dist uniform {CALM}=designs-A",
    "lazy-unlisted": f"--plugin designs-unlisted --set design=lazy {CALM}=designs-unlisted",
    "retry-unlisted": f"--plugin designs-unlisted --set design=retry {OUTAGE}=designs-unlisted",
    "crash-after-reply": f"--plugin designs-A --set design=batch --set crash=reply {CALM}=designs-B",
    **{
        design: f"--plugin designs-A --set design={design} {CALM}=designs-A"
        for design in ("member", "forgetful", "steps", "slow", "lazy")
    },
    **{design: f"--plugin designs-A --set design={design} {OUTAGE}=designs-A" for design in ("retry", "batch")},
    **{
        f"crash-after-{place}": f"--plugin designs-A --set design=steps --set crash={place} {CALM}=designs-B"
        for place in ("request", "tick", "sleep", "read", "write", "sync", "last-sleep")
    },
    **{
        f"crash-after-{place}": f"--plugin designs-A --set design=batch --set crash={place} {OUTAGE}=designs-B"
        for place in ("timeout", "backoff")
    },
}
FAULT_RUNS = {
    # This seed injects each kind of failure.
    "service": "--plugin designs-A --set design=steps --time-limit 12 --rate 30 --nemesis service --seed 2",
    "restore": "--plugin flood --time-limit 12 --nemesis restore",
    # The last values arrive after the first final reads.
    "late-values": "--plugin designs-A --latency 12000 --liveness",
}
# Runs whose messages or verdict depend on the run model.
MODEL_RUNS = {
    "clocks": "-w unique-ids --plugin clocks",
    # With this seed, no node is up to serve one type of request.
    "outage": "--plugin flood --time-limit 2 --nemesis kill --nemesis-interval 5 --seed 5",
}
JOBS = "-w echo --plugin jobs-A --rate 3 --time-limit 8"
# Runs with protected jobs whose journals differ under swap model 5.
# With these seeds, a kill shows whether the writes of an event were one batch.
JOB_RUNS = {
    "kills": f"{JOBS} --nemesis kill,swap=jobs-B",
    "outage": f"{JOBS} {OUTAGE}=jobs-B,kill --seed 4",
    "long": f"{JOBS} --set design=long --time-limit 30 --nemesis-interval 8 --nemesis kill,swap=jobs-B --seed 2",
    "crash-in-job": f"{JOBS} --set crash=job --nemesis kill,swap=jobs-B",
    "long-poll": f"{JOBS} --set design=follower --set crash=request {CALM}=jobs-B",
    "memory": f"{JOBS} --set design=hungry --max-memory 16MiB {CALM}=jobs-B",
}
# Runs whose journals differ under swap model 6. With this seed, a swap has to wait for a whole slow job.
BOUNDED_RUNS = {
    design: f"{JOBS} --set design={design} --time-limit 30 --rate 1 --nemesis-interval 8 {CALM}=jobs-B --seed 4"
    for design in ("dependent", "slow")
}
FAILURES = "-w unique-ids --plugin failures"
# Runs whose messages or verdict differ under run model 2.
FAILURE_RUNS = {
    # With this seed, most additions succeed, so only the probe casts doubt on the run.
    "refusal": "-w g-counter --plugin failures --node-count 1 --rate 2 --set design=refuses --seed 5",
    "certain-violation": f"{FAILURES} --set design=repeats --liveness",
    "early-crash": f"{FAILURES} --set design=fragile",
}
# For each run of the shell: its flags, its commands and its exit status.
SHELL_RUNS = {
    "upgrade": (
        "-w broadcast --plugin designs-A",
        (
            "call n1 broadcast message=1000; load 5; cut n3; wait 1s; swap designs-B n1 n2; heal; wait 1s; "
            "pause n2; wait 2s; swap designs-C; wait 1s; call n3 read"
        ),
        0,
    ),
    # One job of `jobs-C` crashes while the other is open, and `jobs-D` corrects it.
    "correction": (
        "-w echo --plugin jobs-A --set design=uneven --set crash=job",
        "load 1; swap jobs-C n1; wait 2s; swap jobs-D n1; wait 10s; call n1 echo echo=a",
        1,
    ),
}
OVERLAPS = "-w broadcast --plugin flood --node-count 3 --nemesis partition,kill,slow,slow-disk --strategies=rounds,restarts"
SLOW_NETWORK = "--time-limit 8 --rate 10 --latency 800 --latency-dist exponential"
# Runs whose verdict does not follow from `valid?`, with their exit statuses.
VERDICTS = {
    "unproven": (f"{DESIGN_TEST} --plugin designs-A --set design=steps {SLOW_NETWORK}", 0),
    "missed": (f"{FLOOD} --time-limit 1 --rate 10 --target msgs-per-op=0.1", 1),
}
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
# Every release replays the same programs.
SOURCES = Path(__file__).resolve().parent / "725df5b/programs"
PROGRAMS = {"go": "relay.go", "rust": "relay.rs", "python": "relay.py", "js": "relay.js", "threads": "threads.wasm"}
PROGRAM_TEST = (
    f"-w unique-ids {SHORT} --concurrency 6n --latency 10 --latency-dist exponential "
    "--nemesis partition,kill,skew --nemesis-interval 0.5 --seed 1"
)
SERVER = Path(__file__).resolve().parent / "4795894/server"
CLIENT_TABLE = """\
[server]
package = "."
args = ["{index}", "{nodes...:{node}:8080}"]
env = { JOIN = "{first}:8080" }
first.env = { JOIN = "" }
flags = "--node-count 3 --rate 10 --time-limit 2"

[server.client]
protocol = "http"
port = 8080
write = 'POST /json {"Op": "set", "ID": "{id}", "Key": "{key:base64}", "Value": "{value}"}'
write_ok = '200 {"Status": "ok"}'
read = 'POST /json {"Op": "get", "Key": "{key:base64}"}'
read_ok = '200 {"Value": {value}, "Status": "ok"}'
missing = '200 {"Status": "missing"}'
refused = '200 {"Status": "ref*"}'
cas = 'POST /json {"Op": "cas", "ID": "{id}", "Key": "{key:base64}", "From": "{from}", "Value": "{to}"}'
cas_ok = '200 {"Value": "{from}"}'
cas_failed = '200 {"Status": "mismatch"}'
"""
# The invariant is violated so rarely that a continuation can be the first run to do so.
DEEP_HUNT = "hunt -w broadcast --plugin flood --node-count 3 --invariant nodes.map(n,n.state.values)!=[19,12,16]"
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


def save_run(name: str) -> None:
    shutil.copytree("store/latest", OUTPUT / "runs" / name, ignore=shutil.ignore_patterns("*.svg", "*.html"))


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
        anonymous = ["--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner"]
        subprocess.run(["tar", *anonymous, "-cf", "project.tar", "released"], check=True)
        save_compressed(Path("project.tar"), f"projects/{language}.tar")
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
    sources = {"flood": source(MIGRATING["lib.rs"]), "designs": DESIGNS.read_text()}
    sources |= {name: DESIGNS.with_name(f"{name}.rs").read_text() for name in ("clocks", "failures", "jobs")}
    sources |= {name: source(f"host/tests/plugins/{name}/src/lib.rs") for name in ("operated", "unstable")}
    registries = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")).glob("registry/src/*")
    os.environ["RUSTFLAGS"] = " ".join(f"--remap-path-prefix={path}=" for path in [Path.home(), *registries])
    Path("plugins").mkdir()
    for name, text in sources.items():
        build_plugin(name, text)
    split_versions("unstable", "ABD")
    split_versions("designs", "ABC")
    split_versions("jobs", "ABCD")
    for plugin in Path("plugins").iterdir():
        # Only the shell runs these two, and it stores its own copies.
        if plugin.stem not in ("jobs-C", "jobs-D"):
            save_compressed(plugin, str(plugin))
    build_plugin("capture", DESIGNS.with_name("capture.rs").read_text())
    shutil.copy(UNLISTED, OUTPUT / "plugins")
    Path("plugins", UNLISTED.stem).write_bytes(gzip.decompress(UNLISTED.read_bytes()))
    shutil.rmtree("flood")
    del os.environ["RUSTFLAGS"]


def record_runs() -> None:
    for name, flags in STORES.items():
        host(f"test {FLOOD} {flags} --no-report", status=int(name == "invalid"))
        save_run(name)
    host(f"hunt {FLOOD} --nemesis wipe --runs 8 --corpus corpus", status=1)
    shutil.copytree("corpus", OUTPUT / "corpus")
    for shard in ("1/2", "2/2"):
        host(f"hunt {FLOOD} --nemesis wipe --runs 8 --shard {shard} --corpus shard", status=1)
        shutil.copytree("shard", OUTPUT / "shards", dirs_exist_ok=True)
        shutil.rmtree("shard")


def record_continuations() -> None:
    """Records the corpus of a hunt whose finding is a continuation, and that run before shrinking."""
    for seed in range(21_000, 100_000, 1000):
        # Continuations begin after 128 runs.
        hunt = f"{DEEP_HUNT} --seed {seed} --runs 512 --no-report"
        if replay := re.search(r"replay: host (.* --branch .*)", host(f"{hunt} --first", status=None)):
            host(replay[1], status=1)
            save_run("continued")
            host(f"{hunt} --corpus continuations", status=1)
            shutil.copytree("continuations", OUTPUT / "continuations")
            return
    sys.exit("no finding was a continuation: adjust the invariant in DEEP_HUNT")


def record_server() -> None:
    for directory in (Path("server"), OUTPUT / "server"):
        shutil.copytree(SERVER, directory)
    # This seed injects every fault in the table, and a server recovers its count after a crash.
    host("test --no-report --program server/host.toml --seed 7")
    save_run("server")
    (OUTPUT / "go-version.txt").write_text(host("toolchains go").split()[-1] + "\n")


def record_client_table() -> None:
    shutil.copytree(CHECKOUT / "host/tests/programs/store", "kv", ignore=shutil.ignore_patterns("rpc"))
    Path("kv/host.toml").write_text(CLIENT_TABLE)
    shutil.copytree("kv", OUTPUT / "kv")
    test = "test --no-report --program kv/host.toml --seed 1"
    host(test)
    save_run("client-table")
    host(f"{test} --consistency-models durable-writes --env DESIGN=loses-writes --rate 20", status=1)
    save_run("durable-writes")


def record_schedule(name: str, flags: str, status: int = 0) -> Path:
    host(f"test --no-report {flags}", status)
    directory = OUTPUT / "schedules" / name
    directory.mkdir(parents=True)
    for file in ("schedule.json", "history.jsonl"):
        shutil.copy(f"store/latest/{file}", directory)
    return directory


def record_schedules() -> None:
    for name, flags in SCHEDULES.items():
        record_schedule(name, flags)
    for name, (flags, status) in SWAPS.items():
        shutil.copy("store/latest/results.json", record_schedule(name, flags, status))
    for directory in (Path("programs"), OUTPUT / "programs"):
        shutil.copytree(SOURCES, directory)
        shutil.copy(DESIGNS.with_name("hashes.py"), directory)
    Path("programs/threads.wasm").write_bytes(gzip.decompress((SOURCES / "threads.wasm.gz").read_bytes()))
    for name, file in PROGRAMS.items():
        record_schedule(name, f"{PROGRAM_TEST} --program programs/{file} -- label")
    record_schedule("hashes", f"-w unique-ids {SHORT} --seed 1 --program programs/hashes.py")


def record_journals(directory: str, runs: dict[str, str]) -> None:
    for name, flags in runs.items():
        host(f"test --no-report {DESIGN_TEST} {flags}", status=None)
        for file in ("schedule.json", "history.jsonl", "journal.jsonl", "results.json"):
            save_compressed(Path("store/latest", file), f"{directory}/{name}/{file}")


def record_shell_runs() -> None:
    for name, (flags, commands, status) in SHELL_RUNS.items():
        host(f"shell --no-report --seed 1 --latency 20 {flags}", status, commands.replace("; ", "\n"))
        run = Path("store/latest").resolve()
        for file in run.rglob("*"):
            if file.is_file() and file.suffix not in (".svg", ".html"):
                save_compressed(file, f"shell-runs/{name}/{file.relative_to(run)}")


def record_overlaps() -> None:
    """Records the first seed whose run the strategy changes."""

    def history(flags: str) -> str:
        host(f"test --no-report {flags}")
        return Path("store/latest/history.jsonl").read_text()

    for seed in range(1, 100):
        flags = f"--seed {seed} {OVERLAPS}"
        if history(flags) != history(f"{flags},overlaps"):
            record_schedule("overlaps", f"{flags},overlaps")
            return
    sys.exit("no run combined faults: adjust OVERLAPS")


def record_verdicts() -> None:
    for verdict, (flags, status) in VERDICTS.items():
        host(f"test --no-report {flags}", status)
        if json.loads(Path("store/latest/results.json").read_text())["verdict"] != verdict:
            sys.exit(f"the run is not {verdict}: adjust VERDICTS")
        save_run(verdict)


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
    for file in filter(Path.is_file, Path("rejected").rglob("*")):
        save_compressed(file, str(file))


def record_states() -> None:
    """Records the bytes that `node.state` saves, the plugin's source, and its description of the state before it was saved."""
    for language, name in (("js", "state.js"), ("python", "state.py")):
        host(f"new released --lang {language}")
        directory = OUTPUT / "states" / language
        directory.mkdir(parents=True)
        for parent in (Path("released"), directory):
            shutil.copy(DESIGNS.with_name(name), parent / PROJECTS[language])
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
        record_runs()
        record_continuations()
        record_schedules()
        record_journals("swap-runs", SWAP_RUNS)
        record_journals("fault-runs", FAULT_RUNS)
        record_journals("model-runs", MODEL_RUNS)
        record_journals("job-runs", JOB_RUNS)
        record_journals("bounded-runs", BOUNDED_RUNS)
        record_journals("failure-runs", FAILURE_RUNS)
        record_shell_runs()
        record_overlaps()
        record_verdicts()
        record_rejection()
        record_server()
        record_client_table()
        record_sources()
        record_projects()
        record_states()
        record_disks()
        check_output()
