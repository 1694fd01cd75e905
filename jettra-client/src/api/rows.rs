//! Results of any size, read in batches through a cursor on a node.

use std::time::Duration;

use futures_util::stream::{BoxStream, try_unfold};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::command::{CommandOutput, command_request};
use super::cursor::Cursor;
use super::find::query;
use crate::client::{JettraClient, decode};
use crate::codec::Codec;
use crate::document::Document;
use crate::error::{Error, Result};
use crate::options::{QueryOptions, ReadOptions};
use crate::request::Request;
use crate::task::InFlight;
use crate::transport::Answer;

/// The first batch is small, so that it arrives quickly. The node limits the others by size and time.
const FIRST_BATCH_ROWS: usize = 101;
/// The default timeout of a later batch, which may have to scan far for its first row. It is a node's maximum.
const BATCH_TIMEOUT: Duration = Duration::from_secs(600);

/// The result of [`JettraClient::stream_command`].
#[derive(Debug)]
pub enum StatementOutput {
    /// Documents, rows or values.
    Rows(RowStream),
    /// Any other result, such as one document, a count, a plan or the summary of a write.
    Value(CommandOutput),
}

impl StatementOutput {
    /// The node's warning; see [`CommandOutput::warning`].
    pub fn warning(&self) -> Option<&str> {
        match self {
            StatementOutput::Rows(rows) => rows.warning(),
            StatementOutput::Value(value) => value.warning(),
        }
    }
}

/// The rows of a query, all from one snapshot. The stream buffers one batch of about 1 MiB.
///
/// It may stay idle for 10 minutes. Dropping it ends the query on the node. An incomplete result always ends with an
/// error.
#[derive(Debug)]
pub struct RowStream {
    rows: std::vec::IntoIter<Document>,
    /// `None` after the last batch.
    cursor: Option<Box<Cursor>>,
    fetch: InFlight<Answer>,
    timeout: Duration,
    failure: Option<Error>,
    warning: Option<String>,
    codec: Codec,
}

impl RowStream {
    fn new(client: &JettraClient, request: &Request, response: Answer, codec: Codec) -> Result<RowStream> {
        let cursor = Cursor::of(client, &response).map(Box::new);
        let rows: Vec<Document> = decode(&request.name(), request.safety.is_write(), &response.body)?;
        Ok(RowStream {
            rows: rows.into_iter(),
            cursor,
            fetch: InFlight::new(),
            timeout: request.deadline.unwrap_or(BATCH_TIMEOUT),
            failure: None,
            warning: response.warning,
            codec,
        })
    }

    /// Returns the next row, or `None` after the last one.
    ///
    /// This method is cancel safe: the node continues with the batch until the stream is closed or dropped.
    ///
    /// # Errors
    /// Those of the query. Code `not_found` if the cursor has expired, or a batch was lost. Every later call returns the
    /// same error.
    pub async fn next(&mut self) -> Result<Option<Document>> {
        self.fill().await?;
        Ok(self.rows.next())
    }

    /// Returns the buffered rows, or else the next batch. A batch is never empty.
    ///
    /// # Errors
    /// See [`next`](RowStream::next).
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Document>>> {
        self.fill().await?;
        let rows: Vec<Document> = std::mem::take(&mut self.rows).collect();
        Ok(if rows.is_empty() { None } else { Some(rows) })
    }

    /// The rows that have been received but not returned yet.
    pub fn buffered(&self) -> &[Document] {
        self.rows.as_slice()
    }

    /// Whether all rows have been returned.
    pub fn is_finished(&self) -> bool {
        self.buffered().is_empty() && self.cursor.is_none()
    }

    /// The node's warning; see [`CommandOutput::warning`].
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Ends the query on the node, and waits up to 2 s for that. Dropping the stream does the same in the background.
    pub async fn close(mut self) {
        self.fetch.cancel();
        if let Some(cursor) = self.cursor.take() {
            cursor.close().await;
        }
    }

    /// Returns the remaining rows as a `futures::Stream` of your type, which ends after its first error.
    pub fn into_stream<T: DeserializeOwned + Send + 'static>(self) -> BoxStream<'static, Result<T>> {
        Box::pin(try_unfold(self, |mut rows| async move {
            let Some(row) = rows.next().await? else { return Ok(None) };
            Ok(Some((row.decode(rows.codec)?, rows)))
        }))
    }

    async fn fill(&mut self) -> Result<()> {
        while self.buffered().is_empty() {
            let Some(cursor) = &mut self.cursor else { break };
            if let Some(error) = &self.failure {
                return Err(error.clone());
            }

            let fetch = || {
                let client = cursor.client().clone();
                let request = cursor.next_batch().with_deadline(self.timeout);
                async move { client.call(request).await }
            };
            let response = self.fetch.resume_or(fetch).await;

            let rows = response.and_then(|response| cursor.advance(response));
            self.rows = rows.inspect_err(|error| self.failure = Some(error.clone()))?.into_iter();
            self.cursor.take_if(|cursor| cursor.has_ended());
        }
        Ok(())
    }
}

impl JettraClient {
    /// Like [`Database::command`](crate::Database::command), but streams a result that consists of rows. The timeout in
    /// `options` applies to each batch.
    ///
    /// # Errors
    /// As that method.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// # client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
    /// use jettra_client::{ReadOptions, StatementOutput};
    ///
    /// match client.stream_command("shop", "SELECT * FROM users", &[], &ReadOptions::new()).await? {
    ///     StatementOutput::Rows(mut rows) => {
    ///         while let Some(row) = rows.next().await? {
    ///             println!("{}", row.as_str());
    ///         }
    ///     }
    ///     StatementOutput::Value(value) => println!("{}", value.as_str()),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn stream_command(
        &self,
        database: &str,
        command: &str,
        params: &[Value],
        options: &ReadOptions,
    ) -> Result<StatementOutput> {
        self.stream_command_with(database, command, params, options).await
    }

    /// Like [`stream_command`](JettraClient::stream_command), with parameters of any type. A
    /// [`RawValue`](serde_json::value::RawValue) keeps all digits of a number.
    ///
    /// # Errors
    /// As that method.
    pub async fn stream_command_with<P: serde::Serialize + Sync>(
        &self,
        database: &str,
        command: &str,
        params: &[P],
        options: &ReadOptions,
    ) -> Result<StatementOutput> {
        let request = command_request(database, command, params, options)?;
        let response = self.first_batch(&request).await?;

        if response.body.starts_with(b"[") {
            return RowStream::new(self, &request, response, Codec::Json).map(StatementOutput::Rows);
        }
        CommandOutput::of(&request, response).map(StatementOutput::Value)
    }

    /// Like [`query_documents`](JettraClient::query_documents), but streams the documents. A limit of 0 returns all.
    ///
    /// # Errors
    /// Code `bad_request` for an invalid filter, order or hint.
    pub async fn stream_query(&self, database: &str, collection: &str, options: &QueryOptions) -> Result<RowStream> {
        self.stream_rows(query(database, collection, options, false)?, Codec::Json).await
    }

    pub(super) async fn stream_rows(&self, request: Request, codec: Codec) -> Result<RowStream> {
        let response = self.first_batch(&request).await?;
        RowStream::new(self, &request, response, codec)
    }

    async fn first_batch(&self, request: &Request) -> Result<Answer> {
        self.call(request.clone().param("batch_rows", FIRST_BATCH_ROWS.to_string())).await
    }
}
