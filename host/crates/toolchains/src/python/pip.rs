//! Runs pip for the Python in which plugins and programs run, which need not be the machine's.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};
use glomers_protocol::diagnostics;

use crate::from_here;
use crate::subprocess::run;
use crate::tool::Found;

/// The version of the CPython in componentize-py.
const VERSION: &str = "3.14";

const INSTALL: &str = "install --quiet --disable-pip-version-check --no-input --no-compile --no-user --requirement requirements.txt";

/// Installs the `requirements.txt` of `directory` into `target`. `tool` is componentize-py, whose Python has pip.
pub(super) fn install(directory: &Path, tool: &Found, target: &Path) -> Result<()> {
    let python = tool.program().with_file_name("python3");
    let pip = |launch: [&str; 2], flags: &[&str]| {
        let mut pip = Command::new(if python.is_file() { &python } else { Path::new("python3") });
        pip.args(launch).args(INSTALL.split(' ')).args(flags).arg("--target").arg(target);
        run(pip.current_dir(directory))
    };
    let Err(for_guest) = pip(["-c", &launcher()], &["--python-version", VERSION, "--only-binary=:all:"])?
    else {
        return Ok(());
    };
    let file = from_here(&directory.join("requirements.txt"));
    let reason = for_guest.lines().rfind(|line| line.starts_with("ERROR")).unwrap_or("pip failed");
    // pip accepts source archives only when it resolves for its own Python.
    match pip(["-m", "pip"], &[])? {
        Ok(_) => diagnostics::note(format_args!(
            "warning: the packages of {file} were chosen for this machine's Python, and may not suit Python {VERSION}, \
             for which pip can use only wheels ({reason})"
        )),
        Err(messages) if messages.contains(reason) => {
            bail!("cannot install {file}; pip reports:\n{messages}")
        }
        Err(messages) => {
            bail!(
                "cannot install {file}; pip reports:\n{messages}\nWith only wheels for Python {VERSION}: {reason}"
            )
        }
    }
    Ok(())
}

/// A script that starts pip. `--python-version` does not apply to markers such as `python_version >= "3.13"`,
/// which PEP 508 defines by these two functions.
fn launcher() -> String {
    format!(
        "import sys\n\
         sys.path[:] = filter(None, sys.path)  # A module of the project must not hide one of pip's.\n\
         import platform, runpy\n\
         platform.python_version = lambda: '{VERSION}.0'\n\
         platform.python_version_tuple = lambda: tuple('{VERSION}.0'.split('.'))\n\
         runpy.run_module('pip', run_name='__main__', alter_sys=True)"
    )
}
