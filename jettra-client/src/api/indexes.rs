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
/// A node waits up to 30 s until the index is ready.
const PATIENCE: Duration = Duration::from_secs(40);

impl JettraClient {
    /// Makes an index on these paths, such as `email` or `city,born:desc`. The same one again changes nothing.
    ///
    /// Prefer [`Collection::ensure_index`](crate::Collection::ensure_index).
    ///
    /// The answer `created` comes when queries can use it, `building` after 30 s if they cannot yet: then that goes on
    /// in the background, and [`get_indexes`](JettraClient::get_indexes) tells how far it is. The call may take 40 s in
    /// all.
    ///
    /// # Errors
    /// Code `conflict` if documents violate a unique index: the details have up to 10 of their `ids`; or if there is
    /// another index of that name.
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
        self.call_json(creation(database, collection, keys(paths)?, options)?.param("dry_run", "true")).await
    }

    /// The indexes of a collection, beside that by `_id`, which every one has.
    ///
    /// Prefer [`Collection::index_details`](crate::Collection::index_details).
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_indexes(&self, database: &str, collection: &str) -> Result<Vec<IndexView>> {
        self.call_json(place(Request::read(INDEX), database, collection)).await
    }

    /// As [`get_indexes`](JettraClient::get_indexes), with the types of the keys and their options.
    ///
    /// Prefer [`Collection::index_details`](crate::Collection::index_details).
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_index_details(&self, database: &str, collection: &str) -> Result<Vec<IndexDetails>> {
        self.call_json(place(Request::read(INDEX), database, collection)).await
    }

    /// Deletes an index, given by its name. It may be absent.
    ///
    /// Prefer [`Collection::drop_index`](crate::Collection::drop_index).
    ///
    /// # Errors
    /// See [`Error`].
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
        // Not through a value: its numbers stay as they are.
        body.truncate(body.len() - 1);
        body = format!("{body},\"filter\":{}}}", checked("the filter", filter)?);
    }
    // Not numbered: while it waits for the index, other writes go on. Asked for again, it changes nothing.
    Ok(Request::post(INDEX, Safety::Idempotent).bytes(body.into()).patient(PATIENCE))
}

/// `a,b:desc` as `[["a",1],["b",-1]]`.
fn keys(paths: &str) -> Result<Value> {
    let parts = paths.split(',').map(str::trim).filter(|part| !part.is_empty());
    let pair = |part: &str| match part.rsplit_once(':') {
        Some((path, "desc" | "-1")) => json!([path, -1]),
        Some((path, "asc" | "1")) => json!([path, 1]),
        // A name may have a colon in it.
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
