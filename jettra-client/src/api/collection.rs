//! The typed handle of a collection.

use std::fmt;
use std::marker::PhantomData;
use std::path::Path;

use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::aggregate::pipeline_request;
use super::command::CommandOutput;
use super::find::{Find, is_everything, json};
use super::rows::RowStream;
use super::transfer::Download;
use crate::client::JettraClient;
use crate::codec::Codec;
use crate::error::{Error, Result};
use crate::import::ImportReport;
use crate::json::JsonText;
use crate::options::{QueryOptions, ReadOptions, WriteOptions};
use crate::request::Request;
use crate::spec::{ExportOptions, ImportOptions, IndexSpec};
use crate::wire::{BulkSaved, CommandAnswer, IndexDetails, IndexReport, Saved};

/// A collection whose documents are read and written as `T`: your own type, `serde_json::Value`, or
/// [`Document`](crate::Document), which preserves the stored bytes.
///
/// Get one from [`Database::collection`](crate::Database::collection). Filters, updates and pipelines are JSON, given
/// as text or built with `serde_json::json!`. The handle is cheap to clone.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use serde::{Deserialize, Serialize};
/// use serde_json::json;
///
/// #[derive(Debug, PartialEq, Serialize, Deserialize)]
/// struct User {
///     _id: String,
///     city: String,
/// }
/// let user = |id: &str, city: &str| User { _id: id.into(), city: city.into() };
///
/// let users = client.database("shop").collection::<User>("users");
/// users.save_many(&[user("ada", "London"), user("grace", "New York"), user("mary", "London")]).await?;
///
/// for user in users.find(json!({"city":"London"})).sort("_id:desc").all().await? {
///     println!("{}", user._id);
/// }
/// let moved = users.update_many(json!({"city":"London"}), json!({"$set":{"city":"Paris"}})).await?;
/// assert_eq!(moved.count, Some(2));
/// assert_eq!(users.find_one(json!({"_id":"ada"})).await?, Some(user("ada", "Paris")));
/// # Ok(())
/// # }
/// ```
pub struct Collection<T> {
    pub(super) client: JettraClient,
    pub(super) database: String,
    pub(super) name: String,
    pub(super) read: ReadOptions,
    pub(super) collation: Option<String>,
    pub(super) codec: Codec,
    documents: PhantomData<fn() -> T>,
}

impl JettraClient {
    /// Shorthand for `client.database(database).collection(collection)`.
    pub fn collection<T>(&self, database: impl Into<String>, collection: impl Into<String>) -> Collection<T> {
        Collection {
            client: self.clone(),
            database: database.into(),
            name: collection.into(),
            read: ReadOptions::new(),
            collation: None,
            codec: Codec::Json,
            documents: PhantomData,
        }
    }
}

impl<T> Collection<T> {
    /// Sets the options for reads through this handle.
    #[must_use]
    pub fn reading(mut self, options: ReadOptions) -> Self {
        self.read = options;
        self
    }

    /// Sets the collation for the queries, counts, pipelines and filtered writes of this handle, in place of the
    /// collection's default. `json!({"locale":"en","strength":2})` ignores case. It does not apply to methods that take an
    /// id, or to indexes, exports and watches.
    #[must_use]
    pub fn collation(mut self, collation: impl ToString) -> Self {
        self.collation = Some(collation.to_string());
        self
    }

    /// Returns the same collection through another client, such as that of a transaction.
    #[must_use]
    pub fn with_client(&self, client: &JettraClient) -> Self {
        Collection {
            read: self.read.clone(),
            collation: self.collation.clone(),
            codec: self.codec,
            ..client.collection(&self.database, &self.name)
        }
    }

    /// The name of the collection.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The name of the collection's database.
    pub fn database_name(&self) -> &str {
        &self.database
    }

    fn place(&self) -> (&str, &str) {
        (&self.database, &self.name)
    }

    /// Builds a query for the documents that match `filter`; `json!({})` matches all. Chain `sort`, `limit` or `fields`
    /// on the returned [`Find`], then run it with `all` or `into_stream`.
    pub fn find(&self, filter: impl ToString) -> Find<T> {
        let options = QueryOptions { collation: self.collation.clone(), ..QueryOptions::new() };
        Find::new(&self.client, self.place(), options.filter(filter.to_string()).read(self.read.clone()), self.codec)
    }

    /// Counts the documents that match `filter`.
    ///
    /// # Errors
    /// Code `bad_request` if the filter is invalid.
    pub async fn count(&self, filter: impl ToString) -> Result<u64> {
        let filter = filter.to_string();
        let filter = Some(filter.as_str()).filter(|filter| !is_everything(filter));
        self.client.count_collated(self.place(), filter, self.collation.as_deref(), &self.read).await
    }

    /// Returns the distinct values at `path` in the documents that match `filter`.
    ///
    /// # Errors
    /// Code `bad_request` if the path or the filter is invalid.
    pub async fn distinct<V: DeserializeOwned>(&self, path: &str, filter: impl ToString) -> Result<Vec<V>> {
        let path = serde_json::Value::from(path).to_string();
        self.search("distinct", &[path, filter.to_string()], &[], &self.read).await?.decode(self.codec)
    }

