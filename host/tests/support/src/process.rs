//! Processes in tests. No test waits for one for ever: it gives up at some point, and says what it waited for.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

/// Long enough for a loaded machine to compile a plugin; a test that waits this long has failed.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// A running process, to talk to line by line.
pub struct Process {
    child: Child,
    stdin: Option<Sender<Vec<u8>>>,
    stdout: Receiver<String>,
    logged: Arc<Mutex<Vec<u8>>>,
    stderr: Option<JoinHandle<()>>,
}

/// What was left when a process had ended.
pub struct Ending {
    /// How it ended.
    pub status: ExitStatus,
    /// Lines it wrote that nobody had read.
    pub stdout: Vec<String>,
    /// All it wrote to standard error.
    pub stderr: String,
}

impl Process {
    /// Starts a command.
    pub fn start(command: &mut Command) -> Process {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
        let mut input = child.stdin.take().expect("stdin is piped");
        let (stdin, written) = channel::<Vec<u8>>();
        // A process that has died is noticed by its silence.
        thread::spawn(move || written.iter().try_for_each(|bytes| input.write_all(&bytes)));
        let (lines, stdout) = channel();
        let reader = BufReader::new(child.stdout.take().expect("stdout is piped"));
        thread::spawn(move || reader.lines().map_while(Result::ok).try_for_each(|line| lines.send(line)));
        let mut stderr = child.stderr.take().expect("stderr is piped");
        let logged = Arc::new(Mutex::new(Vec::new()));
        let log = logged.clone();
        let stderr = thread::spawn(move || {
            let mut chunk = [0; 4096];
            while let Ok(count @ 1..) = stderr.read(&mut chunk) {
                log.lock().expect("nobody panics with the log").extend_from_slice(&chunk[..count]);
            }
        });
        Process { stdin: Some(stdin), child, stdout, logged, stderr: Some(stderr) }
    }

    /// What the process has written to standard error so far.
    pub fn logged(&self) -> String {
        String::from_utf8_lossy(&self.logged.lock().expect("nobody panics with the log")).into_owned()
    }

    /// Sends one line.
    pub fn say(&mut self, line: &str) {
        self.write(format!("{line}\n").as_bytes());
    }

    /// Sends bytes as they are.
    pub fn write(&mut self, bytes: &[u8]) {
        let _ = self.stdin.as_ref().expect("the input is open").send(bytes.to_vec());
    }

    /// The next line of output.
    #[track_caller]
    pub fn hear(&mut self) -> String {
        self.hear_of("a line of output")
    }

    /// The lines of output that have arrived. It does not wait for more.
    pub fn available_lines(&mut self) -> Vec<String> {
        self.stdout.try_iter().collect()
    }

    /// The next line of output must be this.
    #[track_caller]
    pub fn expect(&mut self, line: &str) {
        assert_eq!(self.hear_of(line), line);
    }

    /// The next line of output, or none if the process has closed it.
    #[track_caller]
    pub fn hear_or_end(&mut self) -> Option<String> {
        self.receive("a line of output")
    }

    #[track_caller]
    fn hear_of(&mut self, expected: &str) -> String {
        self.receive(expected).unwrap_or_else(|| {
            panic!("the output ended before {expected}; standard error:\n{}", self.logged())
        })
    }

