//! Runs the commands of `cluster.md` in a directory that stands for a machine.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use glomers_test_support::process::output;
use tempfile::TempDir;

/// The lines of the code blocks under a heading.
pub fn commands(heading: &str) -> Vec<&'static str> {
    let (_, rest) =
        include_str!("../../docs/cluster.md").split_once(&format!("# {heading}\n")).expect(heading);
    let section = rest.lines().take_while(|line| !line.starts_with('#'));
    let commands: Vec<_> = section.filter(|line| line.starts_with("    ")).map(str::trim).collect();
    assert!(!commands.is_empty(), "{heading} has no command");
    commands
}

pub struct Machine(TempDir);

impl Machine {
    /// A machine on which the node was started by hand.
    pub fn plain() -> Machine {
        let machine = Machine(tempfile::tempdir().unwrap());
        fs::create_dir_all(machine.path("var/lib/nats")).unwrap();
        machine
    }

    /// A machine with the state directory that systemd creates for the shipped unit.
    pub fn with_unit() -> Machine {
        let unit = include_str!("../../docs/cluster/glomers@.service");
        assert!(unit.contains("\nDynamicUser=yes\nStateDirectory=glomers\n"), "the layout has changed");
        let machine = Machine::plain();
        fs::create_dir_all(machine.path("var/lib/private/glomers")).unwrap();
        symlink("private/glomers", machine.path("var/lib/glomers")).unwrap();
        machine
    }

    pub fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    /// Runs a section's commands with `$backup` set, and returns their output if the last one succeeds.
    pub fn run(&self, heading: &str, backup: &str) -> Result<String, String> {
        let script = commands(heading).join("\n").replace(" /", &format!(" {}/", self.0.path().display()));
        assert!(!script.contains("\"/") && !script.contains("=/"), "a path is outside the machine: {script}");
        let ended =
            output(Command::new("sh").args(["-c", &script]).env("backup", backup).current_dir(&self.0));
        let text = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
        if ended.status.success() { Ok(text) } else { Err(text) }
    }

    /// Makes a backup, and returns its directory, as the last step shows it.
    pub fn back_up(&self) -> String {
        let files = self.run("Backup", "").unwrap();
        let (_, file) = files.split_once("/backup/").expect(&files);
        self.path("backup").join(file.split('/').next().unwrap()).display().to_string()
    }
}

#[test]
#[ignore = "suite: nats"]
fn each_backup_keeps_its_own_data_and_an_empty_one_fails() {
    for (machine, is_link) in [(Machine::plain(), false), (Machine::with_unit(), true)] {
        let disk = machine.path("var/lib/glomers/glomers/n1/disk.redb");
        fs::create_dir_all(disk.parent().unwrap()).unwrap();
        assert!(machine.run("Backup", "").is_err());
        let backups = ["first", "second"].map(|contents| {
            fs::write(&disk, contents).unwrap();
            (machine.back_up(), contents)
        });
        for (backup, contents) in backups {
            machine.run("Restore", &backup).unwrap();
            assert!(machine.run("Restore", "misspelt").is_err());
            assert_eq!(fs::read_to_string(&disk).unwrap(), contents);
            assert_eq!(machine.path("var/lib/glomers").is_symlink(), is_link);
        }
    }
}
