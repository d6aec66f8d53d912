//! Runs pip to install packages for the CPython that runs plugins and programs in WebAssembly. That version
//! may differ from the Python on this machine.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::subprocess::run;
use crate::tool::Found;
use crate::{files, from_here};

/// The version of the CPython in componentize-py.
const VERSION: &str = "3.14";

const INSTALL: &str = "install --quiet --disable-pip-version-check --no-input --no-compile --no-user --requirement requirements.txt";

/// Installs the packages of `directory/requirements.txt` into `target`. `tool` is componentize-py, whose
/// Python installation provides pip. Returns a warning if the packages were chosen for another Python.
pub(super) fn install(directory: &Path, tool: &Found, target: &Path) -> Result<Option<String>> {
    // Python puts a script's directory on the module search path. Write the script that starts pip to the
    // cache directory, so that the project's modules cannot shadow pip's imports.
    let script = target.with_file_name("run_pip.py");
    files::update(&script, include_bytes!("run_pip.py"))?;
    let python = tool.program().with_file_name("python3");
    let pip = |launch: &OsStr, flags: &[&str]| {
        let mut pip = Command::new(if python.is_file() { &python } else { Path::new("python3") });
        pip.arg(launch).args(INSTALL.split(' ')).args(flags).arg("--target").arg(target);
        run(pip.current_dir(directory))
    };
    let Err(for_guest) = pip(script.as_ref(), &["--python-version", VERSION, "--only-binary=:all:"])? else {
        return Ok(None);
    };
    let file = from_here(&directory.join("requirements.txt"));
    let reason = for_guest.lines().rfind(|line| line.starts_with("ERROR")).unwrap_or("pip failed");
    // Retry for this machine's Python version, because pip accepts source archives only when it resolves
    // packages for the Python that it runs in.
    match pip("-mpip".as_ref(), &[])? {
        Ok(_) => Ok(Some(format!(
            "warning: the packages of {file} were chosen for this machine's Python, and may not suit Python {VERSION}, \
             for which pip can use only wheels ({reason})"
        ))),
        Err(messages) if messages.contains(reason) => {
            bail!("cannot install {file}; pip reports:\n{messages}")
        }
        Err(messages) => {
            bail!(
                "cannot install {file}; pip reports:\n{messages}\nWith only wheels for Python {VERSION}: {reason}"
            )
        }
    }
}
