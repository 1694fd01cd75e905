//! Exports and interprets the records of a backup: a snapshot without the cluster's identity, members and sessions.

use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::{ClusterEvent, EventKind, Retention};

use super::snapshot::Export;
use crate::document::options::CollectionOptions;
use crate::document::{DatabaseName, IndexDefinition, ValueModel, json};
use crate::state::machine::State;
use crate::state::model::{
    BackupUser, CatalogDoc, Envelope, Halt, IndexState, InsertPosition, Policy, SETTINGS_DOC, Settings, SettingsDoc,
    Stats, UserDoc, VIEW_LEVEL_DOC, ViewLevelDoc, created_revision, options_of_doc, parse_id, staging_name, system,
};
use crate::state::pins::Pin;
use crate::storage::keys::{self, CollectionId};

/// The settings that limit the retention of previous versions.
const KEEPING: [&str; 3] = ["tombstoneMs", "maxVersions", "maxVersionBytes"];

/// A decoded backup record, for a restore into a running cluster.
#[derive(Debug)]
pub enum Saved {
    Database {
        id: u64,
        /// The revision that created or last renamed it.
        named_at: u64,
        name: String,
        engine: String,
        /// Its value model.
        model: ValueModel,
        /// Its default for new collections.
        insertion_order: Option<bool>,
    },
    Collection {
        id: CollectionId,
        /// The revision that created or last renamed it.
        named_at: u64,
        /// The id of its database.
        database: u64,
        name: String,
    },
    /// A collection had these options.
    Options {
        /// Their number.
        id: CollectionId,
        collection: CollectionId,
        /// The revision that last changed them.
        changed_at: u64,
        /// The options.
        options: Arc<CollectionOptions>,
    },
    /// The views that were stored before the revision `until` come from the feature level `level`.
    ViewLevel { level: u64, until: u64 },
    /// A collection had these limits on its history.
    Retention {
        collection: CollectionId,
        /// The limits.
        retention: Retention,
        /// The revision of the last erasure of its documents, or 0.
        erased: u64,
    },
    Index {
        id: u64,
        collection: CollectionId,
        definition: Box<IndexDefinition>,
        /// Whether the build had finished. Otherwise some documents may violate the index.
        is_ready: bool,
        /// The revision that last set its TTL; 0 if it has none.
        ttl_set_at: u64,
    },
    Document {
        collection: CollectionId,
        id: String,
        /// The checked, compact JSON.
        body: Bytes,
        inserted: InsertPosition,
    },
    /// A record that only a restore of the whole state needs.
    Other,
}

/// The names and statistics of a collection.
#[derive(Debug, Clone)]
pub struct CollectionSummary {
    pub db: String,
    pub col: String,
    pub stats: Stats,
}

impl State {
    /// The records of a backup of the database `db`, or of all databases, at the revision of `pin`.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn backup(&self, pin: &Pin, db: Option<&DatabaseName>) -> Result<Export, Halt> {
        Export::of_backup(Arc::clone(self.store()), pin.clone(), db)
    }

    /// The cluster time from which all deletions are known, and so the earliest possible restore point. `None` if no
    /// history is retained.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn remembers_since(&self, pin: &Pin) -> Result<Option<u64>, Halt> {
        let (now, settings) = (pin.time_ms(), &pin.view().core.settings);
        let window_start = pin.view().meta.window.as_ref().map(|window| window.floor.time_ms);
        if settings.max_versions == 0 {
            return Ok(window_start);
        }
        let mut since = now.saturating_sub(settings.tombstone_ms);
        // Retention may have been shorter before these settings last changed.
        let is_change = |event: &ClusterEvent| {
            let changed = event.details.get("changed").filter(|_| event.kind == EventKind::Settings);
            changed.is_some_and(|changed| KEEPING.iter().any(|name| changed.get(name).is_some()))
        };
        let events = self.newest_events(usize::MAX)?;
        if events.iter().any(|event| event.kind == EventKind::Created && event.time >= since) {
            // The cluster is younger than its retention.
            since = 0;
        }
        let changed = events.iter().rev().find(|event| is_change(event)).map_or(0, |event| event.time);
        Ok(Some(since.max(changed).min(window_start.unwrap_or(u64::MAX))))
    }

    /// The users as they were when `pin` was taken, with their SCRAM verifiers, as JSON, and how many there were.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn users_for_backup(&self, pin: &Pin) -> Result<(Vec<u8>, u64), Halt> {
        let mut users = Vec::new();
        for (name, user) in pin.view().core.users.iter() {
            // The verifier is the current one, which belongs to another password if that has changed since the pin.
            let scram = self.scram_verifier(name)?.filter(|(now, _)| now.password_hash == user.password_hash);
            let user =
                UserDoc { outlasted: user.outlasted.clone(), ..UserDoc::new(name, &user.roles, &user.password_hash) };
            users.push(BackupUser { user, scram: scram.map(|(_, verifier)| verifier) });
        }
        let json = serde_json::to_vec(&users).map_err(|e| Halt::Misuse { what: e.to_string() })?;
        Ok((json, users.len() as u64))
    }

    /// The statistics of the non-empty user collections at `pin`.
    pub fn held(&self, pin: &Pin, db: Option<&DatabaseName>) -> Vec<CollectionSummary> {
        let view = pin.view();
        let databases =
            view.core.catalog.databases().filter(|(name, _)| db.map_or(!name.is_system(), |db| db == *name));
        let held = databases.flat_map(|(db, database)| {
            database.collections.iter().map(|(col, id)| CollectionSummary {
                db: db.to_string(),
                col: col.to_string(),
                stats: view.stats.get(*id),
            })
        });
        held.filter(|held| held.stats.count > 0).collect()
    }
}

