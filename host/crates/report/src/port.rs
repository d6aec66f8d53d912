//! A loopback HTTP server that accepts only requests whose URL contains its secret token.

use std::io::Cursor;

use anyhow::{Result, anyhow};
use tiny_http::{Header, IncomingRequests, Request, Server, StatusCode};

/// An HTTP response with an in-memory body.
pub type Response = tiny_http::Response<Cursor<Vec<u8>>>;

/// An HTTP server on an ephemeral loopback port.
pub struct Port {
    http: Server,
    /// The expected `Host` header. Rejecting other values prevents DNS rebinding attacks.
    authority: String,
    token: String,
}

impl Port {
    /// Starts listening on a free loopback port, and generates the secret token that every request URL must
    /// contain.
    pub fn open() -> Result<Port> {
        let http = Server::http("127.0.0.1:0").map_err(|error| anyhow!("cannot listen: {error}"))?;
        let authority = http.server_addr().to_string();
        let token = format!("{:016x}{:016x}", getrandom::u64()?, getrandom::u64()?);
        Ok(Port { http, authority, token })
    }

    /// The base URL of the server, including the secret token that authorizes requests.
    pub fn url(&self) -> String {
        format!("http://{}/{}/", self.authority, self.token)
    }

    /// Returns a blocking iterator over incoming requests.
    pub fn requests(&self) -> IncomingRequests<'_> {
        self.http.incoming_requests()
    }

    /// Ends the iterator that [`Port::requests`] returned.
    pub fn close(&self) {
        self.http.unblock();
    }

    /// Returns the part of the request's URL after the secret token. Returns a 403 response instead if the
    /// token or the `Host` header is wrong.
    pub fn path(&self, request: &Request) -> Result<String, Response> {
        let host = request.headers().iter().find(|header| header.field.equiv("Host"));
        if host.is_none_or(|host| host.value.as_str() != self.authority) {
            return Err(refused(
                403,
                "Unexpected Host header. Open the exact URL that was printed in the terminal.\n",
            ));
        }
        let mut parts = request.url().trim_start_matches('/').splitn(2, '/');
        let token = parts.next().unwrap_or_default();
        // Compare the tokens' hashes instead of the tokens. `blake3::Hash` equality takes constant time,
        // which prevents timing attacks on the secret token.
        if blake3::hash(token.as_bytes()) != blake3::hash(self.token.as_bytes()) {
            return Err(refused(
                403,
                "Missing or wrong token. Open the exact URL that was printed in the terminal.\n",
            ));
        }
        Ok(parts.next().unwrap_or_default().to_owned())
    }
}

/// Creates an error response with this status and explanation.
pub fn refused(status: u16, why: &str) -> Response {
    Response::from_string(why).with_status_code(StatusCode(status))
}

/// Creates a response with security headers and no content type, for requests that a page's JavaScript makes.
pub fn plain(text: Vec<u8>) -> Response {
    let headers = [
        ("Cache-Control", "no-store"),
        ("Referrer-Policy", "no-referrer"),
        ("X-Content-Type-Options", "nosniff"),
        // The page may connect only to its own origin, and other origins may not embed it.
        (
            "Content-Security-Policy",
            "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:; connect-src 'self'; \
             frame-src 'self'; frame-ancestors 'self'",
        ),
    ];
    headers.into_iter().fold(Response::from_data(text), |response, (name, value)| {
        response.with_header(Header::from_bytes(name, value).expect("it is well formed"))
    })
}

/// Creates an HTML response with security headers.
pub fn page(text: Vec<u8>) -> Response {
    plain(text).with_header(
        Header::from_bytes("Content-Type", "text/html; charset=utf-8").expect("it is well formed"),
    )
}
