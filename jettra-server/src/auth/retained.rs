//! A user's retained password: the options that request it, its expiry and its last use.

use std::time::Duration;

use jettra_client::wire;

use super::Auth;
use crate::cluster::Call;
use crate::error::{Error, Result};
use crate::state::{Command, OldPassword, Op, RetainedPassword, User};
use crate::sys::task;

/// A use is recorded only if the last record is older than this, because each record is a replicated write.
const USE_INTERVAL_MS: u64 = 10_000;
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// Ten years.
const MAX_RETENTION_MS: u64 = 3_650 * 24 * 60 * 60 * 1000;

/// The options of a request that concern the old password.
#[derive(Debug, Clone, Copy, Default)]
pub struct OldPasswordOptions {
    pub retain: Option<bool>,
    /// Implies `retain`.
    pub retain_for_ms: Option<u64>,
    pub discard: Option<bool>,
}

impl OldPasswordOptions {
    /// Validates the options of a change that may set a password.
    ///
    /// # Errors
    /// `bad_request` if they contradict each other or the change.
    pub fn check(self, has_new_password: bool) -> Result<OldPassword> {
        let discards = self.discard == Some(true);
        if self.retain != Some(true) && self.retain_for_ms.is_none() {
            // A new password discards a retained one anyway.
            return Ok(if discards && !has_new_password { OldPassword::Discard } else { OldPassword::Replace });
        }

        if discards || self.retain == Some(false) {
            return Err(Error::bad_request("the old password cannot be both retained and discarded: choose one"));
        }
        if !has_new_password {
            return Err(Error::bad_request("only a change of the password can retain the old one: add a new password"));
        }
        if let Some(for_ms) = self.retain_for_ms.filter(|for_ms| !(1..=MAX_RETENTION_MS).contains(for_ms)) {
            return Err(Error::bad_request(format!(
                "the old password cannot be retained for {for_ms} ms: give 1 ms to 10 years, or no time to retain it \
                 until it is discarded"
            )));
        }
        Ok(OldPassword::Retain { for_ms: self.retain_for_ms })
    }
}

impl Auth {
    /// The user's retained password, unless it has expired.
    pub(super) fn valid_retained<'a>(&self, user: &'a User) -> Option<&'a RetainedPassword> {
        user.retained.as_ref().filter(|retained| !retained.has_expired(self.cluster.time_ms()))
    }

    /// The id that a new login with the password of `password_hash` gets; `None` if that password is not valid.
    pub(super) fn password_id_of<'a>(&self, user: &'a User, password_hash: &str) -> Option<&'a str> {
        if user.password_hash == password_hash {
            return Some(user.password_id());
        }
        let retained = self.valid_retained(user).filter(|old| old.password_hash == password_hash)?;
        Some(&retained.logins.password_id)
    }

    /// The entry of a listing for the user's retained password.
    pub fn describe_retained(&self, user: &User) -> Option<wire::RetainedPassword> {
        let retained = self.valid_retained(user)?;
        Some(wire::RetainedPassword::new(retained.since_ms, retained.expires_ms, retained.last_used_ms))
    }

    /// Hashes the new password of a user whose hash is `current`.
    pub(super) async fn hash_new(&self, password: &str, current: &str, old_password: OldPassword) -> Result<String> {
        match old_password {
            OldPassword::Retain { .. } => self.verifier.hash_like(password, current).await,
            OldPassword::Replace | OldPassword::Discard => self.verifier.hash(password).await,
        }
    }

    /// Notes a request that depends on a retained password. Returns false if that has expired.
    pub(super) fn use_retained(&self, name: &str, retained: &RetainedPassword) -> bool {
        let now_ms = self.cluster.time_ms();
        if retained.has_expired(now_ms) {
            return false;
        }

        let password_id = &retained.logins.password_id;
        let last_ms = retained.last_used_ms.unwrap_or(0);
        let is_due = now_ms.abs_diff(last_ms) >= USE_INTERVAL_MS;
        if is_due && self.retained_uses.begin(&format!("{name}:{password_id}:{last_ms}"), now_ms) {
            let cluster = self.cluster.clone();
            let op = Op::NotePasswordUse { name: name.to_owned(), password_id: password_id.clone() };
            task::spawn(async move {
                if let Err(error) = cluster.write(&Call::internal(RECORD_TIMEOUT), &Command::new(op)).await {
                    tracing::info!(%error, "failed to record the use of a retained password; retrying at a later use");
                }
            });
        }
        true
    }
}
