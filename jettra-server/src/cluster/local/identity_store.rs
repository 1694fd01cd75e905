//! This node's identity and cluster secrets at run time. A change is on disk before it becomes visible.

use parking_lot::RwLock;

use super::data_dir::DataDir;
use super::identity::{Identity, Membership, path};
use super::retired::RetiredMember;
use crate::peers::{Secret, Secrets};
use crate::sys::fatal::FatalError;

/// Owns the identity and the secrets.
pub struct IdentityStore {
    data_dir: DataDir,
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
    pub fn new(data_dir: DataDir, identity: Identity, secrets: Option<Secrets>, secret_is_ours: bool) -> Self {
        IdentityStore {
            data_dir,
            identity: RwLock::new(identity),
            identity_changes: tokio::sync::Mutex::default(),
            secrets: RwLock::new(secrets),
            secret_is_ours: RwLock::new(secret_is_ours),
            retired: RwLock::default(),
        }
    }

    /// A copy of this node's current identity.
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

    /// The cluster secret, if any, with the previous one during a rotation.
    pub fn secrets(&self) -> Option<Secrets> {
        self.secrets.read().clone()
    }

    /// Whether the cluster generated the secret. Only such a secret may be sent to local nodes of the same user.
    pub fn may_share_secret(&self) -> bool {
        *self.secret_is_ours.read()
    }

    /// Gives up the membership, in memory only, because the log is corrupt: see [`super::retired`].
    pub fn retire(&self, cause: String) {
        let mut identity = self.identity.write();
        let Some(membership) = identity.membership.clone() else { return };
        *self.retired.write() = Some(RetiredMember { identity: identity.clone(), membership, cause });

        identity.membership = None;
        identity.has_promised = false;
        identity.incarnation = self.data_dir.environment.random.hex::<16>();
    }

    /// The membership that this node has given up, while it waits to rejoin.
    pub fn retired_membership(&self) -> Option<Membership> {
        self.retired.read().as_ref().map(|retired| retired.membership.clone())
    }

    /// Durably records that this node has joined a cluster at `feature_level`. A `secret` is given if none is configured.
    pub async fn adopt(
        &self,
        membership: Membership,
        feature_level: u64,
        secret: Option<Secret>,
    ) -> Result<(), String> {
        let identity = Identity { membership: Some(membership), feature_level, ..self.get() };
        let retired = self.retired.read().clone();

        // The identity is written last, because it commits the join. A member must neither open the log of its former
        // Raft id nor lack the secret with which it authenticates.
        let stored = self.data_dir.write(move |dir, environment| {
            if let Some(retired) = retired {
                retired.set_aside(dir, environment)?;
            }
            if let Some(secret) = &secret {
                secret.store_in(&dir.join("secret"), &*environment.disk)?;
            }
            identity.store(dir, &*environment.disk)?;
            Ok((identity, secret))
        });
        let (identity, secret) = stored
            .await
            .map_err(|e| FatalError::io("failed to store the membership", &e).with_hint(&self.data_dir.path))?;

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

    /// Durably records that the Raft log has held a vote or an entry: see [`Identity::has_promised`].
    pub async fn record_promised(&self) -> std::result::Result<(), String> {
        if self.identity.read().has_promised {
            return Ok(());
        }
        self.update(|identity| identity.has_promised = true).await
    }

    async fn update(&self, change: impl FnOnce(&mut Identity)) -> Result<(), String> {
        let _one_at_a_time = self.identity_changes.lock().await;
        let mut identity = self.get();
        change(&mut identity);

        let stored = identity.clone();
        if let Err(error) = self.data_dir.write(move |dir, environment| stored.store(dir, &*environment.disk)).await {
            let dir = &self.data_dir.path;
            return Err(FatalError::io(format!("failed to write {}", path(dir).display()), &error).with_hint(dir));
        }

        *self.identity.write() = identity;
        Ok(())
    }
}
