//! The state that all clones of a client share.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Instant;

use crate::connector::Connector;
use crate::error::Result;
use crate::lock_waiters::Waiters;
use crate::pool::Pool;
use crate::session::Sessions;
use crate::settings::{Identity, Settings};
use crate::targets::Targets;
use crate::transport::Authorization;

/// The state that all clones of a client share.
pub(crate) struct Inner {
    /// For the checks of new connections. It is weak, because this struct owns their pools.
    pub(crate) this: Weak<Inner>,
    /// Unchecked connections. Requests get theirs from [`Inner::route`].
    pub(crate) http: reqwest::Client,
    pub(crate) connector: Connector,
    pub(crate) settings: Settings,
    pub(crate) pool: Pool,
    pub(crate) sessions: Sessions,
    pub(crate) lock_waiters: Waiters,
    /// The lock is never held across an await.
    targets: Mutex<Targets>,
    /// The lock is never held across an await.
    identity: Mutex<Identity>,
    /// The highest log index in any response.
    pub(crate) index: AtomicU64,
}

impl Inner {
    pub(crate) fn new(
        connector: Connector,
        settings: Settings,
        targets: Targets,
        identity: Identity,
    ) -> Result<Arc<Inner>> {
        let http = connector.pool()?;
        let inner = Arc::new_cyclic(|this| Inner {
            this: this.clone(),
            http,
            connector,
            pool: Pool::new(settings.max_concurrent_requests),
            sessions: Sessions::new(settings.max_concurrent_requests),
            lock_waiters: Waiters::default(),
            settings,
            targets: Mutex::new(targets),
            identity: Mutex::new(identity),
            index: AtomicU64::new(0),
        });
        Ok(inner)
    }

    pub(crate) fn targets(&self) -> MutexGuard<'_, Targets> {
        self.targets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn identity(&self) -> MutexGuard<'_, Identity> {
        self.identity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn pick(&self, prefer_leader: bool, tried: &[String]) -> Option<String> {
        self.targets().pick(prefer_leader, tried, Instant::now())
    }

    pub(crate) fn authorization(&self) -> Authorization {
        match self.identity().clone() {
            Identity { token: Some(token), .. } => Authorization::Token(token),
            Identity { credentials: Some((user, password)), .. } => Authorization::Basic(user, password),
            Identity { .. } => Authorization::None,
        }
    }

    /// Discards a rejected token, so that requests use the password. Without a password, it keeps the token and returns
    /// false.
    pub(crate) fn forget_token(&self) -> bool {
        let mut identity = self.identity();
        let has_credentials = identity.credentials.is_some();
        if has_credentials {
            identity.token = None;
        }
        has_credentials
    }
}
