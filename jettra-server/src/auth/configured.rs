//! `AdminPassword`, which sets only the administrator's first password.

use std::sync::Arc;
use std::time::Duration;

use super::{ADMIN, Auth, Origin, PasswordChange, Principal};
use crate::cluster::{Call, Task};

const SETUP_INTERVAL: Duration = Duration::from_millis(100);
/// How often the node checks whether the stored password has changed.
const COMPARE_INTERVAL: Duration = Duration::from_secs(1);

impl Auth {
    /// Stores `AdminPassword` if it is the first password, and then reports whenever it differs from the stored one.
    pub async fn follow_configured_password(self: Arc<Self>) {
        let Some(password) = self.configured.clone() else { return };
        self.set_first_password(&password).await;

        let mut compared_hash = None;
        loop {
            let stored_hash = self.state().and_then(|state| state.user(ADMIN)).map(|admin| admin.password_hash);
            if stored_hash != compared_hash && self.compare(&password, stored_hash.as_deref()).await {
                compared_hash = stored_hash;
            }
            tokio::time::sleep(COMPARE_INTERVAL).await;
        }
    }

    /// Retries until an administrator has a password.
    async fn set_first_password(&self, password: &str) {
        loop {
            let state = self.state().filter(|s| s.cluster_id().is_some());
            if state.is_some() && !self.is_protected_mode() {
                return;
            }
            if state.is_some() {
                let call = Call::internal(Duration::from_secs(10));
                let change = PasswordChange { new: Some(password), ..PasswordChange::default() };
                let changed =
                    self.change_password(&Principal::admin(), (&call, None), change, &Origin::internal()).await;
                match self.cluster.local.failures.track(&Task::ADMIN_PASSWORD, changed.map(drop)) {
                    Ok(()) => return,
                    Err(e) => tracing::info!(error = %e, "failed to set AdminPassword; retrying"),
                }
            }
            tokio::time::sleep(SETUP_INTERVAL).await;
        }
    }

    /// Reports whether `password` differs from the stored one, if there is one. Returns false if that is not known yet.
    async fn compare(&self, password: &str, stored_hash: Option<&str>) -> bool {
        let reports = &self.cluster.status.reports;
        let Some(stored_hash) = stored_hash else {
            reports.set_admin_password_differs(false);
            return true;
        };
        let Ok(is_same) = self.verifier.is_hash_of(ADMIN, password, stored_hash).await else { return false };

        // A node that has just started may not have applied the change to its configured password yet.
        let is_current =
            || self.state().and_then(|state| state.user(ADMIN)).is_some_and(|now| now.password_hash == stored_hash);
        let is_known = is_same || (self.catch_up().await && is_current());
        if !is_known {
            return false;
        }

        if reports.set_admin_password_differs(!is_same) {
            tracing::warn!(
                "AdminPassword differs from the stored password of the user admin, and is ignored: to change the stored \
                 one, run `change password` in jettra-shell; otherwise update or remove AdminPassword"
            );
        }
        true
    }
}
