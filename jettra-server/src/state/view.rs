//! The in-memory part of the state. It is loaded at startup and replaced atomically after each batch.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::model::{
    AllRules, CLOCK_DOC, CLUSTER_DOC, Catalog, Change, Changed, Cleanups, ClockDoc, ClockErrors, ClusterDoc,
    ClusterIdentity, Envelope, FEATURE_DOC, FeatureDoc, Halt, Leadership, LeadershipDoc, META_APPLIED, MemberDoc, Meta,
    Policies, RULES, RetentionRule, SETTINGS_DOC, Settings, SettingsDoc, Stats, StatsMap, User, UserDoc, parse_id,
    system,
};
use crate::document::validation::rule::{RuleCache, Rules};
use crate::feature;
use crate::replay;
use crate::storage::Store;
use crate::storage::keys::{self, CollectionId};

/// The metadata, catalog and statistics at one revision.
#[derive(Debug, Clone)]
pub(super) struct View {
    pub meta: Meta,
    pub core: Core,
    pub stats: StatsMap,
}

/// The parsed contents of the small system collections. A clone is cheap.
#[derive(Debug, Clone)]
pub(super) struct Core {
    pub catalog: Arc<Catalog>,
    pub settings: Arc<Settings>,
    pub policies: Arc<Policies>,
    pub members: Arc<BTreeMap<String, MemberDoc>>,
    /// Oldest first.
    pub leaderships: Arc<Vec<Leadership>>,
    pub users: Arc<BTreeMap<String, User>>,
    pub cluster: Option<Arc<ClusterIdentity>>,
    pub clock_errors: Arc<ClockErrors>,
    pub cleanups: Arc<Cleanups>,
    /// See [`crate::feature`].
    pub feature_level: u64,
    /// The compiled validation rules.
    pub rules: Arc<AllRules>,
    pub rule_cache: RuleCache,
}

impl View {
    /// Loads the view as of the last applied entry. An empty store gives an empty view.
    pub fn load(store: &Store) -> Result<View, Halt> {
        let meta = match store.get(&keys::meta(META_APPLIED))? {
            Some(bytes) => Meta::decode(&bytes).ok_or_else(|| Halt::damage("the applied position cannot be read"))?,
            None => Meta::default(),
        };
        let mut stats = StatsMap::default();
        let prefix = vec![keys::STATS];
        for pair in store.scan_prefix(&prefix) {
            let (key, value) = pair?;
            let broken = || Halt::damage(format!("the statistics at {key:?} cannot be read"));
            stats.set(keys::collection(&key).ok_or_else(broken)?, Stats::decode(&value).ok_or_else(broken)?);
        }
        Ok(View { meta, core: Core::load(store)?, stats })
    }

    /// The last applied revision; 0 if there is none.
    pub fn rev(&self) -> u64 {
        self.meta.index.map_or(0, |index| self.meta.base + index)
    }

    /// A test for the changes of documents that a purge has made unreadable. It covers every collection that is no longer
    /// stored, because the purges of those are not recorded. A later view never readmits a change.
    pub fn purged_changes(&self) -> impl Fn(CollectionId, &Changed) -> bool {
        let stored = OnceCell::new();
        move |collection: CollectionId, changed: &Changed| {
            changed.position.rev < self.meta.redacted_below()
                && !matches!(changed.change, Change::Defined | Change::Dropped | Change::Renamed { .. })
                && !system::is_system(collection)
                && (changed.position.rev < self.core.policies.of(collection).purged.rev
                    || !stored.get_or_init(|| self.core.stored_collections()).contains(&collection))
        }
    }

    /// The retention rule of a collection.
    pub fn retention(&self, collection: CollectionId) -> RetentionRule {
        RetentionRule::new(&self.meta, &self.core.settings, &self.core.policies, collection)
    }
}

impl Core {
    /// Whether a change of `apply` is in effect at the current feature level.
    pub fn has(&self, gate: replay::Gate) -> bool {
        gate.is_on(self.feature_level)
    }

    /// All collections whose documents are stored: those in the catalog, and the dropped ones that are retained.
    pub fn stored_collections(&self) -> BTreeSet<CollectionId> {
        let mut ids = self.catalog.collection_ids();
        ids.extend(self.policies.dropped().map(|(id, _)| id));
        ids
    }

