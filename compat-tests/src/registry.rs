//! A small HTTP client for the schema registry. It keeps its connection open, as serializers do,
//! and never repeats a request.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};

use crate::broker::Broker;
use crate::time_limits::HANG;
use crate::wire;

/// The topic in which the registry stores its state.
pub const TOPIC: &str = "_schemas";

/// A response of the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// A body that is not JSON becomes a JSON string.
    pub body: Value,
}

impl Response {
    /// The body of a response that must have status 200.
    #[track_caller]
    pub fn ok(self) -> Value {
        assert_eq!(self.status, 200, "{}", self.body);
        self.body
    }

    /// The schema id in a successful response.
    pub fn id(&self) -> Option<i32> {
        self.body["id"].as_i64().filter(|_| self.status == 200).map(|id| id as i32)
    }

    /// The `error_code` of an error, or else the status.
    pub fn code(&self) -> i64 {
        self.body["error_code"].as_i64().unwrap_or(self.status.into())
    }

    /// The `message` of an error.
    pub fn message(&self) -> &str {
        self.body["message"].as_str().unwrap_or_default()
    }
}

/// A client of one node. It connects with its first request, and again after a failure.
#[derive(Debug)]
pub struct Client {
    address: SocketAddr,
    prefix: &'static str,
    /// Header lines, each with its line end.
    headers: String,
    connection: Option<BufReader<TcpStream>>,
}

impl Client {
    /// A client of `/registry` on the HTTP port of `node`.
    pub fn of(node: &Broker) -> Self {
        Self::new(node.http_address(), "/registry")
    }

    /// A client of the registry below `prefix` at `address`.
    pub fn new(address: SocketAddr, prefix: &'static str) -> Self {
        Self { address, prefix, headers: String::new(), connection: None }
    }

    /// The same client, which sends this header with each request.
    pub fn with_header(mut self, name: &str, value: &str) -> Self {
        self.headers.extend([name, ": ", value, "\r\n"]);
        self
    }

    /// Sends one request. After an error, the request may or may not have taken effect.
    pub fn try_send(&mut self, method: &str, target: &str, body: &str) -> io::Result<Response> {
        let (status, body) = self.exchange(method, target, body)?;
        let body = serde_json::from_slice(&body)
            .unwrap_or_else(|_| Value::from(String::from_utf8_lossy(&body)));
        Ok(Response { status, body })
    }

    /// The same, but returns the status and the unparsed body.
    pub fn exchange(
        &mut self,
        method: &str,
        target: &str,
        body: &str,
    ) -> io::Result<(u16, Vec<u8>)> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => BufReader::new(wire::connect(self.address, HANG)?),
        };
        let (Self { address, prefix, headers, .. }, length) = (&*self, body.len());
        let request = format!(
            "{method} {prefix}{target} HTTP/1.1\r\nhost: {address}\r\n{headers}\
             content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        connection.get_mut().write_all(request.as_bytes())?;
        let response = read_response(&mut connection)?;
        // A node closes the connection if it has refused a request without reading the body.
        self.connection = (body.is_empty() || response.0 == 200).then_some(connection);
        Ok(response)
    }

    /// Sends one request to a node that must respond.
    #[track_caller]
    pub fn send(&mut self, method: &str, target: &str, body: &str) -> Response {
        match self.try_send(method, target, body) {
            Ok(response) => response,
            Err(error) => panic!("{method} {target} at {}: {error}", self.address),
        }
    }

    /// Sends a GET request to a node that must respond.
    #[track_caller]
    pub fn get(&mut self, target: &str) -> Response {
        self.send("GET", target, "")
    }

    /// Asks to register the Avro `schema` under `subject`.
    pub fn try_register(&mut self, subject: &str, schema: &str) -> io::Result<Response> {
        self.try_send("POST", &format!("/subjects/{subject}/versions"), &registration(schema))
    }

    /// Registers the Avro `schema` under `subject`, which must succeed, and returns its id.
    #[track_caller]
    pub fn register(&mut self, subject: &str, schema: &str) -> i32 {
        let response = self.try_register(subject, schema);
        let id = response.as_ref().ok().and_then(Response::id);
        id.unwrap_or_else(|| panic!("{subject} at {}: {response:?}", self.address))
    }
}

/// An Avro schema, spelled as the registry returns it. Different names give different schemas,
/// which are all compatible with each other.
pub fn avro(name: &str) -> String {
    let field = format!(r#"{{"name":"{name}","type":"int","default":0}}"#);
    format!(r#"{{"type":"record","name":"Test","fields":[{field}]}}"#)
}

/// Record data that names the schema `id`.
pub fn framed(id: i32) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), &[0]].concat()
}

/// The body of a request that registers the Avro `schema`.
pub fn registration(schema: &str) -> String {
    json!({ "schema": schema }).to_string()
}

fn read_response(connection: &mut BufReader<TcpStream>) -> io::Result<(u16, Vec<u8>)> {
    let (mut status, mut length) = (None, 0);
    loop {
        let mut line = String::new();
        if connection.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match line.trim_end().split_once(' ') {
            None => break,
            Some((_, rest)) if status.is_none() => {
                status = rest.get(..3).and_then(|digits| digits.parse().ok());
            }
            Some((name, value)) if name.eq_ignore_ascii_case("content-length:") => {
                length = value.parse().map_err(io::Error::other)?;
            }
            Some(_) => {}
        }
    }
    let mut body = vec![0; length];
    connection.read_exact(&mut body)?;
    Ok((status.ok_or(io::ErrorKind::InvalidData)?, body))
}
