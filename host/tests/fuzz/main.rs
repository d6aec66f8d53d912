//! Inputs that nobody would write: those of `corpus/`, damaged, and whatever else a plugin may say or be. Every target is an
//! ordinary test that tries a few thousand of them. One target for as long as one likes:
//!
//!     BOLERO_RANDOM_ITERATIONS=1000000000 cargo test --package host --test fuzz lines::
//!
//! and led by what code it reaches, with `cargo install --locked cargo-bolero`:
//!
//!     cargo bolero test --package host --profile release --sanitizer NONE lines::a_line_means_what_serde_json_reads
//!
//! A failure prints the input and the seed that brings it again, `BOLERO_RANDOM_SEED`. What was found belongs into `corpus/`.

mod components;
mod contract;
mod damage;
mod histories;
mod lines;
mod schedules;
mod stores;
mod world;

glomers_test_support::prepare_process!();
