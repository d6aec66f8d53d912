//! `host new --server`: a commented `host.toml` for an existing Go server, and a client to fill in if the
//! built-in one cannot speak its protocol.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use glomers_campaign::project_file;
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::{HOST, with_command_name};
use glomers_toolchains::{concerns_sources, project, replace_file};

use crate::cli::terminal::print_line;

/// The directory for the generated client. It is not called `client`, because many servers already have one.
const CLIENT: &str = "host-client";

/// The maximum directory depth of the search for the server's `main` package.
const MAX_DEPTH: usize = 3;

/// How clients talk to a server.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Protocol {
    /// HTTP, with the built-in client
    Http,
    /// The protocol of Redis, with the built-in client
    Resp,
    /// Lines of text over TCP, with the built-in client
    Line,
    /// gRPC, with a client program to fill in
    Grpc,
    /// Go's net/rpc, with a client program to fill in
    Rpc,
}

pub(super) fn create(directory: &Path, protocol: Protocol) -> Result<()> {
    ensure!(
        directory.is_dir(),
        "{} is no directory; name the one with the server's source",
        directory.display()
    );
    let file: PathBuf = directory.join(project_file::NAME);
    ensure!(!file.exists(), "{} already exists; nothing was changed", file.display());
    let packages = main_packages(directory, Path::new("."), MAX_DEPTH);
    let is_server = |path: &&String| ["server", "node"].iter().any(|word| path.contains(word));
    let is_tool =
        |path: &str| ["cli", "ctl", "bench", "test", "example"].iter().any(|word| path.contains(word));
    let likely = packages.iter().min_by_key(|path| (is_tool(path), !is_server(path), path.len()));
    // Accept a Go module without a `main` package, since the server may be one of its dependencies.
    let package = likely.map(String::as_str).or(directory.join("go.mod").is_file().then_some(".")).with_context(|| {
        format!(
            "{} has no Go `main` package, and only Go servers can be simulated. To check a server in another language, record \
             the history of its clients, and pass that to `{HOST} check`",
            directory.display()
        )
    })?;
    let program = format!("client = \"{CLIENT}\"\n");
    let (client, calls) = match protocol {
        Protocol::Http => (include_str!("server/http.toml"), None),
        Protocol::Resp => (include_str!("server/resp.toml"), None),
        Protocol::Line => (include_str!("server/line.toml"), None),
        Protocol::Grpc => (program.as_str(), Some(include_str!("server/grpc.go"))),
        Protocol::Rpc => (program.as_str(), Some(include_str!("server/rpc.go"))),
    };
    if let Some(calls) = calls {
        let files =
            vec![("main.go", include_str!("server/main.go").to_owned()), ("calls.go", calls.to_owned())];
        project::create_plain(&directory.join(CLIENT), files)?;
    }
    let table = with_command_name(include_str!("server/server.toml"));
    let table = table.replace("\"PACKAGE\"", &serde_json::Value::from(package).to_string());
    replace_file(&file, format!("{table}\n{client}").as_bytes())?;
    print_line(&format!(
        "{}: created a table for the package {}",
        file.display(),
        quoted_path(Path::new(package))
    ))?;
    let todo =
        if calls.is_some() { format!(", and fill in the TODOs in {CLIENT}/calls.go") } else { String::new() };
    print_line(&format!("Adapt it to the server{todo}. Next:"))?;
    if directory != Path::new(".") {
        print_line(&format!("  cd {}", quoted_path(directory)))?;
    }
    print_line(&format!("  {HOST} test    # one run without faults"))?;
    print_line(&format!("  {HOST} hunt    # many runs with faults"))
}

/// The directories with a Go `main` function, as sorted paths from `root` that begin with a dot.
fn main_packages(root: &Path, inner: &Path, depth: usize) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root.join(inner)).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name());
        if path.is_dir() && depth > 0 && name != "vendor" && concerns_sources(&path) {
            found.extend(main_packages(root, &inner.join(name), depth - 1));
        } else if path.extension().is_some_and(|extension| extension == "go")
            && path.is_file()
            && fs::read_to_string(&path).is_ok_and(|text| text.contains("\nfunc main()"))
        {
            found.push(inner.to_string_lossy().replace('\\', "/"));
        }
    }
    found.sort();
    found
}
