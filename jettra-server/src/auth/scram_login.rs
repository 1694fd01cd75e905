//! Logins by SCRAM, and the verifiers that they need.
//!
//! An Argon2 hash cannot serve SCRAM. While the setting `scramVerifiers` is on, the cluster therefore stores a verifier
//! whenever it learns a password: when it is set, and when a request over HTTP presents it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::scram::{self, Challenge, ClientFirst};
use super::{ADMIN, Auth, CATCH_UP_TIMEOUT, Origin, Principal};
use crate::cluster::{Call, Consistency};
use crate::error::{Error, Result};
use crate::feature;
use crate::state::{Op, SCRAM_VERIFIERS, ScramVerifier, Settings, User};
use crate::sys::task;

const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// How often requests with Basic credentials look for their user's verifier.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The password hashes whose verifier was looked for within [`CHECK_INTERVAL`]. The lookup is too slow for every request.
#[derive(Default)]
pub(super) struct VerifierChecks(Mutex<HashMap<String, (Instant, Arc<Settings>)>>);

impl VerifierChecks {
    /// Whether a lookup is due. A change of the settings may have deleted the verifiers.
    fn begin(&self, password_hash: &str, settings: Arc<Settings>) -> bool {
        let is_current =
            |(at, then): &(Instant, Arc<Settings>)| at.elapsed() < CHECK_INTERVAL && Arc::ptr_eq(then, &settings);
        let mut checks = self.0.lock();
        if checks.get(password_hash).is_some_and(is_current) {
            return false;
        }
        checks.retain(|_, check| is_current(check));
        checks.insert(password_hash.to_owned(), (Instant::now(), settings));
        true
    }
}

/// A login that waits for the client's proof.
pub struct ScramExchange {
    pub challenge: Challenge,
    password_hash: String,
    password_id: String,
}

/// A completed login. It lasts as long as [`User::password_id`].
pub struct ScramLogin {
    name: String,
    password_id: String,
}

impl Auth {
    /// Answers the first message of a client.
    ///
    /// # Errors
    /// `unauthorized` for a malformed message. An unknown user fails only at the proof.
    pub async fn scram_start(&self, message: &[u8]) -> Result<ScramExchange> {
        let first = ClientFirst::parse(message)?;
        self.wait_until_set().await?;
        // The password may just have been set through another node.
        self.cluster.ready_to_read(&Call::internal(CATCH_UP_TIMEOUT), Consistency::Linearizable, None).await.ok();
        let mut found = self.stored_verifier(&first.user).await?;
        if found.is_none() && first.user == ADMIN && self.store_configured_verifier().await {
            found = self.stored_verifier(ADMIN).await?;
        }
        let password_id = found.as_ref().map_or("", |(user, _)| user.password_id()).to_owned();
        let (password_hash, verifier) = match found {
            Some((user, verifier)) => (user.password_hash, verifier),
            None => (String::new(), scram::decoy(&self.decoy_salt(&first.user)?)),
        };
        let challenge = first.challenge(verifier, &self.cluster.environment().random);
        Ok(ScramExchange { challenge, password_hash, password_id })
    }

    /// Checks the client's proof, and returns the server's signature.
    ///
    /// # Errors
    /// `unauthorized`, or `busy` after too many wrong passwords.
    pub fn scram_finish(
        &self,
        exchange: ScramExchange,
        message: &[u8],
        origin: &Origin,
    ) -> Result<(ScramLogin, String)> {
        let ScramExchange { challenge, password_hash, password_id } = exchange;
        let signature =
            self.verifier.throttled(challenge.user(), &password_hash, origin.address, || challenge.verify(message))?;
        Ok((ScramLogin { name: challenge.user().to_owned(), password_id }, signature))
    }

    /// The user of a login as it is now; `None` if the user was deleted or the password has changed.
    pub fn scram_principal(&self, login: &ScramLogin) -> Option<Principal> {
        let users = self.state()?.users();
        let user = users.get(&login.name).filter(|user| user.password_id() == login.password_id)?;
        Some(Principal::of(&login.name, user))
    }

