//! An account that can be overdrawn, which its assertions say it cannot. Told to meddle, it sends a message whenever somebody
//! looks at its state. `--set hoard=BYTES` has its state grow by so much with every request, `--set awkward=NODE` has one that
//! JSON cannot have on this node, and with `--set brittle=true` it dies of being overdrawn. With `--set chatty=true` it logs each
//! balance.

use std::collections::BTreeMap;

use guest_sdk::{Context, Handler, Inspect, Migrate, Node, Origin, Result, assert};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Account {
    balance: i64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    hoard: Vec<u8>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pairs: BTreeMap<(u8, u8), u8>,
    #[serde(skip)]
    meddler: Option<Node<Account>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add { delta: i64 },
    Meddle,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AddOk,
    MeddleOk,
}

/// A function with a type of its own for each number, and one assertion for all of them.
fn is_even<T: Into<i64>>(number: T) -> bool {
    let is_even = number.into() % 2 == 0;
    assert::sometimes!(is_even, "a number is even");
    is_even
}

impl Handler for Account {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        let is_awkward = context.settings.get_or("awkward", String::new())? == context.node_id;
        let pairs = is_awkward.then_some(((1, 2), 3)).into_iter().collect();
        Ok(Account { pairs, ..Account::default() })
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        match request {
            Request::Add { delta } => {
                let (hoard, is_brittle) =
                    (node.settings().get_or("hoard", 0)?, node.settings().get_or("brittle", false)?);
                let mut account = node.state();
                let length = account.hoard.len() + hoard;
                account.hoard.resize(length, 1);
                account.balance += delta;
                let balance = account.balance;
                if node.settings().get_or("chatty", false)? {
                    eprintln!("the balance is {balance}");
                }
                assert!(balance >= 0 || !is_brittle, "overdrawn");
                assert::always!(balance >= 0, "the account is not overdrawn", {"balance": balance, "delta": delta});
                if is_even(balance) && is_even(delta as i32) && balance == 1000 {
                    assert::reachable!("a thousand has been saved");
                }
                if delta == 0 {
                    assert::unreachable!("nobody adds nothing");
                }
                Ok(Response::AddOk)
            }
            Request::Meddle => {
                node.state().meddler = Some(node.clone());
                Ok(Response::MeddleOk)
            }
        }
    }
}

impl Migrate for Account {
    const VERSION: u32 = 1;
}

impl Inspect for Account {
    fn inspect(&self, _: &Context) -> impl Serialize {
        if let Some(node) = &self.meddler {
            node.send("n2", &Response::MeddleOk);
        }
        self
    }
}

guest_sdk::export!(Account, migrate, inspect);
