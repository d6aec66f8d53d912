//! An echo server on tokio. Each request is a task that sleeps for a second before it replies.

use std::time::Duration;

use rust_programs::reply;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

#[tokio::main]
async fn main() {
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await.unwrap() {
        tokio::spawn(async move {
            let request: Value = serde_json::from_str(&line).unwrap();
            tokio::time::sleep(Duration::from_secs(1)).await;
            let body = &request["body"];
            reply(&request, body.get("echo").map_or_else(|| json!({}), |echo| json!({"echo": echo})));
        });
    }
}
