//! The port of `--http`: `/metrics` and `/healthz`. It runs beside the event loop and does not depend on it.

use std::future::{pending, ready};
use std::net::TcpListener;
use std::time::Instant;

use anyhow::Result;
use async_nats::Client;
use async_nats::connection::State;
use hyper::{Response, StatusCode};

use super::health::Health;
use super::http::{self, response};
use super::metrics::Metrics;

const TEXT: &str = "text/plain";
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The shared state from which `/metrics` and `/healthz` are served.
#[derive(Clone)]
pub(super) struct Monitor {
    pub client: Client,
    pub metrics: Metrics,
    pub health: Health,
}

impl Monitor {
    /// Serves requests in the background until the runtime ends.
    pub fn listen(self, listener: &TcpListener) -> Result<()> {
        let listener = http::register(listener)?;
        tokio::spawn(http::serve(
            listener,
            move |request| ready(self.respond(request.uri().path())),
            pending::<()>(),
        ));
        Ok(())
    }

    fn respond(&self, path: &str) -> Response<String> {
        match path {
            "/metrics" => {
                self.health.lock().replica(Instant::now()).inspect(|it| self.metrics.set_standing(it));
                response(StatusCode::OK, OPEN_METRICS, self.metrics.encode())
            }
            "/healthz" => match self.problems().as_slice() {
                [] => response(StatusCode::OK, TEXT, "ok\n".to_owned()),
                problems => response(StatusCode::SERVICE_UNAVAILABLE, TEXT, problems.join("\n") + "\n"),
            },
            _ => response(
                StatusCode::NOT_FOUND,
                TEXT,
                "not found; the endpoints are /metrics and /healthz\n".to_owned(),
            ),
        }
    }

    fn problems(&self) -> Vec<String> {
        match self.client.connection_state() {
            State::Connected => self.health.lock().problems(Instant::now()),
            _ => vec!["not connected to a NATS server".to_owned()],
        }
    }
}
