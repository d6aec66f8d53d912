//! Finds the descendants of this process in `/proc` (proc(5)). Without `/proc` none are found, and signals
//! reach only a node's process group.

use std::fs;

use rustc_hash::FxHashMap;
use rustix::process::{Pid, WaitOptions, waitpid};

/// A process that descends from this one.
#[derive(Debug)]
pub(super) struct Process {
    pub id: Pid,
    pub session: Option<Pid>,
    /// The chain of ancestors, from the parent up to a direct child of the current process.
    pub ancestors: Vec<Pid>,
    /// Whether the process has exited but has not been reaped.
    pub is_dead: bool,
}

/// The relevant fields of `/proc/<id>/stat`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stat {
    parent: Option<Pid>,
    session: Option<Pid>,
    is_dead: bool,
}

/// Makes this process a subreaper, so that it adopts orphaned descendants in place of `init`.
pub(super) fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    // This fails on old kernels, where daemonized descendants then go undetected.
    let _ = rustix::process::set_child_subreaper(Some(rustix::process::getpid()));
}

/// All processes that descend from this one.
pub(super) fn descendants() -> Vec<Process> {
    let stats = all();
    let this = rustix::process::getpid();
    stats.iter().filter_map(|(id, stat)| process(*id, stat, this, &stats)).collect()
}

fn all() -> FxHashMap<Pid, Stat> {
    let Ok(entries) = fs::read_dir("/proc") else { return FxHashMap::default() };
    let stat = |entry: fs::DirEntry| {
        let id = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        // A process may exit during the scan.
        Some((id, parse(&fs::read_to_string(entry.path().join("stat")).ok()?)?))
    };
    entries.filter_map(|entry| stat(entry.ok()?)).collect()
}

/// Reads `1234 (any name) S 1 2 3 …`: state, parent, group, session.
fn parse(stat: &str) -> Option<Stat> {
    let mut fields = stat.rsplit_once(')')?.1.split_ascii_whitespace();
    let state = fields.next()?;
    let mut number = || fields.next()?.parse().ok().map(Pid::from_raw);
    let (parent, _group, session) = (number()?, number()?, number()?);
    Some(Stat { parent, session, is_dead: matches!(state, "Z" | "X") })
}

fn process(id: Pid, stat: &Stat, this: Pid, stats: &FxHashMap<Pid, Stat>) -> Option<Process> {
    let mut ancestors = Vec::new();
    let mut parent = stat.parent?;
    while parent != this {
        // A scan of /proc is not atomic, so the parent links may form a cycle.
        if ancestors.contains(&parent) {
            return None;
        }
        ancestors.push(parent);
        parent = stats.get(&parent)?.parent?;
    }
    Some(Process { id, session: stat.session, ancestors, is_dead: stat.is_dead })
}

/// Whether a process's initial environment contains `variable`, given as `NAME=value`.
pub(super) fn has_in_environment(id: Pid, variable: &str) -> bool {
    let environment = fs::read(format!("/proc/{}/environ", id.as_raw_nonzero())).unwrap_or_default();
    environment.split(|&byte| byte == 0).any(|entry| entry == variable.as_bytes())
}

/// Reaps the zombie children of this process, except `others`, whose owners collect their exit status.
pub(super) fn reap(others: &[Pid]) {
    for process in descendants() {
        if process.is_dead && process.ancestors.is_empty() && !others.contains(&process.id) {
            let _ = waitpid(Some(process.id), WaitOptions::NOHANG);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pid(id: i32) -> Pid {
        Pid::from_raw(id).unwrap()
    }

    #[test]
    fn a_process_may_have_any_name() {
        let stat = parse("77 (a) R 1 (b) Z 12 77 70 0 -1 4194560").unwrap();
        assert_eq!(stat, Stat { parent: Some(pid(12)), session: Some(pid(70)), is_dead: true });
        assert_eq!(parse("77 (a"), None);
    }

    #[test]
    fn ancestry_stops_at_this_process_and_at_cycles() {
        let stat = |parent| Stat { parent: Pid::from_raw(parent), session: None, is_dead: false };
        let stats: FxHashMap<Pid, Stat> = [(10, 5), (11, 10), (12, 11), (20, 1), (1, 0), (30, 31), (31, 30)]
            .map(|(id, parent)| (pid(id), stat(parent)))
            .into_iter()
            .collect();
        let ancestors = |id| process(pid(id), &stats[&pid(id)], pid(5), &stats).map(|found| found.ancestors);
        assert_eq!(ancestors(10), Some(vec![]));
        assert_eq!(ancestors(12), Some(vec![pid(11), pid(10)]));
        assert_eq!((ancestors(20), ancestors(30)), (None, None));
    }
}
