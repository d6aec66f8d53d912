#!/usr/bin/env bash
# Runs one protocol in this simulator, madsim and turmoil, and prints the messages that each delivers per CPU second.
# Five nodes send a JSON heartbeat to their four peers every 10 ms, and each heartbeat is acknowledged.
# Usage: compare.sh HOST, where HOST is a release build.
set -euo pipefail
host=$(realpath "${1:?pass a release build of the host}")
cd "$(dirname "$0")"
export CARGO_TARGET_DIR=$PWD/../../../target/peers
seconds=300

native() {
    cargo build --quiet --release --locked --manifest-path native/Cargo.toml --features "$1" --target-dir "$CARGO_TARGET_DIR/$1"
}
RUSTFLAGS='--cfg madsim' native madsim
native turmoil
"$host" build --release plugin >&2

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
test=("$host" test -w echo --plugin "$PWD/plugin/plugins/beat.wasm" --node-count 5 --rate 1 --latency 3 --latency-dist uniform
    --time-limit "$seconds" --store "$work")
# A single run reports the number of messages. A sweep of one seed repeats it without writing files, as the others do.
messages=$("${test[@]}" --seed 1 --no-report | sed -n 's/.*between servers (\([0-9]*\) in all).*/\1/p')

# The simulators share one core at the same time, so a change in the machine's speed affects all of them.
measure() {
    local name=$1 TIMEFORMAT='%U %S'
    shift
    { time taskset -c 0 "$@" >"$work/$name.out" 2>&1; } 2>"$work/$name.time"
}
measure host "${test[@]}" --seeds 1 &
for name in madsim turmoil; do
    measure "$name" "$CARGO_TARGET_DIR/$name/release/$name" "$seconds" &
done
wait
echo "$messages" >"$work/host.out"
for name in host madsim turmoil; do
    awk -v name="$name" -v count="$(cat "$work/$name.out")" '{ printf "%-8s %9.0f messages per CPU second\n", name, count / ($1 + $2) }' "$work/$name.time"
done
