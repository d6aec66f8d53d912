//! A plain loop that generates IDs from its process ID and the clock. With an argument, it first opens a socket.

use std::time::{SystemTime, UNIX_EPOCH};

use rust_programs::{reply, requests};
use serde_json::json;

fn main() {
    if std::env::args().len() > 1 {
        std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    }
    for request in requests() {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        reply(&request, json!({"id": format!("{}-{now}", std::process::id())}));
    }
}
