//! A read-only web server for a store, which is a directory of saved test runs. It serves an index of the
//! runs, their HTML reports and their files. It can also serve a store that Maelstrom wrote.

use std::fmt::Write;
use std::io::{self, Cursor, Read};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{fs, thread};

use anyhow::{Result, anyhow};
use glomers_checker::checker::Valid;
use glomers_checker::history::Value;
use glomers_simulator::results::{StoredVerdict, Verdict};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tiny_http::{Header, Method, Request, Server, StatusCode};

use super::markup::escaped;
use super::recording::{About, Recording};
use super::{page, store};

/// The URL prefix of stored files. It matches Jepsen's web interface.
const FILES: &str = "/files";

/// The characters of a file name that a link must encode.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The maximum number of bytes of `results.edn` that the index page reads to find a verdict.
const MAX_EDN_BYTES: u64 = 16 << 20;

const HTML: &str = "text/html; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// The `Content-Security-Policy` header. A served page may run its inline scripts, but those scripts cannot
/// contact any server.
const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src 'self' data:";

/// Follows a served report of any release. A report does not know by itself whether a store has an index.
const LINK_TO_INDEX: &str = "<script>document.getElementById('tools')?.prepend(Object.assign(\
    document.createElement('a'), { href: '/', textContent: 'All runs', style: 'color: var(--focus)' }))</script>\n";

const STYLE: &str = ":root{color-scheme:light dark}body{font:15px system-ui;margin:2em 4vw}\
    td,th{padding:.2em 1.5em .2em 0;text-align:left;vertical-align:top;white-space:nowrap}\
    td:last-child{white-space:normal;overflow-wrap:anywhere}.INVALID,.missed,.unexpected{color:#e5484d;font-weight:bold}\
    @media(max-width:900px){tr{display:flex;flex-wrap:wrap;margin-bottom:1em}td{white-space:normal}}";

type Response = tiny_http::Response<Box<dyn Read>>;

/// An HTTP server for one directory of stored runs.
pub struct StoreServer {
    http: Server,
    /// The directory of stored runs. The path is canonical, so that the server can check that a requested
    /// path lies inside it.
    store: PathBuf,
}

impl StoreServer {
    /// Starts listening on `address`. Call [`StoreServer::serve`] to handle requests.
    pub fn start(store: &Path, address: SocketAddr) -> Result<StoreServer> {
        let http = Server::http(address).map_err(|error| anyhow!("{error}"))?;
        Ok(StoreServer { http, store: dunce::canonicalize(store)? })
    }

    /// The URL of the index page.
    pub fn url(&self) -> String {
        format!("http://{}/", self.http.server_addr())
    }

    /// Answers requests until the process ends.
    pub fn serve(&self) {
        thread::scope(|scope| {
            for request in self.http.incoming_requests() {
                scope.spawn(|| {
                    let response = self.respond(&request);
                    // Ignore the error, because the browser may have closed the connection.
                    let _ = request.respond(response);
                });
            }
        });
    }

    fn respond(&self, request: &Request) -> Response {
        if !is_for_loopback(request) {
            return error_response(403, "Open this server as localhost or 127.0.0.1.\n");
        }
        if !matches!(request.method(), Method::Get | Method::Head) {
            return error_response(405, "The store is read-only.\n");
        }
        let path = request.url().split('?').next().unwrap_or_default();
        let response = match path.strip_prefix(FILES) {
            Some(file) => self.file(percent_decode_str(file).decode_utf8_lossy().trim_matches('/')),
            None if path == "/" => Ok(self.index()),
            None => Err(io::ErrorKind::NotFound.into()),
        };
        response.unwrap_or_else(|error| match error.kind() {
            io::ErrorKind::NotFound => error_response(404, "The store has no such file.\n"),
            _ => error_response(500, &format!("Cannot read this file: {error}\n")),
        })
    }

    /// Renders the index page, which lists all runs, newest first.
    fn index(&self) -> Response {
        let mut runs: Vec<PathBuf> =
            folders(&self.store).iter().flat_map(|workload| folders(workload)).collect();
        runs.sort_by(|one, other| other.file_name().cmp(&one.file_name()));
        let mut rows = String::from("<tr><th>workload<th>run<th><th>subject<th>seed<th>verdict<th>reason");
        for run in &runs {
            let (workload, (verdict, reason)) = (name(run.parent().unwrap_or(run)), verdict(run));
            let report = has_report(run).then(|| self.link(&run.join(page::NAME), "report"));
            let (files, report) = (self.link(run, &name(run)), report.unwrap_or_default());
            let about = About::read(run).map(|about| (about.subject_on_nodes(), about.seed.to_string()));
            let (subject, seed) = about.unwrap_or_default();
            let [workload, subject, reason] =
                [workload, subject, reason.unwrap_or_default()].map(|text| escaped(&text));
            let _ = write!(
                rows,
                "\n<tr><td>{workload}<td>{files}<td>{report}<td>{subject}<td>{seed}\
                 <td class=\"{verdict}\">{verdict}<td>{reason}"
            );
        }
        html("Stored runs", &format!("<table>{rows}</table>"))
    }

