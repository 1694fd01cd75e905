//! A database, or a collection, out of a backup into a living cluster: written beside what is there, and named in one step at
//! the end. Until then the old one serves, and whatever ends it before leaves that as it was.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use jettra_client::wire::ErrorCode;
use tokio::runtime::Handle;

use super::App;
use super::transfer::Loader;
use crate::backup::file::Backup;
use crate::cluster::{Call, Stop};
use crate::document::names::shown;
use crate::document::rule::Rules;
use crate::document::value;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, IdentifiedDocument, IndexDefinition};
use crate::error::{Error, Result};
use crate::old_data::walk::{OldBackup, indexes as old_indexes};
use crate::raft::Consensus;
use crate::state::{Command, Op, Outcome, Past, RESTORING, RULES, RequestKey, Saved, Wanted, When, made_at};
use crate::storage::Order;
use crate::storage::keys::CollectionId;

/// This process.
static OWN: LazyLock<String> = LazyLock::new(crate::random::hex::<4>);

/// Between two looks whether the node can take away what it has left.
const LATER: Duration = Duration::from_secs(10);
/// How long one command of it may take, through a change of leader too.
const PATIENCE: Duration = Duration::from_secs(60);
/// Files that cannot be read and are named.
const TOLD: usize = 20;

/// What was restored.
#[derive(Debug, Default)]
pub(super) struct Restored {
    pub documents: u64,
    /// Files of a backup of the old product that cannot be read.
    pub failed: u64,
    /// The first of them, with what is wrong.
    pub errors: Vec<String>,
}

/// What is wanted of a backup, and what it is to be.
#[derive(Debug, Clone)]
pub(super) struct Wish {
    /// The database that it becomes, or that the collection comes into.
    pub db: DatabaseName,
    /// The database in the backup; absent: the only one, or the one of the same name.
    pub from: Option<String>,
    /// One collection of it, and its new name.
    pub collection: Option<(CollectionName, CollectionName)>,
    /// A moment before the backup was made, as it is to be shown.
    pub at: Option<When>,
    /// What tells it from a repeat of it.
    pub key: Option<RequestKey>,
}

/// As the audit log names it.
impl std::fmt::Display for Wish {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.collection {
            Some((_, name)) => write!(f, "{}/{name}", self.db),
            None => self.db.fmt(f),
        }
    }
}

/// What is written under another name until it is whole. Blocks.
pub(super) struct Target {
    app: Arc<App>,
    call: Call,
    name: DatabaseName,
    /// Where it is written.
    beside: DatabaseName,
    /// For a collection alone: where in its database it is written, and its name then.
    alone: Option<(CollectionName, CollectionName)>,
    /// Indexes that rules need, which are there already.
    indexes: Vec<String>,
    /// Indexes that were still being built: they are begun anew behind the documents, of which they may refuse some.
    unbuilt: Vec<(CollectionName, Box<IndexDefinition>)>,
    /// The collection in hand.
    loader: Option<(CollectionName, Loader)>,
    /// Rules come last: what they need is there then.
    rules: Vec<IdentifiedDocument>,
    is_given_up: Arc<AtomicBool>,
    documents: u64,
    /// What tells the last step from a repeat of it.
    key: Option<RequestKey>,
}

impl Target {
    /// Begins to write what is wished.
    ///
    /// # Errors
    /// What the cluster says.
    pub fn begin(
        app: Arc<App>,
        call: Call,
        wish: &Wish,
        engine: Option<String>,
        is_given_up: Arc<AtomicBool>,
    ) -> Result<Target> {
        let name = wish.db.clone();
        let own = format!("{}{}{}", names_of(app.cluster.consensus()?.id()), *OWN, crate::random::hex::<4>());
        let (beside, alone) = match &wish.collection {
            Some((_, to)) => (name.clone(), Some((CollectionName::parse(&own)?, to.clone()))),
            None => (DatabaseName::parse(&own)?, None),
        };
        let (indexes, loader, rules, documents) = (Vec::new(), None, Vec::new(), 0);
        let (key, unbuilt) = (wish.key.clone(), Vec::new());
        let mut target =
            Target { app, call, name, beside, alone, indexes, unbuilt, loader, rules, is_given_up, documents, key };
        let db = target.beside.clone();
        target.run(match &target.alone {
            Some((beside, _)) => Op::CreateCollection { db, name: beside.clone() },
            None => Op::CreateDatabase { name: db, engine },
        })?;
        match target.index_for_rules() {
            Ok(indexes) => target.indexes = indexes,
            Err(error) => {
                target.give_up();
                return Err(error);
            }
        }
        Ok(target)
    }

