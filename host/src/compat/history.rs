//! The released names in `host::history`.

pub use glomers_checker::history::{
    Contacts, Elements, FileNotes, History, HistoryError, Keys, Kind, Lacks, Op, Outline, Process, ReadError,
    Recorded, Recordings, Records, Sharing, Value, decompressed, is_transaction, read_histories,
    write_natural, written,
};

pub mod column {
    pub use glomers_checker::history::column::{Column, take};
}

pub mod notation {
    pub use glomers_checker::history::notation::{call, error, operation, request};
}

pub mod pages {
    pub use glomers_checker::history::pages::{Opened, Page, Pages};
}

pub mod value {
    pub use glomers_checker::history::value::{
        Elements, Long, MAX_DEPTH, ParseError, Sharing, Told, Value, shortened,
    };
}