    /// Serves a file or a directory listing. Compressed files are decompressed, and a missing report is
    /// generated on demand.
    fn file(&self, relative: &str) -> io::Result<Response> {
        let path = self.store.join(relative);
        let run = path.parent().filter(|run| path.ends_with(page::NAME) && !path.exists() && has_report(run));
        if let Some(run) = run {
            let recording = Recording::read(&self.resolve_in_store(run)?);
            let recording = recording.map_err(|error| io::Error::other(format!("{error:#}")))?;
            let mut report = Vec::new();
            page::write_to(&recording, &mut report)?;
            return Ok(content(HTML, Cursor::new(report).chain(LINK_TO_INDEX.as_bytes())));
        }
        let path = self.resolve_in_store(&store::file::find(&path))?;
        if path.is_dir() {
            return self.listing(&path);
        }
        if !path.is_file() {
            return Err(io::ErrorKind::NotFound.into());
        }
        let kind = match path.extension().and_then(|extension| extension.to_str()) {
            Some("html") => HTML,
            Some("svg") => "image/svg+xml",
            Some("png") => "image/png",
            Some("jepsen" | "fressian") => "application/octet-stream",
            _ => TEXT,
        };
        let link = if path.ends_with(page::NAME) { LINK_TO_INDEX } else { "" };
        Ok(content(kind, store::file::open(&path)?.chain(link.as_bytes())))
    }

    /// Resolves `..` and symbolic links in `path`. Returns `NotFound` if the resolved path is outside the
    /// served directory.
    fn resolve_in_store(&self, path: &Path) -> io::Result<PathBuf> {
        let resolved = dunce::canonicalize(path).ok().filter(|path| path.starts_with(&self.store));
        resolved.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn listing(&self, folder: &Path) -> io::Result<Response> {
        let mut entries: Vec<PathBuf> = fs::read_dir(folder)?.flatten().map(|entry| entry.path()).collect();
        entries.sort();
        let items: Vec<_> =
            entries.iter().map(|path| format!("<li>{}", self.link(path, &name(path)))).collect();
        let body = format!("<p><a href=\"/\">All runs</a><ul>\n{}\n</ul>", items.join("\n"));
        Ok(html(&name(folder), &body))
    }

    fn link(&self, path: &Path, text: &str) -> String {
        let mut url = FILES.to_owned();
        for part in path.strip_prefix(&self.store).unwrap_or(path) {
            let _ = write!(url, "/{}", utf8_percent_encode(&part.to_string_lossy(), ENCODED));
        }
        format!("<a href=\"{url}\">{}</a>", escaped(text))
    }
}

/// Whether the request's `Host` header names the loopback interface. Rejecting other names prevents DNS
/// rebinding attacks.
fn is_for_loopback(request: &Request) -> bool {
    let Some(host) = request.headers().iter().find(|header| header.field.equiv("Host")) else { return false };
    let host = host.value.as_str();
    let name = match host.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => host.split(':').next(),
    };
    name.is_some_and(|name| name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback()))
}

/// Lists the subdirectories of a directory, excluding symbolic links such as `latest`.
fn folders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect()
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn has_report(run: &Path) -> bool {
    run.join(page::NAME).is_file() || run.join(store::TEST).is_file()
}

/// Reads a run's one-word verdict and its reason from `results.json`, or else from Maelstrom's `results.edn`.
fn verdict(run: &Path) -> (&'static str, Option<String>) {
    let has = |name| store::file::find(&run.join(name)).is_file();
    if has(store::RESULTS) && !has(store::TEST) {
        return ("incomplete", None);
    }
    let from_json_results = || StoredVerdict::parse(&store::file::read_json(&run.join(store::RESULTS)).ok()?);
    let from_edn_results = || {
        let file = fs::File::open(run.join("results.edn")).ok()?;
        let text = io::read_to_string(file.take(MAX_EDN_BYTES)).ok()?;
        let valid = Value::from_edn(&text).ok()?.get("valid?")?.as_bool();
        Some(Verdict::of_check(valid.map_or(Valid::Unknown, Valid::from), false))
    };
    match from_json_results() {
        Some(stored) => (stored.verdict.word(), stored.reason),
        None => (from_edn_results().map_or("no readable results", Verdict::word), None),
    }
}

fn html(title: &str, body: &str) -> Response {
    let title = escaped(title);
    let page = format!(
        "<!doctype html>\n<meta name=\"viewport\" content=\"width=device-width\"><title>{title}</title>\
         <style>{STYLE}</style><h1>{title}</h1>\n{body}\n"
    );
    content(HTML, Cursor::new(page))
}

fn error_response(status: u16, why: &str) -> Response {
    content(TEXT, Cursor::new(why.to_owned())).with_status_code(status)
}

fn content(kind: &str, body: impl Read + 'static) -> Response {
    let headers =
        [("Content-Type", kind), ("Content-Security-Policy", POLICY), ("X-Content-Type-Options", "nosniff")];
    let headers = headers.map(|(name, value)| Header::from_bytes(name, value).expect("it is well formed"));
    Response::new(StatusCode(200), headers.into(), Box::new(body), None, None)
}
