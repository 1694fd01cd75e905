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
use super::{ADMIN, Auth, CATCH_UP_TIMEOUT, Origin, PasswordLogin, Principal};
use crate::cluster::Call;
use crate::error::{Error, Result};
use crate::state::{Op, SCRAM_VERIFIERS, ScramKeys, ScramVerifier, ScramVerifiers, Settings, User};
use crate::sys::task;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The second attempt uses the salt that another node has stored during the first.
const STORE_ATTEMPTS: usize = 2;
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
    /// The user as of the same revision as `verifiers`; `None` if those are a decoy.
    user: Option<User>,
    verifiers: ScramVerifiers,
}

/// A completed login. It lasts as long as [`User::login_rev`] knows its id.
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
        self.catch_up().await;
        let mut found = self.stored_verifiers(&first.user).await?;
        let is_missing = found.as_ref().is_none_or(|(_, verifiers)| verifiers.current.is_none());
        if is_missing && first.user == ADMIN && self.store_configured_verifier().await {
            found = self.stored_verifiers(ADMIN).await?;
        }

        let (user, verifiers) = match found {
            Some((user, verifiers)) => (Some(user), verifiers),
            None => (None, scram::without_keys(&self.decoy_salt(&first.user)?)),
        };
        let challenge = first.challenge(&verifiers, &self.cluster.environment().random);
        Ok(ScramExchange { challenge, user, verifiers })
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
        let ScramExchange { challenge, user, verifiers } = exchange;
        let name = challenge.user();
        let verify = |keys: &Option<ScramKeys>| challenge.verify(message, keys.as_ref().unwrap_or(&scram::decoy()));

        let current = user.as_ref().map(|user| user.password_hash.as_str());
        let retained = user.as_ref().and_then(User::retained_hash);
        let proved = current.zip(verify(&verifiers.current)).or(retained.zip(verify(&verifiers.retained)));

        // A client can delay its proof, so the password may have been retained or discarded since the challenge.
        let present = self.state().map_or_else(|| user.clone(), |state| state.user(name));
        let valid = present.as_ref().zip(proved).and_then(|(user, (password_hash, signature))| {
            Some((user, password_hash, self.password_id_of(user, password_hash)?, signature))
        });
        let Some((user, password_hash, password_id, signature)) = valid else {
            // A retained password that matches here has ended.
            let mut ended = verifiers.previous.iter().chain(verifiers.retained.as_ref().map(|keys| &keys.stored_key));
            let is_stale = || ended.any(|stored_key| challenge.proves(message, stored_key));
            return Err(self.verifier.reject_proof(name, origin.address, is_stale));
        };

        self.verifier.accept_proof(name, password_hash, origin.address)?;
        // The login itself is a use of a retained password.
        self.principal_of(name, user, password_id);
        let login = ScramLogin { name: name.to_owned(), password_id: password_id.to_owned() };
        Ok((login, signature))
    }

    /// The user of a login as it is now; `None` if the user was deleted or the password has ended.
    pub fn scram_principal(&self, login: &ScramLogin) -> Option<Principal> {
        self.principal_of(&login.name, self.state()?.users().get(&login.name)?, &login.password_id)
    }

    /// Turns the setting `scramVerifiers` on, as soon as the cluster has been formed.
    pub async fn enable_verifiers(&self) {
        loop {
            if let Some(state) = self.state().filter(|state| state.cluster_id().is_some()) {
                if state.settings().scram_verifiers != 0 {
                    return;
                }
                let op = Op::SetSettings([(SCRAM_VERIFIERS.to_owned(), 1.into())].into_iter().collect());
                let done = self.run((&Call::internal(TIMEOUT), None), op).await;
                match self.cluster.local.failures.track(&crate::cluster::Task::SCRAM_SETUP, done) {
                    Ok(()) => return,
                    Err(error) => tracing::debug!(%error, "failed to turn on SCRAM verifiers; retrying"),
                }
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Stores the verifier for the `password` of a login, if it is missing. The wait is short, because the request itself
    /// may not need a leader.
    pub(super) async fn ensure_verifier(self: &Arc<Self>, login: &PasswordLogin, password: &str) {
        let Some(state) = self.state().filter(|state| state.settings().scram_verifiers != 0) else { return };
        let (_, leader) = self.cluster.status.renderer.standing();
        if leader.is_none() || !self.verifier_checks.begin(&login.password_hash, state.settings()) {
            return;
        }

        let auth = self.clone();
        let name = login.principal.name.clone();
        let password = password.to_owned();
        let password_hash = login.password_hash.clone();
        let stored = task::spawn(async move { auth.store_verifier(&name, &password, password_hash).await });
        tokio::time::timeout(CATCH_UP_TIMEOUT, stored).await.ok();
    }

    /// Stores the verifier of a password whose Argon2 hash is `password_hash`, if the cluster wants one and has none. A failure
    /// is only logged, because a later request over HTTP tries again.
    pub(super) async fn store_verifier(&self, name: &str, password: &str, password_hash: String) {
        if self.state().is_none_or(|state| state.settings().scram_verifiers == 0) {
            return;
        }
        if let Err(error) = Box::pin(self.try_store_verifier(name, password, &password_hash)).await {
            tracing::warn!(user = name, %error, "failed to store a SCRAM verifier; the user cannot log in with a MongoDB driver");
        }
    }

    async fn try_store_verifier(&self, name: &str, password: &str, password_hash: &str) -> Result<()> {
        let environment = self.cluster.environment();
        for _ in 0..STORE_ATTEMPTS {
            let verifiers = match self.stored_verifiers(name).await? {
                Some((user, mut verifiers)) => {
                    if user.scram_keys_mut(password_hash, &mut verifiers).is_none_or(|keys| keys.is_some()) {
                        return Ok(());
                    }
                    verifiers
                }
                None => scram::without_keys(&environment.random.bytes::<{ scram::SALT_BYTES }>()),
            };

            let password = password.to_owned();
            let derived = environment.blocking.spawn(move || {
                let ScramKeys { stored_key, server_key } = scram::derive(&password, &verifiers)?;
                Some(ScramVerifier { salt: verifiers.salt, iterations: verifiers.iterations, stored_key, server_key })
            });
            let Ok(Some(verifier)) = derived.await else {
                return Err(Error::bad_request("SASLprep forbids a character of the password"));
            };

            let op = Op::SetVerifier { name: name.to_owned(), password_hash: password_hash.to_owned(), verifier };
            self.run((&Call::internal(TIMEOUT), None), op).await?;
        }
        Ok(())
    }

    /// `AdminPassword` may have been set before verifiers were turned on. Returns whether it is still the password.
    async fn store_configured_verifier(&self) -> bool {
        let (Some(password), Some(user)) = (&self.configured, self.state().and_then(|state| state.user(ADMIN))) else {
            return false;
        };
        let is_current = self.verifier.is_hash_of(ADMIN, password, &user.password_hash).await.unwrap_or(false);
        if is_current {
            tokio::time::timeout(CATCH_UP_TIMEOUT, self.enable_verifiers()).await.ok();
            self.store_verifier(ADMIN, password, user.password_hash).await;
        }
        is_current
    }

    async fn stored_verifiers(&self, name: &str) -> Result<Option<(User, ScramVerifiers)>> {
        let (state, name) = (self.cluster.state()?, name.to_owned());
        let read = self
            .cluster
            .environment()
            .blocking
            .spawn(move || state.scram_verifiers(&name).map_err(|halt| halt.to_string()));
        read.await.map_err(|error| error.to_string()).flatten().map_err(Error::internal)
    }

    /// The same on every node, as the salt of a real user is.
    fn decoy_salt(&self, name: &str) -> Result<Vec<u8>> {
        let secret = self.cluster.state()?.token_key().unwrap_or_default();
        let key = blake3::derive_key("JettraDB SCRAM decoy salt", &secret);
        Ok(blake3::keyed_hash(&key, name.as_bytes()).as_bytes()[..scram::SALT_BYTES].to_vec())
    }
}
