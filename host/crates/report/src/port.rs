//! A port that shows pages to browsers on this machine, and only to who has the token in the address.

use std::io::Cursor;

use anyhow::{Result, anyhow};
use tiny_http::{Header, IncomingRequests, Request, Server, StatusCode};

/// What is answered.
pub type Response = tiny_http::Response<Cursor<Vec<u8>>>;

/// A free port of this machine, with pages behind it.
pub struct Port {
    http: Server,
    /// What browsers call this machine and port. With another name in front, a foreign page could have led them here (DNS
    /// rebinding).
    authority: String,
    token: String,
}

impl Port {
    /// Listens.
    pub fn open() -> Result<Port> {
        let http = Server::http("127.0.0.1:0").map_err(|error| anyhow!("cannot listen: {error}"))?;
        let authority = http.server_addr().to_string();
        let token = format!("{:016x}{:016x}", getrandom::u64()?, getrandom::u64()?);
        Ok(Port { http, authority, token })
    }

    /// Where the pages are.
    pub fn url(&self) -> String {
        format!("http://{}/{}/", self.authority, self.token)
    }

    /// What browsers ask, one after the other.
    pub fn requests(&self) -> IncomingRequests<'_> {
        self.http.incoming_requests()
    }

    /// Ends `requests`.
    pub fn close(&self) {
        self.http.unblock();
    }

    /// What a request is for: the path behind the token. Or the refusal of who has no business here.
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
        // Hashes are compared in constant time.
        if blake3::hash(token.as_bytes()) != blake3::hash(self.token.as_bytes()) {
            return Err(refused(
                403,
                "Missing or wrong token. Open the exact URL that was printed in the terminal.\n",
            ));
        }
        Ok(parts.next().unwrap_or_default().to_owned())
    }
}

/// Why there is no answer.
pub fn refused(status: u16, why: &str) -> Response {
    Response::from_string(why).with_status_code(StatusCode(status))
}

/// An answer for scripts.
pub fn plain(text: Vec<u8>) -> Response {
    let headers = [
        ("Cache-Control", "no-store"),
        ("Referrer-Policy", "no-referrer"),
        ("X-Content-Type-Options", "nosniff"),
        // The page talks to its own port and to nobody else, and nobody else may put it into theirs.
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

/// An answer for people.
pub fn page(text: Vec<u8>) -> Response {
    plain(text).with_header(
        Header::from_bytes("Content-Type", "text/html; charset=utf-8").expect("it is well formed"),
    )
}
