//! What is being restored: it has another name until it is whole, and goes where it never is.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use jettra_client::wire::ErrorCode;
use tokio::runtime::Handle;

use super::Wish;
use crate::api::App;
use crate::api::loader::{Loader, Mode, Report};
use crate::cluster::{Call, Stop};
use crate::document::rule::{Needed, Rules};
use crate::document::{CollectionName, DatabaseName, IdentifiedDocument, IndexDefinition};
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::{Command, Op, Outcome, RESTORING, RULES, RequestKey};
use crate::storage::Order;

/// This process.
static OWN: LazyLock<String> = LazyLock::new(crate::random::hex::<4>);

/// Between two looks whether the node can take away what it has left.
const LATER: Duration = Duration::from_secs(10);
/// How long one command of it may take, through a change of leader too.
const PATIENCE: Duration = Duration::from_secs(60);

/// What is written under another name until it is whole. Blocks.
pub(super) struct Target {
    app: Arc<App>,
    call: Call,
    name: DatabaseName,
    /// Where it is written.
    beside: DatabaseName,
    /// For a collection alone: where in its database it is written, and its name then.
    alone: Option<(CollectionName, CollectionName)>,
    /// The indexes that were made, with the place of their collection.
    indexes: Vec<(CollectionName, IndexDefinition)>,
    /// Indexes that were still being built: they are begun anew behind the documents, of which they may refuse some.
    pub unbuilt: Vec<(CollectionName, Box<IndexDefinition>)>,
    /// The collection in hand.
    loader: Option<(CollectionName, Loader)>,
    /// Rules come last: what they need is there then.
    rules: Vec<(u64, IdentifiedDocument)>,
    is_given_up: Arc<AtomicBool>,
    /// Whether documents that cannot be written are passed over; else the first one ends it.
    pub skips: bool,
    report: Report,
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
        let target = Target {
            app,
            call,
            name,
            beside,
            alone,
            indexes: Vec::new(),
            unbuilt: Vec::new(),
            loader: None,
            rules: Vec::new(),
            is_given_up,
            skips: false,
            report: Report::default(),
            key: wish.key.clone(),
        };
        let db = target.beside.clone();
        target.run(match &target.alone {
            Some((beside, _)) => Op::CreateCollection { db, name: beside.clone() },
            None => Op::CreateDatabase { name: db, engine },
        })?;
        Ok(target)
    }

    /// Makes the indexes by which rules of the backup are kept: behind its own indexes, before its documents.
    pub fn index_for(&mut self, rules: &Rules) -> Result<()> {
        if self.alone.is_some() {
            return Ok(());
        }
        rules.needed_in_turn().iter().try_for_each(|needed| self.serve(needed))
    }

    /// The same for a collection alone, which comes under the rules that are there already.
    pub fn index_for_rules_there(&mut self) -> Result<()> {
        let Some((_, name)) = self.alone.clone() else { return Ok(()) };
        let state = self.app.cluster.state()?;
        let failed = |e: crate::state::Halt| Error::internal(e.to_string());
        let kept = state.collection_at(&self.name, RULES, &state.pin());
        for found in kept.documents(Bound::Unbounded, Bound::Unbounded, Order::Ascending) {
            let rules = Rules::parse(&found.map_err(failed)?.body)?;
            rules.needed_by(name.as_str()).iter().try_for_each(|needed| self.serve(needed))?;
        }
        Ok(())
    }

    /// Makes an index that a rule needs, unless one serves. It takes the place of none.
    fn serve(&mut self, needed: &Needed) -> Result<()> {
        let place = self.place(&CollectionName::parse(&needed.collection)?);
        let there = self.indexes.iter().filter(|(col, _)| *col == place).map(|(_, index)| index);
        if there.clone().any(|index| needed.is_served_by(index)) {
            return Ok(());
        }
        let later = self.unbuilt.iter().filter(|(col, _)| self.place(col) == place).map(|(_, index)| &**index);
        let definition = needed.definition_beside(there.chain(later))?;
        self.index(&place, &definition)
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

    /// Makes an index, before there are documents.
    pub fn index(&mut self, col: &CollectionName, definition: &IndexDefinition) -> Result<()> {
        let (db, col, definition) = (self.beside.clone(), self.place(col), definition.settled()?);
        self.run(Op::CreateIndex { db, col: col.clone(), definition: Box::new(definition.clone()) })?;
        self.indexes.push((col, definition));
        Ok(())
    }

    /// Makes a collection.
    pub fn collection(&self, name: &CollectionName) -> Result<()> {
        self.run(Op::CreateCollection { db: self.beside.clone(), name: self.place(name) })
    }

    /// Writes a document; those of one collection come together. Where it is passed over, it is told by its `number`.
    pub fn save(&mut self, col: &CollectionName, number: u64, document: IdentifiedDocument) -> Result<()> {
        self.check_wanted()?;
        if col.as_str() == RULES && self.alone.is_none() {
            self.rules.push((number, document));
            return Ok(());
        }
        self.load(col, number, document)
    }

    fn load(&mut self, col: &CollectionName, number: u64, document: IdentifiedDocument) -> Result<()> {
        if self.loader.as_ref().is_none_or(|(current, _)| current != col) {
            self.finish_collection()?;
            let place = (self.beside.clone(), self.place(col));
            let loader = Loader::new(self.app.clone(), self.call.clone(), place, Mode::Upsert, self.skips);
            self.loader = Some((col.clone(), loader));
        }
        let Some((_, loader)) = &mut self.loader else { return Ok(()) };
        loader.add(number, document)
    }

    fn check_wanted(&self) -> Result<()> {
        if self.is_given_up.load(Ordering::Relaxed) {
            return Err(Error::timeout("nobody waits for the answer any more"));
        }
        Ok(())
    }

    fn finish_collection(&mut self) -> Result<()> {
        if let Some((_, loader)) = self.loader.take() {
            self.report.add(loader.finish()?);
        }
        Ok(())
    }

    /// Gives it its name; a database takes the place of what has it.
    ///
    /// # Errors
    /// What the cluster says.
    pub fn finish(mut self) -> Result<Report> {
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
    fn complete(&mut self) -> Result<(Report, bool)> {
        for (number, document) in std::mem::take(&mut self.rules) {
            self.load(&CollectionName::parse(RULES)?, number, document)?;
        }
        self.finish_collection()?;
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
        Ok((std::mem::take(&mut self.report), is_repeated))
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
