//! Prints the results as a Markdown table.

use std::time::Duration;

use bytesize::ByteSize;

/// The times of one round.
pub struct Round {
    pub save_and_load: Duration,
    pub swap: Duration,
    pub refusal: Duration,
    pub disk_swap: Duration,
    pub restart: Duration,
}

/// The results for one plugin and one size.
pub struct Row {
    pub state_bytes: u64,
    pub rounds: Vec<Round>,
    pub rollback: Duration,
}

pub fn print_header() {
    println!(
        "| plugin | state | save + load, ms | swap, ms | refusal, ms | disk swap, ms | restart, ms | rollback, ms \
         | swap / (save + load) | disk swap / restart | refusal / (save + load) |"
    );
    println!("|---|{}", "--:|".repeat(10));
}

impl Row {
    pub fn print(&self, plugin: &str) {
        let time = |time: fn(&Round) -> Duration| milliseconds(self.median(|it| time(it).as_secs_f64()));
        let ratio = |ratio: fn(&Round) -> f64| format!("{:.2}", self.median(ratio));
        let cells = [
            plugin.to_owned(),
            ByteSize::b(self.state_bytes).display().si().to_string(),
            time(|it| it.save_and_load),
            time(|it| it.swap),
            time(|it| it.refusal),
            time(|it| it.disk_swap),
            time(|it| it.restart),
            milliseconds(self.rollback.as_secs_f64()),
            ratio(|it| it.swap.div_duration_f64(it.save_and_load)),
            ratio(|it| it.disk_swap.div_duration_f64(it.restart)),
            ratio(|it| it.refusal.div_duration_f64(it.save_and_load)),
        ];
        println!("| {} |", cells.join(" | "));
    }

    fn median(&self, value: impl Fn(&Round) -> f64) -> f64 {
        let mut values: Vec<f64> = self.rounds.iter().map(value).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    }
}

fn milliseconds(seconds: f64) -> String {
    let decimals = usize::from(seconds < 0.01);
    format!("{:.decimals$}", seconds * 1000.0)
}
