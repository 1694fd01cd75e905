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
    /// As [`get_document`](JettraClient::get_document), with options.
    ///
    /// Prefer [`Collection::get`](crate::Collection::get) with [`Collection::reading`](crate::Collection::reading).
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    #[doc(hidden)]
    pub async fn get_document_with(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        options: &ReadOptions,
    ) -> Result<Option<Document>> {
        let request = place(Request::read(DOC), database, collection).param("id", id).reading(options);
        self.document(request).await
    }

    /// Replaces the entire document with this id, or inserts it if it does not exist. Returns the revision of the write.
    ///
    /// Prefer [`Collection::replace`](crate::Collection::replace).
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
    #[doc(hidden)]
    pub async fn update(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        document: impl Into<DocumentBody>,
    ) -> Result<u64> {
        self.update_with(database, collection, id, document, &WriteOptions::new()).await
    }

    /// As [`update`](JettraClient::update), with options.
    ///
    /// Prefer [`Collection::replace`](crate::Collection::replace).
    ///
    /// # Errors
    /// Code `conflict` if the condition in `options` fails.
    #[doc(hidden)]
    pub async fn update_with(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        document: impl Into<DocumentBody>,
        options: &WriteOptions,
    ) -> Result<u64> {
        let request = place(Request::write(Method::PUT, DOC), database, collection).param("id", id).writing(options);
        self.write(request.bytes(document.into().into_bytes())).await
    }

    /// Applies a JSON merge patch (RFC 7396) to a document, and returns the revision of the write. A field that is `null`
    /// in the patch is removed from the document.
    ///
    /// Prefer [`Collection::patch`](crate::Collection::patch).
    ///
    /// # Errors
    /// Code `not_found` if the document does not exist.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.save_document("shop", "users", r#"{"_id":"ada","born":1815,"city":"Paris"}"#).await?;
    /// client.patch("shop", "users", "ada", r#"{"city":null,"name":"Ada"}"#).await?;
    ///
    /// let ada = client.get_document("shop", "users", "ada").await?.expect("it was just saved");
    /// assert_eq!(ada.as_str(), r#"{"_id":"ada","born":1815,"name":"Ada"}"#);
    /// # Ok(())
    /// # }
    /// ```
    #[doc(hidden)]
    pub async fn patch(
        &self,
        database: &str,
        collection: &str,
        id: &str,
        patch: impl Into<DocumentBody>,
    ) -> Result<u64> {
        self.patch_with(database, collection, id, patch, &WriteOptions::new()).await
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

    /// Like [`count`](JettraClient::count), with options. With a `filter` (JSON), it counts only the matching documents.
    ///
    /// Prefer [`Collection::count`](crate::Collection::count) with [`Collection::reading`](crate::Collection::reading).
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    #[doc(hidden)]
    pub async fn count_with(
        &self,
        database: &str,
        collection: &str,
        filter: Option<&str>,
        options: &ReadOptions,
    ) -> Result<u64> {
        self.count_collated((database, collection), filter, None, options).await
    }

    pub(super) async fn count_collated(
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
