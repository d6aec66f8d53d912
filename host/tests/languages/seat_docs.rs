//! Follows the guide's chapter on a replicated service on a terminal. A `text` block has output of the last command.

use std::fs;
use std::net::TcpListener;

use glomers_test_support::process::eventually;
use glomers_test_support::root;
use glomers_test_support::terminal::Terminal;
use glomers_test_support::tools::{with_language, with_nats, with_program};

use crate::support::PATIENCE;
use crate::swap_docs::{blocks, matches};

/// Ends the background jobs of the page, also after a failure.
struct Session(Terminal);

impl Drop for Session {
    fn drop(&mut self) {
        self.0.run("jobs -p >jobs; kill -9 $(cat jobs); wait");
    }
}

fn follow() {
    let mut page = fs::read_to_string(root().join("guest-sdk/src/guide/seats.md")).unwrap();
    let [port, others @ ..] =
        [(); 5].map(|()| TcpListener::bind("127.0.0.1:0").unwrap()).map(|it| it.local_addr().unwrap().port());
    for (own, shown) in others.iter().zip(8000..) {
        page = page.replace(&format!(":{shown}"), &format!(":{own}"));
    }
    let (place, mut output) = (tempfile::tempdir().unwrap(), String::new());
    let Session(terminal) = &mut Session(Terminal::open(place.path()).with_patience(PATIENCE));

    terminal.export("NATS_URL", format!("127.0.0.1:{port}"));
    terminal.run(&format!("alias nats-server='nats-server --port {port}'"));

    for (language, text) in blocks(&page) {
        match language {
            "sh" => text.lines().for_each(|line| {
                if line == "host cluster status" {
                    // The page says that the reader waits for the processes.
                    eventually("a healthy node", || terminal.run(line).status == Some(0));
                }
                output = terminal.run(line).assert_status(0).all.clone();
            }),
            "text" => {
                let is_shown = |shown| output.lines().any(|line| matches(shown, line));
                assert!(text.lines().all(is_shown), "{output}");
            }
            _ => {
                let before = &page[..text.as_ptr().addr() - page.as_ptr().addr()];
                let file =
                    before.rsplit_once("Replace `").and_then(|(_, rest)| rest.split('`').next()).unwrap();
                fs::write(place.path().join(file), text).unwrap();
            }
        }
    }

    let sales = fs::read_to_string(place.path().join("sales.log")).unwrap();
    assert!(
        sales.lines().rev().take(20).all(|line| line.contains("sell_ok")) && !sales.is_empty(),
        "{sales}"
    );
    assert!(!fs::read_to_string(place.path().join("bank.log")).unwrap().contains("charged once"));

    let shell =
        r#"echo 'call n1 sell seat=1 buyer=a' | host shell --plugin ./seats --service payments=./payments"#;
    terminal.run(shell).assert_shows(&["sell_ok"]);

    let plugin = place.path().join("seats/plugin.js");
    let (source, hunt) =
        (fs::read_to_string(&plugin).unwrap(), page.lines().find(|it| it.starts_with("host hunt")));
    for (deleted, found) in
        [("await disk.sync();", "a seat is sold twice"), (", key: `seat/${seat}`", "a seat is charged once")]
    {
        fs::write(&plugin, source.replacen(deleted, "", 1)).unwrap();
        terminal.run(hunt.unwrap()).assert_status(1).assert_shows(&[found]);
    }
}

#[test]
#[ignore = "suite: guide js python"]
fn the_chapter_can_be_followed() {
    with_language("js", |_| {
        with_language("python", |_| {
            with_nats(|_| with_program("curl", &["--version"], "install curl", follow))
        })
    });
}
