//! Password hashing and verification. A check takes about 50 ms by design, so correct passwords are cached.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::phc::PasswordHash;
use argon2::{Argon2, PasswordHasher, PasswordVerifier};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::attempts::{Attempts, Network};
use super::{ADMIN, Principal, parse_basic};
use crate::config::PASSWORD_BYTES;
use crate::error::{Error, Result};
use crate::state::User;
use crate::sys::environment::Environment;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::supervise::DropGuard;
use crate::sys::window_counter::WindowCounter;

/// How long a correct password is accepted without hashing it again.
const CACHE_LIFETIME: Duration = Duration::from_secs(300);
/// How long a correct password is exempt from the limits on wrong ones.
const EXEMPTION_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// Entries for correct passwords: one for each password, and one for each network that it came from.
const MAX_CACHED: usize = 8192;
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The length that RFC 9106 recommends.
const SALT_BYTES: usize = 16;

/// A check may also use the permits of lower priorities.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Lowest,
    FromCleanNetwork,
    RecentlyCorrect,
}

/// Checks the length of a new password.
///
/// # Errors
/// `bad_request`, naming `field`.
pub fn check_fitness(field: &str, password: &str) -> Result<()> {
    if PASSWORD_BYTES.contains(&password.len()) {
        return Ok(());
    }
    Err(Error::bad_request(format!("{field}: a password must be 8 to 1024 bytes long")))
}

/// A check takes 19 MiB and a core, so a node runs at most three concurrently.
struct Permits {
    /// For any check.
    shared: Arc<Semaphore>,
    /// Reserved for networks that have sent few wrong passwords.
    clean_network: Arc<Semaphore>,
    /// Reserved for passwords that were recently correct.
    recently_correct: Arc<Semaphore>,
}

impl Permits {
    fn new() -> Self {
        let one = || Arc::new(Semaphore::new(1));
        Permits { shared: one(), clean_network: one(), recently_correct: one() }
    }

    async fn acquire(&self, priority: Priority) -> Result<OwnedSemaphorePermit> {
        let taken = async {
            tokio::select! {
                biased;
                permit = self.shared.clone().acquire_owned() => permit,
                permit = self.clean_network.clone().acquire_owned(), if priority >= Priority::FromCleanNetwork => permit,
                permit = self.recently_correct.clone().acquire_owned(), if priority == Priority::RecentlyCorrect => permit,
            }
        };
        match tokio::time::timeout(PERMIT_TIMEOUT, taken).await {
            Ok(Ok(permit)) => Ok(permit),
            _ => {
                count("busy");
                Err(Error::busy("too many passwords are being checked: log in once and send the token"))
            }
        }
    }
}

fn count(result: &'static str) {
    metrics::counter!("jettra_logins_total", "result" => result).increment(1);
}

/// A keyed hash of the user, the password and the stored hash. The cache never holds a password.
type CacheKey = [u8; 32];

/// Hashes and checks passwords, and counts wrong ones.
pub struct Verifier {
    environment: Environment,
    permits: Permits,
    key: [u8; 32],
    /// When each password was last correct.
    right: Mutex<HashMap<CacheKey, Instant>>,
    /// Makes concurrent checks of one password wait for the first.
    turns: Mutex<HashMap<CacheKey, Arc<tokio::sync::Mutex<()>>>>,
    attempts: Attempts,
    /// For the doctor.
    wrong: Arc<WindowCounter>,
    /// For the log.
    told: LogLimiter,
    /// The hash that is verified for an unknown user, so that timing does not reveal which users exist.
    decoy: tokio::sync::OnceCell<String>,
}

impl Verifier {
    /// Counts rejected passwords in `wrong`.
    pub fn new(wrong: Arc<WindowCounter>, environment: &Environment) -> Self {
        Verifier {
            environment: environment.clone(),
            permits: Permits::new(),
            key: environment.random.bytes(),
            right: Mutex::default(),
            turns: Mutex::default(),
            attempts: Attempts::new(&environment.random),
            wrong,
            told: LogLimiter::every(LOG_INTERVAL),
            decoy: tokio::sync::OnceCell::new(),
        }
    }

    /// Hashes a password with Argon2 and returns a PHC string.
    ///
    /// # Errors
    /// `busy` if too many passwords are being hashed.
    pub async fn hash(&self, password: &str) -> Result<String> {
        let password = password.to_owned();
        let salt = self.environment.random.bytes::<SALT_BYTES>();
        let permit = self.permits.acquire(Priority::FromCleanNetwork).await?;

        let hashed = self.environment.blocking.spawn(move || {
            // Held until the hash is done, even if the caller is canceled.
            let _permit = permit;
            Argon2::default().hash_password_with_salt(password.as_bytes(), &salt).map(|hash| hash.to_string())
        });
        hashed
            .await
            .map_err(|e| Error::internal(e.to_string()))?
            .map_err(|e| Error::internal(format!("the password could not be hashed: {e}")))
    }

