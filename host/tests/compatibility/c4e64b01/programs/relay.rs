//! A unique-ids node that asks its neighbour for each ID. An ID has an argument, a count kept on disk and the time.
//!
//! The simulator may delay a program at each lock, and the locks of `std::io::stdin` and `println!` may differ between
//! Rust versions. This program therefore uses the descriptors directly.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::FromRawFd;
use std::time::UNIX_EPOCH;

/// The string or number under a key, at any depth.
fn field<'a>(line: &'a str, key: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{key}\":")).unwrap();
    rest[..rest.find([',', '}']).unwrap()].trim_matches(['"', ' '])
}

fn main() -> io::Result<()> {
    let label = std::env::args().nth(1).unwrap();
    let mut counter = File::options().append(true).create(true).open("/home/count")?;
    // SAFETY: both descriptors are open, and nothing else uses them.
    let (input, mut output) = unsafe { (File::from_raw_fd(0), File::from_raw_fd(1)) };
    for line in BufReader::new(input).lines() {
        let line = line?;
        let get = |key| field(&line, key);
        let (node, src) = (get("dest"), get("src"));
        let (dest, body) = match get("type") {
            "init" => (src, format!(r#""type":"init_ok","in_reply_to":{}"#, get("msg_id"))),
            "generate" => {
                let neighbour = ["n1", "n2", "n0"][usize::from(node.as_bytes()[1] - b'0')];
                (neighbour, format!(r#""type":"take","client":"{src}","request":{}"#, get("msg_id")))
            }
            "take" => {
                counter.write_all(b"x")?;
                counter.sync_all()?;
                let now = UNIX_EPOCH.elapsed().unwrap().as_millis();
                let id = format!("{label}-{node}-{}-{now}", counter.metadata()?.len());
                let (client, request) = (get("client"), get("request"));
                (src, format!(r#""type":"taken","client":"{client}","request":{request},"id":"{id}""#))
            }
            _ => {
                let (request, id) = (get("request"), get("id"));
                (get("client"), format!(r#""type":"generate_ok","in_reply_to":{request},"id":"{id}""#))
            }
        };
        output.write_all(format!("{{\"src\":\"{node}\",\"dest\":\"{dest}\",\"body\":{{{body}}}}}\n").as_bytes())?;
    }
    Ok(())
}