    /// Turns the setting `scramVerifiers` on, as soon as the cluster's feature level allows it.
    pub async fn enable_verifiers(&self) {
        loop {
            if let Some(state) =
                self.state().filter(|state| state.cluster_id().is_some() && state.feature_level() >= feature::SCRAM)
            {
                if state.settings().scram_verifiers != 0 {
                    return;
                }
                let op = Op::SetSettings([(SCRAM_VERIFIERS.to_owned(), 1.into())].into_iter().collect());
                match self.run((&Call::internal(TIMEOUT), None), op).await {
                    Ok(()) => return,
                    Err(error) => tracing::debug!(%error, "failed to turn on SCRAM verifiers; retrying"),
                }
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Stores the verifier for the `password` that authenticated `principal`, if it is missing. The wait is short, because the
    /// request itself may not need a leader.
    pub(super) async fn ensure_verifier(self: &Arc<Self>, principal: &Principal, password: &str) {
        let Some(state) = self.state().filter(|state| state.settings().scram_verifiers != 0) else { return };
        let Some(user) = state.user(&principal.name).filter(|user| user.rev == principal.rev) else { return };
        let (_, leader) = self.cluster.status.renderer.standing();
        if leader.is_none() || !self.verifier_checks.begin(&user.password_hash, state.settings()) {
            return;
        }
        let (auth, name, password) = (self.clone(), principal.name.clone(), password.to_owned());
        let stored = task::spawn(async move { auth.store_verifier(&name, &password, user.password_hash).await });
        tokio::time::timeout(CATCH_UP_TIMEOUT, stored).await.ok();
    }

    /// Stores the verifier of a password whose Argon2 hash is `password_hash`, if the cluster wants one and has none. A failure
    /// is only logged, because a later request over HTTP tries again.
    pub(super) async fn store_verifier(&self, name: &str, password: &str, password_hash: String) {
        if self.state().is_none_or(|state| state.settings().scram_verifiers == 0) {
            return;
        }
        let store = async {
            if self.stored_verifier(name).await?.is_some() {
                return Ok(());
            }
            let password = password.to_owned();
            let salt = self.cluster.environment().random.bytes::<{ scram::SALT_BYTES }>();
            let derived = self.cluster.environment().blocking.spawn(move || scram::derive(&password, &salt));
            let verifier = derived
                .await
                .ok()
                .flatten()
                .ok_or_else(|| Error::bad_request("SASLprep forbids a character of the password"))?;
            self.run(
                (&Call::internal(TIMEOUT), None),
                Op::SetVerifier { name: name.to_owned(), password_hash, verifier },
            )
            .await
        };
        if let Err(error) = Box::pin(store).await {
            tracing::warn!(user = name, %error, "failed to store a SCRAM verifier; the user cannot log in with a MongoDB driver");
        }
    }

    /// `AdminPassword` may have been set before verifiers were turned on. Returns whether it is still the password.
    async fn store_configured_verifier(&self) -> bool {
        let (Some(password), Some(user)) = (&self.configured, self.state().and_then(|state| state.user(ADMIN))) else {
            return false;
        };
        let is_current = self.verifier.verify(ADMIN, password, Some(&user), Origin::internal().address).await.is_ok();
        if is_current {
            tokio::time::timeout(CATCH_UP_TIMEOUT, self.enable_verifiers()).await.ok();
            self.store_verifier(ADMIN, password, user.password_hash).await;
        }
        is_current
    }

    async fn stored_verifier(&self, name: &str) -> Result<Option<(User, ScramVerifier)>> {
        let (state, name) = (self.cluster.state()?, name.to_owned());
        let read = self
            .cluster
            .environment()
            .blocking
            .spawn(move || state.scram_verifier(&name).map_err(|halt| halt.to_string()));
        read.await.map_err(|error| error.to_string()).flatten().map_err(Error::internal)
    }

    /// The same on every node, as the salt of a real user is.
    fn decoy_salt(&self, name: &str) -> Result<Vec<u8>> {
        let secret = self.cluster.state()?.token_key().unwrap_or_default();
        let key = blake3::derive_key("JettraDB SCRAM decoy salt", &secret);
        Ok(blake3::keyed_hash(&key, name.as_bytes()).as_bytes()[..scram::SALT_BYTES].to_vec())
    }
}
