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
mod faults;
mod foreign_text;
mod front_ends;
mod guide;
mod hunting;
mod inspection;
#[cfg(target_os = "linux")]
mod kin;
mod library;
mod livelocks;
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
mod programs;
mod rare_states;
mod readiness;
mod reruns;
mod rollback;
mod sabotage;
mod schedules;
mod shrinking;
mod snapshots;
mod strategies;
mod swap;
mod sweep;
mod targets;
mod tiers;
mod timelines;
mod user_files;
mod verdicts;
mod why;
mod workloads;

glomers_test_support::prepare_process!();
