//! Per-user quotas on shared resources, so that one greedy or slow user cannot block the others. Only the quota on queries
//! applies to administrators.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::auth::Principal;
use crate::config::Config;
use crate::error::{Error, Result};
use crate::limits;

/// From this number of users on, adding one first evicts those that hold no permits.
const PRUNE_THRESHOLD: usize = 1_000;

/// The per-user quotas of a node, one for each resource.
pub struct Quotas {
    pub queries: Quota,
    /// KiB of long bodies.
    pub bodies: Quota,
    /// KiB of request bodies from unauthenticated clients, per network.
    pub unauthenticated: Quota,
    /// KiB of long responses.
    pub responses: Quota,
    pub connections: Quota,
    pub watchers: Quota,
    pub ui_streams: Quota,
}

impl Quotas {
    /// Derives the quotas from the node's limits.
    pub fn new(config: &Config) -> Self {
        // One user may take three quarters of a limit, which leaves capacity for others.
        let most_of = |all: usize| (all / 4 * 3).max(1);
        Quotas {
            queries: Quota { is_for_admins: true, ..Quota::new(limits::SCANS_PER_USER, "queries") },
            bodies: Quota::new(most_of(config.max_in_flight_bytes / 1024), "KiB of requests"),
            unauthenticated: Quota::new(limits::UNAUTHENTICATED_KIB / 4, "KiB of requests"),
            responses: Quota::new(most_of(config.max_answer_bytes / 1024), "KiB of responses"),
            connections: Quota::new(most_of(config.max_connections), "connections"),
            watchers: Quota::new(most_of(limits::WATCHERS.min(config.max_connections / 2)), "watchers"),
            ui_streams: Quota::new(most_of(limits::UI_STREAMS), "web UI streams"),
        }
    }
}

/// A part of a user's quota, which is released on drop. It is `None` for an exempt user.
pub type QuotaPermit = Option<OwnedSemaphorePermit>;

/// A per-user limit on one resource.
pub struct Quota {
    per_user: usize,
    what: &'static str,
    is_for_admins: bool,
    users: Mutex<HashMap<String, Arc<Semaphore>>>,
}

impl Quota {
    fn new(per_user: usize, what: &'static str) -> Self {
        Quota { per_user: per_user.min(Semaphore::MAX_PERMITS), what, is_for_admins: false, users: Mutex::default() }
    }

    /// Acquires `count` units of the user's quota, or fails with `busy` after `limit`. A `count` above the quota takes all
    /// of it.
    pub async fn acquire(&self, who: &Principal, count: usize, limit: Duration) -> Result<QuotaPermit> {
        if self.exempts(who) {
            return Ok(None);
        }
        self.acquire_for(&who.name, count, limit).await.map(Some)
    }

    /// Like [`Self::acquire`], for a user or a network that is not exempt.
    pub async fn acquire_for(&self, name: &str, count: usize, limit: Duration) -> Result<OwnedSemaphorePermit> {
        let turn = tokio::time::timeout(limit, self.own(name).acquire_many_owned(self.bounded(count))).await;
        turn.ok().and_then(std::result::Result::ok).ok_or_else(|| self.all_taken())
    }

    /// The quota and the name under which it applies to a user, unless the user is exempt.
    pub fn of<'a>(&'a self, who: &'a Principal) -> Option<(&'a Quota, &'a str)> {
        (!self.exempts(who)).then_some((self, &who.name))
    }

    /// Like [`Self::acquire`], but fails immediately instead of waiting.
    pub fn try_acquire(&self, who: &Principal, count: usize) -> Result<QuotaPermit> {
        if self.exempts(who) { Ok(None) } else { self.try_acquire_for(&who.name, count).map(Some) }
    }

    /// Like [`Self::try_acquire`], for a user or a network that is not exempt.
    pub fn try_acquire_for(&self, name: &str, count: usize) -> Result<OwnedSemaphorePermit> {
        self.own(name).try_acquire_many_owned(self.bounded(count)).map_err(|_| self.all_taken())
    }

    /// The units that all users hold.
    pub fn used(&self) -> usize {
        self.users.lock().values().map(|own| self.per_user - own.available_permits()).sum()
    }

    /// Whether this quota does not apply to `who`.
    fn exempts(&self, who: &Principal) -> bool {
        !self.is_for_admins && who.roles.is_admin()
    }

    fn bounded(&self, count: usize) -> u32 {
        u32::try_from(count.min(self.per_user)).unwrap_or(u32::MAX)
    }

    fn all_taken(&self) -> Error {
        let Quota { per_user, what, .. } = self;
        Error::busy(format!("this user has reached the limit of {per_user} concurrent {what}: try again in a moment"))
    }

    fn own(&self, user: &str) -> Arc<Semaphore> {
        let mut users = self.users.lock();
        if let Some(own) = users.get(user) {
            return own.clone();
        }
        if users.len() >= PRUNE_THRESHOLD {
            users.retain(|_, own| Arc::strong_count(own) > 1);
        }
        let own = Arc::new(Semaphore::new(self.per_user));
        users.insert(user.to_owned(), own.clone());
        own
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_user_holds_up_no_other() {
        let (share, soon) = (Quota::new(2, "queries"), Duration::from_millis(10));
        let user = |name: &str| Principal { name: name.to_owned(), ..Principal::nobody() };
        let (ann, bob) = (user("ann"), user("bob"));
        let held = [share.acquire(&ann, 1, soon).await.unwrap(), share.try_acquire(&ann, 1).unwrap()];
        assert!(share.acquire(&ann, 1, soon).await.is_err() && share.try_acquire(&ann, 1).is_err());
        drop(share.try_acquire(&bob, 1).unwrap());
        let admin = Principal { roles: crate::auth::Roles::admin().into(), ..user("admin") };
        assert!(share.try_acquire(&admin, 9).unwrap().is_none(), "an administrator is held to none");
        drop(held);
        drop(share.try_acquire(&ann, 9).unwrap());
    }
}
