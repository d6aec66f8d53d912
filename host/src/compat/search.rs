//! The released names in `host::search`.

pub use glomers_search::MAX_EVENTS;

pub mod counterexample {
    pub use glomers_campaign::counterexample::{Counterexample, what_is_wrong, why_large};
}

pub mod hunt {
    pub use glomers_search::hunt::{Found, Observer, Shard, Tally, Wanted};

    pub use crate::compat::released_search::Hunt;

    pub mod defaults {
        pub use glomers_campaign::compat::apply;
    }
}

pub mod shrink {
    pub use glomers_search::shrink::{Candidate, Shrunk, Size};

    pub use crate::compat::released_search::{Attempts, Shrinker};
}

pub mod simulation {
    pub use glomers_campaign::simulation::{Failure, Simulation, SimulationError};
}

pub mod why {
    pub use glomers_search::why::faults_of;

    pub use crate::compat::released_search::Prospects;
}
