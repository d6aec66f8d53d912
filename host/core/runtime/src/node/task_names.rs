//! Counts a guest's tasks by name, and lists their names for the log.

use std::collections::BTreeMap;

use glomers_protocol::quote;

use crate::guest::Work;

/// The maximum number of task names in a log message.
const MAX_NAMED: usize = 3;

/// The number of tasks with each name.
pub(super) type Counts = BTreeMap<String, usize>;

pub fn count<'a>(names: impl Iterator<Item = &'a str>) -> Counts {
    let mut counts = Counts::new();
    names.for_each(|name| *counts.entry(name.to_owned()).or_default() += 1);
    counts
}

pub fn count_tasks(work: &[Work]) -> Counts {
    count(work.iter().map(|work| &*work.name))
}

pub fn count_of(counts: &Counts, name: &str) -> usize {
    counts.get(name).copied().unwrap_or(0)
}

/// Lists the first few names, if there are any.
pub fn summarize<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let counts = count(names);
    let describe = |(name, count): (&String, &usize)| match count {
        1 => quote(name),
        _ => format!("{} ({count} times)", quote(name)),
    };
    let mut names: Vec<String> = counts.iter().take(MAX_NAMED).map(describe).collect();
    names.extend((counts.len() > MAX_NAMED).then(|| "and more".to_owned()));
    (!names.is_empty()).then(|| names.join(", "))
}

/// Names the tasks that may keep a swap waiting.
pub fn name_unfinished(work: &[Work]) -> Option<String> {
    summarize(work.iter().filter(|work| !work.is_from_start || work.is_calling).map(|work| &*work.name))
}