    /// A collection alone comes under rules that are there already: makes the indexes by which those are kept, and gives their names.
    fn index_for_rules(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        let Some((beside, name)) = &self.alone else { return Ok(names) };
        let state = self.app.cluster.state()?;
        let failed = |e: crate::state::Halt| Error::internal(e.to_string());
        let kept = state.collection_at(&self.name, RULES, &state.pin());
        for found in kept.documents(Bound::Unbounded, Bound::Unbounded, Order::Ascending) {
            for needed in Rules::parse(&found.map_err(failed)?.body)?.needed_by(name.as_str()) {
                let (db, col, definition) = (self.beside.clone(), beside.clone(), Box::new(needed.definition()?));
                names.push(definition.name.clone());
                self.run(Op::CreateIndex { db, col, definition })?;
            }
        }
        Ok(names)
    }

    /// Where a collection of the backup is written.
    fn place(&self, col: &CollectionName) -> CollectionName {
        self.alone.as_ref().map_or(col, |(beside, _)| beside).clone()
    }

    fn run(&self, op: Op) -> Result<()> {
        self.run_once(op, None).map(drop)
    }

    /// Says whether it was done before under this key, and so not now.
    fn run_once(&self, op: Op, key: Option<RequestKey>) -> Result<bool> {
        let call = Call { deadline: Instant::now() + PATIENCE, ..self.call.clone() };
        let request = key.unwrap_or_else(|| RequestKey::Session {
            principal: call.principal.clone(),
            session: uuid::Uuid::new_v4().to_string(),
            sequence: 1,
            acked: 0,
        });
        let command = Command { request: Some(request), op };
        let done = Handle::current().block_on(self.app.cluster.write(&call, &command))?;
        let Outcome { result, replayed, .. } = done.outcome;
        result.map(|_| replayed)
    }

    /// Makes an index, before there are documents. One that a rule needs may be there under its name, and stays.
    pub fn index(&self, col: &CollectionName, definition: &IndexDefinition) -> Result<()> {
        if self.indexes.contains(&definition.name) {
            return Ok(());
        }
        self.run(Op::CreateIndex {
            db: self.beside.clone(),
            col: self.place(col),
            definition: Box::new(definition.settled()?),
        })
    }

    /// Makes a collection.
    pub fn collection(&self, name: &CollectionName) -> Result<()> {
        self.run(Op::CreateCollection { db: self.beside.clone(), name: self.place(name) })
    }

    /// Writes a document; those of one collection come together.
    pub fn save(&mut self, col: &CollectionName, document: IdentifiedDocument) -> Result<()> {
        self.check_wanted()?;
        if col.as_str() == RULES && self.alone.is_none() {
            self.rules.push(document);
            return Ok(());
        }
        if self.loader.as_ref().is_none_or(|(current, _)| current != col) {
            self.finish_collection()?;
            let place = (self.beside.clone(), self.place(col));
            self.loader = Some((col.clone(), Loader::whole(self.app.clone(), self.call.clone(), place)));
        }
        let Some((_, loader)) = &mut self.loader else { return Ok(()) };
        loader.add(0, document)
    }

    fn check_wanted(&self) -> Result<()> {
        if self.is_given_up.load(Ordering::Relaxed) {
            return Err(Error::timeout("nobody waits for the answer any more"));
        }
        Ok(())
    }

    fn finish_collection(&mut self) -> Result<()> {
        if let Some((_, loader)) = self.loader.take() {
            self.documents += loader.finish()?.count;
        }
        Ok(())
    }

    /// Gives it its name; a database takes the place of what has it.
    ///
    /// # Errors
    /// What the cluster says.
    pub fn finish(mut self) -> Result<Restored> {
        match self.complete() {
            Ok((restored, false)) => Ok(restored),
            // It is there, and may have changed since.
            Ok((restored, true)) => {
                self.give_up();
                Ok(restored)
            }
            Err(error) => {
                self.give_up();
                Err(error)
            }
        }
    }

