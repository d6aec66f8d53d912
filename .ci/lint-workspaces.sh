#!/usr/bin/env bash
# Checks the format and the lints of the Rust workspaces that are not part of the main one.
set -euo pipefail
cd "$(dirname "$0")/.."

export CARGO_INCREMENTAL=0
# Each adapter is a workspace of its own. They share a target directory, so the SDK is checked once.
for manifest in plugins/third-party/*/Cargo.toml; do
    cargo fmt --manifest-path "$manifest" --all --check
    cargo clippy --manifest-path "$manifest" --workspace --locked --target wasm32-wasip2 --target-dir target/third-party \
        -- --deny warnings
done
# The plain tests of the library bugs run natively.
cargo clippy --manifest-path plugins/third-party/reproducers/Cargo.toml --workspace --all-targets --locked \
    --target-dir target/third-party -- --deny warnings
corpus=host/tests/programs/grading/rust/Cargo.toml
cargo fmt --manifest-path "$corpus" --check
cargo clippy --manifest-path "$corpus" --locked --target-dir target/third-party -- --deny warnings
peers=host/benches/peers
cargo fmt --manifest-path $peers/plugin/Cargo.toml --check
cargo clippy --manifest-path $peers/plugin/Cargo.toml --locked --target wasm32-wasip2 --target-dir target/third-party -- --deny warnings
cargo fmt --manifest-path $peers/native/Cargo.toml --check
RUSTFLAGS='--cfg madsim' cargo clippy --manifest-path $peers/native/Cargo.toml --locked --all-features --target-dir target/peers \
    -- --deny warnings
