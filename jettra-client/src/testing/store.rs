//! The state that fake nodes share: documents, members and sessions.

use std::collections::{BTreeMap, HashMap, HashSet};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value};

use super::call::Reply;
use super::operations::Operations;
use crate::options::Condition;
use crate::wire::{CollectionPath, ErrorCode, Position};

/// A node in the fake cluster's member list.
#[derive(Debug, Clone)]
pub(super) struct Member {
    pub(super) id: String,
    pub(super) url: String,
    pub(super) active: bool,
    pub(super) replica: bool,
}

/// The current and previous versions of a document, each as its revision and JSON text.
#[derive(Debug, Default)]
struct Document {
    current: Option<(u64, String)>,
    /// The revision of the latest insert.
    inserted: u64,
    /// The previous versions, oldest first.
    history: Vec<(u64, String)>,
}

/// A write to a document. `json` is `None` for a deletion.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) rev: u64,
    pub(super) path: CollectionPath,
    pub(super) id: String,
    pub(super) json: Option<String>,
}

#[derive(Debug, Default)]
struct Collection {
    documents: BTreeMap<String, Document>,
    options: Map<String, Value>,
}

/// The rename or drop of a database or collection.
#[derive(Debug)]
struct Rename {
    /// The last revision with the old name.
    rev: u64,
    database: String,
    collection: Option<String>,
    /// `None` for a drop.
    new: Option<String>,
}

impl Rename {
    /// The name of a collection afterwards, unless it is dropped.
    fn apply(&self, path: CollectionPath) -> Option<CollectionPath> {
        Some(match &self.collection {
            None if path.db == self.database => CollectionPath { db: self.new.clone()?, ..path },
            Some(old) if path.db == self.database && path.col == *old => {
                CollectionPath { col: self.new.clone()?, ..path }
            }
            _ => path,
        })
    }
}

/// The stored results of one session's writes, by sequence number.
#[derive(Debug, Default)]
struct Numbered {
    acknowledged: u64,
    answers: BTreeMap<u64, Reply>,
}

/// The entire state of a fake cluster.
#[derive(Debug)]
pub(super) struct Store {
    /// The value of `X-Jettra-Cluster`.
    pub(super) cluster: String,
    pub(super) index: u64,
    pub(super) leader: String,
    pub(super) members: Vec<Member>,
    pub(super) operations: Operations,
    pub(super) engines: BTreeMap<String, String>,
    /// The databases that were created as `bson`. They are only listed as such.
    pub(super) bson: HashSet<String>,
    /// The options of databases, which are only listed.
    pub(super) database_options: HashMap<String, Value>,
    pub(super) login_required: bool,
    pub(super) tokens: HashSet<String>,
    pub(super) password: String,
    /// The index definitions as `GET /api/index` lists them, by database, collection and index name.
    pub(super) indexes: BTreeMap<(String, String, String), Value>,
    /// Every write to a document, oldest first.
    changes: Vec<Change>,
    renames: Vec<Rename>,
    /// The collections, by database name and collection name.
    collections: BTreeMap<String, BTreeMap<String, Collection>>,
    sessions: HashMap<String, Numbered>,
}

impl Store {
    pub(super) fn new(urls: Vec<String>) -> Store {
        let member = |(place, url)| Member { id: format!("node{}", place + 1), url, active: true, replica: false };
        Store {
            operations: Operations::default(),
            cluster: uuid::Uuid::new_v4().to_string(),
            index: 1,
            leader: "node1".into(),
            members: urls.into_iter().enumerate().map(member).collect(),
            engines: BTreeMap::new(),
            bson: HashSet::new(),
            database_options: HashMap::new(),
            login_required: false,
            tokens: HashSet::new(),
            password: "password".into(),
            indexes: BTreeMap::new(),
            changes: Vec::new(),
            renames: Vec::new(),
            collections: BTreeMap::new(),
            sessions: HashMap::new(),
        }
    }

    pub(super) fn knows(&self, authorization: Option<&str>) -> bool {
        match authorization {
            None => !self.login_required,
            Some(token) if token.starts_with("Bearer ") => self.tokens.contains(token),
            Some(basic) => basic == format!("Basic {}", BASE64_STANDARD.encode(format!("admin:{}", self.password))),
        }
    }