    /// The collection that has a name, and the retained ones that had it when they were dropped.
    pub fn collections_named(&self, db: &str, col: &str) -> Vec<CollectionId> {
        // The database may have been renamed since the drop.
        let database = self.catalog.database(db).map(|database| database.id);
        let dropped = self.policies.dropped();
        let dropped = dropped.filter(|(_, one)| one.col == col && (one.db == db || Some(one.database) == database));
        self.catalog.collection(db, col).into_iter().chain(dropped.map(|(id, _)| id)).collect()
    }

    fn load(store: &Store) -> Result<Core, Halt> {
        let mut catalog = Vec::new();
        for doc in live_docs(store, system::CATALOG) {
            let (id, _, body) = doc?;
            let id = parse_id(&id).ok_or_else(|| Halt::damage(format!("the catalog id {id} is invalid")))?;
            catalog.push((id, system::parse(&body, "a document of the catalog")?));
        }
        let mut members = BTreeMap::new();
        for doc in live_docs(store, system::CLUSTERNODES) {
            let (id, _, body) = doc?;
            members.insert(id, system::parse(&body, "a member's document")?);
        }
        let mut leaderships = Vec::new();
        for doc in live_docs(store, system::LEADERSHIPS) {
            leaderships.push(system::parse::<LeadershipDoc>(&doc?.2, "the record of a leadership")?.leadership);
        }
        let mut users = BTreeMap::new();
        for doc in live_docs(store, system::USERS) {
            let (id, rev, body) = doc?;
            let doc: UserDoc = system::parse(&body, "a user's document")?;
            users.insert(id, User::from_doc(doc, rev));
        }
        let mut policies = Policies::default();
        for doc in live_docs(store, system::RETENTION) {
            let (id, _, body) = doc?;
            policies.load(&id, &body)?;
        }
        let mut core = Core {
            catalog: Arc::new(Catalog::from_docs(catalog)?),
            settings: Arc::default(),
            policies: Arc::new(policies),
            members: Arc::new(members),
            leaderships: Arc::new(leaderships),
            users: Arc::new(users),
            cluster: None,
            clock_errors: Arc::default(),
            cleanups: Arc::default(),
            feature_level: 1,
            rules: Arc::default(),
            rule_cache: RuleCache::default(),
        };
        for doc in live_docs(store, system::SETTINGS) {
            let (id, _, body) = doc?;
            match id.as_str() {
                SETTINGS_DOC => {
                    let doc: SettingsDoc = system::parse(&body, "the settings")?;
                    core.settings = Arc::new(doc.settings);
                }
                FEATURE_DOC => {
                    core.feature_level = system::parse::<FeatureDoc>(&body, "the feature level")?.level;
                    feature::check(core.feature_level, "the data directory").map_err(|what| Halt::Level { what })?;
                }
                CLOCK_DOC => {
                    core.clock_errors =
                        Arc::new(system::parse::<ClockDoc>(&body, "the record of clock errors")?.periods);
                }
                CLUSTER_DOC => {
                    core.cluster = Some(Arc::new(system::parse::<ClusterDoc>(&body, "the cluster's id")?.read()?))
                }
                _ => {}
            }
        }
        for doc in live_docs(store, system::CLEANUPS) {
            core.cleanups = Arc::new(system::parse(&doc?.2, "the record of cleanups")?);
        }
        if core.has(replay::RULES) {
            core.rules = Arc::new(core.load_rules(store)?);
        }
        Ok(core)
    }
}

impl Core {
    fn load_rules(&self, store: &Store) -> Result<AllRules, Halt> {
        let mut all = AllRules::new();
        for collection in self.catalog.databases().filter_map(|(_, db)| db.collections.get(RULES).copied()) {
            for doc in live_docs(store, collection) {
                let (id, _, body) = doc?;
                // A document from before rules were enforced may be invalid.
                if let Ok(rules) = Rules::load(&body, &self.rule_cache) {
                    all.entry(collection).or_default().insert(id, Arc::new(rules));
                }
            }
        }
        Ok(all)
    }
}

/// The id, revision and body of each live document in a collection.
fn live_docs(
    store: &Store,
    collection: CollectionId,
) -> impl Iterator<Item = Result<(String, u64, Bytes), Halt>> + use<'_> {
    store.scan_prefix(&keys::current_prefix(collection)).filter_map(|pair| {
        let read = || -> Result<Option<(String, u64, Bytes)>, Halt> {
            let (key, value) = pair?;
            let id = keys::current_id(&key).ok_or_else(|| Halt::damage("a document key is invalid"))?.to_owned();
            let envelope = Envelope::decode(&value)?;
            Ok(envelope.body().map(|body| (id, envelope.rev, body.clone())))
        };
        read().transpose()
    })
}
