//! Reads the current catalog, members, users and settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jettra_client::wire::DatabaseInfo;

use crate::document::names::quote_truncated;
use crate::document::validation::rule::RuleBudget;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Error;
use crate::state::apply::{check_caller, outcome_of};
use crate::state::command::{AuthContext, RequestKey};
use crate::state::machine::State;
use crate::state::model::{
    CatalogVersion, ClusterIdentity, Database, Envelope, Halt, Leadership, MemberDoc, Outcome, RESTORING, RULES,
    Settings, Staging, StagingContents, User, check_source, staging_name, system,
};
use crate::state::pins::Pin;
use crate::storage::keys::{self, CollectionId};

impl State {
    /// All databases by name, `_system` included.
    pub fn list_databases(&self) -> Vec<DatabaseInfo> {
        let view = self.view();
        let info = |(name, database): (&DatabaseName, &Database)| DatabaseInfo {
            name: name.to_string(),
            engine: database.engine.clone(),
        };
        view.core.catalog.databases().map(info).collect()
    }

    /// The collection names of a database, including reserved ones; empty if it does not exist.
    pub fn list_collections(&self, db: &DatabaseName) -> Vec<CollectionName> {
        let view = self.view();
        view.core.catalog.database(db.as_str()).map(|db| db.collections.keys().cloned().collect()).unwrap_or_default()
    }

    /// Whether a collection or a view exists.
    pub(crate) fn has_collection(&self, db: &DatabaseName, col: &CollectionName) -> bool {
        self.view().core.catalog.collection(db.as_str(), col.as_str()).is_some()
    }

    /// The collections of a database that are staging areas.
    pub(crate) fn staging_collections(&self, db: &DatabaseName) -> Vec<CollectionName> {
        let view = self.view();
        let Some(database) = view.core.catalog.database(db.as_str()) else { return Vec::new() };

        let names = database.collections.iter_from(RESTORING).map(|(name, _)| name);
        let candidates = names.take_while(|name| name.as_str().starts_with(RESTORING));
        candidates.filter(|name| staging_name(name.as_str()).is_some()).cloned().collect()
    }

    /// Moves `known` to the current catalog, and returns whether the catalog has changed.
    pub(crate) fn has_catalog_changed(&self, known: &mut CatalogVersion) -> bool {
        known.update(&self.view().core.catalog)
    }

    /// The id of a database. It survives a rename and is never reused.
    pub fn database_id(&self, db: &DatabaseName) -> Option<u64> {
        self.view().core.catalog.database(db.as_str()).map(|database| database.id)
    }

    /// The name of the database with this id.
    pub fn database_name(&self, id: u64) -> Option<DatabaseName> {
        self.view().core.catalog.databases().find(|(_, database)| database.id == id).map(|(name, _)| name.clone())
    }

    /// Whether the name `db` refers to the same database as at the revision of `at`, or to none at both.
    pub fn has_same_database(&self, db: &DatabaseName, at: &Pin) -> bool {
        let now = self.view();
        let [now, then] = [&now, at.view()].map(|view| view.core.catalog.database(db.as_str()).map(|db| db.id));
        now == then
    }

    /// Whether a collection's indexes and their states are unchanged since the revision of `at`.
    pub fn has_same_indexes(&self, db: &DatabaseName, col: &CollectionName, at: &Pin) -> bool {
        let now = self.view();
        let [now, then] = [&now, at.view()].map(|view| {
            let catalog = &view.core.catalog;
            catalog.collection(db.as_str(), col.as_str()).map(|collection| catalog.indexes(collection))
        });
        let (now, then) = (now.unwrap_or_default(), then.unwrap_or_default());
        now.len() == then.len() && now.iter().zip(then.iter()).all(|(now, then)| Arc::ptr_eq(now, then))
    }

    /// Checks a document against the rules that do not depend on other documents.
    ///
    /// # Errors
    /// `validation_failed`.
    pub fn check_rules(&self, db: &DatabaseName, col: &CollectionName, document: &[u8]) -> Result<(), Error> {
        let view = self.view();
        let rules = view.core.catalog.collection(db.as_str(), RULES).and_then(|rules| view.core.rules.get(&rules));
        let mut rules = rules.into_iter().flat_map(|own| own.values()).flat_map(|rules| rules.of(col.as_str()));
        rules.try_for_each(|rule| rule.check(document, &mut RuleBudget::at_level(self.feature_level())))
    }

    #[cfg(test)]
    pub fn has_database(&self, db: &DatabaseName) -> bool {
        self.view().core.catalog.database(db.as_str()).is_some()
    }

    /// The members' documents, by `NodeID`.
    pub fn members(&self) -> Vec<MemberDoc> {
        self.view().core.members.values().cloned().collect()
    }

    pub fn has_member(&self, raft_id: u64) -> bool {
        self.view().core.members.values().any(|member| member.raft_id == raft_id)
    }

    /// The collections that the member `raft_id` must not serve, if there are any.
    pub(crate) fn quarantine_of(&self, raft_id: u64) -> Option<BTreeSet<CollectionId>> {
        let view = self.view();
        let member = view.core.members.values().find(|member| member.raft_id == raft_id)?;
        (!member.quarantine.is_empty()).then(|| member.quarantine.clone())
    }

    /// See [`MemberDoc::upgrading`].
    pub(crate) fn is_upgrading(&self, raft_id: u64) -> bool {
        self.view().core.members.values().any(|member| member.upgrading && member.raft_id == raft_id)
    }

