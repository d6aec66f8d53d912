//! Computes the metrics in the shell's status line.

use std::collections::VecDeque;

use glomers_simulator::live::Activity;

const WINDOW_S: u64 = 3;

/// Samples of the cluster's activity during the last `WINDOW_S` seconds. Each sample is stored with the time
/// at which it ended.
#[derive(Default)]
pub(super) struct Window(VecDeque<(u64, Activity)>);

impl Window {
    pub fn add(&mut self, now_ns: u64, activity: Activity) {
        self.0.extend((activity != Activity::default()).then_some((now_ns, activity)));
        while self.0.pop_front_if(|(time_ns, _)| now_ns - *time_ns >= WINDOW_S * 1_000_000_000).is_some() {}
    }

    /// Formats the number of successful operations, their median latency, and the number of messages between
    /// servers per operation.
    pub fn summary(&self) -> String {
        let parts = || self.0.iter().map(|(_, activity)| activity);
        let operations: usize = parts().map(|part| part.operations).sum();
        if operations == 0 {
            return format!("last {WINDOW_S} s: no operations");
        }
        let mut latencies: Vec<_> = parts().flat_map(|part| &part.latencies_ns).collect();
        latencies.sort_unstable();
        let median_ms = latencies.get(latencies.len() / 2).map(|ns| **ns / 1_000_000);
        let median = median_ms.map(|ms| format!(" {ms} ms,")).unwrap_or_default();
        let messages = parts().map(|part| part.messages).sum::<usize>() as f64 / operations as f64;
        format!("last {WINDOW_S} s: {}/{operations} ok,{median} {messages:.1} msgs/op", latencies.len())
    }
}
