//! The replicated records of logins, which administrators can list and revoke.

use std::time::Duration;

use jettra_client::wire::{Effect, Login};

use super::users::KeyedCall;
use super::{Auth, Principal, token};
use crate::cluster::{Call, Consistency};
use crate::error::{Error, Result};
use crate::limits;
use crate::state::{Command, CommandResult, Op};

const RECORD_TIMEOUT: Duration = Duration::from_secs(2);

/// A call on behalf of `user`. Unlike the node's own calls, it is subject to the disk reserve.
pub(super) fn of_user(user: &str, limit: Duration) -> Call {
    Call { principal: user.to_owned(), ..Call::internal(limit) }
}

fn too_many() -> Error {
    Error::busy(
        "too many active logins: send the user name and password with each request, revoke tokens with DELETE \
         /api/tokens?id=…, or retry when unused tokens have expired (15 minutes)",
    )
}

impl Auth {
    /// Replicates the record of a login. Without a leader the token is valid unrecorded, because administrators need one
    /// during an outage; a later use records it.
    ///
    /// # Errors
    /// `busy` if there are too many active logins.
    pub(super) async fn record_login(&self, user: &str, record: Op) -> Result<()> {
        let consensus = self.cluster.consensus()?;
        if consensus.standing().1.is_none() {
            tracing::info!("login not recorded yet: there is no leader");
            return Ok(());
        }
        match self.cluster.write(&of_user(user, RECORD_TIMEOUT), &Command::new(record)).await {
            Ok(done) => {
                if matches!(done.outcome.into_result()?, CommandResult::Done { changed: false }) {
                    return Err(too_many());
                }
                consensus.wait_applied(done.index, RECORD_TIMEOUT).await;
            }
            Err(e) => tracing::info!(error = %e, "login not recorded yet"),
        }
        Ok(())
    }

    /// Up to `limit` valid logins, newest first. The caller's own is marked.
    ///
    /// # Errors
    /// `unavailable` until this node has opened its state.
    pub async fn logins(&self, caller: &Principal, limit: usize) -> Result<Vec<Login>> {
        let (state, now) = (self.cluster.state()?, self.cluster.time_ms());
        let users = state.users();
        let read = self.cluster.environment().blocking.spawn(move || state.logins(now)).await;
        let read = read.map_err(|e| Error::internal(e.to_string()))?;
        let mut live = read.map_err(|e| Error::internal(e.to_string()))?;
        live.truncate(limit);
        let shown = live.into_iter().filter_map(|token| {
            let role = users.get(&token.user)?.roles.role().as_str().to_owned();
            let issued = token.issued?.at_ms;
            Some(Login {
                current: caller.token.as_ref() == Some(&token.id),
                id: token.id,
                user: token.user,
                role,
                issued,
                expires: token.expires_ms,
                ends: issued.saturating_add(limits::TOKEN_LONGEST_MS),
            })
        });
        Ok(shown.collect())
    }

    /// Revokes the token `id` on every node. Idempotent.
    ///
    /// # Errors
    /// `not_found`, and the errors of a write.
    pub async fn end_login(&self, call: KeyedCall<'_>, id: &str) -> Result<Effect> {
        self.cluster.ready_to_read(call.0, Consistency::Linearizable, None).await?;
        let known = self.cluster.state()?.token(id).map_err(|e| Error::internal(e.to_string()))?;
        let token = known.ok_or_else(|| {
            Error::not_found(format!(
                "no active login has the token id {}: GET /api/tokens lists the ids",
                crate::document::names::quote_truncated(id)
            ))
        })?;
        if token.ended {
            let note = format!("no active login has the token id {id}, so nothing was revoked");
            return Ok(Effect::unchanged(0, note));
        }
        let until_ms = token::remembered_until(&self.cluster.state()?, self.cluster.time_ms());
        let rev = self.commit(call, Op::TokenEnd { id: token.id, user: token.user, until_ms }).await?;
        Ok(Effect::new(1, 1, Some(rev)))
    }

    /// Replaces the signing key, which revokes all tokens.
    pub async fn rotate_token_key(&self, call: KeyedCall<'_>) -> Result<Effect> {
        let token_key = self.cluster.environment().random.bytes::<32>().to_vec();
        self.commit(call, Op::RotateTokenKey { token_key }).await.map(Effect::whole)
    }
}