    /// Says also whether it had its name from the same request before.
    fn complete(&mut self) -> Result<(Restored, bool)> {
        self.finish_collection()?;
        let rules = std::mem::take(&mut self.rules);
        if !rules.is_empty() {
            let place = (self.beside.clone(), CollectionName::parse(RULES)?);
            let mut loader = Loader::whole(self.app.clone(), self.call.clone(), place);
            for document in rules {
                loader.add(0, document)?;
            }
            self.documents += loader.finish()?.count;
        }
        for (col, definition) in std::mem::take(&mut self.unbuilt) {
            match self.index(&col, &definition) {
                Err(e) if matches!(e.code(), ErrorCode::Conflict | ErrorCode::BadRequest | ErrorCode::TooLarge) => {
                    tracing::warn!(error = %e, "an index that was being built during the backup cannot be made");
                }
                made => made?,
            }
        }
        let (from, to) = (self.beside.clone(), self.name.clone());
        let last = match &self.alone {
            Some((beside, name)) => Op::RenameCollection { db: to, from: beside.clone(), to: name.clone() },
            None => Op::RenameDatabase { from, to, replaces: true },
        };
        let key = self.key.take();
        // What is there now may have been written to since somebody gave this up.
        self.check_wanted()?;
        let is_repeated = self.run_once(last, key)?;
        Ok((Restored { documents: self.documents, ..Restored::default() }, is_repeated))
    }

    /// Takes away what was written of it: by the node's own right, since that of who asked may have ended.
    pub fn give_up(mut self) {
        if let Some((_, loader)) = self.loader.take() {
            loader.give_up();
        }
        let db = self.beside.clone();
        let op = match &self.alone {
            Some((beside, _)) => Op::DeleteCollection { db, name: beside.clone() },
            None => Op::DeleteDatabase { name: db },
        };
        Handle::current().block_on(remove(&self.app, op));
    }
}

/// What the names of all begin with that a node writes.
fn names_of(raft_id: u64) -> String {
    format!("{RESTORING}{raft_id}.")
}

async fn remove(app: &App, op: Op) {
    let done = app.cluster.write(&Call::internal(PATIENCE), &Command::new(op)).await;
    if let Err(e) = done.and_then(|done| done.outcome.result.map(drop)) {
        tracing::warn!(error = %e, "what was restored in part is left for now: its name begins with {RESTORING}");
    }
}

/// Takes away what restores have left: of this node, when it was killed; where it leads, also of nodes that are no members.
pub async fn clear(app: Arc<App>) {
    let mut stopped = app.cluster.stopped();
    // Nobody waits for it: a while after there is a leader, what this node shows is new enough.
    let mut is_led = false;
    loop {
        let wait = tokio::time::timeout(LATER, stopped.wait_for(|stop| *stop != Stop::Running));
        if wait.await.is_ok() {
            return;
        }
        match app.cluster.consensus().ok().filter(|consensus| consensus.picture().leader.is_some()) {
            Some(consensus) if is_led => clear_once(&app, &consensus).await,
            led => is_led = led.is_some(),
        }
    }
}

async fn clear_once(app: &Arc<App>, consensus: &Consensus) {
    let (state, own) = (consensus.state(), consensus.id());
    let is_leader = consensus.picture().leader == Some(own);
    let is_left = |name: &str| {
        let Some((node, rest)) = name.strip_prefix(RESTORING).and_then(|rest| rest.split_once('.')) else {
            return false;
        };
        let Ok(node) = node.parse::<u64>() else { return false };
        let is_gone = || is_leader && !state.members().iter().any(|member| member.raft_id == node);
        rest.len() == 16 && (if node == own { !rest.starts_with(&*OWN) } else { is_gone() })
    };
    for database in state.list_databases() {
        let Ok(db) = DatabaseName::parse(&database.name) else { continue };
        if is_left(&database.name) {
            remove(app, Op::DeleteDatabase { name: db }).await;
            continue;
        }
        for name in state.list_collections(&db).into_iter().filter(|name| is_left(name.as_str())) {
            remove(app, Op::DeleteCollection { db: db.clone(), name }).await;
        }
    }
}

