//! Raw Kafka frames over a plain socket: readiness probes and hostile input, where a client
//! library would be in the way.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// A request frame: length, header (version 1: key, version, correlation id, client id), body.
pub fn frame(api_key: i16, api_version: i16, correlation_id: i32, body: &[u8]) -> Vec<u8> {
    frame_from(b"raw", api_key, api_version, correlation_id, body)
}

/// The same with another client ID.
pub fn frame_from(
    client_id: &[u8],
    api_key: i16,
    api_version: i16,
    correlation_id: i32,
    body: &[u8],
) -> Vec<u8> {
    let mut payload = Vec::new();
    payload.extend(api_key.to_be_bytes());
    payload.extend(api_version.to_be_bytes());
    payload.extend(correlation_id.to_be_bytes());
    payload.extend((client_id.len() as i16).to_be_bytes());
    payload.extend(client_id);
    payload.extend(body);
    let mut frame = (payload.len() as i32).to_be_bytes().to_vec();
    frame.extend(payload);
    frame
}

/// ApiVersions version 0: the one request every broker must answer at once.
pub fn api_versions(correlation_id: i32) -> Vec<u8> {
    frame(18, 0, correlation_id, &[])
}

/// One response: its correlation id and what follows.
pub fn read_response(stream: &mut impl Read) -> io::Result<(i32, Vec<u8>)> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let size = usize::try_from(i32::from_be_bytes(size)).map_err(io::Error::other)?;
    if !(4..=64 << 20).contains(&size) {
        return Err(io::Error::other(format!("a response of {size} bytes")));
    }
    let mut payload = vec![0; size];
    stream.read_exact(&mut payload)?;
    let (id, body) = payload.split_first_chunk().expect("at least four bytes");
    Ok((i32::from_be_bytes(*id), body.to_vec()))
}

/// A connection whose reads and writes end after `limit`.
pub fn connect(address: SocketAddr, limit: Duration) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, limit)?;
    stream.set_read_timeout(Some(limit))?;
    stream.set_write_timeout(Some(limit))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Whether a broker at `address` answers ApiVersions.
pub fn answers(address: SocketAddr) -> bool {
    let attempt = || -> io::Result<i32> {
        let mut stream = connect(address, Duration::from_secs(5))?;
        stream.write_all(&api_versions(7))?;
        Ok(read_response(&mut stream)?.0)
    };
    attempt().is_ok_and(|correlation_id| correlation_id == 7)
}

/// The key, lowest and highest version of every API that the broker at `address` announces.
pub fn announced(address: SocketAddr) -> io::Result<Vec<(i16, i16, i16)>> {
    let mut stream = connect(address, Duration::from_secs(5))?;
    stream.write_all(&api_versions(1))?;
    let (_, body) = read_response(&mut stream)?;
    // An error code and a count come before the rows.
    let rows = body.get(6..).unwrap_or_default();
    let number = |bytes: &[u8]| i16::from_be_bytes([bytes[0], bytes[1]]);
    Ok(rows
        .chunks_exact(6)
        .map(|row| (number(row), number(&row[2..]), number(&row[4..])))
        .collect())
}

/// An HTTP page, with its status line and headers.
pub fn get(address: SocketAddr, path: &str, limit: Duration) -> io::Result<String> {
    let mut stream = connect(address, limit)?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
    io::read_to_string(stream)
}

/// A body being written.
#[derive(Debug, Default)]
pub struct Body(pub Vec<u8>);

impl Body {
    pub fn i8(&mut self, value: i8) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    pub fn i16(&mut self, value: i16) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    pub fn i32(&mut self, value: i32) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    pub fn i64(&mut self, value: i64) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    pub fn text(&mut self, value: &str) -> &mut Self {
        self.i16(value.len() as i16);
        self.0.extend(value.as_bytes());
        self
    }

    pub fn optional_text(&mut self, value: Option<&str>) -> &mut Self {
        match value {
            Some(value) => self.text(value),
            None => self.i16(-1),
        }
    }

    pub fn bytes(&mut self, value: &[u8]) -> &mut Self {
        self.i32(value.len() as i32);
        self.0.extend(value);
        self
    }

    /// A number without a sign, of seven bits a byte.
    pub fn varint(&mut self, mut value: u32) -> &mut Self {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
        self
    }

    /// A string or an array of single bytes in the compact form.
    pub fn compact(&mut self, value: &[u8]) -> &mut Self {
        self.varint(value.len() as u32 + 1).0.extend(value);
        self
    }
}

/// A response being read. A missing field panics: the broker is wrong.
#[derive(Debug)]
pub struct Reader {
    bytes: Vec<u8>,
    at: usize,
}

impl Reader {
    pub fn of(bytes: Vec<u8>) -> Self {
        Self { bytes, at: 0 }
    }

    fn take<const N: usize>(&mut self) -> [u8; N] {
        let part = self.bytes[self.at..self.at + N].try_into().expect("so many bytes");
        self.at += N;
        part
    }

    pub fn i8(&mut self) -> i8 {
        i8::from_be_bytes(self.take())
    }

    pub fn i16(&mut self) -> i16 {
        i16::from_be_bytes(self.take())
    }

    pub fn i32(&mut self) -> i32 {
        i32::from_be_bytes(self.take())
    }

    pub fn i64(&mut self) -> i64 {
        i64::from_be_bytes(self.take())
    }

    /// A number without a sign, of seven bits a byte.
    pub fn varint(&mut self) -> i32 {
        let byte = self.i8();
        if byte >= 0 { i32::from(byte) } else { i32::from(byte & 0x7f) | self.varint() << 7 }
    }

    pub fn compact_text(&mut self) -> String {
        let len = self.varint() - 1;
        String::from_utf8(self.some(len)).expect("utf-8")
    }

    /// Tagged fields, by their tags.
    pub fn tagged(&mut self) -> BTreeMap<i32, Self> {
        let count = self.varint();
        let field = |_| {
            let (tag, len) = (self.varint(), self.varint());
            (tag, Self::of(self.some(len)))
        };
        (0..count).map(field).collect()
    }

    pub fn numbers(&mut self) -> Vec<i32> {
        (0..self.i32()).map(|_| self.i32()).collect()
    }

    pub fn text(&mut self) -> String {
        let len = self.i16();
        String::from_utf8(self.some(i32::from(len))).expect("utf-8")
    }

    pub fn bytes(&mut self) -> Vec<u8> {
        let len = self.i32();
        self.some(len)
    }

    /// Nothing for null.
    fn some(&mut self, len: i32) -> Vec<u8> {
        let len = usize::try_from(len).unwrap_or(0);
        self.at += len;
        self.bytes[self.at - len..self.at].to_vec()
    }
}
