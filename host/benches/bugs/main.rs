//! How soon `host hunt` finds realistic bugs, on plugins with one bug each.
//!
//!     cargo bench --profile dev --bench bugs
//!
//! A campaign is a hunt with seeds of its own, on one core, that ends with its first finding. The output is the table in
//! `README.md` beside this file.

#[allow(dead_code, reason = "the proofs are for the tests")]
use std::process::Command;

use anyhow::{Context, Result};
use clap::Parser;
use glomers_campaign::trial::swarm::{DEFAULT_STRATEGIES, Parts};
use glomers_simulator::strategies::Strategy;
use glomers_test_support::host_executable;
use glomers_test_support::mutant::{self, Mutant};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

/// The flags of a mutant's sweep that a hunt gets too. It chooses everything else.
const PROMISES: [&str; 2] = ["-w", "--consistency-models"];

#[derive(Parser)]
struct Arguments {
    /// Campaigns per mutant.
    #[arg(long, default_value_t = 5)]
    campaigns: u64,

    /// The time limit of a campaign.
    #[arg(long, default_value_t = 60)]
    seconds: u64,

    /// The event limit of a campaign.
    #[arg(long)]
    events: Option<u64>,

    /// Only mutants with this in their names.
    #[arg(long, default_value = "")]
    only: String,

    /// Also toggle each strategy and each part of the swarm in turn.
    #[arg(long)]
    parts: bool,

    /// Also leave out this strategy or part of the swarm, or add it if it is not a default.
    #[arg(long, conflicts_with = "parts", alias = "without")]
    toggle: Option<String>,

    /// What `cargo bench` passes.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A way to search: what to add to the mutant's name, and its flags.
type Search = (String, Vec<String>);

/// The runs and the CPU seconds until a campaign's first finding.
type Effort = (u64, f64);

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let searches = searches(&arguments);
    println!("| mutant | found | median runs | median CPU s | worst CPU s |\n|---|---:|---:|---:|---:|");
    for mutant in mutant::all()?.into_iter().filter(|mutant| mutant.name.contains(&arguments.only)) {
        let wasm = mutant.build()?.to_string_lossy().into_owned();
        for (suffix, flags) in &searches {
            let campaigns = (0..arguments.campaigns).into_par_iter();
            let efforts = campaigns.map(|nth| campaign(&arguments, &mutant, &wasm, flags, nth));
            let efforts = efforts.collect::<Result<Vec<_>>>()?;
            println!("| {}/{}{suffix} | {} |", mutant.plugin, mutant.name, cells(&efforts));
        }
    }
    Ok(())
}

/// A mutant's results. A campaign without a finding counts as the slowest, and is shown as a dash.
fn cells(efforts: &[Option<Effort>]) -> String {
    let (mut runs, mut seconds): (Vec<u64>, Vec<f64>) = efforts.iter().flatten().copied().unzip();
    runs.sort_unstable();
    seconds.sort_by(f64::total_cmp);
    let time = |place: usize| seconds.get(place).map_or("-".to_owned(), |seconds| format!("{seconds:.1}"));
    let (all, median) = (efforts.len(), efforts.len() / 2);
    let median_runs = runs.get(median).map_or("-".to_owned(), u64::to_string);
    format!("{} of {all} | {median_runs} | {} | {}", runs.len(), time(median), time(all.saturating_sub(1)))
}

fn searches(arguments: &Arguments) -> Vec<Search> {
    let mut searches = vec![(String::new(), Vec::new())];
    let is_toggled = |name: &&str| arguments.parts || arguments.toggle.as_deref() == Some(name);
    let strategies = Strategy::ALL.map(Strategy::as_str);
    let is_default = |name: &str| DEFAULT_STRATEGIES.split(',').chain(Parts::NAMES).any(|it| it == name);
    for toggled in strategies.iter().copied().chain(Parts::NAMES).filter(is_toggled) {
        let changes = |name: &str| {
            // Every strategy except `restarts` needs `rounds`.
            name == toggled
                || toggled == "rounds" && name != "restarts" && strategies.contains(&name) && is_default(name)
        };
        let list = |names: &[&str]| {
            names
                .iter()
                .copied()
                .filter(|name| is_default(name) != changes(name))
                .collect::<Vec<_>>()
                .join(",")
        };
        let flags =
            vec![format!("--strategies={}", list(&strategies)), format!("--swarm={}", list(&Parts::NAMES))];
        searches
            .push((format!(", {} {toggled}", if is_default(toggled) { "without" } else { "with" }), flags));
    }
    searches
}

/// The effort until the first finding, if there is one.
fn campaign(
    arguments: &Arguments,
    mutant: &Mutant,
    wasm: &str,
    flags: &[String],
    nth: u64,
) -> Result<Option<Effort>> {
    let done = Command::new(host_executable())
        .args(["hunt", "--first", "--json", "--jobs", "1", "--plugin", wasm])
        .args(["--no-report", "--store", concat!(env!("CARGO_TARGET_TMPDIR"), "/bugs-store")])
        .arg(format!("--for={}s", arguments.seconds))
        .arg(format!("--seed={}", 1 + nth * 1_000_000))
        .args(arguments.events.map(|events| format!("--events={events}")))
        .args(flags)
        .args(mutant.flags.chunks(2).filter(|flag| PROMISES.contains(&&*flag[0])).flatten())
        .output()?;
    let errors = String::from_utf8_lossy(&done.stderr);
    let summary: serde_json::Value =
        serde_json::from_slice(&done.stdout).with_context(|| format!("{}: {errors}", mutant.name))?;
    let effort = summary["runs"].as_u64().zip(summary["cpu-seconds"].as_f64());
    let effort = effort.context("the summary lacks `runs` or `cpu-seconds`")?;
    Ok(summary["findings"][0].is_object().then_some(effort))
}
