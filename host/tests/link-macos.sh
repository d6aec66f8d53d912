#!/usr/bin/env bash
# Links the host for macOS without Apple's SDK, to find missing symbols. The result is not for distribution.
# Usage: link-macos.sh TARGET [CARGO FLAGS]. platforms.sh lists the tools that it needs.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=$1
shift
out=$(realpath -m "${CARGO_TARGET_DIR:-target}/$target")

# Zig describes the C library but no frameworks, so empty ones stand in, and their symbols stay unresolved.
for name in CoreFoundation CoreServices Security; do
    mkdir -p "$out/frameworks/$name.framework"
    cat >"$out/frameworks/$name.framework/$name.tbd" <<END
--- !tapi-tbd
tbd-version: 4
targets: [ x86_64-macos, arm64-macos ]
install-name: '/System/Library/Frameworks/$name.framework/Versions/A/$name'
...
END
done
rustup target add "$target"
cargo-zigbuild rustc --locked --package host --bin host --target "$target" "$@" -- \
    "-Clink-arg=-F$out/frameworks" -Clink-arg=-Wl,-undefined,dynamic_lookup

unresolved=$(llvm-nm -m --undefined-only "$out/debug/host" | grep -v '(from lib')
if grep -vE 'external _k?(Authorization|CF|CMS|FSEvent|Sec|SSL)' <<<"$unresolved"; then
    echo "the symbols above belong neither to the C library nor to a framework" >&2
    exit 1
fi
echo "linked $target; $(wc -l <<<"$unresolved") symbols are left to the frameworks"
