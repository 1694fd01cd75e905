//! Translates a change into the fields of MongoDB's event.

use bson::{RawBsonRef, RawDocument};
use bytes::Bytes;
use serde_json::json;

use super::expanded_event;
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::names::{STANDARD_COLLECTIONS, is_reserved};
use crate::document::{CollectionName, DatabaseName, DocumentId, Value, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::cluster_time::ClusterTime;
use crate::mongo::decode::{Target, to_json};
use crate::mongo::encode::Writer;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::request::Request;
use crate::mongo::stream_state::{ChangeStream, FullDocument, Phase, PreImage};
use crate::mongo::transaction_tag;
use crate::service::watch::changes;
use crate::service::{Context, ReadLevel, ReadOptions, documents};
use crate::state::{Change, Changed};

/// An event without its token and time.
pub(super) struct Event {
    /// The values are Extended JSON.
    pub fields: Vec<(&'static str, Vec<u8>)>,
    /// The error for a required version that is not retained. It does not apply if the pipeline drops the event.
    pub missing_image: Option<Error>,
}

impl Event {
    pub fn new(operation: &str) -> Event {
        Event { fields: vec![("operationType", string(operation))], missing_image: None }
    }

    fn with(mut self, name: &'static str, json: Vec<u8>) -> Event {
        self.fields.push((name, json));
        self
    }

    fn in_collection(operation: &str, changed: &Changed) -> Event {
        Event::new(operation).with("ns", namespace(&changed.db, &changed.col))
    }

    fn of_document(operation: &str, changed: &Changed, id: &[u8]) -> Event {
        let mut event =
            Event::in_collection(operation, changed).with("documentKey", [br#"{"_id":"#, id, b"}"].concat());

        if let Some(tag) = changed.detail_member("txn") {
            event.fields.extend(transaction_tag::event_fields(&tag.text()).into_iter().flatten());
        }
        event
    }

    fn add_image(&mut self, name: &'static str, document: Option<&[u8]>) {
        self.fields.push((name, document.unwrap_or(b"null").to_vec()));
    }
}

impl ChangeStream {
    /// Advances to a change, and returns its event if clients see one.
    pub(super) async fn describe(&mut self, request: &Request<'_>, changed: &Changed) -> Result<Option<Event>> {
        self.token.position = changed.position;
        self.token.fragments = 0;
        if matches!(changed.change, Change::Defined | Change::Erased) && !self.is_expanded {
            return Ok(None);
        }
        if self.db.is_none() && changed.names().all(|(db, col)| is_internal(db, col)) {
            return Ok(None);
        }

        let rev = changed.position.rev;
        let second = match changed.second() {
            Some(second) => second,
            None => changes::second_of(request.service, rev).await?,
        };
        if second < self.start_second {
            return Ok(None);
        }
        let state = request.service.cluster.state()?;
        self.time = Some(ClusterTime::new(state.index_of(rev), second));

        // The standard collections go only with their database. A stream over all databases follows a renamed one.
        let leaves_scope = changed.change == Change::Dropped || self.db.is_some();
        let (mut event, ends_stream) = match &changed.change {
            Change::Dropped | Change::Renamed { .. } if changed.col == STANDARD_COLLECTIONS[0] && leaves_scope => {
                let database = json!({ "db": changed.db }).to_string().into_bytes();
                (Event::new("dropDatabase").with("ns", database), self.db.is_some())
            }
            _ if is_reserved(&changed.col) => return Ok(None),
            Change::Defined => {
                let operation = changed.detail_member("event").map(Value::text).unwrap_or_default();
                (Event::in_collection(&operation, changed), false)
            }
            Change::Erased => (Event::in_collection("erased", changed), false),
            Change::Dropped => (Event::in_collection("drop", changed), self.col.is_some()),
            Change::Renamed { db, col } => {
                (Event::in_collection("rename", changed).with("to", namespace(db, col)), self.col.is_some())
            }
            Change::Saved { id } | Change::Deleted { id } | Change::Expired { id } => match changed.model() {
                ValueModel::Bson => (self.bson_event(request, changed, id).await?, false),
                ValueModel::Json => (self.json_event(changed, id), false),
            },
        };
        self.token.phase = if ends_stream { Phase::Ending } else { Phase::Open };
        if self.is_expanded && !is_reserved(&changed.col) {
            expanded_event::add_fields(&mut event.fields, changed, request.service.cluster.consensus()?.cluster())?;
        }

        let time_ms = changed.detail_member("time").and_then(Value::integer).unwrap_or(second as i64 * 1_000);
        Ok(Some(event.with("wallTime", Typed::Date(time_ms).to_json())))
    }

    async fn bson_event(&self, request: &Request<'_>, changed: &Changed, key: &str) -> Result<Event> {
        let part = |name: &str| changed.detail_member(name).unwrap_or(ValueModel::Bson.value(b"null"));
        let operation = part("op").text();
        let mut event = Event::of_document(&operation, changed, part("_id").bytes());
        event.fields.extend(changed.detail_member("update").map(|update| ("updateDescription", update.to_vec())));

        let written = changed.detail_member("doc").map(Value::bytes).or(changed.doc.as_deref());
        match (&*operation, self.full_document) {
            ("delete", _) | ("update", FullDocument::None) => {}
            ("update", FullDocument::WhenAvailable) => event.add_image("fullDocument", written),
            ("update", FullDocument::Lookup) => {
                event.add_image("fullDocument", current_version(request, changed, key).await?.as_deref());
            }
            _ if written.is_some() => event.add_image("fullDocument", written),
            _ => event.missing_image = Some(history_lost()),
        }

        if operation != "insert" {
            self.add_pre_image(&mut event, changed.before.as_deref());
        }
        Ok(event)
    }

    /// A `json` database records neither the updated fields nor the versions within a revision, so an update is a
    /// `replace`, and a missing version is not an error.
    fn json_event(&self, changed: &Changed, id: &str) -> Event {
        let operation = match changed.change {
            Change::Saved { .. } if changed.is_new => "insert",
            Change::Saved { .. } => "replace",
            _ => "delete",
        };
        let mut event = Event::of_document(operation, changed, &string(id));

        if operation != "delete" {
            event.add_image("fullDocument", changed.doc.as_deref().and_then(to_extended_json).as_deref());
        }
        if operation != "insert" {
            self.add_pre_image(&mut event, changed.before.as_deref().and_then(to_extended_json).as_deref());
        }
        event
    }

    fn add_pre_image(&self, event: &mut Event, before: Option<&[u8]>) {
        match (self.pre_image, before) {
            (PreImage::Off, _) => {}
            (PreImage::Required, None) => {
                let message =
                    "the event has no pre-image: enable changeStreamPreAndPostImages, or retain more versions";
                event.missing_image.get_or_insert_with(|| fail(Cause::NO_PRE_IMAGE, message));
            }
            _ => event.add_image("fullDocumentBeforeChange", before),
        }
    }
}

/// The document that now has the names and the key of a change in a `bson` database.
async fn current_version(request: &Request<'_>, changed: &Changed, key: &str) -> Result<Option<Bytes>> {
    // The name may belong to another database by now.
    let db = DatabaseName::parse(&changed.db)?;
    let is_bson = request.service.cluster.state()?.value_model(&db) == Some(ValueModel::Bson);
    if !is_bson || !request.context.principal.sees(&changed.db) {
        return Ok(None);
    }

    // This node has applied the change, so its own state is recent enough.
    let read_options = Ok(ReadOptions { level: ReadLevel::Local, ..Default::default() });
    let context = Context { read_options, ..request.context.clone() };
    let namespace = (db, CollectionName::parse(&changed.col)?);
    let found = documents::get(request.service, &context, namespace, DocumentId::parse(key)?).await?;
    Ok(found.document.map(|found| found.body))
}

/// A document of a `json` database with the types that `find` gives it; `None` if a `bson` database could not store it.
fn to_extended_json(document: &[u8]) -> Option<Vec<u8>> {
    let mut writer = Writer::new();
    writer.members(document, ValueModel::Json).ok()?;
    let bson = writer.finish();
    to_json(RawBsonRef::Document(RawDocument::from_bytes(&bson).ok()?), Target::Bson).ok()
}

/// Whether a stream over all databases omits a collection, as in MongoDB.
fn is_internal(db: &str, col: &str) -> bool {
    matches!(db, "admin" | "config" | "local") || col.starts_with("system.")
}

fn history_lost() -> Error {
    fail(
        Cause::HISTORY_LOST,
        "this version of the document has been compacted: read the collection again, or raise recoveryWindowMs or \
         maxVersions, or set changeStreamMs",
    )
}

fn namespace(db: &str, col: &str) -> Vec<u8> {
    json!({ "db": db, "coll": col }).to_string().into_bytes()
}

fn string(text: &str) -> Vec<u8> {
    let mut json = Vec::new();
    push_string(&mut json, text);
    json
}
