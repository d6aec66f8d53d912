//! The result of `host cluster upgrade --json`.

use std::collections::BTreeMap;

use anyhow::Result;
use glomers_nats::status::{self, Report};
use glomers_nats::watch::{Reason, Stop};
use serde::Serialize;

use super::versions;
use crate::cli::terminal::print_verbatim;

/// What the command has done so far.
#[derive(Default)]
pub(super) struct Progress {
    pub is_check: bool,
    /// The outcome of each node that the command has reached.
    pub outcomes: BTreeMap<String, String>,
    pub has_seen_requests: bool,
}

#[derive(Serialize)]
pub(super) struct Summary<'a> {
    result: &'static str,
    reason: Option<Reason>,
    message: Option<&'a str>,
    mixed: bool,
    requests_seen: bool,
    nodes: Vec<Node<'a>>,
}

/// A node that does not respond has no versions.
#[derive(Serialize)]
struct Node<'a> {
    node: &'a str,
    outcome: Option<&'a String>,
    running: Option<&'a String>,
    file: Option<&'a String>,
    after_restart: Option<&'a String>,
    crashed: Option<&'a str>,
}

impl<'a> Summary<'a> {
    pub fn new(
        stop: Option<&'a Stop>,
        progress: &'a Progress,
        before: &'a [Report],
        after: &'a [Report],
    ) -> Self {
        let describe = |node: &'a String| {
            let report = after.iter().find(|it| it.status.node == *node);
            let file = report.and_then(|it| it.file.as_ref());
            Node {
                node,
                outcome: progress.outcomes.get(node),
                running: report.map(|it| &it.status.version),
                file: file.and_then(|it| it.version.as_ref()),
                after_restart: file.and_then(|it| it.after_restart.as_ref()),
                crashed: report.and_then(|it| it.crashed_version.as_deref()),
            }
        };
        Summary {
            result: match stop {
                Some(_) => "failed",
                None if progress.is_check => "checked",
                None if progress.outcomes.values().all(|it| it == "skipped") => "unchanged",
                None => "upgraded",
            },
            reason: stop.map(|stop| stop.reason),
            message: stop.map(|stop| &*stop.text),
            mixed: versions::mixture(after).is_some(),
            requests_seen: progress.has_seen_requests,
            nodes: status::members(before).into_iter().map(describe).collect(),
        }
    }

    pub fn print(&self) -> Result<()> {
        print_verbatim(&serde_json::to_string(self)?)
    }
}
