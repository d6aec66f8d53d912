//! The released names in `host::report`.

pub use crate::bench::payload;

pub mod abort {
    pub use glomers_report::abort::{details, headline};
}

pub mod browse {
    pub use glomers_report::browse::StoreServer;
}

pub mod findings {
    pub use glomers_report::findings::{Groups, line, reason, violation};
}

pub mod imported {
    pub use glomers_report::imported::Imported;
}

pub mod live {
    pub use glomers_report::live::{desk, write, write_passing};
}

pub mod markup {
    pub use glomers_report::markup::escaped;
}

pub mod page {
    pub use glomers_report::page::{NAME, write, write_to};
}

pub mod port {
    pub use glomers_report::port::{Port, Response, page, plain, refused};
}

pub mod recording {
    pub use glomers_report::recording::{About, Recording};
}

pub mod removal {
    pub use glomers_report::removal::remove_run;
}

pub mod spans {
    pub use glomers_report::spans::{Exchanges, Spans};
}

pub mod store {
    pub use glomers_report::store::{
        HISTORY, JOURNAL, RESULTS, SCHEDULE, SPANS, TEST, TURNS, check_whole, has_generated_name, keep,
        log_name, make_latest, prepare, write,
    };

    pub mod edn {
        pub use glomers_report::store::edn::{HISTORY, RESULTS, text, write_history, write_results};
    }

    pub mod file {
        pub use glomers_report::store::file::{Writer, find, open, read, read_json};
    }
}

pub mod story {
    pub use glomers_report::story::{Event, events, of, timeline};
}

pub mod trace {
    pub use glomers_report::trace::{Shown, write};
}

pub mod verdict {
    pub use glomers_report::verdict::{Occasion, describe, figures, findings, last_words, tell, word};
}

pub mod why {
    pub use glomers_report::why::{Jump, NAME, Point, Why};
}
