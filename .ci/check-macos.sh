#!/usr/bin/env bash
# Type-checks the workspace and its tests for macOS on ARM. It links nothing, so it needs neither a Mac nor Apple's SDK.
# It installs the target's standard library with rustup, or from conda-forge if that fails. Arguments go to `cargo check`.
set -euo pipefail
cd "$(dirname "$0")/.."

target=aarch64-apple-darwin
# A standard library works only with its own compiler, so conda-forge supplies both.
conda_version=1.96.0
conda_prefix=$PWD/target/rust-$conda_version

if [ ! -d "$(rustc --print target-libdir --target $target)" ] && ! rustup target add $target; then
    [ -d "$conda_prefix/lib/rustlib/$target" ] ||
        micromamba create --yes --quiet --prefix "$conda_prefix" --override-channels --channel conda-forge \
            "rust=$conda_version" "rust-std-$target=$conda_version"
    export PATH="$conda_prefix/bin:$PATH"
fi

# Some dependencies compile C in their build scripts. Only the linker would read the results, so `true` replaces the tools.
export CC_aarch64_apple_darwin=true AR_aarch64_apple_darwin=true
# In the default target directory, Cargo's lock would block the suites that run at the same time.
cargo check --locked --workspace --all-targets --target $target --target-dir target/macos "$@"
