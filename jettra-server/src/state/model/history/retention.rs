//! The retention rule: which previous versions and tombstones exist.
//!
//! The rule depends only on replicated state and logical sizes, and it never readmits a version. Commands, reads, backups and
//! the background sweep all consult it, so no result depends on how much a replica has deleted or converted.

use super::point::{RestorePoint, When};
use super::policy::{InheritedLimits, Policies, VersionLimit};
use super::version::StoredVersion;
use super::window::Window;
use crate::state::model::cluster::settings::Settings;
use crate::state::model::envelope::{Content, Envelope};
use crate::state::model::meta::Meta;
use crate::state::model::system;
use crate::storage::keys::CollectionId;

const FOREVER: RestorePoint = RestorePoint { rev: u64::MAX, time_ms: u64::MAX };

/// The retention of one collection at one revision.
#[derive(Debug, Clone, Default)]
pub struct RetentionRule {
    limits: Vec<VersionLimit>,
    purged: RestorePoint,
    /// Versions that were replaced up to this time are too old.
    aged_ms: Option<u64>,
    /// Tombstones up to this time have expired.
    deleted_ms: Option<u64>,
    window_floor: Option<u64>,
    /// See [`crate::state::model::Window::own_floors`].
    own_floor: Option<RestorePoint>,
    now_ms: u64,
    /// For the catalog, see [`crate::state::model::Window::catalog_floor`].
    catalog_floor: Option<RestorePoint>,
    /// The revision that opened the window, and the limits on documents that have not been written since.
    inherited: Option<(u64, InheritedLimits)>,
}

impl RetentionRule {
    /// Without a recovery window, `apply` enforces the limits as it writes, and only [`Envelope::kept`] counts.
    pub fn new(meta: &Meta, settings: &Settings, policies: &Policies, collection: CollectionId) -> RetentionRule {
        let mut rule = RetentionRule { now_ms: meta.time_ms, ..RetentionRule::default() };
        let Some(window) = meta.window.as_ref().filter(|_| system::is_versioned(collection)) else { return rule };
        rule.window_floor = Some(window.floor.rev);
        if collection == system::CATALOG {
            return RetentionRule { purged: window.floor, catalog_floor: window.catalog_floor(), ..rule };
        }
        let policy = policies.of(collection);
        let floor = window.floor_of(collection);
        rule.limits = policy.former.iter().copied().chain([policy.limit(settings, floor, FOREVER)]).collect();
        rule.own_floor = Some(floor).filter(|floor| *floor != window.floor);
        rule.inherited = policy.inherited.map(|limits| (window.opened.rev, limits));
        let aged_ms = Some(policy.aged_at(meta.time_ms)).filter(|ms| *ms > 0);
        RetentionRule { purged: policy.purged, aged_ms, deleted_ms: Some(window.deleted_ms), ..rule }
    }

    /// Whether a version of the catalog that was replaced at this point is retained beyond the recovery window.
    pub fn outlasts_window(&self, replaced: RestorePoint) -> bool {
        self.catalog_floor.is_some_and(|floor| replaced.rev > floor.rev && replaced.time_ms > floor.time_ms)
    }

    fn is_erased(&self, replaced: RestorePoint) -> bool {
        (replaced.rev <= self.purged.rev || Some(replaced.time_ms) <= self.aged_ms) && !self.outlasts_window(replaced)
    }

    /// The limits that replace the cluster's for a document that was last written at `rev`, if any.
    pub fn inherited_limits(&self, rev: u64) -> Option<InheritedLimits> {
        self.inherited.filter(|(opened, _)| rev <= *opened).map(|(_, limits)| limits)
    }

    /// Whether `newest` is a tombstone that is no longer retained. The document then counts as never having existed.
    pub fn has_expired(&self, newest: &Envelope) -> bool {
        let Content::Tombstone { expires_ms } = newest.content else { return false };
        if self.outlasts_window(newest.written()) {
            return false;
        }
        if newest.content == Content::ERASED {
            return true;
        }

        let deleted_ms = match self.inherited_limits(newest.rev) {
            Some(limits) => self.now_ms.checked_sub(limits.tombstone_ms),
            None => self.deleted_ms,
        };
        let is_old = expires_ms <= self.now_ms || Some(newest.time_ms) <= deleted_ms;
        self.is_erased(newest.written()) || (is_old && self.window_floor.is_none_or(|floor| newest.rev <= floor))
    }