    #[track_caller]
    fn receive(&mut self, expected: &str) -> Option<String> {
        match self.stdout.recv_timeout(PATIENCE) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => self.give_up(expected),
        }
    }

    /// Waits until the process has written this to standard error.
    #[track_caller]
    pub fn expect_logged(&mut self, text: &str) {
        let began = Instant::now();
        while !self.logged().contains(text) {
            if began.elapsed() > PATIENCE {
                self.give_up(&format!("`{text}` on standard error"));
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// The most memory that the process has had, in bytes.
    pub fn peak_memory(&self) -> u64 {
        peak_memory(self.child.id()).expect("the process runs")
    }

    /// The IDs of the processes that its main thread has started, and has not waited for.
    #[cfg(target_os = "linux")]
    pub fn children(&self) -> Vec<u32> {
        let list = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.child.id()));
        list.expect("the process runs")
            .split_whitespace()
            .map(|id| id.parse().expect("it is an ID"))
            .collect()
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) {
        kill(self.child.id(), signal);
    }

    /// Ends the input and waits for the process to end.
    #[track_caller]
    pub fn finish(mut self) -> Ending {
        drop(self.stdin.take());
        self.wait()
    }

    /// Waits for the process to end by itself.
    #[track_caller]
    pub fn wait(mut self) -> Ending {
        let began = Instant::now();
        let mut stdout = Vec::new();
        let status = loop {
            match self.stdout.recv_timeout(Duration::from_millis(10)) {
                Ok(line) => stdout.push(line),
                // Its output is closed, so it is about to end.
                Err(RecvTimeoutError::Disconnected) => thread::sleep(Duration::from_millis(1)),
                Err(RecvTimeoutError::Timeout) => {}
            }
            if let Some(status) = self.child.try_wait().expect("a child can be waited for") {
                break status;
            }
            if began.elapsed() > PATIENCE {
                self.give_up("its end");
            }
        };
        stdout.extend(self.stdout.iter());
        self.stderr.take().expect("stderr is read once").join().expect("the reader ends");
        Ending { status, stdout, stderr: self.logged() }
    }

    #[track_caller]
    fn give_up(&mut self, expected: &str) -> ! {
        let _ = self.child.kill();
        panic!("waited {PATIENCE:?} for {expected}; standard error:\n{}", self.logged());
    }
}

impl Drop for Process {
    /// A failed test leaves no process behind.
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The peak physical footprint of a running process in bytes.
#[cfg(target_os = "macos")]
pub fn peak_memory(process: u32) -> Option<u64> {
    // SAFETY: all zeros are a valid `rusage_info_v4`, which is the struct that this flavour of the call fills.
    unsafe {
        let mut usage: libc::rusage_info_v4 = std::mem::zeroed();
        let status =
            libc::proc_pid_rusage(process.try_into().ok()?, libc::RUSAGE_INFO_V4, (&raw mut usage).cast());
        (status == 0).then_some(usage.ri_lifetime_max_phys_footprint)
    }
}

/// The peak resident memory of a running process in bytes, if `/proc` shows it.
#[cfg(not(target_os = "macos"))]
pub fn peak_memory(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(peak.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

/// Repeats an attempt until it succeeds.
#[track_caller]
pub fn eventually(goal: &str, mut attempt: impl FnMut() -> bool) {
    let began = Instant::now();
    while !attempt() {
        assert!(began.elapsed() < PATIENCE, "waited {PATIENCE:?} for {goal}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// Runs a command that has no input and ends by itself.
#[track_caller]
pub fn output(command: &mut Command) -> Output {
    output_within(command, PATIENCE)
}

/// The same for a command that may take longer.
#[track_caller]
pub fn output_within(command: &mut Command, patience: Duration) -> Output {
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    output_of(child.unwrap_or_else(|error| panic!("cannot run {command:?}: {error}")), patience)
}

/// What a process leaves that ends by itself.
#[track_caller]
pub fn output_of(child: Child, patience: Duration) -> Output {
    let id = child.id();
    let (ended, end) = channel();
    thread::spawn(move || ended.send(child.wait_with_output()));
    let Ok(output) = end.recv_timeout(patience) else {
        kill(id, Signal::KILL);
        panic!("waited {patience:?} for the end of process {id}, which was killed");
    };
    output.expect("a child can be waited for")
}

fn kill(process: u32, signal: Signal) {
    let id = i32::try_from(process).ok().and_then(Pid::from_raw).expect("a process id");
    rustix::process::kill_process(id, signal).expect("the process still runs");
}
