//! The retention of each collection, and the dropped collections that are retained: the documents of `_retention`.

use std::collections::BTreeMap;
use std::sync::Arc;

use jettra_client::wire::Retention;
use serde::{Deserialize, Serialize};

use super::point::RestorePoint;
use super::window::Window;
use crate::state::model::catalog::parse_id;
use crate::state::model::cluster::settings::{DEFAULT_VERSION_BYTES, DEFAULT_VERSIONS, Settings};
use crate::state::model::halt::Halt;
use crate::state::model::system;
use crate::storage::keys::CollectionId;

/// The id of the policy of all collections that have none of their own.
pub const DEFAULT_POLICY: CollectionId = CollectionId(0);
const MAX_FORMER_LIMITS: usize = 32;
/// The dropped collections that the recovery window retains.
pub const MAX_DROPPED_COLLECTIONS: usize = 10_000;

/// A limit on the previous versions of each document, counted from the newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VersionLimit {
    pub count: u32,
    pub bytes: u64,
    /// Versions that were replaced after this point are not counted.
    pub until: RestorePoint,
    /// Versions that were replaced after this revision are retained regardless. `None` overrides the recovery window.
    pub window_floor: Option<u64>,
}

/// The limits on documents that have not been written since the recovery window opened: the lowest values set since.
/// Before that, a lowered setting applied only from a document's next write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InheritedLimits {
    pub count: u32,
    pub bytes: u64,
    pub tombstone_ms: u64,
}

impl InheritedLimits {
    pub const NONE: InheritedLimits = InheritedLimits { count: u32::MAX, bytes: u64::MAX, tombstone_ms: u64::MAX };
}

/// A collection that was dropped within the recovery window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// The id of its database.
    pub database: u64,
    pub db: String,
    pub col: String,
    pub at: RestorePoint,
}

/// The retention of a collection. It includes the effect of earlier limits: replicas delete versions at their own pace, so
/// raising a limit must not expose those that one replica still stores.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Policy {
    pub own: Retention,
    /// Earlier limits, oldest first.
    pub former: Vec<VersionLimit>,
    /// Versions that were replaced up to this time exceeded an earlier age limit.
    pub aged_ms: u64,
    pub purged: RestorePoint,
    pub dropped: Option<Dropped>,
    /// The revision that last changed the policy or the cluster's limits.
    pub changed: u64,
    /// See [`crate::replay::INHERITED_HISTORY`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited: Option<InheritedLimits>,
    /// The revision of the last erasure of single documents, whose bytes the store's files must lose.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub erased: u64,
    /// The cluster time of that erasure.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub erased_ms: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Policy {
    /// The revision of the last purge or erasure.
    pub fn last_removal(&self) -> u64 {
        self.purged.rev.max(self.erased)
    }

    /// The limit that is in force, ending at `until`. The collection's recovery window starts at `floor`.
    pub fn limit(&self, settings: &Settings, floor: RestorePoint, until: RestorePoint) -> VersionLimit {
        let (count, bytes) = (self.own.max_versions.unwrap_or(settings.max_versions), settings.max_version_bytes);
        VersionLimit { count, bytes, until, window_floor: (!self.is_lowered(settings)).then_some(floor.rev) }
    }

    /// Whether the limit on versions overrides the recovery window.
    pub fn is_lowered(&self, settings: &Settings) -> bool {
        overrides_window(self.own, settings)
    }

    /// Whether no previous version is retained.
    pub fn retains_nothing(&self, settings: &Settings) -> bool {
        self.own.max_versions.unwrap_or(settings.max_versions) == 0 && self.is_lowered(settings)
    }

    /// Versions that were replaced up to the returned time are too old at `now_ms`.
    pub fn aged_at(&self, now_ms: u64) -> u64 {
        self.aged_ms.max(self.own.max_age_ms.map_or(0, |age| now_ms.saturating_sub(age)))
    }

    /// Whether the limits `own` would retain every version that the present ones do.
    pub fn is_extended_by(&self, own: Retention, settings: &Settings) -> bool {
        let count = |limits: Retention| limits.max_versions.unwrap_or(settings.max_versions);
        let age = |limits: Retention| limits.max_age_ms.unwrap_or(u64::MAX);
        let keeps_inherited =
            own.max_versions == self.own.max_versions || self.inherited.is_none_or(|limits| limits.count <= count(own));

        // Merging former limits prolongs the lower one.
        let keeps_former = self.former.len() < MAX_FORMER_LIMITS;
        let keeps_window = self.is_lowered(settings) || !overrides_window(own, settings);
        count(own) >= count(self.own) && age(own) >= age(self.own) && keeps_inherited && keeps_former && keeps_window
    }

    /// Replaces the collection's own limits.
    pub fn set_own(&mut self, own: Retention, settings: &Settings) {
        if let Some(inherited) = &mut self.inherited
            && own.max_versions != self.own.max_versions
        {
            inherited.count = inherited.count.min(own.max_versions.unwrap_or(settings.max_versions));
        }
        self.own = own;
    }

    /// Applies the settings that change from `old` to `new` to the inherited history.
    pub fn limit_inherited(&mut self, old: &Settings, new: &Settings) {
        let Some(inherited) = &mut self.inherited else { return };
        if new.max_versions != old.max_versions && self.own.max_versions.is_none() {
            inherited.count = inherited.count.min(new.max_versions);
        }
        if new.max_version_bytes != old.max_version_bytes {
            inherited.bytes = inherited.bytes.min(new.max_version_bytes);
        }
        if new.tombstone_ms != old.tombstone_ms {
            inherited.tombstone_ms = inherited.tombstone_ms.min(new.tombstone_ms);
        }
    }

    /// Makes the effect of the present limits permanent, before they change.
    pub fn close_limits(&mut self, settings: &Settings, floor: RestorePoint, now: RestorePoint) {
        let last = self.limit(settings, floor, now);
        self.former.retain(|earlier| {
            let was_stricter_in_window = earlier.window_floor.is_none() && last.window_floor.is_some();
            earlier.count < last.count || earlier.bytes < last.bytes || was_stricter_in_window
        });
        self.former.push(last);
        if self.former.len() > MAX_FORMER_LIMITS {
            let first = self.former.remove(0);
            let second = &mut self.former[0];
            (second.count, second.bytes) = (first.count.min(second.count), first.bytes.min(second.bytes));
            second.window_floor = first.window_floor.and(second.window_floor);
        }
        self.aged_ms = self.aged_at(now.time_ms);
    }
}

