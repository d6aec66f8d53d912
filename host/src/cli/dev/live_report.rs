//! The report of the latest run in a browser, for as long as `host dev` runs.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use anyhow::Result;
use glomers_report::live;
use glomers_report::port::{self, Port};
use glomers_report::recording::Recording;

/// A page that always shows the latest report.
pub(super) struct LiveReport {
    url: String,
    latest: Arc<Mutex<LatestPage>>,
}

#[derive(Default)]
struct LatestPage {
    /// How many there have been.
    number: u64,
    page: Vec<u8>,
}

impl LiveReport {
    /// Serves the page to this machine alone.
    pub fn open() -> Result<LiveReport> {
        let (port, latest) = (Port::open()?, Arc::<Mutex<LatestPage>>::default());
        let (url, served) = (port.url(), latest.clone());
        thread::spawn(move || {
            for request in port.requests() {
                let answer = port.path(&request).map(|path| answer(&served, &path));
                // Who asked may be gone.
                let _ = request.respond(answer.unwrap_or_else(|refusal| refusal));
            }
        });
        Ok(LiveReport { url, latest })
    }

    /// Where the page is.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Shows a run. Returns whether it is the first.
    pub fn show(&self, recording: &Recording) -> bool {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let (number, mut page) = (latest.number + 1, Vec::new());
        live::write_passing(recording, number, &mut page).expect("memory takes everything");
        *latest = LatestPage { number, page };
        number == 1
    }
}

fn answer(latest: &Mutex<LatestPage>, path: &str) -> port::Response {
    let latest = latest.lock().unwrap_or_else(PoisonError::into_inner);
    match path {
        "" => port::page(latest.page.clone()),
        "number" => port::plain(latest.number.to_string().into_bytes()),
        _ => port::refused(404, "Not found.\n"),
    }
}
