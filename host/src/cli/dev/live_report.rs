//! Serves the latest run's report to a browser while `host dev` runs.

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
    /// The number of reports so far. The browser polls it to detect a new one.
    number: u64,
    page: Vec<u8>,
}

impl LiveReport {
    /// Starts serving the report on the loopback interface.
    pub fn open() -> Result<LiveReport> {
        let (port, latest) = (Port::open()?, Arc::<Mutex<LatestPage>>::default());
        let (url, served) = (port.url(), latest.clone());
        thread::spawn(move || {
            for request in port.requests() {
                let answer = port.path(&request).map(|path| answer(&served, &path));
                // Ignore a failed response, since the browser may have disconnected.
                let _ = request.respond(answer.unwrap_or_else(|refusal| refusal));
            }
        });
        Ok(LiveReport { url, latest })
    }

    /// The URL of the live report.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Replaces the served report. Returns whether it is the first one.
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
