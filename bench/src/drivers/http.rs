//! JettraDB's HTTP API, over HTTP/1.1.

use std::net::SocketAddr;

use memchr::memmem;
use serde_json::{Value, json};

use super::session::Session;
use super::socket::Socket;
use super::{Driver, unexpected, unsupported};
use crate::Result;
use crate::documents::{filling, key, serial};
use crate::workload::{RANGE, Workload};

const DATABASE: &str = "bench";

pub struct Http {
    socket: Socket,
    host: String,
    session: Session,
}

impl Http {
    async fn request(&mut self, method: &str, path: &str, body: &str) -> Result<&[u8]> {
        self.request_with(method, path, "", body).await
    }

    /// Sends a request and returns the body of a successful response. `headers` consists of complete lines.
    async fn request_with(&mut self, method: &str, path: &str, headers: &str, body: &str) -> Result<&[u8]> {
        let (host, length) = (&self.host, body.len());
        let request = match length {
            0 => format!("{method} {path} HTTP/1.1\r\nhost: {host}\r\n{headers}\r\n"),
            _ => format!(
                "{method} {path} HTTP/1.1\r\nhost: {host}\r\n{headers}content-type: application/json\r\n\
                 content-length: {length}\r\n\r\n{body}"
            ),
        };
        self.socket.send(request.as_bytes()).await?;
        let mut needed = 1;
        let head = loop {
            let received = self.socket.receive(needed).await?;
            match Head::parse(received)? {
                Some(head) => break head,
                None => needed = received.len() + 1,
            }
        };
        let body = &self.socket.receive(head.length + head.body_length).await?[head.length..];
        if head.is_success { Ok(body) } else { unexpected(body) }
    }

    /// Runs mongosh text, which must not contain double quotes or backslashes.
    async fn command(&mut self, text: &str) -> Result<&[u8]> {
        self.request("POST", &format!("/api/command?db={DATABASE}"), &format!(r#"{{"command":"{text}"}}"#)).await
    }

    async fn save(&mut self, collection: &str, id: &str, headers: &str) -> Result<()> {
        let document = format!(r#"{{"_id":"{id}","filling":"{}"}}"#, filling());
        let path = format!("/api/doc?db={DATABASE}&col={collection}");
        let reply = self.request_with("POST", &path, headers, &document).await?;
        expect_text(reply, id)
    }

    /// Expects `count` documents, of which one is document `first`.
    async fn read(&mut self, path: &str, first: u32, count: u32) -> Result<()> {
        let reply = self.request("GET", path, "").await?;
        if memmem::find_iter(reply, br#""_id""#).count() != count as usize {
            return unexpected(reply);
        }
        expect_text(reply, &key(first))
    }
}

impl Driver for Http {
    async fn connect(address: SocketAddr) -> Result<Http> {
        let socket = Socket::connect(address).await?;
        let mut http = Http { socket, host: address.to_string(), session: Session::new() };
        // In protected mode, the first request of a connection looks up the user who owns it.
        http.request("GET", "/api/dbs?consistency=local", "").await?;
        Ok(http)
    }

    async fn create_collection(&mut self, collection: &str, indexed: &[&str]) -> Result<()> {
        if !indexed.is_empty() {
            let index = json!({ "database": DATABASE, "collection": collection, "field": indexed.join(",") });
            self.request("POST", "/api/index", &index.to_string()).await?;
        }
        Ok(())
    }

    async fn insert_many(&mut self, collection: &str, documents: &[Value]) -> Result<()> {
        let path = format!("/api/docs?db={DATABASE}&col={collection}");
        let reply = self.request("POST", &path, &serde_json::to_string(documents)?).await?;
        expect_text(reply, &format!(r#""count":{}"#, documents.len()))
    }

    async fn execute(&mut self, workload: Workload, number: u32) -> Result<()> {
        let collection = workload.collection();
        let get = |consistency: &str| {
            format!("/api/doc?db={DATABASE}&col={collection}&consistency={consistency}&id={}", key(number))
        };
        let query =
            |condition: String| format!("/api/query?db={DATABASE}&col={collection}&filter=%7B%22n%22:{condition}%7D");
        match workload {
            Workload::Put => self.save(collection, &key(number), "").await,
            Workload::RetryablePut => {
                let header = self.session.next_header();
                self.save(collection, &key(number), &header).await
            }
            Workload::Insert => self.save(collection, &serial(), "").await,
            Workload::IncHot | Workload::IncSpread => {
                let text = format!("db.{collection}.updateOne({{_id: '{}'}}, {{$inc: {{n: 1}}}})", key(number));
                expect_text(self.command(&text).await?, r#""modified":1"#)
            }
            Workload::Get | Workload::ScatteredGet => self.read(&get("linearizable"), number, 1).await,
            Workload::LocalGet => self.read(&get("local"), number, 1).await,
            Workload::Find => self.read(&query(number.to_string()), number, 1).await,
            Workload::Range => {
                let path = query(format!("%7B%22$gte%22:{number},%22$lt%22:{}%7D", number + RANGE));
                self.read(&format!("{path}&sort=n&limit={RANGE}"), number, RANGE).await
            }
            Workload::Queue => unsupported(workload),
        }
    }

    async fn claim_job(&mut self) -> Result<Option<String>> {
        let text = "db.jobs.findOneAndUpdate({state: 'new'}, {$set: {state: 'taken'}}, {sort: {priority: 1}})";
        let reply = self.command(text).await?;
        let job: Value = serde_json::from_slice(reply)?;
        match job["_id"].as_str() {
            Some(id) if job["state"] == "new" => Ok(Some(id.to_owned())),
            None if job.is_null() => Ok(None),
            _ => unexpected(reply),
        }
    }

    async fn count_new_jobs(&mut self) -> Result<u64> {
        let reply = self.command("db.jobs.countDocuments({state: 'new'})").await?;
        serde_json::from_slice::<Value>(reply)?["count"].as_u64().map_or_else(|| unexpected(reply), Ok)
    }
}

fn expect_text(reply: &[u8], text: &str) -> Result<()> {
    if memmem::find(reply, text.as_bytes()).is_some() { Ok(()) } else { unexpected(reply) }
}

/// The status line and the headers of a response.
struct Head {
    length: usize,
    body_length: usize,
    is_success: bool,
}

impl Head {
    /// Returns `None` if the head is incomplete.
    fn parse(received: &[u8]) -> Result<Option<Head>> {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        let httparse::Status::Complete(length) = response.parse(received)? else { return Ok(None) };
        let header = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
        let body_length = str::from_utf8(header.ok_or("the response has no Content-Length")?.value)?.parse()?;
        Ok(Some(Head { length, body_length, is_success: matches!(response.code, Some(200..300)) }))
    }
}