/// Restores what is wished of the backup at `path`. Blocks.
///
/// # Errors
/// Damage as `bad_request`; `not_found` where the backup does not hold it; `conflict` where there is a collection of the name.
pub(super) fn restore(
    app: &Arc<App>,
    call: &Call,
    path: &Path,
    wish: &Wish,
    is_given_up: Arc<AtomicBool>,
) -> Result<Restored> {
    if let Some((_, name)) = &wish.collection {
        let taken = app.cluster.consensus()?.state().list_collections(&wish.db).contains(name);
        if taken {
            let message = format!("database {} has a collection {name} already; choose another name: as", wish.db);
            return Err(Error::conflict(message));
        }
    }
    if let Some(old) = OldBackup::open(path).map_err(Error::bad_request)? {
        if wish.at.is_some() {
            return Err(Error::bad_request("at: a backup of the old product holds one moment only"));
        }
        return restore_old(app, call, old, wish, is_given_up);
    }
    let mut backup = Backup::open(path).map_err(Error::bad_request)?;
    let held = backup.manifest.database.clone();
    let from = wish.from.clone().or_else(|| held.clone()).unwrap_or_else(|| wish.db.to_string());
    if let Some(held) = held.filter(|held| *held != from) {
        // Its catalog names all databases, also those whose documents are not there.
        let message = format!("the backup holds no database {}; it holds {held}", shown(&from));
        return Err(Error::not_found(message));
    }
    let mut catalog = Found::default();
    let mut past = match wish.at {
        Some(when) => {
            let (past, rev) = earlier(&mut backup, when, wish, &from).map_err(Error::bad_request)?;
            catalog = Found { rev: Some(rev), rules: past.rules.clone(), ..catalog };
            Some(past)
        }
        None => None,
    };
    let mut target: Option<Target> = None;
    // The hash of the file holds. If its digests do not, what was written has no name yet, and goes again.
    let read = backup.read_verified(|key, value| {
        let shown = match &mut past {
            Some(past) => past.show(key, value).map_err(|e| e.to_string())?,
            None => Some((key, value)),
        };
        let Some((key, value)) = shown else { return Ok(()) };
        let saved = Saved::of(&key, &value).map_err(|e| e.to_string())?;
        let is_document = matches!(saved, Saved::Document { .. });
        if is_document && target.is_none() {
            // The catalog stands before all documents.
            target = Some(catalog.begin(app, call, wish, &from, is_given_up.clone()).map_err(in_text)?);
        }
        match (saved, &mut target) {
            (Saved::Document { collection, id, body }, Some(target)) => {
                let Some(col) = catalog.collections.get(&collection) else { return Ok(()) };
                save(target, col, &id, body).map_err(in_text)
            }
            (saved, _) => {
                catalog.take(saved, &from);
                Ok(())
            }
        }
    });
    let target = match target {
        Some(target) => target,
        None => {
            read.map_err(out_of_text)?;
            return catalog.begin(app, call, wish, &from, is_given_up)?.finish();
        }
    };
    match read {
        Ok(()) => target.finish(),
        Err(why) => {
            target.give_up();
            Err(out_of_text(why))
        }
    }
}

/// How the documents that are wished were `when`, and the revision then. Blocks.
fn earlier(backup: &mut Backup, when: When, wish: &Wish, from: &str) -> Result<(Past, u64), String> {
    backup.reaches(when)?;
    let (mut past, mut catalog, mut wanted) = (Past::new(when), Found::default(), None);
    backup.verify_and(|key, value| {
        // The catalog stands before all documents.
        if wanted.is_none() && Past::is_of_users(key)? {
            wanted = Some(catalog.wanted(wish));
        }
        match &wanted {
            Some(wanted) => past.note(key, value, wanted),
            None => {
                catalog.take(Saved::of(key, value)?, from);
                past.note(key, value, &Wanted::default())
            }
        }
    })?;
    let rev = backup.reached(when, &mut past)?;
    Ok((past, rev))
}

