//! A unique-ids node that handles each request on a thread. An ID has a random number and the order in which the thread got a lock.
//!
//! Its history depends on the standard library, so the fixture is the compiled module.

use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::time::Duration;
use std::{io, thread};

static COUNT: Mutex<u64> = Mutex::new(0);

/// The string or number under a key, at any depth.
fn field<'a>(line: &'a str, key: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{key}\":")).unwrap();
    rest[..rest.find([',', '}']).unwrap()].trim_matches(['"', ' '])
}

fn main() {
    for line in io::stdin().lines().map(Result::unwrap) {
        thread::spawn(move || {
            let [node, client, kind, request] = ["dest", "src", "type", "msg_id"].map(|key| field(&line, key));
            let mut body = format!(r#""type":"{kind}_ok","in_reply_to":{request}"#);
            if kind == "generate" {
                let random = RandomState::new().hash_one(0);
                thread::sleep(Duration::from_millis(random % 200));
                let mut count = COUNT.lock().unwrap();
                *count += 1;
                body += &format!(r#","id":"{random}-{count}""#);
            }
            println!(r#"{{"src":"{node}","dest":"{client}","body":{{{body}}}}}"#);
        });
    }
}