impl Saved {
    /// Checks that a user document in a record is a compact JSON object. Checksums do not prove that, and invalid JSON
    /// in a log entry would halt every node.
    pub fn check(key: &Bytes, value: &Bytes) -> Result<(), Halt> {
        let is_document = matches!(key.first(), Some(&(keys::CURRENT | keys::HISTORY)));
        if !is_document || keys::collection(key).is_some_and(system::is_system) {
            return Ok(());
        }
        let Some(body) = Envelope::decode(value)?.into_body() else { return Ok(()) };
        if Saved::is_valid_body(&body) {
            return Ok(());
        }
        Err(Halt::damage(format!("the backup's document at {key:?} is not valid compact JSON")))
    }

    /// The cluster's settings, if this record has them.
    pub fn settings(key: &Bytes, value: &Bytes) -> Result<Option<Settings>, Halt> {
        if key[..] != keys::current(system::SETTINGS, SETTINGS_DOC)[..] {
            return Ok(None);
        }
        let Some(body) = Envelope::decode(value)?.into_body() else { return Ok(None) };
        Ok(Some(system::parse::<SettingsDoc>(&body, "the settings")?.settings))
    }

    pub(in crate::state) fn is_valid_body(body: &Bytes) -> bool {
        json::compact(body, ValueModel::Json).is_ok_and(|compact| compact.len() == body.len())
            && ValueModel::Json.value(body).is_object()
    }

    /// Whether it is the staging collection of a restore, which is not retained after a drop.
    pub(super) fn is_staging(&self) -> bool {
        matches!(self, Saved::Collection { name, .. } if staging_name(name).is_some())
    }

    /// Reads a record.
    pub fn of(key: &Bytes, value: &Bytes) -> Result<Saved, Halt> {
        if key.first() != Some(&keys::CURRENT) {
            return Ok(Saved::Other);
        }
        let broken = || Halt::damage(format!("the record at {key:?} is invalid"));
        let collection = keys::collection(key).ok_or_else(broken)?;
        let id = keys::current_id(key).ok_or_else(broken)?;
        let state = Envelope::decode(value)?;
        let Some(body) = state.body().cloned() else { return Ok(Saved::Other) };
        if collection == system::CATALOG {
            let number = parse_id(id).ok_or_else(broken)?;
            return Ok(match system::parse(&body, "a document of the catalog")? {
                CatalogDoc::Database { name, engine, model, insertion_order, named_at } => {
                    let named_at = named_at.unwrap_or(state.rev);
                    Saved::Database { id: number, named_at, name, engine, model, insertion_order }
                }
                CatalogDoc::Collection { database, name } => Saved::Collection {
                    id: CollectionId(number),
                    named_at: state.rev,
                    database: parse_id(&database).ok_or_else(broken)?,
                    name,
                },
                CatalogDoc::Options { collection, model, options, validator_level } => {
                    let (collection, stored) = options_of_doc(number, &collection, model, &options, validator_level)?;
                    Saved::Options { id: stored.id, collection, changed_at: state.rev, options: stored.options }
                }
                // Existing documents violate a failed index.
                CatalogDoc::Index { progress: IndexState::Failed { .. }, .. } => Saved::Other,
                CatalogDoc::Index { collection, definition, progress, due, .. } => {
                    let definition = IndexDefinition::parse(definition.as_bytes());
                    let definition = definition.map_err(|e| Halt::damage(e.message().to_owned()))?;
                    let collection = CollectionId(parse_id(&collection).ok_or_else(broken)?);
                    Saved::Index {
                        id: number,
                        collection,
                        definition: Box::new(definition),
                        is_ready: matches!(progress, IndexState::Ready),
                        ttl_set_at: due.as_deref().and_then(parse_id).map_or(0, created_revision),
                    }
                }
            });
        }
        if collection == system::RETENTION {
            let policy: Policy = system::parse(&body, "a retention policy")?;
            let collection = CollectionId(parse_id(id).ok_or_else(broken)?);
            return Ok(Saved::Retention { collection, retention: policy.own, erased: policy.erased });
        }
        if collection == system::SETTINGS && id == VIEW_LEVEL_DOC {
            let doc: ViewLevelDoc = system::parse(&body, "the level of earlier views")?;
            return Ok(Saved::ViewLevel { level: doc.level, until: state.rev });
        }
        if system::is_system(collection) {
            return Ok(Saved::Other);
        }
        Ok(Saved::Document { collection, id: id.to_owned(), body, inserted: state.position() })
    }
}
