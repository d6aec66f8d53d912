//! Reads and writes the schedule entries for faults and operator actions.

use super::{Clock, Names, Written, moment_ns};
use crate::nemesis::{
    Backup, Fault, FaultAction, FaultEpisode, Outage, REQUEST, SWAP_BACK, SWAP_TO, Share, Skew, Start,
    SwapMode, SwapOrder, Targets, describe,
};
use crate::network::{Links, Partition};
use crate::operator;
use crate::random::Probability;
use crate::schedule::Entry;
use crate::workload::typed;

/// Rejects keys that belong to another kind of fault, and would otherwise be silently ignored.
fn check_parts(written: &Written) -> Result<(), String> {
    let fault = written.fault.as_deref().unwrap_or_default();
    let own: &[&str] = match fault {
        "partition" if written.isolated.is_some() => &["until", "kind", "isolated"],
        "partition" => &["until", "kind", "cut"],
        "loss" | "duplicate" => &["until", "probability"],
        "skew" => &["until", "clocks"],
        "corrupt" => &["until", "kind", "nodes", "key"],
        "service" if written.failure.is_some() => &["until", "kind", "nodes", "failure"],
        "service" => &["until", "kind", "nodes", "probability"],
        "restore" => &["until", "kind", "nodes", "age-ms", "stagger-ms"],
        "give-up" => &["until", "kind", "nodes", "timeout-ms"],
        "swap" | SWAP_BACK | "upgrade" | "rollback" => &["nodes"],
        SWAP_TO => &["nodes", "build", "force", "check", "reset"],
        REQUEST => &["nodes", "body"],
        _ => &["until", "kind", "nodes"],
    };
    let given_keys = [
        ("until", written.until.is_some()),
        ("kind", written.kind.is_some()),
        ("nodes", written.nodes.is_some()),
        ("isolated", written.isolated.is_some()),
        ("cut", written.cut.is_some()),
        ("probability", written.probability.is_some()),
        ("clocks", written.clocks.is_some()),
        ("key", written.key.is_some()),
        ("failure", written.failure.is_some()),
        ("age-ms", written.age_ms.is_some()),
        ("stagger-ms", written.stagger_ms.is_some()),
        ("timeout-ms", written.timeout_ms.is_some()),
        ("build", written.build.is_some()),
        ("force", written.force),
        ("check", written.check),
        ("reset", written.reset.is_some()),
        ("body", written.body.is_some()),
    ];
    match given_keys.into_iter().find(|(part, is_given)| *is_given && !own.contains(part)) {
        Some((unexpected, _)) => Err(format!(
            "unexpected key `{unexpected}` for this {fault}; the allowed keys are {}",
            own.join(", ")
        )),
        None => Ok(()),
    }
}

/// The JSON fields for a node fault's parameters, other than its targets.
fn parameters(action: &FaultAction) -> Written {
    let mut written = Written::default();
    match *action {
        FaultAction::Corrupt(_, key) => written.key = Some(key),
        FaultAction::FailServices(_, Outage::Total(failure)) => {
            written.failure = Some(failure.as_str().to_owned())
        }
        FaultAction::FailServices(_, Outage::Partial(probability)) => {
            written.probability = Some(probability.get())
        }
        FaultAction::Restore(_, Backup { age_ms, stagger_ms }) => {
            (written.age_ms, written.stagger_ms) = (Some(age_ms), (stagger_ms > 0).then_some(stagger_ms));
        }
        FaultAction::SwapTo(_, SwapOrder { build, ref mode }) => {
            written.build = Some(build);
            match mode {
                SwapMode::Plain => {}
                SwapMode::Check => written.check = true,
                SwapMode::Force => written.force = true,
                SwapMode::Reset(fields) => written.reset = Some(fields.clone()),
            }
        }
        FaultAction::GiveUp(_, timeout_ms) => written.timeout_ms = Some(timeout_ms),
        FaultAction::Request(_, ref body) => written.body = Some(body.clone()),
        _ => {}
    }
    written
}

