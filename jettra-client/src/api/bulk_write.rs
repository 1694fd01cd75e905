//! Inserts, updates and deletes on one collection in one request, each of which is atomic by itself.

use std::marker::PhantomData;

use serde::{Deserialize, Serialize};

use super::collection::Collection;
use super::find_and_modify::member;
use crate::codec::Codec;
use crate::error::{Error, Result};
use crate::json::JsonText;
use crate::lossless::find_loss;
use crate::wire::BulkWriteResult;

/// One operation of [`Collection::bulk_write`]. Invalid JSON is reported by that call, before anything is sent.
#[derive(Debug, Clone)]
#[must_use = "an operation does nothing until it is passed to `bulk_write`"]
pub struct BulkOperation<T> {
    method: &'static str,
    /// The arguments that may contain operators, by name.
    arguments: Vec<(&'static str, String)>,
    /// A document and the name of its argument. It is sent as a parameter.
    document: Option<(&'static str, Result<JsonText>)>,
    /// The codec of `document`.
    codec: Codec,
    /// A lossy value in `document`. Only the client that sends the operation knows whether that is an error.
    loss: Option<String>,
    documents: PhantomData<fn() -> T>,
}

impl<T: Serialize> BulkOperation<T> {
    /// Inserts a document. It fails if the `_id` exists.
    pub fn insert_one(document: &T) -> Self {
        Self::new("insertOne").with_document("document", document, Codec::Json)
    }

    /// Replaces the first document that matches `filter`.
    pub fn replace_one(filter: impl ToString, replacement: &T) -> Self {
        Self::new("replaceOne").with("filter", filter).with_document("replacement", replacement, Codec::Json)
    }

    /// [`insert_one`](Self::insert_one) for a [`BsonCollection`](crate::BsonCollection).
    #[cfg(feature = "bson")]
    pub fn insert_one_bson(document: &T) -> Self {
        Self::new("insertOne").with_document("document", document, Codec::Bson)
    }

    /// [`replace_one`](Self::replace_one) for a [`BsonCollection`](crate::BsonCollection).
    #[cfg(feature = "bson")]
    pub fn replace_one_bson(filter: bson::Document, replacement: &T) -> Self {
        let filter = crate::extended::json(filter);
        Self::new("replaceOne").with("filter", filter).with_document("replacement", replacement, Codec::Bson)
    }

    fn with_document(self, name: &'static str, document: &T, codec: Codec) -> Self {
        let json = codec.encode(document);

        // Every lossy value becomes `null`, so most documents need no second pass.
        let has_null = json.as_ref().is_ok_and(|json| json.get().contains("null"));
        let loss = if has_null { find_loss(document, codec) } else { None };
        Self { document: Some((name, json)), codec, loss, ..self }
    }
}

impl<T> BulkOperation<T> {
    /// Applies `update` to the first document that matches `filter`.
    pub fn update_one(filter: impl ToString, update: impl ToString) -> Self {
        Self::new("updateOne").with("filter", filter).with("update", update)
    }

    /// Applies `update` to all documents that match `filter`.
    pub fn update_many(filter: impl ToString, update: impl ToString) -> Self {
        Self::new("updateMany").with("filter", filter).with("update", update)
    }

    /// Deletes the first document that matches `filter`.
    pub fn delete_one(filter: impl ToString) -> Self {
        Self::new("deleteOne").with("filter", filter)
    }

    /// Deletes all documents that match `filter`.
    pub fn delete_many(filter: impl ToString) -> Self {
        Self::new("deleteMany").with("filter", filter)
    }

    /// Makes an update or a replacement insert a document if none matches.
    pub fn upsert(self) -> Self {
        self.with("upsert", true)
    }

    /// Sets the JSON array of filters for the `$[name]` paths of an update.
    pub fn array_filters(self, filters: impl ToString) -> Self {
        self.with("arrayFilters", filters)
    }

    fn new(method: &'static str) -> Self {
        Self { method, arguments: Vec::new(), document: None, codec: Codec::Json, loss: None, documents: PhantomData }
    }

    fn with(mut self, name: &'static str, value: impl ToString) -> Self {
        self.arguments.retain(|(other, _)| *other != name);
        self.arguments.push((name, value.to_string()));
        self
    }

    /// The operation as mongosh text. Its document is added to `params`.
    fn into_text(self, collection: &Collection<T>, params: &mut Vec<JsonText>) -> Result<String> {
        let mut members = self.arguments.iter().map(|(name, value)| member(name, value)).collect::<Result<Vec<_>>>()?;
        if let Some(collation) = collection.collation.as_deref().filter(|_| self.method != "insertOne") {
            members.push(member("collation", collation)?);
        }
        if let Some((name, document)) = self.document {
            if self.codec != collection.codec {
                return Err(Error::invalid(
                    "use insert_one_bson and replace_one_bson with a BsonCollection, and only with one",
                ));
            }
            collection.client.check_loss(|| self.loss)?;
            params.push(document?);
            members.push(format!("{name}:?"));
        }
        Ok(format!("{{{}:{{{}}}}}", self.method, members.join(",")))
    }
}

#[derive(Deserialize)]
struct Response {
    result: BulkWriteResult,
}

impl<T> Collection<T> {
    /// Applies the operations in order, and stops at the first that fails. The operations before it remain applied; for
    /// an atomic write, use [`write_batch`](crate::JettraClient::write_batch).
    ///
    /// ```no_run
    /// # async fn restock(stock: jettra_client::Collection<serde_json::Value>) -> jettra_client::Result<()> {
    /// use jettra_client::BulkOperation;
    /// use serde_json::json;
    ///
    /// let operations = [
    ///     BulkOperation::update_one(json!({"_id": "pen"}), json!({"$inc": {"left": 10}})).upsert(),
    ///     BulkOperation::delete_many(json!({"left": 0})),
    /// ];
    /// println!("{} deleted", stock.bulk_write(operations).await?.deleted_count);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The error of the first failed operation. Its detail `errors` lists the `operation`, `code` and `message` of each
    /// failure, and [`Error::partial_result`] returns the effect of the other operations.
    pub fn bulk_write(
        &self,
        operations: impl IntoIterator<Item = BulkOperation<T>>,
    ) -> impl Future<Output = Result<BulkWriteResult>> + Send {
        // Not an `async fn`, for the same reason as `write_batch`.
        self.send_bulk(operations.into_iter().collect(), true)
    }

    /// Applies the operations like [`bulk_write`](Collection::bulk_write), but continues after one that fails.
    ///
    /// # Errors
    /// See [`bulk_write`](Collection::bulk_write).
    pub fn bulk_write_unordered(
        &self,
        operations: impl IntoIterator<Item = BulkOperation<T>>,
    ) -> impl Future<Output = Result<BulkWriteResult>> + Send {
        self.send_bulk(operations.into_iter().collect(), false)
    }

    async fn send_bulk(&self, operations: Vec<BulkOperation<T>>, is_ordered: bool) -> Result<BulkWriteResult> {
        if operations.is_empty() {
            return Ok(BulkWriteResult::default());
        }
        let mut params = Vec::new();
        let texts = operations.into_iter().enumerate().map(|(n, operation)| {
            operation.into_text(self, &mut params).map_err(|error| Error::invalid(format!("operation {n}: {error}")))
        });
        let arguments = format!("[{}],{{ordered:{is_ordered}}}", texts.collect::<Result<Vec<_>>>()?.join(","));
        let params: Vec<&JsonText> = params.iter().collect();
        Ok(self.write_with("bulkWrite", &arguments, &params).await?.parse::<Response>()?.result)
    }
}