    /// Checks `password` against `user`'s hash.
    ///
    /// # Errors
    /// `unauthorized`, or `busy` after too many wrong passwords.
    pub async fn verify(&self, name: &str, password: &str, user: Option<&User>, from: IpAddr) -> Result<()> {
        let keyed = self.keyed(name, password, user.map_or("", |user| &user.password_hash));
        if self.was_right(&keyed, CACHE_LIFETIME) {
            return Ok(());
        }
        let turn = self.turns.lock().entry(keyed).or_default().clone();
        // Also runs if the client disconnects.
        let _last = DropGuard::new(|| {
            let mut turns = self.turns.lock();
            if turns.get(&keyed).is_some_and(|turn| Arc::strong_count(turn) <= 2) {
                turns.remove(&keyed);
            }
        });
        match tokio::time::timeout(PERMIT_TIMEOUT, turn.lock()).await {
            Ok(_mine) if self.was_right(&keyed, CACHE_LIFETIME) => Ok(()),
            Ok(_mine) => self.check(&keyed, name, password, user, Network::of(from)).await,
            Err(_) => {
                count("busy");
                Err(Error::busy("too many passwords are being checked: log in once and send the token"))
            }
        }
    }

    async fn check(
        &self,
        keyed: &CacheKey,
        name: &str,
        password: &str,
        user: Option<&User>,
        from: Network,
    ) -> Result<()> {
        let lately = self.was_right(keyed, EXEMPTION_LIFETIME);
        if !lately {
            self.attempt(name, from)?;
        }
        let give_back = || {
            if !lately {
                self.attempts.give_back(name, from)
            }
        };
        let stored = match user {
            Some(user) => user.password_hash.clone(),
            None => self.decoy.get_or_try_init(|| self.hash("a decoy")).await.inspect_err(|_| give_back())?.clone(),
        };
        let given = password.to_owned();
        let matches = {
            let priority = match lately {
                true => Priority::RecentlyCorrect,
                false if self.attempts.is_suspect(from) => Priority::Lowest,
                false => Priority::FromCleanNetwork,
            };
            let permit = self.permits.acquire(priority).await.inspect_err(|_| give_back())?;
            let verified = self.environment.blocking.spawn(move || {
                // Held until the hash is done, even if the caller is canceled.
                let _permit = permit;
                let Ok(parsed) = PasswordHash::new(&stored) else { return false };
                Argon2::default().verify_password(given.as_bytes(), &parsed).is_ok()
            });
            verified.await.map_err(|e| Error::internal(e.to_string()))?
        };
        let Some(user) = user.filter(|_| matches) else { return Err(self.refuse(from)) };
        give_back();
        count("right");
        self.remember(*keyed);
        self.remember(self.keyed_by_network(name, &user.password_hash, from));
        Ok(())
    }

    /// Checks HTTP Basic credentials against `AdminPassword`, before the cluster has stored it.
    ///
    /// # Errors
    /// `unauthorized`, or `busy` after too many wrong passwords.
    pub fn verify_configured(&self, header: Option<&str>, password: &str, from: IpAddr) -> Result<Principal> {
        let basic = header.and_then(|h| h.split_once(' ')).filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"));
        let (name, given) = match basic {
            Some((_, text)) => parse_basic(text.trim())?,
            None => {
                return Err(Error::unauthorized("send the configured administrator's name and password as HTTP Basic"));
            }
        };
        let (keyed, from) = (self.keyed(&name, &given, ""), Network::of(from));
        if self.was_right(&keyed, EXEMPTION_LIFETIME) {
            return Ok(Principal::admin());
        }
        self.attempt(&name, from)?;
        // Comparing hashes reveals neither the length nor a prefix of the password.
        if name == ADMIN && blake3::hash(given.as_bytes()) == blake3::hash(password.as_bytes()) {
            self.attempts.give_back(&name, from);
            self.remember(keyed);
            return Ok(Principal::admin());
        }
        Err(self.refuse(from))
    }

    /// Checks a proof of the password whose hash is `stored_hash`, under the same limits on guessing. The limits do not stop
    /// a correct proof from a network where that password was recently correct.
    ///
    /// # Errors
    /// `unauthorized` if `check` gives nothing, or `busy` after too many wrong passwords.
    pub fn throttled<T>(
        &self,
        name: &str,
        stored_hash: &str,
        address: IpAddr,
        check: impl FnOnce() -> Option<T>,
    ) -> Result<T> {
        let from = Network::of(address);
        let keyed = self.keyed_by_network(name, stored_hash, from);
        let proved = check();
        if proved.is_none() || !self.was_right(&keyed, EXEMPTION_LIFETIME) {
            self.attempt(name, from)?;
            if proved.is_some() {
                self.attempts.give_back(name, from);
            }
        }
        proved.inspect(|_| self.remember(keyed)).ok_or_else(|| self.refuse(from))
    }