    /// Runs a write, or returns its stored result if it is a retry. `number` is the `Jettra-Session` header,
    /// `<session>;<sequence>;<acknowledged>`.
    pub(super) fn once(&mut self, number: Option<&str>, write: impl FnOnce(&mut Store) -> Reply) -> Reply {
        let Some(number) = number else { return write(self) };
        let parts: Vec<&str> = number.split(';').collect();
        let [session, number, acknowledged] = parts.as_slice() else {
            return Reply::error(ErrorCode::BadRequest, "Jettra-Session is <id>;<sequence>;<acknowledged-up-to>");
        };
        let (Ok(number), Ok(acknowledged)) = (number.parse::<u64>(), acknowledged.parse::<u64>()) else {
            return Reply::error(ErrorCode::BadRequest, "Jettra-Session: sequence and mark are numbers");
        };
        let numbered = self.sessions.entry((*session).to_owned()).or_default();
        numbered.acknowledged = numbered.acknowledged.max(acknowledged);
        numbered.answers = numbered.answers.split_off(&(numbered.acknowledged + 1));
        if number <= numbered.acknowledged || number > numbered.acknowledged + 256 {
            return Reply::error(ErrorCode::Conflict, "the sequence is outside the session's window");
        }
        if let Some(first) = numbered.answers.get(&number) {
            return first.clone();
        }
        let reply = write(self);
        self.sessions.entry((*session).to_owned()).or_default().answers.insert(number, reply.clone());
        reply
    }

    pub(super) fn create_database(&mut self, name: &str, engine: &str) {
        self.engines.entry(name.to_owned()).or_insert_with(|| engine.to_owned());
        let collections = self.collections.entry(name.to_owned()).or_default();
        for name in ["_engine", "_info", "_rules"] {
            collections.entry(name.to_owned()).or_default();
        }
    }

    pub(super) fn delete_database(&mut self, name: &str) {
        self.record_rename(name, None, None);
        self.engines.remove(name);
        self.bson.remove(name);
        self.database_options.remove(name);
        self.collections.remove(name);
    }

    pub(super) fn rename_database(&mut self, old: &str, new: &str) -> bool {
        let Some(engine) = self.engines.remove(old) else { return false };
        self.record_rename(old, None, Some(new));
        self.engines.insert(new.to_owned(), engine);
        if let Some(options) = self.database_options.remove(old) {
            self.database_options.insert(new.to_owned(), options);
        }
        if self.bson.remove(old) {
            self.bson.insert(new.to_owned());
        }
        let collections = self.collections.remove(old).unwrap_or_default();
        self.collections.insert(new.to_owned(), collections);
        true
    }

    pub(super) fn collections(&self, database: &str) -> Vec<&String> {
        self.collections.get(database).into_iter().flat_map(BTreeMap::keys).collect()
    }

    pub(super) fn create_collection(&mut self, database: &str, name: &str) {
        self.collection(database, name);
    }

    pub(super) fn delete_collection(&mut self, database: &str, name: &str) {
        self.record_rename(database, Some(name), None);
        if let Some(collections) = self.collections.get_mut(database) {
            collections.remove(name);
        }
    }

    pub(super) fn rename_collection(&mut self, database: &str, old: &str, new: &str) -> bool {
        let Some(collections) = self.collections.get_mut(database) else { return false };
        let Some(documents) = collections.remove(old) else { return false };
        if collections.insert(new.to_owned(), documents).is_some() {
            self.record_rename(database, Some(new), None);
        }
        self.record_rename(database, Some(old), Some(new));
        true
    }

    fn record_rename(&mut self, database: &str, collection: Option<&str>, new: Option<&str>) {
        let (collection, new) = (collection.map(str::to_owned), new.map(str::to_owned));
        self.renames.push(Rename { rev: self.index, database: database.to_owned(), collection, new });
    }

    /// The documents of some collections at a revision, by collection and id. A deleted document is `None`.
    pub(super) fn states_at(
        &self,
        rev: u64,
        is_wanted: impl Fn(&CollectionPath) -> bool,
    ) -> BTreeMap<(String, String), Option<String>> {
        let mut states = BTreeMap::new();
        for change in self.changes.iter().take_while(|change| change.rev <= rev) {
            let mut renames = self.renames.iter().filter(|rename| (change.rev..rev).contains(&rename.rev));
            if let Some(path) =
                renames.try_fold(change.path.clone(), |path, rename| rename.apply(path)).filter(&is_wanted)
            {
                states.insert((path.col, change.id.clone()), change.json.clone());
            }
        }
        states
    }

    /// The options of a collection, if it exists.
    pub(super) fn options(&self, database: &str, collection: &str) -> Option<&Map<String, Value>> {
        Some(&self.collections.get(database)?.get(collection)?.options)
    }

    pub(super) fn add_options(&mut self, database: &str, collection: &str, options: Map<String, Value>) {
        self.collection(database, collection).options.extend(options);
    }