impl Names<'_> {
    pub(super) fn fault(self, written: Written) -> Result<Entry, String> {
        let from_ns = moment_ns("at", written.at)?;
        let until_ns = written.until.map(|until| moment_ns("until", Some(until))).transpose()?;
        if until_ns.is_some_and(|until_ns| until_ns < from_ns) {
            return Err("the fault ends before it begins".to_owned());
        }
        let action = self.action(&written)?;
        check_parts(&written)?;
        Ok(Entry::Fault(FaultEpisode { from_ns, until_ns, action }))
    }

    pub(super) fn operator_action(self, written: Written) -> Result<Entry, String> {
        let name = written.action.unwrap_or_default();
        operator::check_name(&name)?;
        let node = written.node.ok_or("an action needs `node`, the node that it concerns")?;
        let action = FaultAction::Operator(name, Targets { share: None, nodes: vec![self.node(&node)?] });
        Ok(Entry::Fault(FaultEpisode { from_ns: moment_ns("at", written.at)?, until_ns: None, action }))
    }

    fn action(self, written: &Written) -> Result<FaultAction, String> {
        let targets = || -> Result<Targets, String> {
            let named = written.nodes.as_ref().ok_or("`nodes` is missing")?;
            let mut nodes = named.iter().map(|node| self.node(node)).collect::<Result<Vec<_>, _>>()?;
            nodes.sort_unstable();
            nodes.dedup();
            let share = written.kind.as_deref().map(|kind| Share::named(kind).ok_or("`kind` is unknown"));
            Ok(Targets { share: share.transpose()?, nodes })
        };
        let probability = || {
            let number = written.probability.ok_or("`probability` is missing; it is a number from 0 to 1")?;
            Probability::new(number).ok_or("`probability` must be from 0 to 1")
        };
        Ok(match written.fault.as_deref().unwrap_or_default() {
            "partition" => {
                let kind =
                    written.kind.as_deref().map(|kind| Partition::named(kind).ok_or("`kind` is unknown"));
                FaultAction::StartPartition(kind.transpose()?, self.cut(written)?)
            }
            SWAP_BACK => FaultAction::SwapBack(targets()?),
            SWAP_TO => {
                let build = written.build.ok_or("`build` is missing; it counts the --build flags from 1")?;
                let mode = match (written.check, written.force, &written.reset) {
                    (false, false, None) => SwapMode::Plain,
                    (true, false, None) => SwapMode::Check,
                    (false, true, None) => SwapMode::Force,
                    (false, false, Some(fields)) => SwapMode::Reset(fields.clone()),
                    _ => return Err("give only one of `check`, `force` and `reset`".to_owned()),
                };
                FaultAction::SwapTo(targets()?, SwapOrder { build, mode })
            }
            REQUEST => FaultAction::Request(
                targets()?,
                typed::body(written.body.as_deref().ok_or("`body` is missing")?)?,
            ),
            "upgrade" => FaultAction::Upgrade(targets()?),
            "rollback" => FaultAction::Rollback(targets()?),
            "corrupt" => FaultAction::Corrupt(targets()?, written.key.unwrap_or_default()),
            "service" => {
                let outage = match (&written.failure, written.probability) {
                    (Some(failure), _) => Outage::Total(failure.parse()?),
                    (None, Some(_)) => Outage::Partial(probability()?),
                    (None, None) => return Err("`failure` is missing, such as \"unavailable\"".to_owned()),
                };
                FaultAction::FailServices(targets()?, outage)
            }
            "restore" => {
                let age_ms = written.age_ms.ok_or("`age-ms` is missing; it is the age of the disk's copy")?;
                let stagger_ms = written.stagger_ms.unwrap_or_default();
                FaultAction::Restore(targets()?, Backup { age_ms, stagger_ms })
            }
            "give-up" => {
                let timeout_ms = written.timeout_ms.filter(|timeout_ms| (1..=1_000_000).contains(timeout_ms));
                let advice =
                    "`timeout-ms` must be from 1 to 1000000; it is how long a client waits for a reply";
                FaultAction::GiveUp(targets()?, timeout_ms.ok_or(advice)?)
            }
            "loss" => FaultAction::StartLoss(probability()?),
            "duplicate" => FaultAction::StartDuplicate(probability()?),
            "skew" => {
                let clocks = written.clocks.iter().flatten();
                let skew = |(node, clock): (&String, &Clock)| {
                    let Clock { offset_ms, gain_ppm } = *clock;
                    Ok((self.node(node)?, Skew { offset_ms, gain_ppm }))
                };
                FaultAction::StartSkew(clocks.map(skew).collect::<Result<_, String>>()?)
            }
            "swap" => match targets()?.nodes[..] {
                [node] => FaultAction::Swap(node),
                _ => return Err("a swap takes exactly one node".to_owned()),
            },
            other => match other.parse().map(|fault| &describe(fault).start) {
                Ok(Start::Nodes(start)) => start(targets()?),
                Ok(Start::Network(start)) => start.clone(),
                _ => {
                    // A schedule writes a one-way cut as a partition.
                    let known = Fault::all().filter(|fault| *fault != Fault::OneWay);
                    let known = known.map(Fault::as_str).collect::<Vec<_>>().join(", ");
                    return Err(format!(
                        "unknown fault `{other}`; expected one of: {known}, swap, {SWAP_BACK}, upgrade, rollback"
                    ));
                }
            },
        })
    }

    /// The links that a partition cuts: those in `cut`, or all between the `isolated` nodes and the others.
    fn cut(self, written: &Written) -> Result<Links, String> {
        let count = self.options.nodes.len();
        if let Some(isolated) = &written.isolated {
            let isolated = isolated.iter().map(|node| self.node(node)).collect::<Result<Vec<_>, _>>()?;
            let is_apart = |src, dest| isolated.contains(&src) != isolated.contains(&dest);
            return Ok(Links::such_that(count, is_apart));
        }
        let mut cut = Links::none(count);
        for (dest, sources) in written.cut.as_ref().ok_or("a partition needs `isolated` or `cut`")? {
            let dest = self.node(dest)?;
            for src in sources {
                cut.insert(self.node(src)?, dest);
            }
        }
        Ok(cut)
    }

    pub(super) fn written_fault(self, FaultEpisode { from_ns, until_ns, action }: &FaultEpisode) -> Written {
        let name = |place: usize| self.name(place).to_owned();
        let names = |places: &[usize]| Some(places.iter().map(|place| name(*place)).collect());
        let what = match action {
            FaultAction::Operator(named, targets) => {
                let (at, node) = (Some(*from_ns as f64 / 1e9), targets.nodes.first().copied().map(name));
                return Written { at, action: Some(named.clone()), node, ..Written::default() };
            }
            FaultAction::StartPartition(kind, cut) => {
                let sources = |dest| cut.sources_of(dest).map(name).collect();
                let cut = cut.destinations().map(|dest| (name(dest), sources(dest))).collect();
                let kind = kind.map(|kind| kind.as_str().to_owned());
                Written { kind, cut: Some(cut), ..Written::default() }
            }
            FaultAction::StartLoss(probability) | FaultAction::StartDuplicate(probability) => {
                Written { probability: Some(probability.get()), ..Written::default() }
            }
            FaultAction::StartSkew(skews) => {
                let clock = |&(node, Skew { offset_ms, gain_ppm }): &(usize, Skew)| {
                    (name(node), Clock { offset_ms, gain_ppm })
                };
                Written { clocks: Some(skews.iter().map(clock).collect()), ..Written::default() }
            }
            FaultAction::Swap(node) => Written { nodes: names(&[*node]), ..Written::default() },
            other => {
                let targets = other.hit();
                let share = targets.and_then(|targets| targets.share);
                Written {
                    kind: share.map(|share| share.as_str().to_owned()),
                    nodes: targets.and_then(|targets| names(&targets.nodes)),
                    ..parameters(other)
                }
            }
        };
        Written {
            at: Some(*from_ns as f64 / 1e9),
            // Omit a zero-length `until` only for instantaneous faults. Any other fault would then last to
            // the end.
            until: until_ns
                .filter(|until_ns| until_ns != from_ns || action.end().is_some())
                .map(|until_ns| until_ns as f64 / 1e9),
            fault: Some(action.family().to_owned()),
            ..what
        }
    }
}
