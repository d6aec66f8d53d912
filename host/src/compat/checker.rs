//! The released names in `host::checker`.

pub use glomers_checker::checker::{Anomaly, Checked, Problem, Valid};

// Former locations. They are re-exports, because a type alias would not allow `use host::checker::Kind::Invoke`.
pub use crate::history::{History, Kind, Op, Process, Value};

pub mod anomaly {
    pub use glomers_checker::checker::anomaly::Anomaly;
}

pub mod availability {
    pub use glomers_checker::checker::availability::{Availability, AvailabilityResult, check};
}

pub mod bank {
    pub use glomers_checker::checker::bank::{BankResult, Options, WrongRead, WrongReads, check};
}

pub mod catalog {
    pub use glomers_checker::checker::catalog::{ALL, Checker, Options};
}

pub mod comments {
    pub use glomers_checker::checker::comments::{CommentsResult, Gap, check};
}

pub mod counter {
    pub use glomers_checker::checker::counter::{CounterResult, Interval, check};
}

pub mod counter_reads {
    pub use glomers_checker::checker::counter_reads::{Bounded, CounterReadsResult, check};
}

pub mod cycles {
    pub mod evidence {
        pub use glomers_checker::checker::cycles::evidence::{Case, Cycle, DataStep, Evidence, Field, Step};
    }

    pub mod existence {
        pub use glomers_checker::checker::cycles::existence::{CycleExists, REQUIREMENTS, Requirement};
    }

    pub mod graph {
        pub use glomers_checker::checker::cycles::graph::{Dependency, Graph, GraphBuilder, Relations};
    }

    pub mod isolation {
        pub use glomers_checker::checker::cycles::isolation::{
            AnomalySet, CycleClass, Strength, UnknownAnomaly,
        };
    }

    pub mod model {
        pub use glomers_checker::checker::cycles::model::{
            Model, ModelSet, UnknownModel, boundary, forbidden_by, ruled_out_by,
        };
    }

    pub mod search {
        pub use glomers_checker::checker::cycles::search::{
            CutShort, Found, FoundCycle, Naming, READS_FIRST, WRITES_FIRST, classify, find_cycles,
        };
    }
}

pub mod echo {
    pub use glomers_checker::checker::echo::{EchoError, EchoResult, check};
}

#[deprecated(note = "use `host::history`")]
pub mod history {
    pub use crate::history::*;
}

pub mod independent {
    pub use glomers_checker::checker::independent::{IndependentResult, check};
}

pub mod kafka {
    pub use glomers_checker::checker::kafka::{Errors, KafkaResult, Lag, Options, Unseen, check};
}

pub mod linear {
    pub use glomers_checker::checker::linear::{
        Budget, Configuration, Failure, LinearResult, Model, Object, Transition, Verdict, check, check_one,
    };

    pub mod kv {
        pub use glomers_checker::checker::linear::kv::check;
    }

    pub mod object {
        pub use glomers_checker::checker::linear::object::{Asked, Freshness, Model, Transition, check};
    }
}

pub mod phantoms {
    pub use glomers_checker::checker::phantoms::{PhantomsResult, check};
}

pub mod quantiles {
    pub use glomers_checker::checker::quantiles::{USUAL, quantile};
}

pub mod queue {
    pub use glomers_checker::checker::queue::{QueueResult, check};
}

pub mod sequential {
    pub use glomers_checker::checker::sequential::{SequentialResult, check};
}

pub mod set {
    pub use glomers_checker::checker::set::{SetResult, check};
}

pub mod set_full {
    pub use glomers_checker::checker::set_full::{
        Element, Outcome, Quantiles, SetFullResult, check, check_linearizable,
    };
}

pub mod skipped {
    pub use glomers_checker::checker::skipped::Vocabulary;
}

pub mod stats {
    pub use glomers_checker::checker::stats::{Counts, StatsResult, check};
}

pub mod txn {
    pub use glomers_checker::checker::txn::{Assumptions, Options, TxnResult};

    // Former locations. Rust ignores `#[deprecated]` on a re-export.
    pub use super::cycles::{evidence, existence, graph, model, search as cycle};
    pub use super::verdict::Unjudgeable;

    #[deprecated(note = "use `host::checker::anomaly` and `host::checker::cycles::isolation`")]
    pub mod anomaly {
        pub use crate::checker::Anomaly;
        pub use crate::checker::cycles::isolation::{AnomalySet, CycleClass, Strength};
    }

    pub mod list_append {
        pub use glomers_checker::checker::txn::list_append::check;
    }

    pub mod long_fork {
        pub use glomers_checker::checker::txn::long_fork::{LongForkResult, check};
    }

    pub mod predicates {
        pub use glomers_checker::checker::txn::predicates::check;
    }

    pub mod rw_register {
        pub use glomers_checker::checker::txn::rw_register::{check, check_as_elle};
    }
}

pub mod unique_ids {
    pub use glomers_checker::checker::unique_ids::{UniqueIdsResult, check};
}

#[deprecated(note = "use `host::history::value`")]
pub mod value {
    pub use crate::history::value::*;
}

pub mod verdict {
    pub use glomers_checker::checker::verdict::{
        Explain, Finding, Involved, InvolvedNode, NO_CLIENTS, NO_RESULTS, Problem, Unjudgeable, Valid,
        is_zero, keep_first, note_others, plain_seconds, seconds,
    };
}