    /// [`check_source`] with the members of this state.
    pub(crate) fn check_source(&self, raft_id: u64) -> Result<(), Error> {
        check_source(&self.members(), raft_id)
    }

    /// The recent leaderships, oldest first.
    pub(crate) fn leaderships(&self) -> Arc<Vec<Leadership>> {
        self.view().core.leaderships.clone()
    }

    /// All users by name. Every change creates a new `Arc`, so a holder can compare pointers.
    pub fn users(&self) -> Arc<BTreeMap<String, User>> {
        Arc::clone(&self.view().core.users)
    }

    pub fn user(&self, name: &str) -> Option<User> {
        self.view().core.users.get(name).cloned()
    }

    pub fn has_admin(&self) -> bool {
        self.view().core.users.values().any(|user| user.roles.is_admin())
    }

    /// Checks that the credentials with which a request was authenticated are still valid in this state.
    ///
    /// # Errors
    /// Inner: `unauthorized` with the cause `UserChanged`.
    pub fn may(&self, by: &AuthContext) -> Result<Result<(), Error>, Halt> {
        let token = |id: &str| {
            let stored = self.store().get(&keys::current(system::TOKENS, id))?;
            stored.map(|bytes| Envelope::decode(&bytes)).transpose()
        };
        check_caller(&self.view().core.users, by, token)
    }

    /// The credentials with which a request continues, if its user has changed in a way that does not concern it.
    pub fn renew(&self, by: &AuthContext) -> Option<AuthContext> {
        let view = self.view();
        let user = view.core.users.get(by.user.as_str())?;
        // This is the path of every write, so the usual case takes no lock.
        if user.accepts_rev(by.rev) {
            return None;
        }
        let rev = by.authorization.login_rev(user)?;
        (rev > by.rev && by.authorization.renew(user)).then(|| AuthContext { rev, ..by.clone() })
    }

    /// Like [`Self::may`], but also accepts credentials that can be [renewed](Self::renew).
    pub fn may_continue(&self, by: &AuthContext) -> Result<Result<(), Error>, Halt> {
        Ok(self.may(by)?.or_else(|changed| self.renew(by).map(drop).ok_or(changed)))
    }

    /// The stored outcome of an earlier attempt of a request, if any.
    pub fn outcome_of(&self, request: &RequestKey, now_ms: u64) -> Result<Option<Outcome>, Halt> {
        // The fence of a transaction takes its key, and then there is no commit.
        let is_of_another_request = |outcome: &Outcome| {
            matches!(request, RequestKey::Key { .. })
                && !outcome.replayed
                && outcome.result.as_ref().is_err_and(|error| error.key_rejection().is_some())
        };
        Ok(self.decided_outcome(request, now_ms)?.filter(|outcome| !is_of_another_request(outcome)))
    }

    /// Like [`Self::outcome_of`], but also has the rejection of a key that another request has used.
    pub fn decided_outcome(&self, request: &RequestKey, now_ms: u64) -> Result<Option<Outcome>, Halt> {
        let core = &self.view().core;
        outcome_of(request, (&core.users, &core.settings), now_ms, |collection, id| {
            let stored = self.store().get(&keys::current(collection, id))?;
            stored.map(|bytes| Envelope::decode(&bytes)).transpose()
        })
    }

    /// The contents of a restore's staging area, or `None` if nothing has its name.
    pub fn staging_contents(&self, staging: &Staging) -> Option<StagingContents> {
        let view = self.view();
        staging.contents(&view.core.catalog, |collection| view.stats.get(collection))
    }

    /// The collections, as `database/collection`, with a rule whose index is missing or has failed, and the reason for each.
    pub fn unenforced_rules(&self) -> BTreeMap<String, String> {
        let view = self.view();
        let catalog = &view.core.catalog;
        let mut unenforced = BTreeMap::new();
        for (db, database) in catalog.databases().filter(|(db, _)| staging_name(db.as_str()).is_none()) {
            let rules = database.collections.get(RULES).and_then(|rules| view.core.rules.get(rules));
            for needed in rules.into_iter().flat_map(|rules| rules.values()).flat_map(|rules| rules.needed()) {
                let Some(collection) = database.collections.get(&*needed.collection) else { continue };
                let indexes = catalog.indexes(*collection);
                let mut serving = indexes.iter().filter(|index| needed.is_served_by(&index.definition));
                if view.stats.get(*collection).count == 0 || serving.clone().any(|index| index.is_maintained()) {
                    continue;
                }
                let why = match serving.next().and_then(|index| index.failure_summary()) {
                    Some(why) => format!("its index cannot be built: {why}"),
                    None => format!("it has no index on {}", quote_truncated(needed.field())),
                };
                unenforced.insert(format!("{db}/{}", needed.collection), why);
            }
        }
        unenforced
    }

    /// The replicated settings.
    pub fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.view().core.settings)
    }

    /// The cluster's feature level: see [`crate::feature`].
    pub fn feature_level(&self) -> u64 {
        self.view().core.feature_level
    }

    /// The cluster's identity; `None` before `cluster_init`.
    pub fn cluster(&self) -> Option<Arc<ClusterIdentity>> {
        self.view().core.cluster.clone()
    }

    /// The cluster's id; `None` before `cluster_init`.
    pub fn cluster_id(&self) -> Option<String> {
        self.cluster().map(|cluster| cluster.cluster_id.clone())
    }

    /// The key that signs tokens; `None` before `cluster_init`.
    pub fn token_key(&self) -> Option<Vec<u8>> {
        self.cluster().map(|cluster| cluster.token_key.clone())
    }
}