    /// Returns the revision and the JSON text of a document's current version.
    pub(super) fn document(&self, database: &str, collection: &str, id: &str) -> Option<&(u64, String)> {
        self.collections.get(database)?.get(collection)?.documents.get(id)?.current.as_ref()
    }

    /// Returns the JSON text of a collection's documents, in id order.
    pub(super) fn documents(&self, database: &str, collection: &str) -> impl Iterator<Item = &str> {
        self.insertions(database, collection).map(|(_, json)| json)
    }

    /// The documents of a collection, each with the revision that inserted it.
    pub(super) fn insertions(&self, database: &str, collection: &str) -> impl Iterator<Item = (u64, &str)> {
        let documents = self.collections.get(database).and_then(|collections| collections.get(collection));
        documents
            .into_iter()
            .flat_map(|collection| collection.documents.values())
            .filter_map(|document| Some((document.inserted, document.current.as_ref()?.1.as_str())))
    }

    /// Returns the previous versions of a document, newest first.
    pub(super) fn history(&self, database: &str, collection: &str, id: &str) -> Vec<&(u64, String)> {
        let document = self
            .collections
            .get(database)
            .and_then(|collections| collections.get(collection))
            .and_then(|c| c.documents.get(id));
        document.into_iter().flat_map(|document| document.history.iter().rev()).collect()
    }

    /// Stores a document, or deletes it if `state` is `None`. Returns the new revision, or `None` if the condition fails.
    pub(super) fn put(
        &mut self,
        place: (&str, &str, &str),
        state: Option<String>,
        condition: Option<Condition>,
    ) -> Option<u64> {
        let rev = self.index + 1;
        let document = self.collection(place.0, place.1).documents.entry(place.2.to_owned()).or_default();
        let holds = match (condition, &document.current) {
            (None, _) | (Some(Condition::Absent), None) => true,
            (Some(Condition::Rev(wanted)), Some((rev, _))) => wanted == *rev,
            (Some(Condition::Rev(_)), None) | (Some(Condition::Absent), Some(_)) => false,
        };
        if !holds {
            return None;
        }
        if document.current.is_none() {
            document.inserted = rev;
        }
        document.history.extend(document.current.take());
        document.current = state.clone().map(|json| (rev, json));
        self.index = rev;
        let path = CollectionPath { db: place.0.to_owned(), col: place.1.to_owned() };
        self.changes.push(Change { rev, path, id: place.2.to_owned(), json: state });
        Some(rev)
    }

    /// Returns a database's changes after a position; `*` selects all databases. Each revision has exactly one change.
    pub(super) fn changes(&self, database: &str, after: Position) -> impl Iterator<Item = &Change> {
        let later = move |change: &&Change| Position { rev: change.rev, n: 0 } > after;
        self.changes.iter().filter(move |change| database == "*" || change.path.db == database).filter(later)
    }

    fn collection(&mut self, database: &str, name: &str) -> &mut Collection {
        if !self.engines.contains_key(database) {
            self.create_database(database, "JettraBasicStore");
        }
        self.collections.entry(database.to_owned()).or_default().entry(name.to_owned()).or_default()
    }
}

/// Returns a document's id and its text with an `_id` field. The id is its `_id`, or else its `id`, or else `fallback`.
/// Returns `None` if the text is not a JSON object.
pub(super) fn with_id(text: &str, fallback: String) -> Option<(String, String)> {
    let object: Map<String, Value> = serde_json::from_str(text).ok()?;
    let named = |field: &str| object.get(field).and_then(Value::as_str).filter(|id| !id.is_empty()).map(str::to_owned);
    let typed = object.get("_id").filter(|id| id.is_object() || id.is_number()).map(Value::to_string);
    if let Some(id) = named("_id").or(typed) {
        return Some((id, text.to_owned()));
    }
    let id = named("id").unwrap_or(fallback);
    let comma = if object.is_empty() { "" } else { "," };
    let rest = text.trim_start().strip_prefix('{')?.trim_start();
    Some((id.clone(), format!("{{\"_id\":{}{comma}{rest}", Value::String(id))))
}

/// Applies a JSON merge patch (RFC 7396) to `target`.
pub(super) fn merge(target: &mut Value, patch: Value) {
    match (target, patch) {
        (Value::Object(target), Value::Object(patch)) => {
            for (name, value) in patch {
                if value.is_null() {
                    target.remove(&name);
                } else {
                    merge(target.entry(name).or_insert(Value::Null), value);
                }
            }
        }
        (target, Value::Object(patch)) => {
            *target = Value::Object(Map::new());
            merge(target, Value::Object(patch));
        }
        (target, patch) => *target = patch,
    }
}
