//! Writes [`Changed::detail`](crate::state::Changed::detail).

use std::sync::Arc;

use bytes::Bytes;

use super::size_limits::describe_update;
use crate::document::Value;
use crate::document::json::push_string;
use crate::document::value::compose::ObjectWriter;
use crate::state::model::Envelope;
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

/// A larger pre-image is not copied into its record, which must fit into a snapshot.
const MAX_COPIED_BYTES: usize = 8 << 20;

/// The circumstances of one change.
pub(super) struct Detail<'a> {
    rev: u64,
    now_ms: u64,
    pub is_capped: bool,
    /// The revision and the body of the previous version, if the collection records pre-images.
    before: Option<(u64, &'a [u8])>,
    transaction_tag: Option<Arc<str>>,
}

impl<'a> Detail<'a> {
    pub fn new(stage: &Stage<'_>, collection: CollectionId, old: Option<&'a Envelope>) -> Self {
        let options = stage.core.catalog.options(collection).map(|stored| &stored.options);
        let old = old.filter(|_| options.is_some_and(|options| options.has_pre_images));
        Detail {
            rev: stage.rev,
            now_ms: stage.now_ms(),
            is_capped: options.is_some_and(|options| options.cap.is_some()),
            before: old.and_then(|old| Some((old.rev, &old.body()?[..]))),
            transaction_tag: stage.transaction_tag.clone(),
        }
    }

    /// A `json` database needs a detail only for a pre-image or a transaction's tag.
    pub fn of_json(&self) -> Option<Vec<u8>> {
        if self.before.is_none() && self.transaction_tag.is_none() {
            return None;
        }

        let mut out = Vec::new();
        self.finish(ObjectWriter::new(&mut out));
        Some(out)
    }

    /// The whole record, given its encoding with an empty detail as `header`.
    /// `updated` is the previous version, if the change is an update.
    pub fn of_bson(
        &self,
        stage: &mut Stage<'_>,
        header: &[u8],
        operation: &str,
        document: Value<'_>,
        updated: Option<Value<'_>>,
        keeps_document: bool,
    ) -> Bytes {
        let mut out = Vec::with_capacity(512);
        out.extend_from_slice(header);
        let mut object = ObjectWriter::new(&mut out);
        push_string(object.key("op"), operation);
        object.key("_id").extend_from_slice(document.member("_id").map_or(b"null", Value::bytes));
        object.key("time").extend(self.now_ms.to_string().bytes());
        if let Some(old) = updated {
            describe_update(stage, object.key("update"), old, document);
        }
        if keeps_document {
            object.key("doc").extend_from_slice(&document);
        }
        self.finish(object);

        // The write buffer does not count spare capacity. A record with one large value has almost none.
        if out.capacity() - out.len() <= out.len() / 64 { out.into() } else { Bytes::copy_from_slice(&out) }
    }

    fn finish(&self, mut object: ObjectWriter<'_>) {
        if let Some(tag) = &self.transaction_tag {
            push_string(object.key("txn"), tag);
        }
        match self.before {
            Some((rev, _)) if rev < self.rev => object.key("beforeRev").extend(rev.to_string().bytes()),
            // The history keeps only the last version of each revision.
            Some((_, body)) if body.len() <= MAX_COPIED_BYTES => object.key("before").extend_from_slice(body),
            _ => {}
        }
        object.end();
    }
}
