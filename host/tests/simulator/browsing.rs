//! `host serve` without a node: the stored runs in a browser.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use glomers_test_support::host_executable;
use glomers_test_support::process::Process;
use glomers_test_support::runs::test;

#[test]
fn stored_runs_are_served_and_nothing_else() {
    let run = test("-w echo --plugin echo --time-limit 1 --seed 1 --no-report");
    let maelstroms = run.store.path().join("a <b>/20230101T000000.000+0100");
    fs::create_dir_all(&maelstroms).unwrap();
    fs::write(maelstroms.join("results.edn"), "{:stats {:valid? true},\n :valid? false}").unwrap();
    let outside = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new(host_executable());
    let mut server = Process::start(command.args(["serve", "-p", "0", "--store"]).arg(run.store.path()));
    let url = server.hear_or_end().expect("an address");
    let address = url.trim().trim_start_matches("http://").trim_end_matches('/');
    let get = |path: &str, name: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\nHost: {name}\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    let index = get("/", "localhost:8080");
    for part in [">valid<", ">INVALID<", "a &lt;b&gt;", "report.html"] {
        assert!(index.contains(part), "{part}: {index}");
    }
    for link in index.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next()) {
        assert!(get(link, address).starts_with("HTTP/1.0 200"), "{link}");
    }
    assert!(get("/files/latest/history.jsonl", address).ends_with(&run.file("history.jsonl")));
    let beside = format!("/files/%2E%2E/{}", outside.path().file_name().unwrap().display());
    assert!(get(&beside, address).starts_with("HTTP/1.0 404"));
    assert!(get("/", "elsewhere.example").starts_with("HTTP/1.0 403"));
}
