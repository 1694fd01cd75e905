//! This node's identity and cluster secrets at run time. A change is on disk before it becomes visible.

use std::path::PathBuf;

use parking_lot::RwLock;

use super::identity::{Identity, Membership, path};
use super::retired::RetiredMember;
use crate::peers::{Secret, Secrets};
use crate::sys::fatal::FatalError;
use crate::sys::task;

/// Owns the identity and the secrets.
pub struct IdentityStore {
    data_dir: PathBuf,
    identity: RwLock<Identity>,
    /// Serializes changes of the stored identity.
    identity_changes: tokio::sync::Mutex<()>,
    secrets: RwLock<Option<Secrets>>,
    /// Whether the secret was generated rather than configured, so that nodes of the same user may receive it.
    secret_is_ours: RwLock<bool>,
    /// The member whose files are still in the data directory, while this node waits to rejoin.
    retired: RwLock<Option<RetiredMember>>,
}

impl IdentityStore {
    pub fn new(data_dir: PathBuf, identity: Identity, secrets: Option<Secrets>, secret_is_ours: bool) -> Self {
        IdentityStore {
            data_dir,
            identity: RwLock::new(identity),
            identity_changes: tokio::sync::Mutex::default(),
            secrets: RwLock::new(secrets),
            secret_is_ours: RwLock::new(secret_is_ours),
            retired: RwLock::default(),
        }
    }

    /// Who this node is.
    pub fn get(&self) -> Identity {
        self.identity.read().clone()
    }

    /// This node's `NodeID`.
    pub fn name(&self) -> String {
        self.identity.read().name.clone()
    }

    /// The id of this node's cluster, unless it waits to be registered.
    pub fn cluster_id(&self) -> Option<String> {
        self.identity.read().membership.as_ref().map(|membership| membership.cluster_id.clone())
    }

    /// Whether this node has joined or created a cluster.
    pub fn is_member(&self) -> bool {
        self.identity.read().membership.is_some()
    }

    /// The cluster secret, where there is one, and the one before while it is changed.
    pub fn secrets(&self) -> Option<Secrets> {
        self.secrets.read().clone()
    }

    /// Whether the secret was made by the cluster, so that it may go to nodes of the same user.
    pub fn may_share_secret(&self) -> bool {
        *self.secret_is_ours.read()
    }

    /// Gives up the membership, in memory only, because the log is corrupt: see [`super::retired`].
    pub fn retire(&self, cause: String) {
        let mut identity = self.identity.write();
        let Some(membership) = identity.membership.clone() else { return };
        *self.retired.write() = Some(RetiredMember { identity: identity.clone(), membership, cause });
        (identity.membership, identity.has_promised) = (None, false);
        identity.incarnation = crate::sys::random::hex::<16>();
    }

    /// The membership that this node has given up, while it waits to rejoin.
    pub fn retired_membership(&self) -> Option<Membership> {
        self.retired.read().as_ref().map(|retired| retired.membership.clone())
    }

    /// Makes this node member `membership` of a cluster at `feature_level`, with a `secret` where none is configured.
    ///
    /// # Errors
    /// I/O errors, as one line.
    pub async fn adopt(
        &self,
        membership: Membership,
        feature_level: u64,
        secret: Option<Secret>,
    ) -> std::result::Result<(), String> {
        let mut identity = self.get();
        identity.membership = Some(membership);
        identity.feature_level = feature_level;
        let (dir, stored, kept) = (self.data_dir.clone(), identity.clone(), secret.clone());
        let retired = self.retired.read().clone();
        let storing = task::spawn_blocking(move || {
            retired.map_or(Ok(()), |retired| retired.set_aside(&dir))?;
            // The secret first: a member without one could not be told from a stranger.
            if let Some(secret) = kept {
                secret.store(&dir.join("secret"))?;
            }
            stored.store(&dir)
        });
        let stored = storing.await.map_err(|e| e.to_string())?;
        stored.map_err(|e| FatalError::io("failed to store the membership", &e).told(&self.data_dir))?;
        if let Some(secret) = secret {
            *self.secrets.write() = Some(secret.into());
            *self.secret_is_ours.write() = true;
        }
        *self.identity.write() = identity;
        *self.retired.write() = None;
        Ok(())
    }

    /// Stores the cluster's feature level if it has risen.
    pub async fn record_feature_level(&self, level: u64) -> std::result::Result<(), String> {
        if self.identity.read().feature_level >= level {
            return Ok(());
        }
        self.update(|identity| identity.feature_level = level).await
    }

    /// Keeps that this node's log has held something: see [`Identity::has_promised`].
    ///
    /// # Errors
    /// I/O errors, as one line.
    pub async fn record_promised(&self) -> std::result::Result<(), String> {
        if self.identity.read().has_promised {
            return Ok(());
        }
        self.update(|identity| identity.has_promised = true).await
    }

    async fn update(&self, change: impl FnOnce(&mut Identity)) -> std::result::Result<(), String> {
        let _one_at_a_time = self.identity_changes.lock().await;
        let mut identity = self.get();
        change(&mut identity);
        let (dir, stored) = (self.data_dir.clone(), identity.clone());
        let stored = task::spawn_blocking(move || stored.store(&dir)).await.map_err(|e| e.to_string())?;
        let what = || format!("failed to write {}", path(&self.data_dir).display());
        stored.map_err(|e| FatalError::io(what(), &e).told(&self.data_dir))?;
        *self.identity.write() = identity;
        Ok(())
    }
}
