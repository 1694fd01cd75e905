//! A collection whose documents, ids and filters have BSON types.

use std::fmt;
use std::ops::Deref;

use bson::{Bson, Document};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::collection::Collection;
use super::database::Database;
use super::find::Find;
use super::find_and_modify::FindAndModifyOptions;
use super::steps::Steps;
use super::upsert::Upserted;
use super::watch::BsonWatch;
use crate::client::JettraClient;
use crate::codec::Codec;
use crate::error::{Error, Result};
use crate::extended::{self, json};
use crate::options::{ReadOptions, WatchOptions, WriteOptions};
use crate::wire::{CommandAnswer, Position, ValueModel};

/// A collection of a `bson` database, from [`Database::bson_collection`].
///
/// It maps `T` to BSON as MongoDB's Rust driver does, and takes ids and filters as BSON values. It dereferences to a
/// [`Collection`] with the same mapping, which provides `save`, `save_many`, indexes and
/// [batches](crate::BatchOperation). Where a method takes or returns text, [`extended`] converts it.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::bson::{DateTime, Decimal128, doc, oid::ObjectId};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, PartialEq, Serialize, Deserialize)]
/// struct Order {
///     _id: ObjectId,
///     placed: DateTime,
///     total: Decimal128,
/// }
///
/// let orders = client.database("app").bson_collection::<Order>("orders").await?;
/// let mut changes = orders.watch().await?;
/// let order = Order { _id: ObjectId::new(), placed: DateTime::now(), total: "12.50".parse()? };
/// orders.save(&order).await?;
///
/// assert_eq!(orders.get(order._id).await?.as_ref(), Some(&order));
/// assert_eq!(orders.count(doc! {"total": order.total}).await?, 1);
/// assert_eq!(changes.next().await?.document, Some(order));
/// # Ok(())
/// # }
/// ```
pub struct BsonCollection<T>(Collection<T>);

impl Database {
    /// Returns a handle to a collection whose documents have BSON types. If the database does not exist, it is created
    /// with the `bson` value model, because the first write would create a `json` one.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the database has another value model. Code `forbidden` if the user may not access the
    /// database, or may not create it.
    pub async fn bson_collection<T>(&self, name: impl Into<String>) -> Result<BsonCollection<T>> {
        let mut collection = self.collection(name);
        collection.codec = Codec::Bson;
        let database = collection.client.outside().database(self.name());
        match database.model().await? {
            Some(ValueModel::Bson) => {}
            None => database.create_with_model(ValueModel::Bson).await?,
            Some(model) => {
                return Err(Error::invalid(format!(
                    "database {} has the value model {}, which has no BSON types; use `collection`, or a bson database",
                    self.name(),
                    model.as_str()
                )));
            }
        }
        Ok(BsonCollection(collection))
    }
}

impl<T> BsonCollection<T> {
    /// Returns the same collection through another client, such as that of a transaction.
    #[must_use]
    pub fn with_client(&self, client: &JettraClient) -> Self {
        Self(self.0.with_client(client))
    }

    /// Sets the options for reads through this handle.
    #[must_use]
    pub fn reading(self, options: ReadOptions) -> Self {
        Self(self.0.reading(options))
    }

    /// Sets the collation of this handle, as [`Collection::collation`] does.
    #[must_use]
    pub fn collation(self, collation: Document) -> Self {
        Self(self.0.collation(json(collation)))
    }

    /// Builds a query for the documents that match `filter`.
    pub fn find(&self, filter: Document) -> Find<T> {
        self.0.find(json(filter))
    }

    /// Counts the documents that match `filter`.
    ///
    /// # Errors
    /// See [`Collection::count`].
    pub async fn count(&self, filter: Document) -> Result<u64> {
        self.0.count(json(filter)).await
    }

    /// Returns the distinct values at `path` in the documents that match `filter`.
    ///
    /// # Errors
    /// See [`Collection::distinct`].
    pub async fn distinct<V: DeserializeOwned>(&self, path: &str, filter: Document) -> Result<Vec<V>> {
        self.0.distinct(path, json(filter)).await
    }

    /// Runs an aggregation pipeline.
    ///
    /// # Errors
    /// See [`Collection::aggregate`].
    pub fn aggregate<R: DeserializeOwned>(
        &self,
        pipeline: impl IntoIterator<Item = Document>,
    ) -> impl Future<Output = Result<Vec<R>>> + Send {
        // Not an `async fn`, for the same reason as `write_batch`.
        self.0.aggregate(json(Vec::from_iter(pipeline)))
    }

    /// Applies update operators or a pipeline to the documents that match `filter`.
    ///
    /// # Errors
    /// See [`Collection::update_many`].
    pub async fn update_many(&self, filter: Document, update: impl Into<Bson>) -> Result<CommandAnswer> {
        self.0.update_many(json(filter), json(update)).await
    }

    /// Applies update operators or a pipeline to the first document that matches `filter`.
    ///
    /// # Errors
    /// See [`Collection::update_one`].
    pub async fn update_one(&self, filter: Document, update: impl Into<Bson>) -> Result<CommandAnswer> {
        self.0.update_one(json(filter), json(update)).await
    }

