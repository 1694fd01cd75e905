//! Indexes of a collection.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use super::find::json as checked;
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::options::IndexOptions;
use crate::request::{Request, place};
use crate::retry::Safety;
use crate::spec::IndexSpec;
use crate::wire::{IndexDetails, IndexReport, IndexView, StatusAnswer};

const INDEX: &str = "/api/index";
/// The deadline for creating an index. It exceeds the 30 s for which a node waits for the build.
const CREATE_DEADLINE: Duration = Duration::from_secs(40);

impl JettraClient {
    /// Creates an index on `paths`, such as `email` or `city,born:desc`, unless the same index already exists.
    ///
    /// Prefer [`Collection::ensure_index`](crate::Collection::ensure_index).
    ///
    /// The status is `created` when queries can use the index. If the build takes more than 30 s, the status is `building`;
    /// the build then continues in the background, and [`get_indexes`](JettraClient::get_indexes) reports its progress. The
    /// call has a deadline of 40 s instead of the client's.
    ///
    /// # Errors
    /// Code `conflict` if a different index has the same name, or if existing documents violate a unique index. In the
    /// second case, the detail `ids` lists up to 10 of them. [`Error::InvalidInput`] if `paths` is empty.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::IndexOptions;
    ///
    /// let answer = client.create_index("shop", "users", "email", &IndexOptions::new().unique()).await?;
    /// assert_eq!(answer.status, "created");
    /// let indexes = client.get_indexes("shop", "users").await?;
    /// assert!(indexes[0].name == "email" && indexes[0].unique);
    /// client.delete_index("shop", "users", "email").await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(hidden)]
    pub async fn create_index(
        &self,
        database: &str,
        collection: &str,
        paths: &str,
        options: &IndexOptions,
    ) -> Result<StatusAnswer> {
        self.call_json(creation(database, collection, keys(paths)?, options)?).await
    }

    /// As [`create_index`](JettraClient::create_index), and reports the effect of a new TTL index on the existing documents.
    ///
    /// Prefer [`Collection::ensure_index`](crate::Collection::ensure_index).
    ///
    /// # Errors
    /// As `create_index`.
    #[doc(hidden)]
    pub async fn create_index_with_report(
        &self,
        database: &str,
        collection: &str,
        paths: &str,
        options: &IndexOptions,
    ) -> Result<IndexReport> {
        self.call_json(creation(database, collection, keys(paths)?, options)?).await
    }

    pub(super) async fn ensure_index(
        &self,
        (database, collection): (&str, &str),
        index: &IndexSpec,
    ) -> Result<IndexReport> {
        let mut body = json!({"database": database, "collection": collection, "keys": index.keys});
        index.extended.iter().for_each(|(name, value)| body[name] = value.clone());
        self.call_json(with_options(body, &index.options)?).await
    }

    /// Reports the effect of a TTL index on the existing documents, without creating it.
    ///
    /// # Errors
    /// Code `bad_request` from a node that is too old to support it.
    pub async fn preview_index(
        &self,
        database: &str,
        collection: &str,
        paths: &str,
        options: &IndexOptions,
    ) -> Result<IndexReport> {
        self.call_json(creation(database, collection, keys(paths)?, options)?.dry_run()).await
    }

    /// Lists the indexes of a collection, except the built-in one on `_id`.
    ///
    /// Prefer [`Collection::index_details`](crate::Collection::index_details).
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub async fn get_indexes(&self, database: &str, collection: &str) -> Result<Vec<IndexView>> {
        self.call_json(place(Request::read(INDEX), database, collection)).await
    }

    /// As [`get_indexes`](JettraClient::get_indexes), with the types of the keys and their options.
    ///
    /// Prefer [`Collection::index_details`](crate::Collection::index_details).
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub async fn get_index_details(&self, database: &str, collection: &str) -> Result<Vec<IndexDetails>> {
        self.call_json(place(Request::read(INDEX), database, collection)).await
    }

    /// Drops the index with this name. The call also succeeds if the index does not exist.
    ///
    /// Prefer [`Collection::drop_index`](crate::Collection::drop_index).
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub async fn delete_index(&self, database: &str, collection: &str, name: &str) -> Result<()> {
        let request = place(Request::write(Method::DELETE, INDEX), database, collection);
        self.call(request.param("name", name)).await.map(drop)
    }
}

/// The request that creates an index.
fn creation(database: &str, collection: &str, keys: Value, options: &IndexOptions) -> Result<Request> {
    with_options(json!({"database": database, "collection": collection, "keys": keys}), options)
}

fn with_options(mut body: Value, options: &IndexOptions) -> Result<Request> {
    if options.unique {
        body["unique"] = true.into();
    }
    if options.sparse {
        body["sparse"] = true.into();
    }
    if let Some(name) = &options.name {
        body["name"] = name.as_str().into();
    }
    if let Some(after) = options.expire_after {
        body["expireAfterSeconds"] = after.as_secs().into();
    }
    let mut body = body.to_string();
    if let Some(filter) = &options.filter {
        // Splice the filter in as text, because `serde_json::Value` would round long numbers.
        body.truncate(body.len() - 1);
        body = format!("{body},\"filter\":{}}}", checked("the filter", filter)?);
    }
    // The request is idempotent, so it needs no sequence number, which would stall its session's window during the build.
    Ok(Request::post(INDEX, Safety::Idempotent).bytes(body.into()).with_deadline(CREATE_DEADLINE))
}

/// `a,b:desc` as `[["a",1],["b",-1]]`.
fn keys(paths: &str) -> Result<Value> {
    let parts = paths.split(',').map(str::trim).filter(|part| !part.is_empty());
    let pair = |part: &str| match part.rsplit_once(':') {
        Some((path, "desc" | "-1")) => json!([path, -1]),
        Some((path, "asc" | "1")) => json!([path, 1]),
        // Any other colon is part of the field name, as in `xml:lang`.
        _ => json!([part, 1]),
    };
    let keys: Vec<Value> = parts.map(pair).collect();
    if keys.is_empty() {
        return Err(Error::invalid("an index needs at least one path, such as email or city,born:desc"));
    }
    Ok(keys.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_read_with_their_directions() {
        assert_eq!(
            keys("city, address.zip:desc,xml:lang").unwrap(),
            json!([["city", 1], ["address.zip", -1], ["xml:lang", 1]])
        );
        assert!(keys(" , ").is_err());
    }
}