    fn attempt(&self, name: &str, from: Network) -> Result<()> {
        let Err(wait) = self.attempts.take(name, from) else { return Ok(()) };
        count("slowed");
        self.note_wrong(from);
        let seconds = wait.as_secs() + 1;
        let message = format!("too many wrong passwords from {from}: retry in {seconds} s");
        Err(Error::busy(message).with_retry_after(seconds))
    }

    fn refuse(&self, from: Network) -> Error {
        count("wrong");
        self.note_wrong(from);
        Error::unauthorized("wrong user name or password")
    }

    fn note_wrong(&self, from: Network) {
        self.wrong.count();
        // The name is not logged, because users often type their password there.
        self.told.log(move |times| tracing::warn!(times, last_from = %from, "requests with wrong passwords"));
    }

    fn was_right(&self, keyed: &CacheKey, within: Duration) -> bool {
        self.right.lock().get(keyed).is_some_and(|at| at.elapsed() < within)
    }

    fn remember(&self, keyed: CacheKey) {
        let mut right = self.right.lock();
        for within in [EXEMPTION_LIFETIME, CACHE_LIFETIME] {
            if right.len() >= MAX_CACHED {
                right.retain(|_, at| at.elapsed() < within);
            }
        }
        if right.len() < MAX_CACHED {
            right.insert(keyed, Instant::now());
        }
    }

    /// The key depends on the stored hash and not on the user's revision, so a password stays remembered when the
    /// user's role, databases or tokens change.
    fn keyed(&self, name: &str, password: &str, stored_hash: &str) -> CacheKey {
        self.digest(&[name, password, stored_hash])
    }

    /// The key for proofs, which do not reveal the password. It has four parts, so no password gives the same key.
    fn keyed_by_network(&self, name: &str, stored_hash: &str, from: Network) -> CacheKey {
        self.digest(&["proof", name, stored_hash, &from.to_string()])
    }

    fn digest(&self, parts: &[&str]) -> CacheKey {
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        for part in parts {
            hasher.update(&(part.len() as u64).to_be_bytes()).update(part.as_bytes());
        }
        hasher.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use jettra_client::wire::ErrorCode;

    use super::*;

    fn verifier() -> Verifier {
        Verifier::new(Arc::default(), &Environment::system())
    }

    async fn user(password: &str, rev: u64) -> User {
        let password_hash = verifier().hash(password).await.unwrap();
        User {
            roles: crate::state::Roles::admin().into(),
            password_hash,
            rev,
            changed: rev,
            created: None,
            revoked: vec![],
            outlasted: Default::default(),
            first_password_id: None,
        }
    }

    #[tokio::test]
    async fn who_guesses_holds_up_neither_who_was_right_lately_nor_another_user() {
        let verifier = verifier();
        let (admin, ann) = (user("correct horse", 1).await, user("battery staple", 2).await);
        let here = "127.0.0.1".parse().unwrap();
        verifier.verify("admin", "correct horse", Some(&admin), here).await.unwrap();
        // The bucket drains while each check runs, so more than ten guesses may pass before one is throttled.
        let mut wrong = 0;
        while wrong < 40 {
            let from = format!("127.0.{wrong}.1").parse().unwrap();
            let guess = format!("guess {wrong}");
            match verifier.verify("admin", &guess, Some(&admin), from).await.unwrap_err().code() {
                ErrorCode::Unauthorized => wrong += 1,
                code => {
                    assert_eq!(code, ErrorCode::Busy);
                    break;
                }
            }
        }
        assert!((10..40).contains(&wrong), "{wrong}");
        verifier.verify("admin", "correct horse", Some(&admin), here).await.unwrap();
        verifier.verify("ann", "battery staple", Some(&ann), here).await.unwrap();
        // Once its cache entry expires, the correct password is hashed again, but is exempt from throttling.
        for at in verifier.right.lock().values_mut() {
            *at -= CACHE_LIFETIME;
        }
        verifier.verify("admin", "correct horse", Some(&admin), here).await.unwrap();
        // After a password change, the old password counts as a wrong guess.
        let changed = User { rev: 3, ..user("another one", 3).await };
        let error = verifier.verify("admin", "correct horse", Some(&changed), here).await.unwrap_err();
        assert!(matches!(error.code(), ErrorCode::Busy | ErrorCode::Unauthorized), "{error}");
        assert!(verifier.turns.lock().is_empty());
    }

    #[tokio::test]
    async fn the_same_right_password_many_times_at_once_is_checked_once() {
        let verifier = verifier();
        let admin = user("correct horse", 1).await;
        let from = "192.0.2.1".parse().unwrap();
        let all = (0..100).map(|_| verifier.verify("admin", "correct horse", Some(&admin), from));
        for checked in futures_util::future::join_all(all).await {
            checked.unwrap();
        }
        assert!(!verifier.attempts.is_suspect(Network::of(from)) && verifier.turns.lock().is_empty());
    }
}
