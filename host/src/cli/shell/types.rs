//! Runs the project's own `tsc` beside the swap, because a build removes types without checking them.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::thread;

use crate::cli::terminal::print_line;

const MAX_ERRORS: usize = 5;

/// A thread that checks a project once at the start, and once for each request.
pub(super) struct TypeCheck(Sender<()>);

impl TypeCheck {
    pub fn start(project: &Path) -> TypeCheck {
        let (project, (sender, requests)) = (std::path::absolute(project).unwrap_or_default(), channel());
        thread::spawn(move || {
            let mut had_errors = false;
            loop {
                let errors = errors_of(&project);
                // A later save has outdated this result.
                if requests.try_iter().count() > 0 {
                    continue;
                }
                if let Some(errors) = errors.filter(|errors| had_errors || !errors.is_empty()) {
                    had_errors = !errors.is_empty();
                    let _ = print_line(&describe(&errors));
                }
                if requests.recv().is_err() {
                    return;
                }
            }
        });
        TypeCheck(sender)
    }

    pub fn request(&self) {
        let _ = self.0.send(());
    }
}

/// The first line of each error, or `None` if the project has no `tsc` or no configuration for it.
fn errors_of(project: &Path) -> Option<Vec<String>> {
    let configuration =
        ["tsconfig.json", "jsconfig.json"].into_iter().find(|name| project.join(name).is_file())?;
    let compiler = project.ancestors().map(|it| it.join("node_modules/.bin/tsc")).find(|it| it.is_file())?;
    let mut command = Command::new(&compiler);
    command.args(["--noEmit", "--pretty", "false", "--project", configuration]);
    let output = match command.current_dir(project).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return Some(Vec::new()),
        Ok(output) => [output.stdout, output.stderr].concat(),
        Err(error) => return Some(vec![format!("cannot run {}: {error}", compiler.display())]),
    };
    let text = String::from_utf8_lossy(&output);
    let errors: Vec<_> =
        text.lines().filter(|line| line.starts_with(|it| it != ' ')).map(str::to_owned).collect();
    (!errors.is_empty()).then_some(errors)
}

fn describe(errors: &[String]) -> String {
    let mut lines = Vec::from_iter(errors.iter().take(MAX_ERRORS).map(|error| format!("tsc: {error}")));
    match errors.len() {
        0 => lines.push("tsc: no errors".to_owned()),
        1..=MAX_ERRORS => {}
        count => lines.push(format!("tsc: {} more", count - MAX_ERRORS)),
    }
    lines.join("\n")
}
