//! The end of `cargo demo`: real node processes swap one broadcast algorithm for another under load.

use anyhow::Result;
use glomers_campaign::Goal;
use glomers_campaign::swap_traffic::SwapTraffic;
use glomers_campaign::trial::spec::shell;
use glomers_campaign::verdict::Verdict;

use super::host_test::{self, output};
use super::terminal::{mark_answer, print_line};

/// The plugin with which the nodes start, and the one that replaces it.
pub(super) const PLUGINS: [&str; 2] = ["broadcast-flood", "broadcast"];

/// The seed places the swaps so that each version has a part of the load to itself.
const FLAGS: &str =
    "-w broadcast --real-time --node-count 5 --rate 100 --time-limit 6 --nemesis-interval 1 --seed 1";

/// Runs the test, and prints its result below `grades`, the total of the challenges. Returns whether it passed.
pub(super) fn swap_real_nodes(grades: &str) -> Result<bool> {
    if cfg!(not(unix)) {
        print_line(&format!("{grades}\nhot swap: skipped, because real nodes need Linux or macOS"))?;
        return Ok(true);
    }
    let [old, new] = PLUGINS;
    print_line(&format!("challenges: {grades}"))?;
    let flags: host_test::Arguments = shell::parse(&format!("{FLAGS} --plugin {old} --nemesis swap={new}"))?;
    let plan = flags.plan(Goal::Test)?;
    let test = &plan.trial.test;
    let run = output::run_with_progress(&flags, &plan, test);
    if run.verdict != Verdict::Valid {
        output::store_and_print(&flags, &plan, test, &flags.replay(test.seed), run, None)?;
        return Ok(false);
    }
    let nodes = test.options.nodes.len();
    let traffic = SwapTraffic::of(test, &run.outcome.run)
        .map_or("the machine was too busy to compare their traffic".to_owned(), |it| it.to_string());
    let result =
        format!("hot swap: valid; {nodes} real nodes swapped {old} for {new} under load\n  {traffic}");
    mark_answer(&format!("challenges: {grades}\n{result}"), "");
    print_line(&result).map(|()| true)
}
