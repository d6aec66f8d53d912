//! Times the baseline of a swap: one `save` and one `load` of a plugin, without the node's checks.

use std::time::{Duration, Instant};

use host::guest::{
    Assertion, Cache, Change, Context, DiskError, Entries, Failure, Guest, Host, Level, Limits, Message,
    Origin, Plugin, Sandbox, Saved, Store, Surroundings,
};
use wasmtime::{Result, bail};

const CONTEXT: Context = Context { node_id: "n1", node_ids: &["n1", "n2"], settings: &[] };

/// An instance of a plugin in this process.
pub struct RoundTrip {
    plugin: Plugin,
    guest: Guest<Stub>,
}

impl RoundTrip {
    pub fn new(sandbox: &Sandbox, wasm: &[u8], records: u64) -> RoundTrip {
        let plugin = Plugin::load(sandbox, &Cache::for_user(), wasm).expect("the plugin compiles");
        let limits = Limits { memory_bytes: 1 << 30, event_timeout: Duration::from_secs(60) };
        let mut guest = Guest::new(&plugin, Stub::default(), limits).expect("the plugin starts");
        guest.init(CONTEXT).expect("`init` returns").expect("`init` succeeds");
        let body = &format!(r#"{{"type":"grow","count":{records}}}"#);
        guest.on_message(Message { src: "c1", request: Some(1), body }).expect("`grow` returns");
        assert!(guest.host().has_replied, "`grow` has not finished");
        RoundTrip { plugin, guest }
    }

    /// Moves the state to a new instance, as a swap does. Creating that instance does not count.
    pub fn time(&mut self) -> Duration {
        let began = Instant::now();
        let saved = self.save();
        let save_time = began.elapsed();
        self.guest = self.guest.successor(&self.plugin).expect("the plugin starts");
        let began = Instant::now();
        self.guest.load(CONTEXT, &saved).expect("`load` returns").expect("`load` succeeds");
        save_time + began.elapsed()
    }

    /// The size of the saved state.
    pub fn state_bytes(&mut self) -> u64 {
        self.save().bytes.len() as u64
    }

    fn save(&mut self) -> Saved {
        self.guest.save().expect("`save` returns").expect("`save` succeeds").expect("the plugin is idle")
    }
}

/// A host with stopped clocks, an empty disk and no network.
#[derive(Default)]
struct Stub {
    has_replied: bool,
    counter: u64,
}

impl Stub {
    fn next(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }
}

impl Surroundings for Stub {
    fn now_ns(&mut self) -> u64 {
        // Go's runtime aborts if the clock reads zero.
        1
    }

    fn wall_clock_ns(&mut self) -> u64 {
        1
    }

    fn random(&mut self) -> u64 {
        self.next().wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    fn log(&mut self, _: Level, _: Origin, text: &str) {
        eprintln!("{text}");
    }
}

impl Host for Stub {
    fn send(&mut self, _: &str, _: &str) -> Result<()> {
        Ok(())
    }

    fn reply(&mut self, _: u64, _: &str) -> Result<()> {
        self.has_replied = true;
        Ok(())
    }

    fn fail(&mut self, _: u64, failure: &Failure) -> Result<()> {
        bail!("{}", failure.text)
    }

    fn set_timer(&mut self, _: u32) -> Result<u64> {
        Ok(self.next())
    }

    fn cancel_timer(&mut self, _: u64) -> Result<()> {
        Ok(())
    }

    fn disk_scan(&mut self, _: &[u8], _: Option<&[u8]>, _: usize) -> Result<Result<Entries, DiskError>> {
        Ok(Ok(Entries::new()))
    }

    fn assert(&mut self, _: &Assertion<'_>) -> Result<()> {
        Ok(())
    }

    fn call(&mut self, _: &str, _: &str, _: u32) -> Result<u64> {
        unsupported()
    }

    fn kv_read(&mut self, _: Store, _: &str, _: u32) -> Result<u64> {
        unsupported()
    }

    fn kv_write(&mut self, _: Store, _: &str, _: &str, _: u32) -> Result<u64> {
        unsupported()
    }

    fn kv_cas(&mut self, _: Store, _: &str, _: &str, _: &str, _: bool, _: u32) -> Result<u64> {
        unsupported()
    }

    fn timestamp(&mut self, _: u32) -> Result<u64> {
        unsupported()
    }

    fn disk_read(&mut self, _: &[u8]) -> Result<Result<Option<Vec<u8>>, DiskError>> {
        unsupported()
    }

    fn disk_write(&mut self, _: Vec<Change>, _: bool) -> Result<Result<(), DiskError>> {
        unsupported()
    }

    fn disk_sync(&mut self) -> Result<u64> {
        unsupported()
    }
}

fn unsupported<T>() -> Result<T> {
    bail!("the benchmark's host does not support this import")
}
