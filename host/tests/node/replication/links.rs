//! Proxies that understand the frames of the NATS protocol. They drop or delay messages, but pass pings and
//! subscriptions, so a connection survives and notices nothing.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

#[derive(Clone, Copy, Default)]
pub enum Rule {
    #[default]
    Pass,
    /// Drops each message with this probability.
    Drop(f64),
    /// Drops the messages to the node's stream and to JetStream's API.
    DropJetStream,
    /// Keeps the requests to the node until the rule changes.
    DelayRequests,
}

/// The rule of one or more proxies.
#[derive(Clone, Default)]
pub struct Link(Arc<Mutex<Rule>>);

impl Link {
    pub fn set(&self, rule: Rule) {
        *self.0.lock().unwrap() = rule;
    }

    /// Starts a proxy for a port on localhost, and returns its own port.
    pub fn proxy(&self, port: u16) -> u16 {
        let (listener, link) = (TcpListener::bind("127.0.0.1:0").unwrap(), self.clone());
        let own = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for (near, seed) in listener.incoming().flatten().zip(0..) {
                let Ok(far) = TcpStream::connect(("127.0.0.1", port)) else { continue };
                for (from, to) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
                    let link = link.clone();
                    thread::spawn(move || {
                        let _ = link.carry(&from, &to, ChaCha8Rng::seed_from_u64(seed));
                        let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
                    });
                }
            }
        });
        own
    }

    fn carry(&self, from: &TcpStream, mut to: &TcpStream, mut random: ChaCha8Rng) -> io::Result<()> {
        to.set_nodelay(true)?;
        let (mut from, mut delayed) = (BufReader::new(from), Vec::new());
        loop {
            let mut line = String::new();
            if from.read_line(&mut line)? == 0 {
                return Ok(());
            }
            let (words, mut frame) = (Vec::from_iter(line.split_whitespace()), line.clone().into_bytes());
            let is_message = words[0].ends_with("PUB") || words[0].ends_with("MSG");
            if is_message {
                let length: u64 = words.last().unwrap().parse().unwrap();
                from.by_ref().take(length + 2).read_to_end(&mut frame)?;
            }
            let rule = *self.0.lock().unwrap();
            if !matches!(rule, Rule::DelayRequests) {
                to.write_all(&std::mem::take(&mut delayed))?;
            }
            match if is_message { rule } else { Rule::Pass } {
                Rule::Drop(probability) if random.random_bool(probability) => {}
                Rule::DropJetStream if line.contains(" $JS.") || line.contains(".host.disk.") => {}
                Rule::DelayRequests if words.contains(&"glomers.n1") => delayed.extend(frame),
                _ => to.write_all(&frame)?,
            }
        }
    }
}
