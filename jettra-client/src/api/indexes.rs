//! Indexes of a collection.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;

use super::find::json as checked;
use crate::client::JettraClient;
use crate::error::Result;
use crate::options::IndexOptions;
use crate::request::{Request, place};
use crate::retry::Safety;
use crate::spec::IndexSpec;
use crate::wire::{IndexDetails, IndexReport};

const INDEX: &str = "/api/index";
/// The deadline for creating an index. It exceeds the 30 s for which a node waits for the build.
const CREATE_DEADLINE: Duration = Duration::from_secs(40);

impl JettraClient {
    pub(super) async fn ensure_index(
        &self,
        (database, collection): (&str, &str),
        index: &IndexSpec,
    ) -> Result<IndexReport> {
        self.call_json(creation(database, collection, index)?).await
    }

    /// Reports the effect of a TTL index on the existing documents, without creating it.
    ///
    /// # Errors
    /// As [`IndexSpec::from_paths`]; code `bad_request` for an invalid definition.
    pub async fn preview_index(
        &self,
        database: &str,
        collection: &str,
        paths: &str,
        options: &IndexOptions,
    ) -> Result<IndexReport> {
        let index = IndexSpec::from_paths(paths, options)?;
        self.call_json(creation(database, collection, &index)?.dry_run()).await
    }

    pub(super) async fn list_indexes(&self, (database, collection): (&str, &str)) -> Result<Vec<IndexDetails>> {
        self.call_json(place(Request::read(INDEX), database, collection)).await
    }

    pub(super) async fn drop_index(&self, (database, collection): (&str, &str), name: &str) -> Result<()> {
        let request = place(Request::write(Method::DELETE, INDEX), database, collection);
        self.call(request.param("name", name)).await.map(drop)
    }
}

/// The request that creates an index.
fn creation(database: &str, collection: &str, index: &IndexSpec) -> Result<Request> {
    let mut body = json!({"database": database, "collection": collection, "keys": index.keys});
    for (name, value) in &index.extended {
        body[name] = value.clone();
    }

    let options = &index.options;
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