/// Whether the limit on the versions of a collection with the retention `own` applies inside the recovery window too.
fn overrides_window(own: Retention, settings: &Settings) -> bool {
    if settings.retains_for_streams() {
        return own.max_versions.is_some_and(|count| count < DEFAULT_VERSIONS);
    }
    own.max_versions.unwrap_or(settings.max_versions) < DEFAULT_VERSIONS
        || settings.max_version_bytes < DEFAULT_VERSION_BYTES
}

/// All policies by collection.
#[derive(Debug, Clone, Default)]
pub struct Policies {
    default: Policy,
    own: BTreeMap<CollectionId, Arc<Policy>>,
}

impl Policies {
    /// The policy that applies to a collection.
    pub fn of(&self, collection: CollectionId) -> &Policy {
        self.own.get(&collection).map_or(&self.default, |policy| &**policy)
    }

    /// The ids of all policies, including [`DEFAULT_POLICY`].
    pub fn ids(&self) -> Vec<CollectionId> {
        self.own.keys().copied().chain([DEFAULT_POLICY]).collect()
    }

    pub fn set(&mut self, collection: CollectionId, policy: Policy) {
        if collection == DEFAULT_POLICY {
            self.default = policy;
        } else {
            self.own.insert(collection, Arc::new(policy));
        }
    }

    pub fn remove(&mut self, collection: CollectionId) {
        self.own.remove(&collection);
    }

    /// Adds a document of `_retention`.
    pub fn load(&mut self, id: &str, body: &[u8]) -> Result<(), Halt> {
        let id = parse_id(id).ok_or_else(|| Halt::damage(format!("the id {id} of a retention policy is invalid")))?;
        self.set(CollectionId(id), system::parse(body, "a retention policy")?);
        Ok(())
    }

    /// The dropped collections whose documents are still stored.
    pub fn dropped(&self) -> impl Iterator<Item = (CollectionId, &Dropped)> {
        self.own.iter().filter_map(|(id, policy)| Some((*id, policy.dropped.as_ref()?)))
    }

    /// Whether another drop would release the oldest one.
    pub fn is_at_drop_limit(&self) -> bool {
        self.dropped().count() >= MAX_DROPPED_COLLECTIONS
    }

    /// The dropped collections that are no longer retained at `now_ms`, oldest first.
    pub fn releasable(&self, settings: &Settings, window: &Window, now_ms: u64) -> Vec<CollectionId> {
        let mut dropped: Vec<_> = self.dropped().map(|(id, dropped)| (id, dropped.at)).collect();
        dropped.sort_by_key(|(_, at)| at.rev);
        let surplus = dropped.len().saturating_sub(MAX_DROPPED_COLLECTIONS);
        let is_over = |policy: &Policy, at: &RestorePoint| {
            at.rev <= window.floor.rev || at.time_ms <= policy.aged_at(now_ms) || policy.retains_nothing(settings)
        };
        let over = dropped.iter().enumerate().filter(|(n, (id, at))| *n < surplus || is_over(self.of(*id), at));
        over.map(|(_, (id, _))| *id).collect()
    }
}
