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

/// Sends these bytes, and returns the status and the body of the response. The status is 0 if there is none.
pub fn exchange(address: &str, request: &[u8]) -> (u16, String) {
    let mut stream = TcpStream::connect(address).expect("it listens");
    let mut response = Vec::new();
    // A server may close the connection before it has read all.
    let _ = (stream.write_all(request), stream.read_to_end(&mut response));
    let response = String::from_utf8(response).unwrap();
    let status = response.split(' ').nth(1).map_or(0, |status| status.parse().unwrap());
    (status, response.split_once("\r\n\r\n").unwrap_or_default().1.to_owned())
}

/// Sends `POST /` with more headers, each of which ends its line.
pub fn post(address: &str, headers: &str, body: &str) -> (u16, String) {
    let head = format!("POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {}", body.len());
    exchange(address, format!("{head}\r\n{headers}\r\n{body}").as_bytes())
}