    /// Runs an aggregation pipeline, such as `json!([{"$match":{"city":"Paris"}}])`, and returns all results.
    ///
    /// # Errors
    /// Code `bad_request` if a stage is invalid or unsupported, or `too_large` if a stage exceeds its memory limit; the
    /// message names the stage. [`Error::Decode`] if a result does not match `R`.
    pub async fn aggregate<R: DeserializeOwned>(&self, pipeline: impl ToString) -> Result<Vec<R>> {
        self.client
            .run_pipeline(self.place(), pipeline.to_string(), self.collation.as_deref(), &self.read, self.codec)
            .await
    }

    /// Like [`aggregate`](Collection::aggregate), but streams the results.
    ///
    /// # Errors
    /// As [`aggregate`](Collection::aggregate).
    pub async fn stream_aggregate(&self, pipeline: impl ToString) -> Result<RowStream> {
        let request = pipeline_request(self.place(), pipeline.to_string(), self.collation.as_deref(), &self.read);
        self.client.stream_rows(request, self.codec).await
    }

    /// Atomically applies `update`, such as `json!({"$set":{"city":"Paris"}})`, to the documents that match `filter`,
    /// up to 10,000. The result has the number matched in `count` and the number changed in `modified`.
    ///
    /// # Errors
    /// Code `bad_request` if the filter or the update is invalid, or too many documents match; `conflict` or
    /// `validation_failed` if a result violates a unique index or a rule.
    pub async fn update_many(&self, filter: impl ToString, update: impl ToString) -> Result<CommandAnswer> {
        self.write("updateMany", &[filter.to_string(), update.to_string()], &[]).await?.parse()
    }

    /// Applies `update` to the first document, in `_id` order, that matches `filter`.
    ///
    /// # Errors
    /// See [`update_many`](Collection::update_many).
    pub async fn update_one(&self, filter: impl ToString, update: impl ToString) -> Result<CommandAnswer> {
        self.write("updateOne", &[filter.to_string(), update.to_string()], &[]).await?.parse()
    }

    /// Atomically deletes the documents that match `filter`, up to 10,000. Their previous versions remain available.
    ///
    /// # Errors
    /// Code `bad_request` if the filter is invalid or too many documents match.
    pub async fn delete_many(&self, filter: impl ToString) -> Result<CommandAnswer> {
        self.write("deleteMany", &[filter.to_string()], &[]).await?.parse()
    }

