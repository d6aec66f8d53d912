//! The released names in `host::debug`.

pub use glomers_campaign::debug::Session;

pub mod commands {
    pub use glomers_campaign::debug::commands::{HELP, Reply};
}

pub mod server {
    pub use glomers_campaign::debug::server::Server;
}

pub mod telling {
    pub use glomers_campaign::debug::telling::{
        around, comparison, event, happened, moment, place, reason, short, states, under_way, value,
    };
}

pub mod terminal {
    pub use glomers_campaign::debug::terminal::talk;
}

pub mod track {
    pub use glomers_campaign::debug::track::{Mark, MarkKind, Track};
}
