//! A watchdog that cleans up if the host dies of SIGKILL, which cannot be handled. It is a shell that reads
//! the IDs of live nodes from a pipe, and kills their process groups at EOF. The kernel kills the nodes
//! themselves, so the watchdog is needed for their children.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use rustix::process::Pid;

const SCRIPT: &str = r#"
trap '' HUP INT TERM
live=' '
while read -r change leader; do
    case $change in
        +) live="$live$leader " ;;
        -) live="${live%% $leader *} ${live#* $leader }" ;;
    esac
done
for leader in $live; do kill -9 "-$leader"; done
"#;

/// The watchdog shell, or `None` if it could not be started.
pub(super) struct Watchdog(Option<Child>);

impl Watchdog {
    pub fn start() -> Watchdog {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT]).current_dir("/").stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        Watchdog(shell.spawn().ok())
    }

    pub fn id(&self) -> Option<Pid> {
        self.0.as_ref().map(Pid::from_child)
    }

    pub fn watch(&mut self, leader: Pid) {
        self.tell('+', leader);
    }

    pub fn forget(&mut self, leader: Pid) {
        self.tell('-', leader);
    }

    fn tell(&mut self, change: char, leader: Pid) {
        if let Some(stdin) = self.0.as_mut().and_then(|shell| shell.stdin.as_mut()) {
            // The write fails if the watchdog was killed. The test then continues without one.
            let _ = writeln!(stdin, "{change} {}", leader.as_raw_nonzero());
        }
    }
}
