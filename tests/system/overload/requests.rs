//! Requests at the documented limits.

use std::io::Write as _;
use std::net::TcpStream;

use bson::doc;

use crate::common::{Node, incompressible_text};
use crate::mongodb::wire::Message;

pub const LARGE_BYTES: usize = 15_000_000;

/// An insert of `count` documents without ids, with about `bytes` in total.
pub fn load(collection: &str, count: usize, bytes: usize) -> Message {
    let text = incompressible_text(bytes, 1);
    let mut documents = Vec::new();
    for (n, pad) in text.as_bytes().chunks(bytes / count).take(count).enumerate() {
        documents.extend(bson::rawdoc! { "n": n as i32, "pad": str::from_utf8(pad).unwrap() }.as_bytes());
    }
    Message::new("shop", doc! { "insert": collection }).sequence("documents", &documents)
}

/// A command of `count` tiny inserts, updates by `_id` or deletes by `_id`, on `shop.counters`.
pub fn statements(command: &str, count: i32) -> Message {
    let mut encoded = Vec::new();
    for id in 0..count {
        let statement = match command {
            "insert" => bson::rawdoc! { "n": id },
            "update" => bson::rawdoc! { "q": { "_id": id }, "u": { "$inc": { "n": 1 } }, "upsert": true },
            _ => bson::rawdoc! { "q": { "_id": id }, "limit": 1 },
        };
        encoded.extend(statement.as_bytes());
    }
    let field = if command == "insert" { "documents".to_owned() } else { format!("{command}s") };
    Message::new("shop", doc! { command: "counters" }).sequence(&field, &encoded)
}

/// Lines of documents with `tags` index entries each, all of which contain the summary.
pub fn articles(count: usize, tags: usize, summary_bytes: usize) -> String {
    let tags = format!("{:?}", (0..tags).collect::<Vec<_>>()).replace(' ', "");
    let text = incompressible_text(count * summary_bytes, 2);
    let line = |summary: &[u8]| format!("{{\"tags\":{tags},\"summary\":\"{}\"}}\n", str::from_utf8(summary).unwrap());
    text.as_bytes().chunks(summary_bytes).map(line).collect()
}

pub fn large_document() -> String {
    format!(r#"{{"n":0,"pad":"{}"}}"#, incompressible_text(LARGE_BYTES, 3))
}

/// A short statement with `count` constants of 10 MB.
pub fn large_constants(count: u8) -> String {
    let terms: Vec<_> = (0..count).map(|n| format!("REPEAT('{}', {})", n % 10, 10_000_000 - u32::from(n))).collect();
    format!("SELECT * FROM t WHERE p IN ({})", terms.join(", "))
}

/// Sends all but the last byte of a large document to `shop.stalled`. Blocks.
pub fn stalled_upload(port: u16, id: usize, document: &str) -> std::io::Result<TcpStream> {
    let mut connection = TcpStream::connect(("127.0.0.1", port))?;
    let length = document.len();
    write!(
        connection,
        "PUT /api/doc?db=shop&col=stalled&id={id} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n"
    )?;
    connection.write_all(&document.as_bytes()[..length - 1])?;
    Ok(connection)
}

/// Requests a document of `shop.large`, and reads nothing.
pub fn stalled_download(node: &Node, id: &str) -> std::io::Result<TcpStream> {
    let mut connection = TcpStream::connect(("127.0.0.1", node.port))?;
    write!(
        connection,
        "GET /api/doc?db=shop&col=large&id={id} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    )?;
    Ok(connection)
}
