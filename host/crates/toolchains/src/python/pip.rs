//! Runs pip to install packages for the CPython that runs plugins and programs in WebAssembly. That version
//! may differ from the Python on this machine.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::subprocess::run;
use crate::tool::Found;
use crate::{files, from_here};

/// The version of the CPython in componentize-py.
const VERSION: &str = "3.14";

const INSTALL: &str = "install --quiet --disable-pip-version-check --no-input --no-compile --no-user";

/// The flags with which pip takes only wheels for that version.
const ONLY_WHEELS: [&str; 3] = ["--python-version", VERSION, "--only-binary=:all:"];

/// The Python installation of componentize-py, which provides pip.
fn python(tool: &Found) -> Command {
    let python = tool.program().with_file_name("python3");
    Command::new(if python.is_file() { &python } else { Path::new("python3") })
}

/// Whether pip would install a requirement with this environment marker. False if the marker cannot be evaluated.
pub(crate) fn marker_holds(tool: &Found, marker: &str) -> bool {
    // The first statement removes the working directory from the module search path.
    const SCRIPT: &str = "import sys; sys.path = [it for it in sys.path if it]\n\
        from pip._vendor.packaging.markers import Marker\n\
        sys.exit(not Marker(sys.argv[1].strip()).evaluate())";
    matches!(run(python(tool).args(["-c", SCRIPT, marker])), Ok(Ok(_)))
}

/// The command that installs into `target`: either wheels for the guest, or anything for this machine's Python.
fn command(directory: &Path, tool: &Found, target: &Path, for_guest: bool) -> Result<Command> {
    // Python puts a script's directory on the module search path. Write the script that starts pip to the
    // cache directory, so that the project's modules cannot shadow pip's imports.
    let script = target.with_file_name("run_pip.py");
    files::update(&script, include_bytes!("run_pip.py"))?;
    let mut pip = python(tool);
    pip.arg(script).args(INSTALL.split(' ')).args(ONLY_WHEELS.iter().filter(|_| for_guest));
    pip.arg("--target").arg(target).current_dir(directory);
    Ok(pip)
}

/// Installs one requirement, given the lines of its file and of its constraints. Without `may_build`, no code of
/// any package runs.
pub(crate) fn install_one(
    directory: &Path,
    tool: &Found,
    target: &Path,
    [lines, constraints]: [Vec<String>; 2],
    may_build: bool,
) -> Result<()> {
    let mut pip = command(directory, tool, target, !may_build)?;
    for (flag, lines) in [("requirement", &lines), ("constraint", &constraints)] {
        let file = target.with_file_name(format!("{flag}s.txt"));
        files::write(&file, lines.join("\n").as_bytes())?;
        pip.arg(format!("--{flag}")).arg(file);
    }
    let line = lines.last().map_or("", String::as_str);
    // With hashes, pip rejects a dependency that has no line of its own.
    pip.args(line.contains("--hash").then_some("--no-deps"));
    pip.envs((!may_build).then_some(("GLOMERS_FORBID_BUILDS", "1")));
    let Err(messages) = run(&mut pip)? else { return Ok(()) };
    bail!(
        "cannot install `{line}` of {}; pip reports:\n{messages}",
        from_here(&directory.join("requirements.txt"))
    )
}

/// Installs the packages of `directory/requirements.txt` into `target`. `tool` is componentize-py, whose
/// Python installation provides pip. Returns a warning if the packages were chosen for another Python.
pub(super) fn install(directory: &Path, tool: &Found, target: &Path) -> Result<Option<String>> {
    let pip =
        |for_guest| run(command(directory, tool, target, for_guest)?.arg("--requirement=requirements.txt"));
    let Err(for_guest) = pip(true)? else {
        return Ok(None);
    };
    let file = from_here(&directory.join("requirements.txt"));
    let reason = for_guest.lines().rfind(|line| line.starts_with("ERROR")).unwrap_or("pip failed");
    // Retry for this machine's Python version, because pip accepts source archives only when it resolves
    // packages for the Python that it runs in.
    match pip(false)? {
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
