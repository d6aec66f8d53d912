//! A blocking NATS client without a library. It sends the requests and is the baseline's responder, so that the cost
//! of the host's client counts only against the host.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use glomers_test_support::servers::{PASSWORD, USER};

pub struct Connection(BufReader<TcpStream>);

impl Connection {
    /// Connects, and waits until the server knows the subscription.
    pub fn subscribe(url: &str, subject: &str) -> Connection {
        let stream = TcpStream::connect(url.trim_start_matches("nats://")).expect("the server listens");
        stream.set_nodelay(true).expect("it is a TCP socket");
        let mut connection = Connection(BufReader::new(stream));
        let options = format!(r#"{{"verbose":false,"user":"{USER}","pass":"{PASSWORD}"}}"#);
        connection.write(&format!("CONNECT {options}\r\nSUB {subject} 1\r\nPING\r\n"));
        while !connection.line().starts_with("PONG") {}
        connection
    }

    /// `subjects` is the destination, and perhaps a space and the reply subject.
    pub fn publish(&mut self, subjects: &str, body: &str) {
        self.write(&format!("PUB {subjects} {}\r\n{body}\r\n", body.len()));
    }

    /// The next message's reply subject and body, or `None` if the server has gone.
    pub fn receive(&mut self) -> Option<(String, String)> {
        loop {
            match Vec::from_iter(self.line().split_whitespace())[..] {
                [] => return None,
                ["PING"] => self.write("PONG\r\n"),
                ["MSG", _, _, ref reply @ .., length] => {
                    let mut body = vec![0; length.parse::<usize>().expect("it is a length") + 2];
                    self.0.read_exact(&mut body).ok()?;
                    return Some((
                        reply.concat(),
                        String::from_utf8_lossy(body.trim_ascii_end()).into_owned(),
                    ));
                }
                _ => {}
            }
        }
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        self.0.read_line(&mut line).map(|_| line).unwrap_or_default()
    }

    fn write(&mut self, text: &str) {
        self.0.get_mut().write_all(text.as_bytes()).expect("the server reads");
    }
}
