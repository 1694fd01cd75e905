//! Password hashing and verification. A check takes about 50 ms by design, so its result is cached.
//!
//! Wrong passwords are counted twice, under the same limits:
//!
//! - *Guesses* decide whether a password is checked at all. A repeat is not a guess, so a stale client keeps no one out.
//! - *Failures* decide whether the reply to a wrong password is `unauthorized` or `busy`. Repeats count, so no reply
//!   reveals a repeat. Once the guesses are used up, a repeat is rejected like any other password.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::phc::PasswordHash;
use argon2::{Argon2, CustomizedPasswordHasher as _, Params, PasswordHasher as _};
use parking_lot::Mutex;
use subtle::ConstantTimeEq as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::attempts::{Attempts, Network};
use super::credentials::parse_basic;
use super::{ADMIN, Principal};
use crate::config::PASSWORD_BYTES;
use crate::error::{Error, Result};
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
/// Entries for wrong passwords. Beyond this number, the one that was sent longest ago is forgotten.
const MAX_WRONG: usize = 8192;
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

/// Hashes a password with the salt and the parameters of the PHC string `model`. `None` if that is malformed.
fn hash_like(password: &str, model: &str) -> Option<String> {
    let model = PasswordHash::new(model).ok()?;
    let hash = Argon2::default().hash_password_customized(
        password.as_bytes(),
        model.salt.as_ref()?,
        Some(model.algorithm.as_str()),
        model.version,
        Params::try_from(&model).ok()?,
    );
    Some(hash.ok()?.to_string())
}

/// Compares the outputs of two PHC strings in constant time.
fn is_same_hash(computed: &str, stored: &str) -> bool {
    let output = |hash: &str| hash.rsplit('$').next().unwrap_or_default().as_bytes().to_vec();
    output(computed).ct_eq(&output(stored)).into()
}

/// Hashes and checks passwords, and counts wrong ones.
pub struct Verifier {
    environment: Environment,
    permits: Permits,
    key: [u8; 32],
    /// When each password was last correct.
    right: Mutex<HashMap<CacheKey, Instant>>,
    /// When each wrong password was last sent from a network.
    known_wrong: Mutex<BTreeMap<CacheKey, Instant>>,
    /// Makes concurrent checks of one password wait for the first.
    turns: Mutex<HashMap<CacheKey, Arc<tokio::sync::Mutex<()>>>>,
    guesses: Attempts,
    failures: Attempts,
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
        let key = environment.random.bytes();
        let guesses = Attempts::new(&environment.random);
        Verifier {
            environment: environment.clone(),
            permits: Permits::new(),
            key,
            right: Mutex::default(),
            known_wrong: Mutex::default(),
            turns: Mutex::default(),
            failures: guesses.sibling(),
            guesses,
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

    /// Hashes a password with the salt and the parameters of `model`, so that one computation checks both.
    ///
    /// # Errors
    /// `busy` if too many passwords are being hashed.
    pub async fn hash_like(&self, password: &str, model: &str) -> Result<String> {
        let hash = self.compute(password, model, Priority::FromCleanNetwork).await?;
        hash.ok_or_else(|| Error::conflict("the stored password is unusable: set a new one without retaining it"))
    }

    async fn compute(&self, password: &str, model: &str, priority: Priority) -> Result<Option<String>> {
        let password = password.to_owned();
        let model = model.to_owned();
        let permit = self.permits.acquire(priority).await?;

        let computed = self.environment.blocking.spawn(move || {
            // Held until the hash is done, even if the caller is canceled.
            let _permit = permit;
            hash_like(&password, &model)
        });
        computed.await.map_err(|e| Error::internal(e.to_string()))
    }

    /// Checks a password of the node's own configuration, which is not a guess.
    ///
    /// # Errors
    /// `busy` if too many passwords are being hashed.
    pub async fn is_hash_of(&self, name: &str, password: &str, stored_hash: &str) -> Result<bool> {
        let keyed = self.keyed(name, password, stored_hash);
        if self.was_right(&keyed, EXEMPTION_LIFETIME) {
            return Ok(true);
        }
        if self.is_repeat(&keyed) {
            return Ok(false);
        }

        let computed = self.compute(password, stored_hash, Priority::FromCleanNetwork).await?;
        let is_right = computed.is_some_and(|computed| is_same_hash(&computed, stored_hash));
        if is_right {
            self.remember(keyed);
        } else {
            self.remember_wrong(keyed);
        }
        Ok(is_right)
    }

    /// Returns the one of a user's `hashes` that matches `password`. They share their salt, and an unknown user has none.
    /// The error for a wrong password comes from [`Self::reject`].
    ///
    /// # Errors
    /// `busy` after too many guesses.
    pub async fn verify<'a>(
        &self,
        name: &str,
        password: &str,
        hashes: &[&'a str],
        from: IpAddr,
    ) -> Result<Option<&'a str>> {
        let cached = || self.recently_right(name, password, hashes, CACHE_LIFETIME);
        if let Some(hash) = cached() {
            return Ok(Some(hash));
        }
        let keyed = self.keyed(name, password, hashes.first().copied().unwrap_or_default());
        let turn = self.turns.lock().entry(keyed).or_default().clone();
        // Also runs if the client disconnects.
        let _last = DropGuard::new(|| {
            let mut turns = self.turns.lock();
            if turns.get(&keyed).is_some_and(|turn| Arc::strong_count(turn) <= 2) {
                turns.remove(&keyed);
            }
        });

        let Ok(_mine) = tokio::time::timeout(PERMIT_TIMEOUT, turn.lock()).await else {
            count("busy");
            return Err(Error::busy("too many passwords are being checked: log in once and send the token"));
        };
        match cached() {
            Some(hash) => Ok(Some(hash)),
            None => self.check(name, password, hashes, Network::of(from)).await,
        }
    }

