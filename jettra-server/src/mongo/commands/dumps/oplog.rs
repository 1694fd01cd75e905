//! `applyOps`: replays entries of MongoDB's oplog as ordinary commands.
//!
//! A dump may already contain the effect of an entry, or of a later one. So an insert replaces its document, and a change
//! of a missing document or collection is skipped. The data is consistent after the last entry.

use bson::raw::cstr;
use bson::{RawBson, RawBsonRef, RawDocument, RawDocumentBuf, rawdoc};
use serde_json::json;

use super::diff;
use super::nested::{batch, extended, run};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::mongo::client::Channel;
use crate::mongo::decode::invalid;
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::request::{Reply, Request};
use crate::service::catalog::system_views::NAME as VIEWS;

pub async fn apply_ops(request: &Request<'_>) -> Result<Reply> {
    // The writes of a statement would share one idempotency key, so the later ones would count as retries.
    if matches!(request.client.channel, Channel::Statement(_)) {
        return Err(unsupported("applyOps outside the MongoDB port"));
    }

    let entries = request.documents("applyOps")?;
    for entry in &entries {
        apply(request, entry).await.map_err(|error| {
            let message = format!(
                "{}; mongorestore stops here, with incomplete data and no secondary indexes: correct that, or dump \
                 while writes are stopped and omit --oplogReplay, then restore again with --drop",
                error.message()
            );
            // A denial keeps its code, by which the audit log recognizes it.
            if Cause::of(&error) == Cause::UNAUTHORIZED {
                Error::new(error.code(), message)
            } else {
                fail(Cause::of(&error), message)
            }
        })?;
    }
    Reply::of(&json!({ "applied": entries.len(), "results": vec![true; entries.len()] }))
}

/// An entry of the oplog.
struct Entry<'a> {
    request: &'a Request<'a>,
    db: &'a str,
    collection: &'a str,
    /// The document, the update or the command.
    object: &'a RawDocument,
}

async fn apply(request: &Request<'_>, entry: &RawDocument) -> Result<()> {
    let fields = Fields::of(entry)?;
    let kind = fields.text("op")?.ok_or_else(|| missing("op"))?;
    if kind == "n" {
        return Ok(());
    }

    let namespace = fields.text("ns")?.and_then(|namespace| namespace.split_once('.'));
    let (db, collection) = namespace.ok_or_else(|| Error::invalid_name("ns must be database.collection"))?;
    let object = fields.document("o")?.ok_or_else(|| missing("o"))?;
    let entry = Entry { request, db, collection, object };

    match kind {
        "c" => entry.command().await,
        _ if is_server_state(db, collection) => Ok(()),
        "i" | "u" | "d" if collection == VIEWS => entry.change_view(kind != "d").await,
        "i" => entry.insert().await,
        "u" => entry.update(fields.document("o2")?.ok_or_else(|| missing("o2"))?, fields.is_set("b")?).await,
        "d" => entry.write(rawdoc! { "delete": collection, "deletes": [{ "q": (by_id(object)?), "limit": 1 }] }).await,
        _ => Err(unsupported(format_args!("the oplog entry {}", quote_truncated(kind)))),
    }
}

/// Whether a collection holds MongoDB's users, roles, keys or version, which are not restored.
fn is_server_state(db: &str, collection: &str) -> bool {
    db == "admin" && matches!(collection, "system.users" | "system.roles" | "system.keys" | "system.version")
}

fn by_id(document: &RawDocument) -> Result<RawDocumentBuf> {
    let id = RawBson::from(document.get("_id").map_err(invalid)?.ok_or_else(|| missing("_id"))?);
    Ok(rawdoc! { "_id": { "$eq": id } })
}

impl Entry<'_> {
    async fn write(&self, mut command: RawDocumentBuf) -> Result<()> {
        command.append(cstr!("bypassEmptyTsReplacement"), true);
        command.append(cstr!("bypassDocumentValidation"), self.request.fields.is_set("bypassDocumentValidation")?);
        run(self.request, self.db, command).await.map(drop)
    }

    async fn write_update(&self, filter: RawDocumentBuf, update: RawDocumentBuf, is_upsert: bool) -> Result<()> {
        let statement = rawdoc! { "q": filter, "u": update, "upsert": is_upsert };
        self.write(rawdoc! { "update": self.collection, "updates": [statement] }).await
    }

    async fn insert(&self) -> Result<()> {
        let filter = by_id(self.object)?;
        match self.write(rawdoc! { "insert": self.collection, "documents": [self.object.to_owned()] }).await {
            Err(error) if Cause::of(&error) == Cause::DUPLICATE_KEY => {
                self.write_update(filter, self.object.to_owned(), true).await
            }
            inserted => inserted,
        }
    }

    async fn update(&self, key: &RawDocument, is_upsert: bool) -> Result<()> {
        let filter = by_id(key)?;
        let is_replacement = self.object.get("_id").map_err(invalid)?.is_some();
        let Some(changes) = self.object.get_document("diff").ok().filter(|_| !is_replacement) else {
            // Before MongoDB 5.0, an entry has `$set` and `$unset`.
            return self.write_update(filter, extended(RawDocumentBuf::new(), self.object, &["$v"])?, is_upsert).await;
        };

        let find = rawdoc! { "find": self.collection, "filter": filter.clone(), "singleBatch": true };
        let found = run(self.request, self.db, find).await?;
        let Some(document) = batch(&found)?.1.pop() else { return Ok(()) };
        self.write_update(filter, diff::apply(document, changes)?, false).await
    }

    /// MongoDB logs the creation, change and drop of a view as writes of its definition.
    async fn change_view(&self, remains: bool) -> Result<()> {
        let id = self.object.get_str("_id").ok().and_then(|id| id.split_once('.'));
        let (_, name) = id.ok_or_else(|| Error::bad_request("the _id of a view must be database.view"))?;

        run(self.request, self.db, rawdoc! { "drop": name }).await?;
        if remains {
            run(self.request, self.db, extended(rawdoc! { "create": name }, self.object, &["_id"])?).await?;
        }
        Ok(())
    }

    async fn command(&self) -> Result<()> {
        let fields = Fields::of(self.object)?;
        let (name, target) = fields.first().ok_or_else(|| missing("o"))?;
        if target.as_str().is_some_and(|target| target == VIEWS || is_server_state(self.db, target)) {
            return Ok(());
        }

        let mut command = extended(RawDocumentBuf::new(), self.object, &["temp", "stayTemp", "dropTarget"])?;
        let harmless = match name {
            "create" => Cause::NAMESPACE_EXISTS,
            "drop" | "dropDatabase" | "collMod" | "convertToCapped" => Cause::NAMESPACE_NOT_FOUND,
            "renameCollection" => {
                // The entry has the UUID of the dropped collection.
                let drops_target = fields.get("dropTarget").is_some_and(|value| value != RawBsonRef::Boolean(false));
                command.append(cstr!("dropTarget"), drops_target);
                Cause::NAMESPACE_NOT_FOUND
            }
            _ => return Err(unsupported(format_args!("the command {} in an oplog entry", quote_truncated(name)))),
        };
        match run(self.request, self.db, command).await {
            Err(error) if Cause::of(&error) == harmless => Ok(()),
            result => result.map(drop),
        }
    }
}
