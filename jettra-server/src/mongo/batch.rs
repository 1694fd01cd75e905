//! A batch of a cursor, measured as BSON so that its reply fits into one message.

use super::encode::Writer;
use super::request::Reply;
use super::server::Server;
use crate::document::ValueModel;
use crate::document::extended::Typed;
use crate::document::parsing::context::quoted;
use crate::document::value::size::bson_bytes_over;
use crate::error::{Error, Result};

/// The usual size of a full batch. A batch that reaches an eighth of it grows to this size in one step.
const FULL_BATCH_BYTES: usize = 1 << 20;
/// The usual size of a reply without its rows, and of one with several rows. Growing a reply copies it.
const ENVELOPE_BYTES: usize = 256;
const PAGE_BYTES: usize = 16 << 10;

/// The reply to a command that opens or continues a cursor, while its rows are added.
pub struct Batch {
    out: Writer,
    rows: usize,
    max_bytes: usize,
}

impl Batch {
    pub fn first(server: &Server) -> Batch {
        Batch::named("firstBatch", server)
    }

    pub fn next(server: &Server) -> Batch {
        Batch::named("nextBatch", server)
    }

    fn named(name: &str, server: &Server) -> Batch {
        let mut out = Writer::new();
        out.document("cursor");
        out.array(name);
        Batch { out, rows: 0, max_bytes: server.max_result_bytes() }
    }

    /// The reply of a cursor whose only batch has all of the rows.
    pub fn whole(server: &Server, namespace: &str, rows: &[impl AsRef<[u8]>], model: ValueModel) -> Result<Reply> {
        let mut batch = Batch::first(server);
        for row in rows {
            if !batch.add(row.as_ref(), model)? {
                return Err(Error::too_large("the result does not fit into one reply: narrow it with a filter"));
            }
        }
        batch.finish(namespace, None, b"{}")
    }

    pub fn rows(&self) -> usize {
        self.rows
    }

    /// Adds a row. Returns false if it must wait for the next batch, which never happens to the first row.
    ///
    /// # Errors
    /// If no reply can hold the row. The batch is then unchanged.
    pub fn add(&mut self, row: &[u8], model: ValueModel) -> Result<bool> {
        let used = if self.rows == 0 { 0 } else { self.out.bytes() };
        // After a few large rows, more of them are likely.
        let expected_rows = if self.rows < 2 { 1 } else { 8 };
        if used + expected_rows * row.len() > FULL_BATCH_BYTES / 8 {
            self.out.reserve(FULL_BATCH_BYTES);
        } else if self.rows < 2 {
            self.out.reserve(if self.rows == 0 { row.len() + ENVELOPE_BYTES } else { PAGE_BYTES });
        }
        let added = match bson_bytes_over(row, model, self.max_bytes.saturating_sub(used)) {
            None => self.out.json(self.rows, row, model),
            Some(bytes) if bytes <= self.max_bytes => return Ok(false),
            Some(bytes) => {
                Err(Error::too_large(format!("it has {bytes} bytes as BSON, and the limit is {}", self.max_bytes)))
            }
        };
        added.map_err(|error| {
            let id =
                model.value(row).member("_id").map(|id| format!(" with the _id {}", quoted(id))).unwrap_or_default();
            let remedy = "select other fields with a projection, replace the document, or read it over HTTP";
            Error::new(error.code(), format!("cannot return the document{id}: {}; {remedy}", error.message()))
        })?;
        self.rows += 1;
        Ok(true)
    }

    /// Completes the reply. `extra` is a JSON object with further fields of the cursor.
    pub fn finish(mut self, namespace: &str, cursor: Option<i64>, extra: &[u8]) -> Result<Reply> {
        self.out.end();
        self.out.members(extra, ValueModel::Bson)?;
        self.out.scalar("id", Typed::Long(cursor.unwrap_or(0)));
        self.out.string("ns", namespace);
        self.out.end();
        Ok(Reply { body: self.out, cursor, ..Reply::empty() })
    }
}