    /// Deletes the document with this id, if it exists.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn delete(&self, id: &str) -> Result<()> {
        self.client.delete_document(&self.database, &self.name, id).await
    }

    /// Lists the secondary indexes with the types of their keys and their options.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn index_details(&self) -> Result<Vec<IndexDetails>> {
        self.client.list_indexes(self.place()).await
    }

    /// Drops the index with this name, if it exists.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn drop_index(&self, name: &str) -> Result<()> {
        self.client.drop_index(self.place(), name).await
    }

    /// Applies a JSON merge patch (RFC 7396) to a document and returns the new revision. A field that is `null` in the
    /// patch is removed from the document.
    ///
    /// # Errors
    /// Code `not_found` if the document does not exist.
    pub async fn patch(&self, id: &str, patch: impl ToString) -> Result<u64> {
        self.client.patch_with(&self.database, &self.name, id, patch.to_string(), &WriteOptions::new()).await
    }

    /// Creates the index unless it exists. The status is `created` when queries can use the index, or `building` if the
    /// build takes more than 30 s and continues in the background.
    ///
    /// # Errors
    /// Code `conflict` if documents violate a unique index, or if a different index has the same name.
    pub async fn ensure_index(&self, index: &IndexSpec) -> Result<IndexReport> {
        self.client.ensure_index(self.place(), index).await
    }

    /// Drops the collection with its documents and indexes, if it exists.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an owner or an administrator.
    pub async fn drop(&self) -> Result<()> {
        let request = Request::write(Method::DELETE, "/api/cols");
        self.client.call(request.param("database", &self.database).param("collection", &self.name)).await.map(drop)
    }

    /// Imports a file. The import is not atomic, and the client does not retry it.
    ///
    /// # Errors
    /// Code `validation_failed` at the first invalid document, unless errors are skipped. The details have its `line` and
    /// the `count` of earlier documents, which remain imported. Code `bad_request` if the layout is ambiguous.
    pub async fn import(&self, path: impl AsRef<Path>, options: &ImportOptions) -> Result<ImportReport> {
        self.import_with_progress(path, options, |_| {}).await
    }

    /// Imports a file, and calls `progress` with the number of bytes sent so far.
    ///
    /// # Errors
    /// See [`import`](Collection::import).
    pub async fn import_with_progress(
        &self,
        path: impl AsRef<Path>,
        options: &ImportOptions,
        progress: impl Fn(u64) + Clone + Send + Sync + 'static,
    ) -> Result<ImportReport> {
        self.client.import_with(self.place(), path.as_ref(), options, progress).await
    }

    /// Exports the documents of one revision as a file.
    ///
    /// # Errors
    /// Code `bad_request` for an invalid filter, order or field list.
    pub async fn export(&self, options: &ExportOptions) -> Result<Download> {
        self.client.export_with(self.place(), options, &self.read).await
    }

    /// Calls a mongosh method that writes. Each `?` in `arguments` stands for one of `params`.
    pub(super) async fn write_with(
        &self,
        method: &'static str,
        arguments: &str,
        params: &[&JsonText],
    ) -> Result<CommandOutput> {
        self.client.method_with(self.place(), (method, arguments), params, &ReadOptions::new()).await
    }

    pub(super) async fn write(
        &self,
        method: &'static str,
        arguments: &[String],
        options: &[&str],
    ) -> Result<CommandOutput> {
        self.search(method, arguments, options, &ReadOptions::new()).await
    }

    /// Calls a mongosh method that takes a filter. Its last argument has the JSON members `options`, and the collation.
    async fn search(
        &self,
        method: &'static str,
        arguments: &[String],
        options: &[&str],
        read: &ReadOptions,
    ) -> Result<CommandOutput> {
        let mut members: Vec<String> = options.iter().map(ToString::to_string).collect();
        if let Some(collation) = &self.collation {
            members.push(format!(r#""collation":{}"#, json("the collation", collation)?));
        }

        let options = format!("{{{}}}", members.join(","));
        let mut arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        if !members.is_empty() {
            arguments.push(&options);
        }
        self.client.method(self.place(), method, &arguments, read).await
    }
}

impl<T: DeserializeOwned> Collection<T> {
    /// Returns the document with this id, if it exists.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document does not match `T`.
    pub async fn get(&self, id: &str) -> Result<Option<T>> {
        let found = self.client.read_document(self.place(), id, &self.read).await?;
        found.map(|document| document.decode(self.codec)).transpose()
    }

    /// Returns the document with this id and its revision, for use in a conditional write.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document does not match `T`; [`Error::Decode`] if the response has no `ETag`.
    pub async fn get_with_rev(&self, id: &str) -> Result<Option<(T, u64)>> {
        let found = self.client.read_document(self.place(), id, &self.read).await?;
        let Some(document) = found else { return Ok(None) };
        let rev = document.rev().ok_or_else(|| Error::Decode {
            call: "GET /api/doc".to_owned(),
            message: "the ETag header is missing".to_owned(),
            written: false,
        })?;
        Ok(Some((document.decode(self.codec)?, rev)))
    }

    /// Returns the first document, in `_id` order, that matches `filter`.
    ///
    /// # Errors
    /// See [`Found::next`](crate::Found::next).
    pub async fn find_one(&self, filter: impl ToString) -> Result<Option<T>> {
        Ok(self.find(filter).limit(1).all().await?.pop())
    }
}

impl<T: Serialize> Collection<T> {
    /// Inserts the document, or replaces the one with the same `_id`. A document without an `_id` gets a generated one.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document cannot be serialized as JSON.
    pub async fn save(&self, document: &T) -> Result<Saved> {
        self.client.save_document(&self.database, &self.name, self.body(document)?).await
    }

    /// Stores the document under `id` if the condition in `options` holds, and returns the new revision.
    ///
    /// # Errors
    /// Code `conflict` if the condition fails.
    pub async fn replace(&self, id: &str, document: &T, options: &WriteOptions) -> Result<u64> {
        self.client.replace_document(self.place(), id, self.body(document)?, options).await
    }

    /// Atomically saves up to 10,000 documents or 16 MiB.
    ///
    /// # Errors
    /// See [`JettraClient::save_documents`].
    pub async fn save_many(&self, documents: &[T]) -> Result<BulkSaved> {
        self.client.save_documents(&self.database, &self.name, &self.encode_all(documents)?).await
    }

    /// Atomically inserts up to 10,000 new documents or 16 MiB. The result lists their `ids`.
    ///
    /// # Errors
    /// An error that satisfies [`Error::is_duplicate_key`] if an `_id` or a unique key exists.
    pub async fn insert_many(&self, documents: &[T]) -> Result<CommandAnswer> {
        let documents = Codec::Json.encode(&self.encode_all(documents)?)?;
        self.write_with("insertMany", "?", &[&documents]).await?.parse()
    }

    pub(super) fn encode(&self, document: &T) -> Result<JsonText> {
        self.client.check_lossless(document, self.codec)?;
        self.codec.encode(document)
    }

    pub(super) fn body(&self, document: &T) -> Result<String> {
        Ok(self.encode(document)?.into_inner().into())
    }

    fn encode_all(&self, documents: &[T]) -> Result<Vec<JsonText>> {
        documents.iter().map(|document| self.encode(document)).collect()
    }
}

impl<T> Clone for Collection<T> {
    fn clone(&self) -> Self {
        self.with_client(&self.client)
    }
}

impl<T> fmt::Debug for Collection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Collection").field("database", &self.database).field("name", &self.name).finish_non_exhaustive()
    }
}
