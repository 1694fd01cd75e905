//! `validateDBMetadata`, which finds the indexes that MongoDB's Stable API excludes.

use serde_json::json;

use crate::document::DatabaseName;
use crate::error::Result;
use crate::mongo::fields::missing;
use crate::mongo::request::{Reply, Request};
use crate::service::{access, catalog};

const MAX_REPORTED_INDEXES: usize = 1_000;

pub async fn validate_metadata(request: &Request<'_>) -> Result<Reply> {
    let parameters = request.fields.nested("apiParameters")?;
    parameters.check_known("apiParameters", |name| matches!(name, "version" | "strict" | "deprecationErrors"))?;
    // Version 1 has deprecated nothing.
    parameters.flag("deprecationErrors")?;
    let version = parameters.text("version")?.ok_or_else(|| missing("apiParameters.version"))?;
    let is_strict = parameters.is_set("strict")? && version == "1";

    let only_db = request.fields.text("db")?;
    let only_collection = request.fields.text("collection")?;
    if let Some(Ok(db)) = only_db.map(DatabaseName::parse) {
        access::check_inspect(&request.context.principal, &db)?;
    }

    let (mut databases, _) = catalog::databases(request.service, &request.context).await?;
    databases.retain(|db| is_strict && only_db.is_none_or(|name| name == db.name));
    let state = request.service.cluster.state()?;

    let mut errors = Vec::new();
    for db in databases {
        let db = DatabaseName::parse(&db.name)?;
        let mut collections = state.list_collections(&db);
        collections.retain(|col| !col.is_reserved() && only_collection.is_none_or(|name| name == col.as_str()));

        for col in collections {
            for (index, _) in state.indexes(&db, &col) {
                let definition = &index.definition;
                if !index.is_maintained() || !(definition.sparse || definition.text().is_some()) {
                    continue;
                }
                if errors.len() == MAX_REPORTED_INDEXES {
                    return Reply::of(&json!({ "apiVersionErrors": errors, "hasMoreErrors": true }));
                }

                errors.push(json!({
                    "ns": format!("{db}.{col}"),
                    "code": 323,
                    "codeName": "APIStrictError",
                    // Programs find the name of the index in MongoDB's words.
                    "errmsg": format!("The index with name {} is not allowed in API version 1.", definition.name),
                }));
            }
        }
    }
    Reply::of(&json!({ "apiVersionErrors": errors }))
}
