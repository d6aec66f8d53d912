//! The released names in `host::services`.

pub use glomers_services::{
    Choices, LWW_REPLICAS, LinKv, LinTso, LwwKv, NAMES, SeqKv, Service, Services, Unanswered, check_nodes,
    in_reply_to,
};

pub mod kv {
    pub use glomers_services::kv::{Operation, Outcome, Request, error, left_out, read};
}
