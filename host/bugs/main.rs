//! How soon `host hunt` finds realistic bugs, on plugins with one bug each.
//!
//!     cargo bench --profile dev --bench bugs
//!
//! A campaign is a hunt with seeds of its own, on one core, that ends with its first finding. For each mutant, the output has the
//! number of campaigns that found it and their median time. Run it on an idle machine, where that time is CPU time.

#[allow(dead_code, reason = "the proofs are for the tests")]
mod mutant;

use std::process::Command;

use anyhow::{Context, Result};
use clap::Parser;
use host::bench::strategies::Strategy;
use host::trial::swarm::Parts;
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use mutant::Mutant;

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

    /// Also leave out each strategy and each part of the swarm in turn.
    #[arg(long)]
    parts: bool,

    /// What `cargo bench` passes.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A way to search: its name and its flags.
type Search = (String, Vec<String>);

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let searches = searches(arguments.parts);
    let names: String = searches.iter().map(|(name, _)| format!("{name:>24}")).collect();
    println!("{:58}{names}", "campaigns that found it, median");
    for mutant in mutant::all()?.into_iter().filter(|mutant| mutant.name.contains(&arguments.only)) {
        let wasm = mutant.build()?.to_string_lossy().into_owned();
        let mut line = format!("{:58}", format!("{}/{}", mutant.plugin, mutant.name));
        for (_, flags) in &searches {
            let campaigns = (0..arguments.campaigns).into_par_iter();
            let times = campaigns.map(|nth| campaign(&arguments, &mutant, &wasm, flags, nth));
            let mut times = times.collect::<Result<Vec<f64>>>()?;
            times.sort_by(f64::total_cmp);
            let (found, all) = (times.iter().filter(|time| time.is_finite()).count(), times.len());
            let median = times.get(all / 2).filter(|time| time.is_finite());
            let median = median.map(|seconds| format!(", {seconds:.1} s")).unwrap_or_default();
            line += &format!("{:>24}", format!("{found} of {all}{median}"));
        }
        println!("{line}");
    }
    Ok(())
}

fn searches(has_parts: bool) -> Vec<Search> {
    let mut searches = vec![("hunt".to_owned(), Vec::new())];
    let strategies = Strategy::ALL.map(Strategy::as_str);
    for without in strategies.into_iter().chain(Parts::NAMES).filter(|_| has_parts) {
        let needs_it =
            |name: &str| name == without || without == "rounds" && matches!(name, "triggers" | "holds");
        let rest = |names: &[&str]| {
            names.iter().copied().filter(|name| !needs_it(name)).collect::<Vec<_>>().join(",")
        };
        let flags =
            vec![format!("--strategies={}", rest(&strategies)), format!("--swarm={}", rest(&Parts::NAMES))];
        searches.push((format!("without {without}"), flags));
    }
    searches
}

/// The seconds until the first finding; infinite if there is none.
fn campaign(arguments: &Arguments, mutant: &Mutant, wasm: &str, flags: &[String], nth: u64) -> Result<f64> {
    // A hunt only kills nodes that use their disk, and this plugin keeps its state in a service.
    let is_diskless = mutant.plugin == "g-counter";
    let is_passed = |flag: &str| PROMISES.contains(&flag) || is_diskless && flag == "--nemesis";
    let done = Command::new(env!("CARGO_BIN_EXE_host"))
        .args(["hunt", "--first", "--json", "--jobs", "1", "--plugin", wasm])
        .arg(format!("--for={}s", arguments.seconds))
        .arg(format!("--seed={}", 1 + nth * 1_000_000))
        .args(arguments.events.map(|events| format!("--events={events}")))
        .args(flags)
        .args(mutant.flags.chunks(2).filter(|flag| is_passed(&flag[0])).flatten())
        .output()?;
    let errors = String::from_utf8_lossy(&done.stderr);
    let summary: serde_json::Value =
        serde_json::from_slice(&done.stdout).with_context(|| format!("{}: {errors}", mutant.name))?;
    let seconds = summary["seconds"].as_f64().context("the summary has seconds")?;
    Ok(if summary["findings"][0].is_object() { seconds } else { f64::INFINITY })
}
