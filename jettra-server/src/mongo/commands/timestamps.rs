//! As in MongoDB, a top-level `Timestamp(0, 0)` in an inserted or replacing document stands for the current time.

use bson::{RawBsonRef, RawDocument, Timestamp};

use crate::dialect::{Change, Modification};
use crate::document::ValueModel;
use crate::document::extended::Typed;
use crate::document::value::compose::ObjectWriter;
use crate::error::Result;
use crate::mongo::request::Request;

/// Replaces the empty timestamps in `json`, which is the text of `document`.
pub fn fill(request: &Request<'_>, document: &RawDocument, json: &mut Vec<u8>) -> Result<()> {
    const EMPTY: RawBsonRef<'_> = RawBsonRef::Timestamp(Timestamp { time: 0, increment: 0 });
    let is_timestamp =
        |element: &bson::raw::RawElement<'_>| element.element_type() == bson::spec::ElementType::Timestamp;
    let mut timestamps = document.iter_elements().map_while(Result::ok).filter(is_timestamp);
    if !timestamps.any(|element| element.value().is_ok_and(|value| value == EMPTY))
        || request.fields.is_set("bypassEmptyTsReplacement")?
    {
        return Ok(());
    }
    let (empty, original) = (Typed::Timestamp { seconds: 0, increment: 0 }.to_json(), std::mem::take(json));
    let seconds = (request.service.cluster.time_ms() / 1000) as u32;
    let mut object = ObjectWriter::new(json);
    for (name, value) in ValueModel::Bson.value(&original).members() {
        if name != "_id" && value.bytes() == empty {
            let increment = request.server.counters.timestamps.add(1) as u32;
            Typed::Timestamp { seconds, increment }.write(object.key(&name));
        } else {
            object.key(&name).extend_from_slice(&value);
        }
    }
    object.end();
    Ok(())
}

/// Applies [`fill`] to a replacement, which was parsed from `update`.
pub fn fill_replacement(
    request: &Request<'_>,
    update: Option<RawBsonRef<'_>>,
    modification: &mut Modification,
) -> Result<()> {
    match (update, &mut modification.change) {
        (Some(RawBsonRef::Document(document)), Some(Change::Replacement(json))) => fill(request, document, json),
        _ => Ok(()),
    }
}
