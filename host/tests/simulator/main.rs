//! `host test` as its users meet it: verdicts, files, exit statuses, and what it does with bad systems.

mod awkward;
mod browsing;
mod campaigns;
mod causes;
mod challenges;
mod check;
mod completion;
mod debugging;
mod determinism;
mod diagnosis;
mod drop_in;
mod durability;
mod durable_writes;
#[path = "../support/environment.rs"]
mod environment;
mod faults;
mod foreign_text;
mod front_ends;
mod guide;
mod hunting;
mod inspection;
#[cfg(target_os = "linux")]
mod kin;
mod library;
mod liveness;
mod machine;
#[cfg(target_os = "linux")]
mod memory_limits;
mod messages;
mod mutants;
mod native;
mod nats;
mod network;
mod offences;
mod operations;
mod options;
mod planners;
#[path = "../support/process.rs"]
mod process;
mod programs;
#[path = "../support/promises.rs"]
mod promises;
mod rare_states;
mod readiness;
mod reruns;
mod rollback;
mod sabotage;
mod schedules;
#[path = "../support/servers.rs"]
mod servers;
mod shrinking;
mod snapshots;
mod strategies;
mod support;
mod swap;
mod sweep;
mod targets;
mod timelines;
#[path = "../support/tools.rs"]
mod tools;
#[path = "../support/unstable.rs"]
mod unstable;
mod user_files;
mod verdicts;
mod why;
mod workloads;
