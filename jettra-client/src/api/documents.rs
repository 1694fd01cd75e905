//! Documents as JSON text.

use reqwest::Method;

use super::cluster::found;
use super::find::json;
use crate::client::{JettraClient, decode};
use crate::codec::Codec;
use crate::document::{Document, DocumentBody};
use crate::error::Result;
use crate::json::JsonText;
use crate::options::{ReadOptions, WriteOptions};
use crate::request::{Request, place};
use crate::wire::{CountAnswer, StatusAnswer};

pub(crate) const DOC: &str = "/api/doc";

impl JettraClient {
    pub(crate) async fn read_document(
        &self,
        (database, collection): (&str, &str),
        id: &str,
        options: &ReadOptions,
    ) -> Result<Option<Document>> {
        let request = place(Request::read(DOC), database, collection).param("id", id).reading(options);
        self.document(request).await
    }

    /// Replaces the entire document with this id, or inserts it if it does not exist. Returns the revision of the write.
    /// [`Collection::replace`](crate::Collection::replace) does the same with a typed document and a condition.
    ///
    /// # Errors
    /// Code `bad_request` if `document` is not a JSON object.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// let rev = client.update("shop", "stock", "pen", r#"{"left":3}"#).await?;
    /// let pen = client.get_document("shop", "stock", "pen").await?.expect("it was just written");
    /// assert_eq!(pen.rev(), Some(rev));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn update(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        document: impl Into<DocumentBody>,
    ) -> Result<u64> {
        self.replace_document((database, collection), id, document, &WriteOptions::new()).await
    }

    pub(super) async fn replace_document(
        &self,
        (database, collection): (&str, &str),
        id: &str,
        document: impl Into<DocumentBody>,
        options: &WriteOptions,
    ) -> Result<u64> {
        let request = place(Request::write(Method::PUT, DOC), database, collection).param("id", id).writing(options);
        self.write(request.bytes(document.into().into_bytes())).await
    }

    /// Like [`Collection::patch`](crate::Collection::patch), with a condition or a timeout.
    ///
    /// # Errors
    /// Code `not_found` if the document does not exist; `conflict` if the condition in `options` fails.
    pub async fn patch_with(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        patch: impl Into<DocumentBody>,
        options: &WriteOptions,
    ) -> Result<u64> {
        let request = place(Request::write(Method::PATCH, DOC), database, collection).param("id", id).writing(options);
        self.write(request.bytes(patch.into().into_bytes())).await
    }

    /// Like [`Collection::delete`](crate::Collection::delete), with a condition or a timeout.
    ///
    /// # Errors
    /// Code `conflict` if the condition in `options` fails.
    pub async fn delete_document_with(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        options: &WriteOptions,
    ) -> Result<()> {
        let request = place(Request::write(Method::DELETE, DOC), database, collection).param("id", id);
        self.call(request.writing(options)).await.map(drop)
    }

    pub(crate) async fn count_collated(
        &self,
        (database, collection): (&str, &str),
        filter: Option<&str>,
        collation: Option<&str>,
        options: &ReadOptions,
    ) -> Result<u64> {
        let request = place(Request::read("/api/count"), database, collection).maybe("filter", filter);
        let request = request.maybe("collation", collation).reading(options);
        if let Some(filter) = filter.filter(|_| !request.fits_in_url()) {
            let pipeline = count_pipeline(filter)?;
            let counts: Vec<CountAnswer> =
                self.run_pipeline((database, collection), pipeline, collation, options, Codec::Json).await?;
            return Ok(counts.first().map_or(0, |answer| answer.count));
        }

        let request = if options.timeout.is_some() { request.without_attempt_timeout() } else { request };
        let answer: CountAnswer = self.call_json(request).await?;
        Ok(answer.count)
    }

    /// Sends a request that reads one document. Returns `None` if the document does not exist.
    pub(super) async fn document(&self, request: Request) -> Result<Option<Document>> {
        let name = request.name();
        let Some(answer) = found(self.call(request).await)? else { return Ok(None) };
        let json: JsonText = decode(&name, false, &answer.body)?;
        Ok(Some(Document::from_raw(json, answer.rev)))
    }

    /// Sends a request that writes one document, and returns the revision of the write.
    async fn write(&self, request: Request) -> Result<u64> {
        let name = request.name();
        let answer = self.call(request).await?;
        let status: StatusAnswer = decode(&name, true, &answer.body)?;
        Ok(status.rev.or(answer.signs.index).unwrap_or_default())
    }
}

/// A count as a pipeline, which takes its filter in the request body.
pub(super) fn count_pipeline(filter: &str) -> Result<String> {
    Ok(format!(r#"[{{"$match":{}}},{{"$count":"count"}}]"#, json("the filter", filter)?))
}
