//! The workload `lin-kv` by a service, which `--set store=…` names: so what a service promises is judged by what clients see.
//! `--set on-error=…` chooses a right or wrong way to handle the failures of the service.

use guest_sdk::{Context, Error, ErrorCode, Handler, Node, Origin, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

struct Clerk {
    on_error: OnError,
}

/// What a node does after a failed call. Each mistake is followed by its correction.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum OnError {
    /// Acknowledges a write that the service refused.
    Acknowledge,
    /// Passes the error to the client.
    Forward,
    /// Repeats a call that may have taken effect.
    RetryCrash,
    /// Repeats only refused calls, at once and without a limit.
    RetryUnavailable,
    /// Reports a call that may have taken effect as a definite failure.
    ReportAbort,
    /// Reports every failure as indefinite.
    ReportCrash,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Read { key: Value },
    Write { key: Value, value: Value },
    Cas { key: Value, from: Value, to: Value },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    ReadOk { value: Value },
    WriteOk,
    CasOk,
}

impl Handler for Clerk {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        context.settings.expect_only(&["store", "on-error"])?;
        let name = context.settings.get_or("on-error", "forward".to_owned())?;
        let on_error = serde_json::from_value(name.into())
            .map_err(|error| Error::new(ErrorCode::MalformedRequest, error.to_string()))?;
        Ok(Clerk { on_error })
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        let on_error = node.state().on_error;
        loop {
            let result = Clerk::call(&node, &request).await;
            let Err(Error { code, text }) = &result else { return result };
            return match (on_error, code) {
                (OnError::Acknowledge, ErrorCode::TemporarilyUnavailable)
                    if matches!(request, Request::Write { .. }) =>
                {
                    Ok(Response::WriteOk)
                }
                (OnError::RetryCrash, ErrorCode::Crash)
                | (OnError::RetryUnavailable, ErrorCode::TemporarilyUnavailable) => continue,
                (OnError::ReportAbort, ErrorCode::Crash) => Err(Error::new(ErrorCode::Abort, text)),
                (OnError::ReportCrash, ErrorCode::Timeout | ErrorCode::TemporarilyUnavailable) => {
                    Err(Error::new(ErrorCode::Crash, text))
                }
                _ => result,
            };
        }
    }
}

impl Clerk {
    async fn call(node: &Node<Self>, request: &Request) -> Result<Response> {
        let store = match &*node.settings().get_or("store", "lin-kv".to_owned())? {
            "lww-kv" => node.lww_kv(),
            "seq-kv" => node.seq_kv(),
            _ => node.lin_kv(),
        };
        match request {
            Request::Read { key } => Ok(Response::ReadOk { value: store.read(key).await? }),
            Request::Write { key, value } => store.write(key, value).await.map(|()| Response::WriteOk),
            Request::Cas { key, from, to } => store.cas(key, from, to).await.map(|()| Response::CasOk),
        }
    }
}

guest_sdk::export!(Clerk);
