//! What one user may have of what a node has for all: whoever takes much, or reads slowly, holds up himself, and not all others.
//! Administrators are held to a share of queries only.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::auth::{Principal, Role};
use crate::config::Config;
use crate::error::{Error, Result};
use crate::limits;

/// So many users are looked through before those are forgotten who have nothing.
const KNOWN: usize = 1_000;

/// The shares of all users, by what they are of.
pub struct Shares {
    pub(super) queries: Share,
    /// KiB of long bodies.
    pub(super) bodies: Share,
    /// KiB of bodies from one network whose sender nobody knows yet.
    pub(super) strangers: Share,
    /// KiB of long answers.
    pub(super) answers: Share,
    pub(super) connections: Share,
    pub(super) watchers: Share,
    pub(super) pages: Share,
}

impl Shares {
    /// Those of a node that is configured so.
    pub fn new(config: &Config) -> Self {
        // What is left lets others in.
        let most_of = |all: usize| (all / 4 * 3).max(1);
        Shares {
            queries: Share { is_for_admins: true, ..Share::new(limits::SCANS_OF_ONE, "queries") },
            bodies: Share::new(most_of(config.max_in_flight_bytes / 1024), "KiB of requests"),
            strangers: Share::new(limits::STRANGERS_KIB / 4, "KiB of requests"),
            answers: Share::new(most_of(config.max_answer_bytes / 1024), "KiB of answers"),
            connections: Share::new(most_of(config.max_connections), "connections"),
            watchers: Share::new(most_of(limits::WATCHERS.min(config.max_connections / 2)), "watchers"),
            pages: Share::new(most_of(limits::PAGES), "pages"),
        }
    }
}

/// Some of a share, until dropped; nothing for who is held to none.
pub(super) type Part = Option<OwnedSemaphorePermit>;

/// What each user may have of one thing.
pub(super) struct Share {
    of_one: usize,
    what: &'static str,
    is_for_admins: bool,
    users: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl Share {
    fn new(of_one: usize, what: &'static str) -> Self {
        Share { of_one: of_one.min(Semaphore::MAX_PERMITS), what, is_for_admins: false, users: Mutex::default() }
    }

    /// So many for a user, once he has not too many others. What is more than his share takes all of it.
    ///
    /// # Errors
    /// `busy` where that is not so within `limit`.
    pub(super) async fn wait(&self, who: &Principal, count: usize, limit: Duration) -> Result<Part> {
        if self.is_free_for(who) {
            return Ok(None);
        }
        let turn = tokio::time::timeout(limit, self.own(&who.name).acquire_many_owned(self.bounded(count))).await;
        turn.ok().and_then(std::result::Result::ok).ok_or_else(|| self.all_taken()).map(Some)
    }

    /// The same, now or not at all.
    ///
    /// # Errors
    /// `busy`.
    pub(super) fn take(&self, who: &Principal, count: usize) -> Result<Part> {
        if self.is_free_for(who) { Ok(None) } else { self.take_as(&who.name, count).map(Some) }
    }

    /// The same for who has no name, such as a network.
    ///
    /// # Errors
    /// `busy`.
    pub(super) fn take_as(&self, name: &str, count: usize) -> Result<OwnedSemaphorePermit> {
        self.own(name).try_acquire_many_owned(self.bounded(count)).map_err(|_| self.all_taken())
    }

    /// Whether somebody may have as much as there is.
    pub(super) fn is_free_for(&self, who: &Principal) -> bool {
        !self.is_for_admins && who.role >= Role::Admin
    }

    /// What one may have.
    pub(super) fn of_one(&self) -> usize {
        self.of_one
    }

    fn bounded(&self, count: usize) -> u32 {
        u32::try_from(count.min(self.of_one)).unwrap_or(u32::MAX)
    }

    fn all_taken(&self) -> Error {
        let Share { of_one, what, .. } = self;
        Error::busy(format!("this user has {of_one} {what} under way, which is the most: try again in a moment"))
    }

    fn own(&self, user: &str) -> Arc<Semaphore> {
        let mut users = self.users.lock();
        if let Some(own) = users.get(user).and_then(Weak::upgrade) {
            return own;
        }
        if users.len() >= KNOWN {
            users.retain(|_, own| own.strong_count() > 0);
        }
        let own = Arc::new(Semaphore::new(self.of_one));
        users.insert(user.to_owned(), Arc::downgrade(&own));
        own
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_user_holds_up_no_other() {
        let (share, soon) = (Share::new(2, "queries"), Duration::from_millis(10));
        let user = |name: &str| Principal { name: name.to_owned(), ..Principal::nobody() };
        let (ann, bob) = (user("ann"), user("bob"));
        let held = [share.wait(&ann, 1, soon).await.unwrap(), share.take(&ann, 1).unwrap()];
        assert!(share.wait(&ann, 1, soon).await.is_err() && share.take(&ann, 1).is_err());
        drop(share.take(&bob, 1).unwrap());
        let admin = Principal { role: Role::Admin, ..user("admin") };
        assert!(share.take(&admin, 9).unwrap().is_none(), "an administrator is held to none");
        drop(held);
        drop(share.take(&ann, 9).unwrap());
    }
}
