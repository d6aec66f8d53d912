//! The report of the latest run in a browser, for as long as `host dev` runs.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use anyhow::Result;
use glomers_report::live;
use glomers_report::port::{self, Port};
use glomers_report::recording::Recording;

/// A page that always shows the latest report.
pub(super) struct Desk {
    url: String,
    shown: Arc<Mutex<Shown>>,
}

#[derive(Default)]
struct Shown {
    /// How many there have been.
    number: u64,
    page: Vec<u8>,
}

impl Desk {
    /// Serves the page to this machine alone.
    pub fn open() -> Result<Desk> {
        let (port, shown) = (Port::open()?, Arc::<Mutex<Shown>>::default());
        let (url, served) = (port.url(), shown.clone());
        thread::spawn(move || {
            for request in port.requests() {
                let answer = port.path(&request).map(|path| answer(&served, &path));
                // Who asked may be gone.
                let _ = request.respond(answer.unwrap_or_else(|refusal| refusal));
            }
        });
        Ok(Desk { url, shown })
    }

    /// Where the page is.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Shows a run. Returns whether it is the first.
    pub fn show(&self, recording: &Recording) -> bool {
        let mut shown = self.shown.lock().unwrap_or_else(PoisonError::into_inner);
        let (number, mut page) = (shown.number + 1, Vec::new());
        live::write_passing(recording, number, &mut page).expect("memory takes everything");
        *shown = Shown { number, page };
        number == 1
    }
}

fn answer(shown: &Mutex<Shown>, path: &str) -> port::Response {
    let shown = shown.lock().unwrap_or_else(PoisonError::into_inner);
    match path {
        "" => port::page(shown.page.clone()),
        "number" => port::plain(shown.number.to_string().into_bytes()),
        _ => port::refused(404, "Not found.\n"),
    }
}
