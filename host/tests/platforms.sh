#!/usr/bin/env bash
# Links the host for macOS, and checks that a seed means the same everywhere: runs every workload here, on 64-bit ARM and on
# Windows, both emulated, and compares the stored runs. On Debian it needs:
# apt-get install gcc-aarch64-linux-gnu qemu-user gcc-mingw-w64-x86-64 wine wine64 llvm
# pip install --requirement host/packaging/requirements.txt
set -euo pipefail
cd "$(dirname "$0")/../.."

# The executables run for a minute at most, so they are not worth much optimisation.
unoptimised=(--config profile.dev.opt-level=0 --config 'profile.dev.package."*".opt-level=0')
host/tests/link-macos.sh aarch64-apple-darwin "${unoptimised[@]}"

arm=aarch64-unknown-linux-gnu
windows=x86_64-pc-windows-gnu
rustup target add "$arm" "$windows"
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
export CARGO_TARGET_X86_64_PC_WINDOWS_GNU_LINKER=x86_64-w64-mingw32-gcc
cargo build --package host --target "$arm" --target "$windows" "${unoptimised[@]}"
cargo run --package host -- build
cargo run --package host -- toolchains --install python
cargo run --package host -- build plugins/lang/queue-workload

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
export GLOMERS_CACHE="$work/cache" GLOMERS_PLUGINS="$PWD/plugins" WINEPREFIX="$work/wine" WINEDEBUG=-all
cp "target/$windows/debug/host.exe" "$work"
# Rust asks this library for random numbers. Wine has it since version 9.
echo '#include <windows.h>
BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE bytes, SIZE_T count) { return SystemFunction036(bytes, count); }' |
    x86_64-w64-mingw32-gcc -shared -x c - -o "$work/bcryptprimitives.dll" -ladvapi32

run_on() {
    local platform=$1
    shift
    case $platform in
        here) target/debug/host "$@" ;;
        arm) qemu-aarch64 -L /usr/aarch64-linux-gnu "target/$arm/debug/host" "$@" ;;
        windows) wine "$work/host.exe" "$@" ;;
    esac
}

differences=0
while read -r workload plugin; do
    for platform in here arm windows; do
        # Time is virtual, but for how long an event may take, and emulation is slow.
        run_on "$platform" test -w "$workload" --plugin "$plugin" --concurrency 2n --rate 30 --time-limit 10 --seed 1 \
            --latency 20 --latency-dist exponential --nemesis partition,kill,pause,loss,duplicate,slow,skew --nemesis-interval 2 \
            --event-timeout 5m --no-report --quiet --store "$work/$platform" </dev/null >/dev/null 2>&1 || true
        for file in journal.jsonl history.jsonl results.json schedule.json; do
            cmp "$work/here/$workload"/2*/"$file" "$work/$platform/$workload"/2*/"$file" || differences=$((differences + 1))
        done
    done
    echo "$workload on $plugin: $(cat "$work/windows/$workload"/2*/journal.jsonl | sha256sum | cut -c 1-16)"
    rm -r "$work"/{here,arm,windows}
done <<'END'
echo echo
unique-ids unique-ids
broadcast broadcast
broadcast broadcast-flood
g-set g-set
g-counter g-counter
pn-counter pn-counter
kafka kafka
kafka kafka-lin-kv
lin-kv lin-kv
txn-list-append txn-list-append
txn-rw-register txn-rw-register
lock objects
bank objects
queue objects
or-set or-set
END
echo "$differences files differ"
[ "$differences" = 0 ]
