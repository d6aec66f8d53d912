//! Rejects or warns about options that do not apply to the way a test is run.

use anyhow::{Result, bail};
use glomers_campaign::reset_disk;
use glomers_campaign::trial::spec::{Ignored, TestOptions};
use glomers_campaign::verdict::Verdict;
use glomers_protocol::HOST;

use super::Arguments;
use crate::cli::terminal::note;

impl Arguments {
    /// Rejects plugin-only options if the code under test is a program. Also rejects `--nodes 5`: one node needs
    /// no replication, so that test would pass a broken program.
    pub(in crate::cli) fn check_subject(&self) -> Result<()> {
        if let ([name], []) | ([], [name]) = (&self.spec.nodes[..], &self.spec.node[..])
            && self.spec.node_count.is_none()
            && self.schedule.is_empty()
            && name.parse::<u32>().is_ok_and(|count| count > 1)
        {
            bail!(
                "--nodes takes names, so this would test one node named \"{name}\"; pass `--node-count {name}`"
            );
        }
        self.request().map_or(Ok(()), |request| request.check_plugin_options())
    }

    /// Warns about options that have no effect on the test.
    pub(in crate::cli) fn warn_ignored(&self) {
        if self.schedule.is_empty() {
            let mut ignored = self.spec.ignored();
            // An option may take effect only together with the default flags in a `[server]` table, so check
            // again with those.
            let request = (!ignored.is_empty()).then(|| self.request().ok()).flatten();
            if let Some(Ok(spec)) =
                request.and_then(|request| Some(request.source.defaults()?.overlay(&self.spec)))
            {
                ignored.retain(|option| spec.ignored().iter().any(|other| other.option == option.option));
            }
            warn(ignored);
        } else {
            warn(self.spec.ignoring("with --schedule", TestOptions::reset_random_choices));
            warn(
                self.run.ignoring("with --schedule", |run, _| {
                    (run.shrink, run.check_determinism) = (false, false)
                }),
            );
        }
        if self.is_real_time() {
            warn(self.spec.ignoring("in real time", reset_disk));
        }
        if self.on.is_some() {
            warn(
                self.spec
                    .ignoring("with --on nats", |spec, default| spec.cluster_wait = default.cluster_wait),
            );
        }
        if self.seeds.is_some() {
            warn(self.run.ignoring("with --seeds", |run, _| run.trace.trace = false));
        }
    }

    /// After a run that has not passed, says so if its workload was only the default.
    pub(in crate::cli) fn hint_at_workload(&self, verdict: Verdict) {
        let is_server = || self.request().is_ok_and(|request| request.source.defaults().is_some());
        if verdict > Verdict::Unproven && !self.spec.is_set("workload") && !is_server() {
            note(format_args!(
                "without -w, the workload is {}; if your nodes implement another one, name it, as in `-w broadcast`",
                self.spec.workload
            ));
        }
    }

    /// Like [`Self::warn_ignored`], for another command that accepts the flags of `host test`.
    pub(in crate::cli) fn warn_ignored_by(&self, command: &str) {
        self.warn_ignored();
        if self.coverage.is_some() {
            note(format_args!(
                "warning: --coverage has no effect in `{command}`; use `{HOST} test` or `{HOST} hunt`"
            ));
        }
        warn(self.run.ignoring(&format!("by `{command}`"), |run, _| {
            (run.open, run.trace.trace) = Default::default();
            (run.log_stderr, run.log_net_send, run.log_net_recv, run.no_shrink) = Default::default();
        }));
    }
}

fn warn(ignored: Vec<Ignored>) {
    for option in ignored {
        note(format_args!("warning: {option}"));
    }
}
