//! A set on the Raft of the plugins, for `g-set`: its checker names the element that was acknowledged and is lost. With
//! `--set breaks=…` it does one thing wrong when it saves; everything else is the real server.

mod breach;

use std::collections::BTreeSet;

use guest_sdk::{Context, Handler, Node, Origin, Result};
use raft::server::{self, HasServer, Server};
use raft::{Message, StateMachine};
use serde::{Deserialize, Serialize};

use breach::Breach;

struct Forgetful {
    server: Server<Elements, Response>,
    breach: Option<Breach>,
    /// Where the saved log ends.
    saved: u64,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Elements(BTreeSet<i64>);

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { element: i64 },
    Read,
    Raft(Message<Elements>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    ReadOk { value: BTreeSet<i64> },
}

impl StateMachine for Elements {
    type Command = i64;
    type Query = ();
    type Answer = Result<Response>;

    fn apply(&mut self, element: &i64) -> Result<Response> {
        self.0.insert(*element);
        Ok(Response::AddOk)
    }

    fn query(&self, (): &()) -> Result<Response> {
        Ok(Response::ReadOk { value: self.0.clone() })
    }
}

impl HasServer for Forgetful {
    type Machine = Elements;
    type Response = Response;

    fn server(&mut self) -> &mut Server<Elements, Response> {
        &mut self.server
    }

    fn save(node: &Node<Self>) -> bool {
        breach::save(node)
    }
}

impl Handler for Forgetful {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        server::check_settings(context, &["breaks"])?;
        let (server, breach) = (Server::new(context)?, context.settings.get("breaks")?);
        Ok(Forgetful { server, breach, saved: 0 })
    }

    fn start(node: &Node<Self>) {
        server::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        match request {
            Request::Add { element } => server::propose(&node, origin.defer(), element),
            Request::Read => server::query(&node, origin.defer(), ()),
            Request::Raft(message) => server::receive(&node, &origin, message)?,
        }
        Ok(None)
    }
}

guest_sdk::export!(Forgetful);
