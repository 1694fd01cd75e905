//! The results of queries, and the encoding of their rows.

use bytes::{BufMut as _, BytesMut};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::error::Result;
use crate::service::shared::internal;
use crate::service::stream::Output;

/// The result of a read from one revision of a database.
#[derive(Debug, Serialize, Deserialize)]
pub struct QueryResult<T> {
    pub value: T,
    /// `None` if the node has applied no entry yet.
    pub position: Option<ReadPosition>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

/// The point in the log that a result reflects.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ReadPosition {
    pub index: u64,
    /// The revision, if the query can be continued at it.
    pub rev: Option<u64>,
}

impl<T> QueryResult<T> {
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> QueryResult<U> {
        QueryResult { value: convert(self.value), position: self.position, next: self.next }
    }

    pub fn try_map<U>(self, convert: impl FnOnce(T) -> Result<U>) -> Result<QueryResult<U>> {
        Ok(QueryResult { value: convert(self.value)?, position: self.position, next: self.next })
    }
}

/// Encodes a sequence of rows for a protocol. The methods run on the query's thread and append to its output buffer.
pub trait RowFormat: Send + 'static {
    /// Writes the bytes before the first row.
    fn start(&mut self, out: &mut BytesMut);
    /// Writes one row. `write_json` appends the row as JSON, so a JSON format needs no copy of it.
    fn row(&mut self, out: &mut BytesMut, write_json: impl FnOnce(&mut BytesMut));
    /// Writes the bytes after the last row.
    fn finish(&mut self, out: &mut BytesMut);
}

/// Encodes rows as a JSON array.
#[derive(Default)]
pub struct JsonArray {
    has_rows: bool,
}

impl RowFormat for JsonArray {
    fn start(&mut self, out: &mut BytesMut) {
        out.put_u8(b'[');
    }

    fn row(&mut self, out: &mut BytesMut, write_json: impl FnOnce(&mut BytesMut)) {
        if std::mem::replace(&mut self.has_rows, true) {
            out.put_u8(b',');
        }
        write_json(out);
    }

    fn finish(&mut self, out: &mut BytesMut) {
        out.put_u8(b']');
    }
}

/// Encodes the JSON array of rows that another node returned.
pub fn convert_rows(rows: &RawValue, mut format: impl RowFormat) -> Result<Output> {
    let mut out = BytesMut::with_capacity(rows.get().len());
    format.start(&mut out);
    for row in serde_json::from_str::<Vec<&RawValue>>(rows.get()).map_err(internal)? {
        format.row(&mut out, |out| out.put_slice(row.get().as_bytes()));
    }
    format.finish(&mut out);
    Ok(Output::Complete(out.freeze()))
}
