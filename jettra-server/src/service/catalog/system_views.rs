//! The read-only collection `system.views`, which is computed from the catalog.

use bytes::Bytes;

use crate::document::json::push_string;
use crate::document::value::compose::ObjectWriter;
use crate::document::{DatabaseName, DocumentId};
use crate::query::{Database, MemoryCollection};
use crate::state::Pin;

pub const NAME: &str = "system.views";

pub(in crate::service) fn add_to(database: Database, db: DatabaseName, pin: Pin) -> Database {
    let model = database.model();
    database.with_computed(NAME, move || MemoryCollection::new(documents(&db, &pin), model))
}

/// The definition of each view, with its stored id.
pub(in crate::service) fn documents(db: &DatabaseName, pin: &Pin) -> Vec<(String, Bytes)> {
    let mut documents = Vec::new();
    for (name, options) in pin.views(db) {
        let name = format!("{db}.{name}");
        let mut id = Vec::new();
        push_string(&mut id, &name);

        let mut body = Vec::new();
        let mut object = ObjectWriter::new(&mut body);
        object.key("_id").extend_from_slice(&id);
        for (option, value) in options.model.value(options.json().as_bytes()).members() {
            object.key(&option).extend_from_slice(&value);
        }
        object.end();

        let key = DocumentId::of_value(&id).ok().filter(|_| options.model.is_bson());
        documents.push((key.map_or(name, |key| key.as_str().to_owned()), body.into()));
    }
    documents
}
