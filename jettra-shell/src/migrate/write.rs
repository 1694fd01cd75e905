//! Writes documents. Only the target has the type that these methods need.

use std::ops::Deref;

use mongodb::bson::raw::cstr;
use mongodb::bson::{RawArrayBuf, RawDocument, RawDocumentBuf, rawdoc};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::document::{Id, documents_in, number};
use super::endpoint::Endpoint;
use super::error::{Error, Result};
use super::scope::Namespace;

/// A larger statement is sent alone.
const MAX_COMMAND_BYTES: usize = 4 << 20;
/// The documents that are being written. The driver makes several copies of each.
const MAX_BYTES_IN_FLIGHT: usize = 10 << 20;

pub struct Target<'a> {
    endpoint: Endpoint<'a>,
    memory: Semaphore,
}

impl<'a> Deref for Target<'a> {
    type Target = Endpoint<'a>;

    fn deref(&self) -> &Endpoint<'a> {
        &self.endpoint
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Write {
    Insert,
    Update,
    /// Stops at the first rejected statement.
    OrderedUpdate,
    Delete,
}

impl Write {
    fn command(self, collection: &str, statements: &[impl AsRef<RawDocument>]) -> RawDocumentBuf {
        let (name, list) = match self {
            Write::Insert => (cstr!("insert"), cstr!("documents")),
            Write::Update | Write::OrderedUpdate => (cstr!("update"), cstr!("updates")),
            Write::Delete => (cstr!("delete"), cstr!("deletes")),
        };

        let mut command = RawDocumentBuf::new();
        command.append(name, collection);
        command.append(cstr!("ordered"), self == Write::OrderedUpdate);
        // The source may contain documents that are older than their validator, and `Timestamp(0, 0)`.
        command.append(cstr!("bypassDocumentValidation"), true);
        command.append(cstr!("bypassEmptyTsReplacement"), true);
        command.append(list, statements.iter().map(AsRef::as_ref).collect::<RawArrayBuf>());
        command
    }
}

impl<'a> Target<'a> {
    pub fn new(endpoint: Endpoint<'a>) -> Self {
        Target { endpoint, memory: Semaphore::new(MAX_BYTES_IN_FLIGHT) }
    }

    /// Waits until documents of this size may be written. More than the limit is admitted alone.
    pub async fn admit(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        self.memory.acquire_many(bytes.min(MAX_BYTES_IN_FLIGHT) as u32).await.ok()
    }

    /// Runs statements, and returns the rejected ones by position.
    pub async fn write(
        &self,
        namespace: &Namespace,
        kind: Write,
        statements: &[impl AsRef<RawDocument>],
    ) -> Result<Vec<(usize, Error)>> {
        let db = self.client.database(&namespace.db);
        let mut rejected = Vec::new();
        let mut start = 0;
        while start < statements.len() && (kind != Write::OrderedUpdate || rejected.is_empty()) {
            let chunk = self.first_chunk(&statements[start..]);
            let attempt = async || {
                let reply = db.run_raw_command(kind.command(&namespace.name, chunk)).await?;
                if let Ok(error) = reply.get_document("writeConcernError") {
                    return Err(Error::of_write(error));
                }

                let errors = documents_in(&reply, "writeErrors").map(|entry| match Error::of_write(entry) {
                    error if error.is_transient() => Err(error),
                    error => Ok((start + number(entry, "index") as usize, error)),
                });
                errors.collect::<Result<Vec<_>>>()
            };
            rejected.extend(self.retry(attempt).await.map_err(|error| error.about(namespace))?);
            start += chunk.len();
        }
        Ok(rejected)
    }

    fn first_chunk<'s, T: AsRef<RawDocument>>(&self, statements: &'s [T]) -> &'s [T] {
        let limit = MAX_COMMAND_BYTES.min(self.max_document_bytes / 2);
        let mut bytes = 0;
        let fitting = statements.iter().take_while(|statement| {
            bytes += statement.as_ref().as_bytes().len();
            bytes <= limit
        });
        &statements[..fitting.count().max(1)]
    }

    /// Like [`Self::write`], but fails if a statement is rejected.
    pub async fn write_all(&self, namespace: &Namespace, kind: Write, statements: &[RawDocumentBuf]) -> Result<()> {
        match self.write(namespace, kind, statements).await?.into_iter().next() {
            Some((_, error)) => Err(error.about(namespace)),
            None => Ok(()),
        }
    }

    pub async fn delete(&self, namespace: &Namespace, ids: impl IntoIterator<Item = &Id>) -> Result<()> {
        let statement = |id: &Id| rawdoc! { "q": { "_id": { "$eq": id.value() } }, "limit": 1 };
        self.write_all(namespace, Write::Delete, &ids.into_iter().map(statement).collect::<Vec<_>>()).await
    }
}

/// An update statement that replaces or inserts a document.
pub fn upsert(id: &Id, document: RawDocumentBuf) -> RawDocumentBuf {
    let filter = rawdoc! { "_id": { "$eq": id.value() } };
    // A plain replacement cannot have such a field.
    if document.iter_elements().flatten().any(|field| field.key().as_str().starts_with('$')) {
        return rawdoc! { "q": filter, "upsert": true, "u": [{ "$replaceWith": { "$literal": document } }] };
    }
    rawdoc! { "q": filter, "upsert": true, "u": document }
}

/// The error for a document that the target does not accept.
pub fn rejection(namespace: &Namespace, id: &Id, error: Error) -> Error {
    let hint = "change the document in the source or --exclude its collection, then run the command again to resume";
    error.about(format!("the target rejects {id} of {namespace}")).with_hint(hint)
}
