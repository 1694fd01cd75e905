//! Runs a command as if the client had sent it, with the checks of its options and of the user's permissions.

use bson::raw::cstr;
use bson::{RawBsonRef, RawDocument, RawDocumentBuf};
use futures_util::FutureExt as _;

use crate::error::{Error, Result};
use crate::mongo::decode::invalid;
use crate::mongo::dispatch::run_unframed;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::Fields;
use crate::mongo::frame::Message;
use crate::mongo::request::Request;

/// Returns the reply of `command` on `db`. A write error becomes an error.
pub async fn run(request: &Request<'_>, db: &str, mut command: RawDocumentBuf) -> Result<RawDocumentBuf> {
    if request.context.deadline.is_work_overdue() {
        return Err(Error::timeout("the command did not finish in time"));
    }

    command.append(cstr!("$db"), db);
    let message =
        Message { body: &command, sequences: Vec::new(), wants_reply: true, allows_stream: false, is_legacy: false };
    let fields = Fields::of(&command)?;
    let reply = run_unframed(request.server, request.client, &message, &fields).boxed().await?;
    let reply = RawDocumentBuf::from_bytes(reply.body.finish()).map_err(invalid)?;

    if let Ok(error) = reply.get_array("writeErrors").and_then(|errors| errors.get_document(0)) {
        let cause = error.get_i32("code").ok().and_then(Cause::with_code).unwrap_or(Cause::BAD_VALUE);
        return Err(fail(cause, error.get_str("errmsg").unwrap_or_default()));
    }
    Ok(reply)
}

/// The cursor id and the documents in the reply of a query.
pub fn batch(reply: &RawDocument) -> Result<(i64, Vec<&RawDocument>)> {
    let cursor = reply.get_document("cursor").map_err(invalid)?;
    let rows = cursor.get_array("firstBatch").or_else(|_| cursor.get_array("nextBatch")).map_err(invalid)?;
    let rows = rows.into_iter().collect::<Result<Vec<_>, _>>().map_err(invalid)?;
    Ok((cursor.get_i64("id").map_err(invalid)?, rows.into_iter().filter_map(RawBsonRef::as_document).collect()))
}

/// Appends the fields of `from` to `to`, except for the `omitted` ones.
pub fn extended(mut to: RawDocumentBuf, from: &RawDocument, omitted: &[&str]) -> Result<RawDocumentBuf> {
    for field in from {
        let (name, value) = field.map_err(invalid)?;
        if !omitted.contains(&name.as_str()) {
            to.append(name, value);
        }
    }
    Ok(to)
}