    /// Updates the first document that matches `filter`, or inserts one.
    ///
    /// # Errors
    /// See [`Collection::upsert_one`].
    pub async fn upsert_one(&self, filter: Document, update: impl Into<Bson>) -> Result<Upserted> {
        self.0.upsert_one(json(filter), json(update)).await
    }

    /// Deletes the documents that match `filter`.
    ///
    /// # Errors
    /// See [`Collection::delete_many`].
    pub async fn delete_many(&self, filter: Document) -> Result<CommandAnswer> {
        self.0.delete_many(json(filter)).await
    }

    /// See [`Collection::update_many_in_steps`].
    pub fn update_many_in_steps(&self, filter: Document, update: impl Into<Bson>) -> Steps {
        self.0.update_many_in_steps(json(filter), json(update))
    }

    /// See [`Collection::delete_many_in_steps`].
    pub fn delete_many_in_steps(&self, filter: Document) -> Steps {
        self.0.delete_many_in_steps(json(filter))
    }

    /// Deletes the document with this `_id`, if it exists.
    ///
    /// # Errors
    /// See [`Collection::delete`].
    pub async fn delete(&self, id: impl Into<Bson>) -> Result<()> {
        self.0.delete(&extended::id(id)).await
    }

    /// Applies a merge patch to a document and returns the new revision.
    ///
    /// # Errors
    /// See [`Collection::patch`].
    pub async fn patch(&self, id: impl Into<Bson>, patch: Document) -> Result<u64> {
        self.0.patch(&extended::id(id), json(patch)).await
    }

    /// Stores the document under `id` if the condition in `options` holds, and returns the new revision.
    ///
    /// # Errors
    /// See [`Collection::replace`].
    pub async fn replace(&self, id: impl Into<Bson>, document: &T, options: &WriteOptions) -> Result<u64>
    where
        T: Serialize,
    {
        self.0.replace(&extended::id(id), document, options).await
    }
}

impl<T: DeserializeOwned> BsonCollection<T> {
    /// Returns the document with this `_id`, if it exists.
    ///
    /// # Errors
    /// See [`Collection::get`].
    pub async fn get(&self, id: impl Into<Bson>) -> Result<Option<T>> {
        self.0.get(&extended::id(id)).await
    }

    /// Returns the document with this `_id` and its revision.
    ///
    /// # Errors
    /// See [`Collection::get_with_rev`].
    pub async fn get_with_rev(&self, id: impl Into<Bson>) -> Result<Option<(T, u64)>> {
        self.0.get_with_rev(&extended::id(id)).await
    }

    /// Returns the first document that matches `filter`.
    ///
    /// # Errors
    /// See [`Collection::find_one`].
    pub async fn find_one(&self, filter: Document) -> Result<Option<T>> {
        self.0.find_one(json(filter)).await
    }

    /// Atomically updates the first document that matches `filter`, and returns it.
    ///
    /// # Errors
    /// See [`Collection::find_one_and_update`].
    pub async fn find_one_and_update(
        &self,
        filter: Document,
        update: impl Into<Bson>,
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>> {
        self.0.find_one_and_update(json(filter), json(update), options).await
    }

    /// Atomically replaces the first document that matches `filter`, and returns it.
    ///
    /// # Errors
    /// See [`Collection::find_one_and_replace`].
    pub async fn find_one_and_replace(
        &self,
        filter: Document,
        replacement: &T,
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>>
    where
        T: Serialize,
    {
        self.0.find_one_and_replace(json(filter), replacement, options).await
    }

    /// Atomically deletes the first document that matches `filter`, and returns it.
    ///
    /// # Errors
    /// See [`Collection::find_one_and_delete`].
    pub async fn find_one_and_delete(&self, filter: Document, options: &FindAndModifyOptions) -> Result<Option<T>> {
        self.0.find_one_and_delete(json(filter), options).await
    }

    /// Watches the changes that are committed after this call returns.
    ///
    /// # Errors
    /// See [`Collection::changes`].
    pub async fn watch(&self) -> Result<BsonWatch<T>> {
        self.watch_with(WatchOptions::new()).await
    }

    /// Watches the changes after `position`.
    ///
    /// # Errors
    /// See [`Collection::changes`].
    pub async fn watch_after(&self, position: Position) -> Result<BsonWatch<T>> {
        self.watch_with(WatchOptions::new().after(position)).await
    }

    /// Watches the changes after a position, or from now on, without the saved documents that do not match `filter`.
    ///
    /// # Errors
    /// See [`JettraClient::watch_with`].
    pub async fn watch_matching(&self, filter: Document, after: Option<Position>) -> Result<BsonWatch<T>> {
        self.watch_with(WatchOptions { after, ..WatchOptions::new() }.filter(json(filter).to_string())).await
    }

    async fn watch_with(&self, options: WatchOptions) -> Result<BsonWatch<T>> {
        let options = options.collection(self.name());
        self.client.watch_with(self.database_name(), &options).await.map(BsonWatch::from)
    }
}

impl<T> Deref for BsonCollection<T> {
    type Target = Collection<T>;

    fn deref(&self) -> &Collection<T> {
        &self.0
    }
}

impl<T> Clone for BsonCollection<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> fmt::Debug for BsonCollection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BsonCollection").field(&self.0).finish()
    }
}
