//! A single-node counter with one thread for each request. The first argument selects a bug, or a busy loop.

use std::sync::mpsc::{TryRecvError, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use rust_programs::{reply, requests};
use serde_json::{Value, json};

fn handle(request: &Value, total: &Mutex<i64>, mode: &str) {
    let delta = request["body"]["delta"].as_i64().unwrap_or(0);
    match mode {
        "lost-update" if delta != 0 => {
            let before = *total.lock().unwrap();
            *total.lock().unwrap() = before + delta;
        }
        "panic" if delta != 0 => panic!("cannot add"),
        _ => *total.lock().unwrap() += delta,
    }
    let value = *total.lock().unwrap();
    reply(request, if request["body"]["type"] == "read" { json!({"value": value}) } else { json!({}) });
}

fn main() {
    let mode: Arc<str> = std::env::args().nth(1).unwrap_or_default().into();
    let (sender, receiver) = channel();
    thread::spawn(move || requests().try_for_each(|request| sender.send(request)));
    let total = Arc::new(Mutex::new(0));
    loop {
        let next = match &*mode {
            "busy" => receiver.try_recv(),
            _ => receiver.recv().map_err(TryRecvError::from),
        };
        match next {
            Ok(request) => {
                let (total, mode) = (total.clone(), mode.clone());
                thread::spawn(move || handle(&request, &total, &mode));
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => return,
        }
    }
}
