//! Clients that register schemas through all nodes at once.
//!
//! **Invariant:** an ID names one schema, which each node finds once it was registered.

use std::cell::RefCell;
use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::cluster::settle;
use super::waiting::{LoadTime, attempt, pause_up_to, retry};
use crate::links::{NODES, address_of};

const OK: u16 = 200;
const NOT_FOUND: u16 = 404;

/// The name of each schema, by its ID.
type Registered = RefCell<BTreeMap<u64, String>>;

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    let registered = Registered::default();
    try_join_all((0..NODES).map(|node| use_node(node, &registered, time))).await?;
    settle(time).await;

    let registered = registered.into_inner();
    for (id, name) in &registered {
        let found =
            retry("look up a schema", async || look_up(fastrand::usize(..NODES), *id).await);
        check_found(*id, name, found.await.as_deref())?;
    }
    Ok(registered.len())
}

async fn use_node(node: usize, registered: &Registered, time: LoadTime) -> Result<()> {
    for number in (0..).take_while(|_| !time.is_over()) {
        pause_up_to(1_000).await;

        let newest = registered.borrow().last_key_value().map(|(id, name)| (*id, name.clone()));
        if let Some((id, name)) = newest
            && let Ok(found) = attempt(look_up(node, id)).await
        {
            check_found(id, &name, found.as_deref())?;
        }

        let name = format!("Type_{node}_{number}_");
        if fastrand::bool()
            && let Ok(id) = attempt(register(node, &name)).await
        {
            let other = registered.borrow_mut().insert(id, name.clone());
            ensure!(other.is_none(), "the ID {id} names {name} and {other:?}");
        }
    }
    Ok(())
}

fn check_found(id: u64, name: &str, found: Option<&str>) -> Result<()> {
    let is_right = found.is_some_and(|schema| schema.contains(name));
    ensure!(is_right, "the ID {id} was given to {name}, and names {found:?}");
    Ok(())
}

async fn register(node: usize, name: &str) -> Result<u64> {
    let schema = json!({ "type": "record", "name": name, "fields": [] }).to_string();
    let body = json!({ "schema": schema }).to_string();

    let (_, response) = call(node, &format!("POST /subjects/{name}/versions"), &body).await?;
    response["id"].as_u64().with_context(|| format!("the registry says {response}"))
}

/// `None` if the node says that the ID does not exist.
async fn look_up(node: usize, id: u64) -> Result<Option<String>> {
    let (status, response) = call(node, &format!("GET /schemas/ids/{id}"), "").await?;

    ensure!(matches!(status, OK | NOT_FOUND), "the registry says {response}");
    Ok(response["schema"].as_str().map(str::to_owned))
}

async fn call(node: usize, request_line: &str, body: &str) -> Result<(u16, Value)> {
    let address = address_of(node, 0);
    let request = format!(
        "{request_line} HTTP/1.1\r\nHost: {address}:8081\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );

    let mut socket = TcpStream::connect((address, 8081)).await?;
    socket.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    socket.read_to_string(&mut response).await?;

    let (head, body) = response.split_once("\r\n\r\n").context("the response is incomplete")?;
    let status = head.split(' ').nth(1).context("the response has no status")?.parse()?;
    Ok((status, serde_json::from_str(body)?))
}
