//! What a browser would get.

use std::io::{Read, Write};
use std::net::TcpStream;

/// The whole answer to a request for an address such as `http://127.0.0.1:80/path`.
pub fn get(url: &str) -> String {
    let (authority, path) = url.trim_start_matches("http://").split_once('/').expect("an address");
    let mut stream = TcpStream::connect(authority).expect("it listens");
    write!(stream, "GET /{path} HTTP/1.1\r\nHost: {authority}\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}