    async fn check<'a>(
        &self,
        name: &str,
        password: &str,
        hashes: &[&'a str],
        from: Network,
    ) -> Result<Option<&'a str>> {
        let attempt = self.keyed_attempt(name, password, hashes, from);
        if self.is_repeat(&attempt) {
            return self.check_guesses(name, from).map(|()| None);
        }

        let lately = self.recently_right(name, password, hashes, EXEMPTION_LIFETIME).is_some();
        if !lately {
            self.count_guess(name, from)?;
        }
        let give_back = || {
            if !lately {
                self.guesses.give_back(name, from);
            }
        };

        let model: &str = match hashes.first() {
            Some(hash) => hash,
            None => self.decoy.get_or_try_init(|| self.hash("a decoy")).await.inspect_err(|_| give_back())?,
        };
        let priority = match lately {
            true => Priority::RecentlyCorrect,
            false if self.guesses.is_suspect(from) => Priority::Lowest,
            false => Priority::FromCleanNetwork,
        };
        let computed = self.compute(password, model, priority).await.inspect_err(|_| give_back())?;
        let matched = computed.and_then(|computed| hashes.iter().copied().find(|hash| is_same_hash(&computed, hash)));
        let Some(hash) = matched else {
            self.remember_wrong(attempt);
            return Ok(None);
        };

        give_back();
        count("right");
        self.remember(self.keyed(name, password, hash));
        self.remember(self.keyed_by_network(name, hash, from));
        Ok(Some(hash))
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
        let keyed = self.keyed(&name, &given, "");
        if self.was_right(&keyed, EXEMPTION_LIFETIME) {
            return Ok(Principal::admin());
        }

        let network = Network::of(from);
        self.check_guesses(&name, network)?;
        // Comparing hashes reveals neither the length nor a prefix of the password.
        if name == ADMIN && blake3::hash(given.as_bytes()) == blake3::hash(password.as_bytes()) {
            self.remember(keyed);
            return Ok(Principal::admin());
        }