/// Restores a backup of the old product.
fn restore_old(
    app: &Arc<App>,
    call: &Call,
    mut old: OldBackup,
    wish: &Wish,
    is_given_up: Arc<AtomicBool>,
) -> Result<Restored> {
    let mut names = old.names();
    if let Some((from, _)) = &wish.collection {
        names.retain(|(col, _, _)| col == from.as_str());
        if names.is_empty() {
            return Err(Error::not_found(format!("the backup holds no collection {from}")));
        }
    }
    let mut read = |file: &str| {
        old.read(file).map_err(|why| Error::bad_request(format!("the backup's file {}: {why}", shown(file))))
    };
    let engine = names.iter().find(|(col, _, _)| col == "_engine").map(|(_, _, file)| read(file)).transpose()?;
    let engine = engine.and_then(|json| Some(value::text(value::member(&json, "name")?).into_owned()));
    let mut target = Target::begin(app.clone(), call.clone(), wish, engine, is_given_up)?;
    let (mut failed, mut errors) = (0, Vec::new());
    let mut fill = || {
        let mut indexes: Vec<(CollectionName, IndexDefinition)> = Vec::new();
        for (col, _, file) in names.iter().filter(|(_, id, _)| id == "_indexes") {
            let col = CollectionName::parse(col)?;
            for index in old_indexes(&read(file)?).map_err(Error::bad_request)? {
                let json = serde_json::json!({
                    "field": index.fields.join(","), "unique": index.unique, "sequential": index.sequential,
                });
                indexes.push((col.clone(), IndexDefinition::parse(json.to_string().as_bytes())?));
            }
        }
        // The old product kept rules without indexes.
        for (_, _, file) in names.iter().filter(|(col, id, _)| col == RULES && id != "_indexes") {
            let json = read(file)?;
            let rules = crate::document::json::compact(&json).map_err(|e| Error::bad_request(e.to_string()))?;
            for needed in Rules::parse(&rules)?.needed() {
                let col = CollectionName::parse(&needed.collection)?;
                if !indexes.iter().any(|(of, index)| *of == col && needed.is_served_by(index)) {
                    let index = needed.definition()?;
                    indexes.retain(|(of, other)| *of != col || other.name != index.name);
                    indexes.push((col, index));
                }
            }
        }
        for (col, index) in indexes {
            target.index(&col, &index)?;
        }
        for (col, id, file) in names.iter().filter(|(col, id, _)| id != "_indexes" && col != "_engine") {
            // What is broken does not keep the rest from coming over.
            let document = match read(file).and_then(|json| Document::parse(&json.into(), usize::MAX)) {
                Ok(document) => document,
                Err(error) => {
                    failed += 1;
                    if errors.len() < TOLD {
                        errors.push(format!("{file}: {}", error.message()));
                    }
                    continue;
                }
            };
            target.save(&CollectionName::parse(col)?, document.with_id(DocumentId::parse(id)?)?)?;
        }
        Ok(())
    };
    match fill() {
        Ok(()) => target.finish().map(|restored| Restored { failed, errors, ..restored }),
        Err(error) => {
            target.give_up();
            Err(error)
        }
    }
}

fn save(target: &mut Target, col: &CollectionName, id: &str, body: Bytes) -> Result<()> {
    target.save(col, IdentifiedDocument { id: DocumentId::parse(id)?, json: body })
}

/// Errors pass through what reads the file, which knows only text.
fn in_text(error: Error) -> String {
    serde_json::to_string(&error).unwrap_or_else(|_| error.to_string())
}

fn out_of_text(text: String) -> Error {
    serde_json::from_str(&text).unwrap_or_else(|_| Error::bad_request(text))
}

/// What a backup says of the database that is wanted.
#[derive(Default)]
struct Found {
    /// An earlier revision that is to be shown, and the rules then.
    rev: Option<u64>,
    rules: Vec<Bytes>,
    /// The database's number, the revision that gave it its name, and its engine.
    database: Option<(u64, u64, String)>,
    others: Vec<String>,
    /// All collections, by number, with their database's and their names.
    all: BTreeMap<CollectionId, (u64, String)>,
    /// The revisions that gave them these.
    named_at: BTreeMap<CollectionId, u64>,
    /// With their numbers and collections.
    indexes: Vec<(u64, CollectionId, Box<IndexDefinition>)>,
    /// The same of those that were still being built.
    unbuilt: Vec<(u64, CollectionId, Box<IndexDefinition>)>,
    /// The collections of the one that is wanted.
    collections: BTreeMap<CollectionId, CollectionName>,
}

impl Found {
    fn take(&mut self, saved: Saved, from: &str) {
        match saved {
            Saved::Database { id, named_at, name, engine } if name == from => {
                self.database = Some((id, named_at, engine))
            }
            Saved::Database { name, .. } => self.others.push(name),
            Saved::Collection { id, named_at, database, name } => {
                self.named_at.insert(id, named_at);
                self.all.insert(id, (database, name));
            }
            Saved::Index { id, collection, definition, is_ready } => {
                let indexes = if is_ready { &mut self.indexes } else { &mut self.unbuilt };
                indexes.push((id, collection, definition));
            }
            Saved::Document { .. } | Saved::Other => {}
        }
    }