    /// Whether a version that was written at this point is retained however many followed it.
    pub fn protects(&self, written: RestorePoint) -> bool {
        let spares = |limit: &VersionLimit| written.rev >= limit.window_floor.unwrap_or(limit.until.rev);
        !self.is_erased(written) && self.limits.iter().all(spares)
    }

    /// A revision after which every replaced version is retained, however many follow it; `u64::MAX` if there is none.
    pub fn retains_all_after(&self, window: &Window) -> u64 {
        let Some(floor) = self.window_floor else { return u64::MAX };
        let by_limits = self.limits.iter().map(|limit| limit.window_floor.unwrap_or(limit.until.rev));
        let by_age = self.aged_ms.map_or(0, |ms| window.rev_later_than(ms));
        by_limits.fold(floor.max(self.purged.rev).max(by_age), u64::max)
    }

    /// Whether all of a document's `count` versions of `bytes` in total are within the limits.
    pub fn admits(&self, count: usize, bytes: u64, oldest: RestorePoint) -> bool {
        !self.is_erased(oldest) && self.limits.iter().all(|limit| count <= limit.count as usize && bytes <= limit.bytes)
    }

    /// Whether a limit that overrides the recovery window was in force after `when`.
    pub fn is_lowered_after(&self, when: When) -> bool {
        self.limits.iter().any(|limit| limit.window_floor.is_none() && limit.until.is_after(when))
    }

    /// Why the collection cannot be read as of `when`, if so. Every write after `when` is later than `time_ms`.
    pub fn obstacle(&self, when: When, time_ms: u64) -> Option<&'static str> {
        if self.purged.is_after(when) {
            Some("its history was purged after that point")
        } else if self.own_floor.is_some_and(|floor| floor.is_after(when)) {
            Some("rewrites of its large documents have filled recoveryWindowBytes since that point")
        } else if self
            .limits
            .iter()
            .any(|limit| limit.count == 0 && limit.window_floor.is_none() && limit.until.is_after(when))
        {
            Some("it retained no previous versions (maxVersions is or was 0)")
        } else if Some(time_ms) < self.aged_ms {
            Some(match when {
                When::Time(_) => "that point is older than its maxAgeMs",
                When::Rev(_) => "that revision may be older than its maxAgeMs (a time is checked exactly)",
            })
        } else {
            None
        }
    }

    /// Starts a walk over the previous versions of the document whose newest version is `newest`.
    pub fn walk(mut self, newest: &Envelope) -> VersionWalk {
        if let Some(InheritedLimits { count, bytes, .. }) = self.inherited_limits(newest.rev) {
            self.limits = vec![VersionLimit { count, bytes, until: FOREVER, window_floor: None }];
        }

        let has_versions = newest.kept.oldest > 0 && !self.has_expired(newest);
        let oldest = if has_versions { newest.kept.oldest } else { u64::MAX };
        VersionWalk { used: vec![(0, 0); self.limits.len()], rule: self, replaced: newest.written(), oldest }
    }
}

/// The result of the rule for one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Retained,
    /// It exceeds a limit, and only the recovery window retains it.
    InWindow,
    /// It and all older versions are no longer retained.
    Expired,
}

/// Applies the rule to the previous versions of one document, from the newest to the oldest.
#[derive(Debug)]
pub struct VersionWalk {
    rule: RetentionRule,
    /// The count and bytes so far, for each limit.
    used: Vec<(u64, u64)>,
    /// When the next version was replaced.
    pub replaced: RestorePoint,
    oldest: u64,
}

impl VersionWalk {
    /// Judges the next older version.
    pub fn judge(&mut self, version: &StoredVersion) -> Verdict {
        let replaced = std::mem::replace(&mut self.replaced, version.written());
        let mut is_expired = version.written().rev < self.oldest || self.rule.is_erased(replaced);
        let mut verdict = Verdict::Retained;
        for (limit, (count, bytes)) in self.rule.limits.iter().zip(&mut self.used) {
            if let Some(length) = version.length.filter(|_| replaced.rev <= limit.until.rev) {
                (*count, *bytes) = (*count + 1, *bytes + length);
            }
            if *count > u64::from(limit.count) || *bytes > limit.bytes {
                is_expired |= limit.window_floor.is_none_or(|floor| replaced.rev <= floor);
                verdict = if limit.until == FOREVER { Verdict::InWindow } else { verdict };
            }
        }
        if is_expired {
            self.oldest = u64::MAX;
            return Verdict::Expired;
        }
        verdict
    }
}
