//! One node under Maelstrom's protocol, as its users meet it: through the built binary, over pipes, to the byte.

mod assertions;
mod batches;
mod buckets;
mod cache;
mod capacity;
mod cluster;
mod contract;
mod conversation;
mod core_example;
mod disk;
mod embedding;
mod first_use;
mod health;
mod input;
mod large_messages;
mod late_replies;
mod lifecycle;
mod losses;
mod manual;
#[cfg(target_os = "linux")]
mod memory;
mod nats_access;
mod outside_requests;
mod plugins;
mod projects;
mod real_swaps;
mod recovery;
#[cfg(target_os = "linux")]
mod rehearsal;
mod renewal;
mod replication;
mod rollback;
mod sandbox;
mod service;
mod services;
mod startup;
mod swap;
mod terminal;
mod upgrade;
mod version;

glomers_test_support::prepare_process!();