        let attempt = self.keyed_attempt(&name, &given, &[], network);
        if !self.is_repeat(&attempt) {
            self.count_guess(&name, network)?;
            self.remember_wrong(attempt);
        }
        Err(self.reject(&name, from))
    }

    /// Admits a correct proof of the password whose hash is `stored_hash`. The limits on guessing do not stop it on a
    /// network where that password was recently correct.
    ///
    /// # Errors
    /// `busy` after too many guesses.
    pub fn accept_proof(&self, name: &str, stored_hash: &str, address: IpAddr) -> Result<()> {
        let from = Network::of(address);
        let keyed = self.keyed_by_network(name, stored_hash, from);
        if !self.was_right(&keyed, EXEMPTION_LIFETIME) {
            self.check_guesses(name, from)?;
        }
        self.remember(keyed);
        Ok(())
    }

    /// Counts a wrong proof, and returns its error. Proofs hide repeats, so each is a guess unless it `is_stale`: a proof of
    /// a previous password. That is tested only while a guess is allowed, so it cannot be used to guess faster.
    pub fn reject_proof(&self, name: &str, address: IpAddr, is_stale: impl FnOnce() -> bool) -> Error {
        let from = Network::of(address);
        let counted = self
            .check_guesses(name, from)
            .and_then(|()| if is_stale() { Ok(()) } else { self.count_guess(name, from) });
        counted.err().unwrap_or_else(|| self.reject(name, address))
    }

    /// Counts a failure, and returns the error for a wrong password: `unauthorized`, or `busy` after too many.
    pub fn reject(&self, name: &str, address: IpAddr) -> Error {
        let from = Network::of(address);
        if let Err(wait) = self.failures.take(name, from) {
            return self.throttle(from, wait);
        }
        count("wrong");
        self.note_wrong(from);
        Error::unauthorized("wrong user name or password")
    }

    fn count_guess(&self, name: &str, from: Network) -> Result<()> {
        self.guesses.take(name, from).map_err(|wait| self.throttle(from, wait))
    }

    /// Fails unless another guess is allowed.
    fn check_guesses(&self, name: &str, from: Network) -> Result<()> {
        self.guesses.check(name, from).map_err(|wait| self.throttle(from, wait))
    }

    fn throttle(&self, from: Network, wait: Duration) -> Error {
        count("slowed");
        self.note_wrong(from);
        let seconds = wait.as_secs() + 1;
        Error::busy(format!("too many wrong passwords from {from}: retry in {seconds} s")).with_retry_after(seconds)
    }

    fn note_wrong(&self, from: Network) {
        self.wrong.count();
        // The name is not logged, because users often type their password there.
        self.told.log(move |times| tracing::warn!(times, last_from = %from, "requests with wrong passwords"));
    }

    fn was_right(&self, keyed: &CacheKey, within: Duration) -> bool {
        self.right.lock().get(keyed).is_some_and(|at| at.elapsed() < within)
    }

    /// The one of `hashes` for which `password` was correct within the given time.
    fn recently_right<'a>(&self, name: &str, password: &str, hashes: &[&'a str], within: Duration) -> Option<&'a str> {
        hashes.iter().copied().find(|hash| self.was_right(&self.keyed(name, password, hash), within))
    }

    /// Whether an attempt is known to be wrong. It is then remembered for longer.
    fn is_repeat(&self, attempt: &CacheKey) -> bool {
        self.known_wrong.lock().get_mut(attempt).map(|sent| *sent = Instant::now()).is_some()
    }

    fn remember_wrong(&self, attempt: CacheKey) {
        let mut known_wrong = self.known_wrong.lock();
        if known_wrong.len() >= MAX_WRONG
            && let Some(oldest) = known_wrong.iter().min_by_key(|(_, sent)| **sent).map(|(key, _)| *key)
        {
            known_wrong.remove(&oldest);
        }
        known_wrong.insert(attempt, Instant::now());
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

    /// The key of a wrong password. It depends on the hashes, because a change may make the password correct, and on the
    /// network, so that timing does not reveal what the clients of another one send.
    fn keyed_attempt(&self, name: &str, password: &str, hashes: &[&str], from: Network) -> CacheKey {
        self.digest(&["wrong", name, password, &hashes.concat(), &from.to_string()])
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

    async fn hash(password: &str) -> String {
        verifier().hash(password).await.unwrap()
    }

    async fn log_in(verifier: &Verifier, name: &str, password: &str, hash: &str, from: IpAddr) -> Result<()> {
        let matched = verifier.verify(name, password, &[hash], from).await?;
        matched.map(drop).ok_or_else(|| verifier.reject(name, from))
    }

    #[tokio::test]
    async fn who_guesses_holds_up_neither_who_was_right_lately_nor_another_user() {
        let verifier = verifier();
        let admin = hash("correct horse").await;
        let ann = hash("battery staple").await;
        let here = "127.0.0.1".parse().unwrap();
        log_in(&verifier, "admin", "correct horse", &admin, here).await.unwrap();
        // The bucket drains while each check runs, so more than ten guesses may pass before one is throttled.
        let mut wrong = 0;
        while wrong < 40 {
            let from = format!("127.0.{wrong}.1").parse().unwrap();
            let guess = format!("guess {wrong}");
            match log_in(&verifier, "admin", &guess, &admin, from).await.unwrap_err().code() {
                ErrorCode::Unauthorized => wrong += 1,
                code => {
                    assert_eq!(code, ErrorCode::Busy);
                    break;
                }
            }
        }
        assert!((10..40).contains(&wrong), "{wrong}");
        log_in(&verifier, "admin", "correct horse", &admin, here).await.unwrap();
        log_in(&verifier, "ann", "battery staple", &ann, here).await.unwrap();
        // Once its cache entry expires, the correct password is hashed again, but is exempt from throttling.
        for at in verifier.right.lock().values_mut() {
            *at -= CACHE_LIFETIME;
        }
        log_in(&verifier, "admin", "correct horse", &admin, here).await.unwrap();
        // After a password change, the old password counts as a wrong guess.
        let changed = hash("another one").await;
        let error = log_in(&verifier, "admin", "correct horse", &changed, here).await.unwrap_err();
        assert!(matches!(error.code(), ErrorCode::Busy | ErrorCode::Unauthorized), "{error}");
        assert!(verifier.turns.lock().is_empty());
    }

    #[tokio::test]
    async fn the_same_right_password_many_times_at_once_is_checked_once() {
        let verifier = verifier();
        let admin = hash("correct horse").await;
        let from = "192.0.2.1".parse().unwrap();
        let all = (0..100).map(|_| log_in(&verifier, "admin", "correct horse", &admin, from));
        for checked in futures_util::future::join_all(all).await {
            checked.unwrap();
        }
        assert!(!verifier.guesses.is_suspect(Network::of(from)) && verifier.turns.lock().is_empty());
    }

    #[tokio::test]
    async fn one_computation_checks_both_passwords() {
        let verifier = verifier();
        let from = "192.0.2.1".parse().unwrap();
        let old = hash("correct horse").await;
        let new = verifier.hash_like("battery staple", &old).await.unwrap();
        assert_eq!(verifier.hash_like("correct horse", &new).await.unwrap(), old);

        for (password, expected) in [("battery staple", Some(&*new)), ("correct horse", Some(&*old)), ("other", None)] {
            assert_eq!(verifier.verify("eva", password, &[&new, &old], from).await.unwrap(), expected);
        }
        assert_eq!(verifier.verify("eva", "correct horse", &[&new], from).await.unwrap(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn stale_proofs_get_the_replies_of_guesses_but_use_up_none() {
        let from = "192.0.2.1".parse().unwrap();
        let replies = |verifier: &Verifier, is_stale: bool| -> Vec<String> {
            (0..30).map(|_| verifier.reject_proof("eva", from, || is_stale).to_string()).collect()
        };
        let stale = verifier();
        let guessed = verifier();
        assert_eq!(replies(&stale, true), replies(&guessed, false));
        stale.accept_proof("eva", "hash", from).unwrap();
        assert_eq!(guessed.accept_proof("eva", "hash", from).unwrap_err().code(), ErrorCode::Busy);

        // Without an allowance, a proof is not compared with the previous password.
        guessed.reject_proof("eva", from, || panic!("an unlimited oracle"));
    }

    #[tokio::test(start_paused = true)]
    async fn repeats_keep_no_one_out_before_the_configured_password_is_stored() {
        use base64::Engine as _;

        let from = "192.0.2.1".parse().unwrap();
        let send = |verifier: &Verifier, password: &str| {
            let encoded = base64::engine::general_purpose::STANDARD.encode(format!("admin:{password}"));
            verifier.verify_configured(Some(&format!("Basic {encoded}")), "correct horse", from).is_ok()
        };
        let stale = verifier();
        let guessed = verifier();
        assert!((0..30).all(|n| !send(&stale, "outdated") && !send(&guessed, &format!("guess {n}"))));
        assert!(send(&stale, "correct horse") && !send(&guessed, "correct horse"));
    }
}
