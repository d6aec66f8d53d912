//! A node's HTTP port: `/metrics` and `/healthz`. It runs beside the event loop and does not depend on it.

use std::convert::Infallible;
use std::future::ready;
use std::time::{Duration, Instant};

use anyhow::Result;
use async_nats::Client;
use async_nats::connection::State;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};

use super::health::Health;
use super::metrics::Metrics;

/// A connection that sends no request for this long is closed, which frees its file descriptor.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause after `accept` fails, for example because the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

const TEXT: &str = "text/plain";
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The shared state from which `/metrics` and `/healthz` are served.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub client: Client,
    pub metrics: Metrics,
    pub health: Health,
}

impl Endpoint {
    /// Serves requests in the background until the runtime ends.
    pub fn listen(self, listener: &std::net::TcpListener) -> Result<()> {
        listener.set_nonblocking(true)?;
        let listener = TcpListener::from_std(listener.try_clone()?)?;
        tokio::spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => drop(tokio::spawn(self.clone().serve(stream))),
                    Err(_) => tokio::time::sleep(ACCEPT_BACKOFF).await,
                }
            }
        });
        Ok(())
    }

    async fn serve(self, stream: TcpStream) {
        let service =
            service_fn(|request: Request<_>| ready(Ok::<_, Infallible>(self.respond(request.uri().path()))));
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new())
            .header_read_timeout(IDLE_TIMEOUT)
            .half_close(true)
            .title_case_headers(true);
        // A broken connection concerns only its client.
        let _ = http.serve_connection(TokioIo::new(stream), service).await;
    }

    fn respond(&self, path: &str) -> Response<String> {
        let (status, content_type, body) = match path {
            "/metrics" => {
                self.health.lock().replica(Instant::now()).inspect(|it| self.metrics.set_standing(it));
                (StatusCode::OK, OPEN_METRICS, self.metrics.encode())
            }
            "/healthz" => match self.problems().as_slice() {
                [] => (StatusCode::OK, TEXT, "ok\n".to_owned()),
                problems => (StatusCode::SERVICE_UNAVAILABLE, TEXT, problems.join("\n") + "\n"),
            },
            _ => (
                StatusCode::NOT_FOUND,
                TEXT,
                "not found; the endpoints are /metrics and /healthz\n".to_owned(),
            ),
        };
        Response::builder()
            .status(status)
            .header(CONTENT_TYPE, content_type)
            .body(body)
            .expect("the header is valid")
    }

    fn problems(&self) -> Vec<String> {
        match self.client.connection_state() {
            State::Connected => self.health.lock().problems(Instant::now()),
            _ => vec!["not connected to a NATS server".to_owned()],
        }
    }
}
