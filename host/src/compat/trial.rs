//! The released names in `host::trial`.

pub use glomers_campaign::compat::{Subject, Trial};
pub use glomers_campaign::trial::{Keeping, Kept, Outcome, compare};

pub mod load {
    pub use glomers_campaign::trial::load::{WORKLOAD_SUFFIX, engine, plugin, read, workload};
}

pub mod rerun {
    pub use glomers_campaign::trial::rerun::{RecordedRun, compare, difference_from_stored};
}

pub mod scenario {
    pub use glomers_campaign::trial::scenario::{Header, NAME, PluginName, Scenario, VERSION, paths, write};
}

pub mod spec {
    pub use glomers_campaign::trial::spec::{
        Concurrency, Ignored, LivenessMode, OptionSet, Options, Schema, SpecError, TestOptions, TestSpec,
        setting,
    };

    pub mod notation {
        pub use glomers_campaign::trial::spec::notation::{Notation, deserialize, serialize};
    }

    pub mod shell {
        pub use glomers_campaign::trial::spec::shell::{SpecError, parse, quoted, quoted_path};
    }

    pub mod toml_file {
        pub use glomers_campaign::trial::spec::toml_file::read;
    }

    pub mod units {
        pub use glomers_campaign::trial::spec::units::{duration, duration_or_zero, milliseconds, seconds};
    }
}

pub mod swarm {
    pub use glomers_campaign::trial::swarm::{Parts, Swarm};
}
