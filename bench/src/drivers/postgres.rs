//! PostgreSQL's protocol 3.0 with prepared statements and `trust` authentication. A collection is a table of `jsonb`.

use std::net::SocketAddr;

use serde_json::Value;

use super::socket::Socket;
use super::{Driver, unexpected, unsupported};
use crate::Result;
use crate::documents::{filling, key};
use crate::workload::Workload;

const PROTOCOL_VERSION: u32 = 3 << 16;
/// A message's type and length.
const HEADER_BYTES: usize = 5;

pub struct Postgres {
    socket: Socket,
    /// A client runs one workload, so it prepares one statement.
    is_prepared: bool,
}

impl Postgres {
    /// Sends messages, reads up to `ReadyForQuery`, and returns the row count of the last `CommandComplete`.
    async fn exchange(&mut self, messages: &[u8]) -> Result<Option<usize>> {
        self.socket.send(messages).await?;
        let (mut position, mut outcome) = (0, Ok(None));
        loop {
            let header = &self.socket.receive(position + HEADER_BYTES).await?[position..];
            let (kind, end) = (header[0], position + 1 + u32::from_be_bytes(header[1..5].try_into()?) as usize);
            let received = self.socket.receive(end).await?;
            let content = received.get(position + HEADER_BYTES..end).ok_or("a message has an invalid length")?;
            match kind {
                b'Z' => return outcome,
                b'E' => outcome = unexpected(content),
                b'C' => outcome = Ok(row_count(content)),
                _ => {}
            }
            position = end;
        }
    }

    async fn query(&mut self, sql: &str) -> Result<Option<usize>> {
        self.exchange(&message(b"Q", &[sql.as_bytes(), b"\0"])).await
    }

    /// Runs the client's prepared statement and expects one row. Parameters and results are text.
    async fn run(&mut self, sql: &str, parameters: &[&str]) -> Result<()> {
        let mut messages = Vec::new();
        if !std::mem::replace(&mut self.is_prepared, true) {
            messages = message(b"P", &[b"s\0", sql.as_bytes(), b"\0", &[0; 2]]);
        }
        let mut values = (parameters.len() as u16).to_be_bytes().to_vec();
        for parameter in parameters {
            values.extend((parameter.len() as u32).to_be_bytes());
            values.extend(parameter.as_bytes());
        }
        messages.extend(message(b"B", &[b"\0s\0", &[0; 2], &values, &[0; 2]]));
        messages.extend(message(b"E", &[b"\0", &[0; 4]]));
        messages.extend(message(b"S", &[]));
        expect_rows(self.exchange(&messages).await?, 1)
    }
}

impl Driver for Postgres {
    async fn connect(address: SocketAddr) -> Result<Postgres> {
        let mut postgres = Postgres { socket: Socket::connect(address).await?, is_prepared: false };
        postgres.exchange(&message(b"", &[&PROTOCOL_VERSION.to_be_bytes(), b"user\0postgres\0\0"])).await?;
        Ok(postgres)
    }

    async fn create_collection(&mut self, collection: &str, _indexed: &[&str]) -> Result<()> {
        self.query(&format!("create table {collection} (id text primary key, doc jsonb not null)")).await.map(drop)
    }

    async fn insert_many(&mut self, collection: &str, documents: &[Value]) -> Result<()> {
        let array = serde_json::to_string(documents)?;
        let sql = format!("insert into {collection} select doc->>'_id', doc from jsonb_array_elements('{array}') doc");
        expect_rows(self.query(&sql).await?, documents.len())?;
        self.query(&format!("analyze {collection}")).await.map(drop)
    }

    async fn execute(&mut self, workload: Workload, number: u32) -> Result<()> {
        let (table, id) = (workload.collection(), key(number));
        match workload {
            Workload::Put => {
                let sql = format!("insert into {table} values ($1, $2) on conflict (id) do update set doc = $2");
                self.run(&sql, &[&id, &format!(r#"{{"filling":"{}"}}"#, filling())]).await
            }
            Workload::Get => self.run(&format!("select doc from {table} where id = $1"), &[&id]).await,
            _ => unsupported(workload),
        }
    }
}

/// The startup message has an empty `kind`.
fn message(kind: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [kind, &(content.len() as u32 + 4).to_be_bytes(), &content].concat()
}

/// Parses a command tag such as `INSERT 0 1`.
fn row_count(tag: &[u8]) -> Option<usize> {
    str::from_utf8(tag).ok()?.trim_end_matches('\0').rsplit(' ').next()?.parse().ok()
}

fn expect_rows(rows: Option<usize>, expected: usize) -> Result<()> {
    if rows == Some(expected) { Ok(()) } else { Err(format!("expected {expected} rows, got {rows:?}").into()) }
}
