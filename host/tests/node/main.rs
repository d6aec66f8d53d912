//! One node under Maelstrom's protocol, as its users meet it: through the built binary, over pipes, to the byte.

mod assertions;
mod batches;
mod cache;
mod cluster;
mod contract;
mod conversation;
mod crowd;
mod disk;
#[path = "../support/environment.rs"]
mod environment;
mod health;
#[path = "../support/http.rs"]
mod http;
mod input;
mod large_messages;
mod lifecycle;
mod nats_access;
#[path = "../support/nats_client.rs"]
mod nats_client;
mod plugins;
#[path = "../support/process.rs"]
mod process;
mod sandbox;
#[path = "../support/servers.rs"]
mod servers;
mod services;
mod startup;
mod swap;
#[path = "../support/tools.rs"]
mod tools;
#[path = "../support/unstable.rs"]
mod unstable;