    /// The collections that are wished, with their names, as far as the catalog was read.
    fn wished(&self, wish: &Wish) -> impl Iterator<Item = (CollectionId, &str)> {
        let number = self.database.as_ref().map(|(number, _, _)| *number);
        let only = wish.collection.as_ref().map(|(col, _)| col.as_str());
        let all = self.all.iter().map(|(id, (database, name))| (*id, *database, name.as_str()));
        let wished =
            all.filter(move |(_, database, name)| Some(*database) == number && only.is_none_or(|only| only == *name));
        wished.map(|(id, _, name)| (id, name))
    }

    /// The same, for what looks at their documents.
    fn wanted(&self, wish: &Wish) -> Wanted {
        let rules = self.wished(wish).find(|(_, name)| wish.collection.is_none() && *name == RULES);
        Wanted { collections: self.wished(wish).map(|(id, _)| id).collect(), rules: rules.map(|(id, _)| id) }
    }

    fn begin(
        &mut self,
        app: &Arc<App>,
        call: &Call,
        wish: &Wish,
        from: &str,
        is_given_up: Arc<AtomicBool>,
    ) -> Result<Target> {
        let Some((number, named_at, engine)) = self.database.clone() else {
            let others = self.others.join(", ");
            let message = format!("the backup holds no database {}; it holds {others}", shown(from));
            return Err(Error::not_found(message));
        };
        // What was made later was not there; and what was being restored then, under another name, was not whole.
        let rev = self.rev.unwrap_or(u64::MAX);
        let later = |what: &str, name: &str| {
            let message = format!(
                "at: the {what} {} was made, renamed or restored after that moment: take an earlier backup",
                shown(name)
            );
            Err(Error::not_found(message))
        };
        if named_at > rev {
            return later("database", from);
        }
        self.all.retain(|id, _| made_at(id.0) <= rev);
        let wanted = wish.collection.as_ref().map(|(from, _)| from.as_str());
        let mut collections = BTreeMap::new();
        for (id, name) in self.wished(wish) {
            if self.named_at.get(&id).is_some_and(|named_at| *named_at > rev) {
                return later("collection", name);
            }
            collections.insert(id, CollectionName::parse(name)?);
        }
        self.collections = collections;
        if let (Some(wanted), true) = (wanted, self.collections.is_empty()) {
            let here = self.all.values().filter(|(database, _)| *database == number);
            let others = here.map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(", ");
            let message = format!("{} of the backup has no collection {}; it has {others}", shown(from), shown(wanted));
            return Err(Error::not_found(message));
        }
        let mut target = Target::begin(app.clone(), call.clone(), wish, Some(engine), is_given_up)?;
        for (_, collection, definition) in self.unbuilt.drain(..).filter(|(id, _, _)| made_at(*id) <= rev) {
            target.unbuilt.extend(self.collections.get(&collection).map(|col| (col.clone(), definition)));
        }
        let filled = self.collections.values().try_for_each(|col| target.collection(col));
        let filled = filled.and_then(|()| {
            // What came later might refuse or delete documents that there were.
            self.indexes.retain(|(id, _, _)| made_at(*id) <= rev);
            self.index_for_rules()?;
            self.indexes.drain(..).try_for_each(|(_, collection, definition)| {
                self.collections.get(&collection).map_or(Ok(()), |col| target.index(col, &definition))
            })
        });
        match filled {
            Ok(()) => Ok(target),
            Err(error) => {
                target.give_up();
                Err(error)
            }
        }
    }

    /// The rules of then may need indexes that were dropped since.
    fn index_for_rules(&mut self) -> Result<()> {
        for rules in self.rules.drain(..) {
            for needed in Rules::parse(&rules)?.needed() {
                let place = self.collections.iter().find(|(_, name)| name.as_str() == needed.collection);
                let Some((id, _)) = place.map(|(id, name)| (*id, name)) else { continue };
                if !self.indexes.iter().any(|(_, of, index)| *of == id && needed.is_served_by(index)) {
                    let needed = Box::new(needed.definition()?);
                    self.indexes.retain(|(_, of, index)| *of != id || index.name != needed.name);
                    self.indexes.push((0, id, needed));
                }
            }
        }
        Ok(())
    }
}
