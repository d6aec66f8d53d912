//! A plain NATS client, as a user's program would have. It knows nothing about fragments.

use glomers_nats::{Access, runtime};
use serde_json::Value;

use super::servers::{PASSWORD, Servers, USER};

/// A connection with blocking methods.
pub struct Client {
    /// The connection.
    pub nats: async_nats::Client,
    /// The runtime that drives it.
    pub runtime: tokio::runtime::Runtime,
}

impl Client {
    /// Connects to the first server that is running.
    pub fn connect(servers: &Servers) -> Client {
        let (user, password) = (Some(USER.to_owned()), Some(PASSWORD.to_owned()));
        let access = Access { servers: servers.urls(), user, password, ..Access::default() };
        let runtime = runtime().unwrap();
        Client { nats: runtime.block_on(access.connect()).unwrap(), runtime }
    }

    /// The reply to a request, or `null` if none arrives.
    pub fn request(&self, subject: &str, body: &Value) -> Value {
        let reply = self.runtime.block_on(self.nats.request(subject.to_owned(), body.to_string().into()));
        reply.map_or(Value::Null, |reply| serde_json::from_slice(&reply.payload).unwrap())
    }

    /// Sends a request to a node of the default cluster.
    pub fn call(&self, node: &str, mut body: Value) -> Value {
        body["msg_id"] = 1.into();
        self.request(&format!("glomers.{node}"), &body)
    }

    /// Sends a message that expects no reply.
    pub fn publish(&self, subject: &str, body: &Value) {
        self.runtime.block_on(self.nats.publish(subject.to_owned(), body.to_string().into())).unwrap();
    }
}
