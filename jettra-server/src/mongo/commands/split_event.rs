//! `$changeStreamSplitLargeEvent`: an event that exceeds the size of a document is returned in fragments.
//!
//! A stream keeps no fragments: it renders the event again for each. The division depends only on the names of the
//! fields, so it holds even if `updateLookup` finds another version meanwhile.

use bytes::Bytes;

use crate::document::ValueModel;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::error::{Error, Result};
use crate::mongo::failure::{Cause, fail};
use crate::mongo::stream_state::{Phase, Token};
use crate::service::watch::changes::preceding;

const STAGE: &str = "$changeStreamSplitLargeEvent";
/// The first fragment also has these fields. Each other field has a fragment of its own.
const SMALL_FIELDS: [&str; 8] =
    ["clusterTime", "operationType", "ns", "documentKey", "wallTime", "lsid", "txnNumber", "collectionUUID"];

/// The earlier stages, if a pipeline ends with this one.
pub fn strip_stage(pipeline: &[u8]) -> Result<Option<Vec<u8>>> {
    let mut stages: Vec<_> = ValueModel::Bson.value(pipeline).elements().collect();
    let Some(operand) = stages.pop().and_then(|last| last.member(STAGE)) else { return Ok(None) };
    if operand != b"{}" {
        return Err(Error::bad_request(format!("{STAGE} takes an empty object")));
    }

    let mut json = Vec::new();
    let mut array = ArrayWriter::new(&mut json);
    stages.iter().for_each(|stage| array.push(stage));
    array.end();
    Ok(Some(json))
}

/// The fragment that follows the first `returned` ones. Unless it is the last, `token` moves back before the event.
pub fn fragment(event: &[u8], returned: u32, token: &mut Token) -> Result<Bytes> {
    debug_assert_eq!(token.fragments, 0);
    let fields = ValueModel::Bson.value(event).members().filter(|(name, _)| name != "_id");
    let (small, large): (Vec<_>, Vec<_>) = fields.partition(|(name, _)| SMALL_FIELDS.contains(&&**name));
    let Some(own) = large.get(returned as usize) else {
        return Err(fail(Cause::STREAM_FATAL, "the event has no such fragment: resume with the same pipeline"));
    };

    let number = returned + 1;
    if (number as usize) < large.len() {
        *token = Token { position: preceding(token.position), phase: Phase::Open, fragments: number };
    }

    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    object.key("_id").extend(token.to_json().bytes());
    object.key("splitEvent").extend(format!(r#"{{"fragment":{number},"of":{}}}"#, large.len()).bytes());
    for (name, value) in small.iter().filter(|_| returned == 0).chain([own]) {
        object.key(name).extend_from_slice(value);
    }
    object.end();
    Ok(json.into())
}
