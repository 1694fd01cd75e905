//! Collects the whole result of a query from one revision.

use serde::de::DeserializeOwned;

use super::{Find, Pages, Query, query};
use crate::api::cursor::Cursor;
use crate::client::decode;
use crate::document::Document;
use crate::error::{Error, Result};
use crate::options::QueryOptions;
use crate::request::Request;
use crate::retry::Safety;

/// A cursor is lost with its node. The second one is opened on another.
const MAX_CURSORS: usize = 2;

impl<T: DeserializeOwned> Find<T> {
    /// Runs the query and collects all documents, from one revision.
    ///
    /// If a write intervenes between two [pages](Find::page), the result is read again through a cursor. If no node can
    /// open or keep one, this method traces a warning and continues with the pages. Only [`snapshot`](Find::snapshot)
    /// guarantees one revision.
    ///
    /// # Errors
    /// See [`Found::next`](super::Found::next).
    pub async fn all(self) -> Result<Vec<T>> {
        let Find { query: whole, codec, .. } = self;
        let mut pages = Pages::new(whole.clone());

        let mut documents = pages.next().await?;
        let first_rev = pages.rev;

        // A snapshot and a transaction keep their revision by themselves.
        let mut checks_revisions = !whole.is_snapshot && whole.client.transaction_handle().is_none();
        while pages.has_more {
            documents.extend(pages.next().await?);
            if checks_revisions && pages.rev != first_rev {
                if let Some(all) = whole.read_one_revision(pages.query.page).await {
                    documents = all;
                    break;
                }
                checks_revisions = false;
            }
        }
        documents.into_iter().map(|document| document.decode(codec)).collect()
    }
}

impl Query {
    /// An `at=` snapshot would stay open for a minute, and a node has few. A cursor ends with its last batch.
    async fn read_one_revision(&self, batch_rows: u64) -> Option<Vec<Document>> {
        let mut code = None;
        for _ in 0..MAX_CURSORS {
            match self.read_through_cursor(batch_rows).await {
                Ok(documents) => return Some(documents),
                Err(Error::AnswerTooLarge { .. }) => break,
                Err(error) => code = error.code(),
            }
        }

        tracing::warn!(
            db.namespace = self.database,
            db.collection.name = self.collection,
            db.response.status_code = code.map(|code| code.as_str()),
            "cannot read the result from one revision; its pages may be of different revisions"
        );
        None
    }

    async fn read_through_cursor(&self, batch_rows: u64) -> Result<Vec<Document>> {
        let options = QueryOptions { limit: Some(self.options.limit.unwrap_or(0)), ..self.options.clone() };
        let request = query(&self.database, &self.collection, &options, false)?;

        // No other node can continue a cursor, and waiting for a busy one is not worth it, so nothing is retried.
        let send = |request: Request| {
            let request = Request { safety: Safety::SingleRead, deadline: options.read.timeout, ..request };
            self.client.call(request.param("batch_rows", batch_rows.to_string()).without_attempt_timeout())
        };

        let response = send(request.clone()).await?;
        let cursor = Cursor::of(&self.client, &response);
        let mut documents: Vec<Document> = decode(&request.name(), false, &response.body)?;

        let Some(mut cursor) = cursor else { return Ok(documents) };
        while !cursor.has_ended() {
            let response = send(cursor.next_batch()).await?;
            documents.extend(cursor.advance(response)?);
        }
        Ok(documents)
    }
}
