//! The HTTP server of the ports of `--http` and `--listen`. It bounds the time and the memory that a connection can
//! take.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::time::Duration;

use anyhow::Result;
use futures_util::FutureExt;
use hyper::body::{Body, Bytes, Incoming};
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// How long a client may take to send a request's head, to send its body, and to read a response.
pub(super) const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Further connections wait. This leaves file descriptors for the node under the usual limit of 1,024.
const MAX_CONNECTIONS: usize = 768;

/// The largest head of a request.
const MAX_HEAD_BYTES: usize = 32 << 10;

/// The pause after `accept` fails, for example because the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

pub(super) fn response(status: StatusCode, content_type: &'static str, body: String) -> Response<String> {
    Response::builder()
        .status(status)
        .header(CONTENT_TYPE, content_type)
        .body(body)
        .expect("the header is valid")
}

/// The next piece of a body, or `None` at its end.
pub(super) async fn next_chunk(body: &mut Incoming) -> hyper::Result<Option<Bytes>> {
    let frame = poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await.transpose()?;
    Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
}

/// Prepares a port for the current runtime.
pub(super) fn register(listener: &std::net::TcpListener) -> Result<TcpListener> {
    listener.set_nonblocking(true)?;
    Ok(TcpListener::from_std(listener.try_clone()?)?)
}

/// Serves requests until `stop` is ready, and then finishes those that have begun.
pub(super) async fn serve<F: Future<Output = Response<String>> + Send + 'static>(
    listener: TcpListener,
    respond: impl Fn(Request<Incoming>) -> F + Clone + Send + Sync + 'static,
    stop: impl Future,
) {
    let (mut connections, mut stop, (is_open, closing)) = (JoinSet::new(), pin!(stop), watch::channel(()));
    loop {
        tokio::select! {
            _ = &mut stop => break,
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, _)) => drop(connections.spawn(converse(stream, respond.clone(), closing.clone()))),
                Err(_) => sleep(ACCEPT_BACKOFF).await,
            },
        }
    }
    drop((listener, is_open));
    connections.join_all().await;
}

/// Serves one connection. Its failure concerns only its client.
async fn converse<F: Future<Output = Response<String>>>(
    stream: TcpStream,
    respond: impl Fn(Request<Incoming>) -> F,
    mut closing: watch::Receiver<()>,
) {
    let _ = stream.set_nodelay(true);
    let (is_busy, mut activity) = watch::channel(false);
    let service = service_fn(|request| {
        is_busy.send_replace(true);
        respond(request).map(|response| {
            is_busy.send_replace(false);
            Ok::<_, Infallible>(response)
        })
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(CLIENT_TIMEOUT).max_buf_size(MAX_HEAD_BYTES);
    let mut connection =
        pin!(http.half_close(true).title_case_headers(true).serve_connection(TokioIo::new(stream), service));
    // Hyper would wait forever for a client that does not read its response.
    let mut stalled = pin!(async {
        while timeout(2 * CLIENT_TIMEOUT, activity.changed()).await.is_ok() || *activity.borrow() {}
    });
    tokio::select! {
        _ = &mut connection => return,
        () = &mut stalled => return,
        _ = closing.changed() => connection.as_mut().graceful_shutdown(),
    }
    tokio::select! {
        _ = connection => {}
        () = stalled => {}
    }
}
