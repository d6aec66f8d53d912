//! Links the plugin against the contract in `world.wit`, which the test writes.

fn main() {
    println!("cargo:rustc-link-arg=--component-type={}/world.wit", env!("CARGO_MANIFEST_DIR"));
}
