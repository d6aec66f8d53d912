//! Serves a debugging session as a web page. The server accepts only local connections, and every request
//! must have the session's token in its URL.

use std::io::Read;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc;
use std::thread;

use anyhow::Result;
use glomers_report::live;
use glomers_report::port::{Port, Response, page, plain, refused};
use glomers_simulator::inspection::turns::Cause;
use glomers_simulator::journal::MessageId;
use serde::Serialize;
use tiny_http::{Header, Method, Request};

use super::{Session, telling};

/// The maximum number of bytes of commands that are read from one request.
const MAX_SAID: u64 = 1 << 16;

/// The debugger's HTTP server.
pub struct Server {
    port: Port,
}

/// The JSON response that the page receives after each request with commands.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Told<'a> {
    /// The description of the event at the current position.
    here: Vec<String>,
    /// The output of the last command. Empty if that output is already in `here`.
    lines: Vec<String>,
    /// Whether a command failed. If so, `lines` holds the error.
    has_failed: bool,
    current: usize,
    /// The current position: the number of events that have already happened.
    place: usize,
    /// The time of the current position, in milliseconds since the load began.
    time: f64,
    /// The message that the event at the current position delivers, if any.
    message: Option<MessageId>,
    nodes: &'a [String],
    branches: Vec<Branch<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Branch<'a> {
    change: &'a str,
    parent: usize,
    verdict: String,
    /// The first violation in this branch.
    violation: Option<&'a String>,
    /// The time at which this branch diverges from its parent, in milliseconds since the load began.
    parts: Option<f64>,
    /// The operations whose results differ from the parent branch, each as its index in the parent and in
    /// this branch.
    operations: &'a [[Option<usize>; 2]],
}

impl Server {
    /// Listens on a free port of this machine.
    pub fn start() -> Result<Server> {
        Ok(Server { port: Port::open()? })
    }

    /// The URL of the debugger page.
    pub fn url(&self) -> String {
        self.port.url()
    }

    /// Serves a session until the page sends `quit`. While a command runs, the page can still query its
    /// progress and cancel it.
    pub fn serve(&self, session: &mut Session) {
        let (work, (sender, requests)) = (session.work.clone(), mpsc::channel::<Request>());
        thread::scope(|scope| {
            scope.spawn(move || {
                for mut request in requests {
                    let (answer, is_over) = self.answer(session, &mut request);
                    // Ignore a failure to respond, because the browser may have disconnected.
                    let _ = request.respond(answer);
                    if is_over {
                        return self.port.close();
                    }
                }
            });
            for request in self.port.requests() {
                let at_once = match (request.method(), self.port.path(&request).as_deref()) {
                    (Method::Get, Ok("work")) => Some(work.percent().to_string()),
                    (Method::Post, Ok("stop")) => {
                        work.stop().store(true, Relaxed);
                        Some(String::new())
                    }
                    _ => None,
                };
                match at_once {
                    Some(text) => drop(request.respond(plain(text.into_bytes()))),
                    None if sender.send(request).is_ok() => {}
                    None => break,
                }
            }
            drop(sender);
        });
    }

    fn answer(&self, session: &mut Session, request: &mut Request) -> (Response, bool) {
        let path = match self.port.path(request) {
            Ok(path) => path,
            Err(refusal) => return (refusal, false),
        };
        match (request.method(), path.as_str()) {
            (Method::Get, "") => (page(live::desk().into_bytes()), false),
            (Method::Get, path) => {
                let branch = path.strip_prefix("run/").and_then(|number| number.parse::<usize>().ok());
                match branch.and_then(|branch| session.branches.get(branch)) {
                    Some(branch) => {
                        let mut text = Vec::new();
                        live::write(&branch.track.recording, &mut text).expect("memory takes everything");
                        (page(text), false)
                    }
                    None => (refused(404, "Not found.\n"), false),
                }
            }
            (Method::Post, "say") => {
                let mut said = String::new();
                if request.as_reader().take(MAX_SAID).read_to_string(&mut said).is_err() {
                    return (refused(400, "A command must be UTF-8 text.\n"), false);
                }
                let (told, is_over) = tell(session, &said);
                let json = Header::from_bytes("Content-Type", "application/json").expect("it is well formed");
                (plain(told).with_header(json), is_over)
            }
            _ => (refused(404, "Not found.\n"), false),
        }
    }
}

/// Executes each line of `said` as a command, and stops at the first error. Returns the JSON response, and
/// whether the session has ended.
fn tell(session: &mut Session, said: &str) -> (Vec<u8>, bool) {
    let (mut lines, mut has_failed, mut is_over) = (Vec::new(), false, false);
    for line in said.lines() {
        // Discard a cancellation that arrived after the previous command had finished.
        session.work.begin();
        match session.obey(line) {
            Ok(reply) => {
                lines = reply.lines;
                is_over |= reply.is_over;
            }
            Err(error) => {
                lines = vec![format!("{error:#}")];
                has_failed = true;
                break;
            }
        }
    }
    let track = session.track();
    let message = match track.turn_before(session.place).map(|turn| turn.cause) {
        Some(Cause::Message(message)) => Some(message),
        _ => None,
    };
    let mut here = telling::place(track, session.place);
    // If the output describes the current position, move all of it into `here`, including extra lines such as
    // the breakpoint that was hit.
    if lines.starts_with(&here) {
        here = std::mem::take(&mut lines);
    }
    here.extend(session.warnings());
    let told = Told {
        here,
        lines,
        has_failed,
        current: session.current,
        place: session.place,
        time: track.time_ns(session.place) as f64 / 1e6,
        message,
        nodes: track.nodes(),
        branches: session.branches.iter().map(Branch::of).collect(),
    };
    (serde_json::to_vec(&told).expect("it is plain data"), is_over)
}

impl<'a> Branch<'a> {
    fn of(branch: &'a super::Branch) -> Branch<'a> {
        let comparison = branch.comparison.as_ref();
        Branch {
            change: &branch.change,
            parent: branch.parent,
            verdict: branch.track.verdict.clone(),
            violation: branch.track.violations.first(),
            parts: comparison.and_then(|comparison| Some(comparison.first.as_ref()?.time_ns as f64 / 1e6)),
            operations: comparison.map_or(&[], |comparison| &comparison.operations),
        }
    }
}
