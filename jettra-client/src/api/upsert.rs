//! Writes that may create a document, and report its id.

use reqwest::Method;
use serde::{Deserialize, Serialize};

use super::collection::Collection;
use crate::error::Result;
use crate::options::WriteOptions;
use crate::request::{Request, place};
use crate::wire::Saved;

/// The effect of [`Collection::upsert_one`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Upserted {
    /// The id of the new document, or `None` if a document matched.
    #[serde(default, rename = "upserted")]
    pub inserted_id: Option<String>,
    /// 1 if a document matched and the update changed it, and otherwise 0.
    #[serde(default)]
    pub modified: u64,
}

impl<T> Collection<T> {
    /// Applies `update` to the first document that matches `filter`. If there is none, it inserts the result of applying
    /// `update` to the filter's equalities. To replace or insert a whole document, use [`save`](Collection::save).
    ///
    /// # Errors
    /// See [`update_many`](Collection::update_many).
    pub async fn upsert_one(&self, filter: impl ToString, update: impl ToString) -> Result<Upserted> {
        let arguments = [filter.to_string(), update.to_string()];
        self.write("updateOne", &arguments, &[r#""upsert":true"#]).await?.parse()
    }
}

impl<T: Serialize> Collection<T> {
    /// Inserts a new document, and returns its id. A document without an `_id` gets a generated one.
    ///
    /// # Errors
    /// An error that satisfies [`is_duplicate_key`](crate::Error::is_duplicate_key) if the `_id` or a unique key exists.
    pub async fn insert_one(&self, document: &T) -> Result<Saved> {
        let request = place(Request::write(Method::POST, "/api/doc"), self.database_name(), self.name());
        let request = request.writing(&WriteOptions::new().if_none_match()).operation("insertOne");
        self.client.call_json(request.bytes(self.body(document)?.into())).await
    }
}
