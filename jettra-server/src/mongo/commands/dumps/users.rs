//! The users and roles in a dump, which are not restored: a login over HTTP needs a hash that a dump lacks.
//!
//! `mongorestore` inserts them into temporary collections and then asks for a merge, before it builds any index. It
//! stops at a failed command, but prints a validation error and continues. Each user is therefore rejected with such an
//! error, which also keeps its credentials out of the log and the backups.

use bson::{RawBsonRef, RawDocument};

use crate::document::names::quote_truncated;
use crate::error::Result;
use crate::mongo::failure::{Cause, fail, write_brief_error, write_error};
use crate::mongo::request::{Reply, Request, qualified};
use crate::service::catalog;

const ADVICE: &str = "create the users with createUser, and omit them with --nsExclude 'admin.system.*'";
/// Later errors of one reply have no message.
const MAX_MESSAGES: usize = 1_000;

/// The reply to an insert of dumped users or roles; `None` for any other insert.
pub fn reject_users(request: &Request<'_>, documents: &[&RawDocument]) -> Result<Option<Reply>> {
    let kind = match request.fields.first() {
        Some((_, RawBsonRef::String("tempusers"))) => "user",
        Some((_, RawBsonRef::String("temproles"))) => "role",
        _ => return Ok(None),
    };
    if request.fields.text("$db")? != Some("admin") {
        return Ok(None);
    }
    let Some(ids) = documents.iter().map(|document| dumped_id(document, kind)).collect::<Option<Vec<_>>>() else {
        return Ok(None);
    };

    let mut reply = Reply { has_write_errors: true, ..Reply::empty() };
    let out = &mut reply.body;
    out.count("n", 0);
    out.array("writeErrors");
    for (n, id) in ids.into_iter().enumerate() {
        let error = fail(
            Cause::VALIDATION_FAILED,
            format!("JettraDB does not restore the {kind} {}: {ADVICE}", quote_truncated(id)),
        );
        out.document(n);
        out.count("index", n as u64);
        if n < MAX_MESSAGES {
            write_error(out, &error, "admin");
        } else {
            write_brief_error(out, &error);
        }
        out.end();
    }
    out.end();
    Ok(Some(reply))
}

/// The id of a document from MongoDB's `system.users` or `system.roles`.
fn dumped_id<'a>(document: &'a RawDocument, kind: &str) -> Option<&'a str> {
    document.get_array("roles").ok()?;
    let expected = format!("{}.{}", document.get_str("db").ok()?, document.get_str(kind).ok()?);
    document.get_str("_id").ok().filter(|id| *id == expected)
}

/// `_mergeAuthzCollections`, which succeeds if there is nothing to merge.
pub async fn merge_users(request: &Request<'_>) -> Result<Reply> {
    for field in ["tempUsersCollection", "tempRolesCollection"] {
        let Some(name) = request.fields.text(field)?.filter(|name| !name.is_empty()) else { continue };
        let (db, col) = qualified(Some(name), field)?;

        let size = catalog::size(request.service, &request.context, &db, &col).await?;
        if size.is_some_and(|size| size.documents > 0) {
            let message = format!(
                "JettraDB does not restore users and roles, and mongorestore has built no index yet: run it again with \
                 --drop; {ADVICE}"
            );
            return Err(fail(Cause::NOT_SUPPORTED, message));
        }
    }
    Ok(Reply::empty())
}
