//! The called side: open sessions and replay protection.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::proof::{Handshake, Nonce, same};
use super::{Key, Pace, ProveRequest, Secret, Secrets};
use crate::error::Refusal;
use crate::sys::environment::Random;
use crate::sys::log_limiter::LogLimiter;

/// The time limit for a handshake, after which the called node's nonce expires.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// At this number, the least recently used session is closed.
const MAX_SESSIONS: usize = 1024;
/// The maximum number of successful handshakes within [`HANDSHAKE_TIMEOUT`]. It far exceeds the needs of a cluster.
const MAX_RECENT_HANDSHAKES: usize = 4096;
/// The maximum number of remembered addresses from which a caller has proved the secret.
const MAX_KNOWN_ADDRESSES: usize = 1024;
/// How far a call's sequence number may lag the highest one seen.
const WINDOW: u64 = 4096;

/// Why a call is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refused {
    /// The session does not exist. The caller should open a new one.
    UnknownSession,
    /// The body fails authentication.
    BadSeal,
    /// The call or handshake is a replay of an earlier one.
    Replayed,
    /// The caller's proof matches no accepted secret.
    BadProof,
    /// The request came from a web browser.
    WebPage,
}

impl Refused {
    /// The label for logs and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Refused::UnknownSession => Refusal::UnknownSession.as_str(),
            Refused::BadSeal => "bad_seal",
            Refused::Replayed => "replayed",
            Refused::BadProof => Refusal::BadProof.as_str(),
            Refused::WebPage => "web_page",
        }
    }
}

struct Session {
    key: Key,
    from: u64,
    seen: ReplayWindow,
    used: Instant,
}

/// The sessions that other nodes have opened with this one.
pub struct Sessions {
    nonces: Nonces,
    tables: Mutex<Tables>,
    /// Separate rate limits for addresses that have proved the secret before, and for all others.
    members: Pace,
    strangers: Pace,
    /// Limits the log lines about rejected calls.
    pub refused: LogLimiter,
    /// Limits the log lines about wrong proofs.
    pub guessed: LogLimiter,
}

#[derive(Default)]
struct Tables {
    open: BTreeMap<String, Session>,
    /// Recent successful handshakes, which must not be replayed.
    proved: BTreeMap<String, Instant>,
    /// The time of the last valid proof from each address.
    known: BTreeMap<IpAddr, Instant>,
}

/// An admitted call.
#[derive(Clone)]
pub struct Admitted {
    /// The Raft id that the caller authenticated as.
    pub from: u64,
    /// The session key, which encrypts the response.
    pub key: Key,
    /// The call's sequence number, to which the response is bound.
    pub sequence: u64,
}

impl Default for Sessions {
    fn default() -> Self {
        Sessions::new(&Random::system())
    }
}

impl Sessions {
    /// An empty table, whose nonces come from `random`.
    pub(crate) fn new(random: &Random) -> Self {
        // A valid proof is refunded, so this limits only wrong ones.
        let pace = || Pace::new(50, Duration::from_millis(20), Duration::from_millis(1500));
        Sessions {
            nonces: Nonces::new(random),
            tables: Mutex::default(),
            members: pace(),
            strangers: pace(),
            refused: LogLimiter::default(),
            guessed: LogLimiter::default(),
        }
    }

    /// This node's nonce for a handshake with the caller's nonce. Nothing is stored.
    pub fn nonce(&self, caller: &Nonce) -> Nonce {
        self.nonces.make(caller.as_str())
    }

    /// Whether this node recently issued the nonce in `request` for that caller's nonce.
    pub fn is_under_way(&self, request: &ProveRequest) -> bool {
        self.nonces.is_ours(&request.caller, &request.called)
    }

    /// The rate limit for proofs from `address`.
    pub fn lane(&self, address: IpAddr) -> &Pace {
        let is_known = self.tables.lock().known.contains_key(&address.to_canonical());
        if is_known { &self.members } else { &self.strangers }
    }

    /// Verifies the caller's proofs, and returns the secret that one of them matches.
    ///
    /// # Errors
    /// [`Refused::BadProof`] if no proof matches any of `secrets`.
    pub fn check<'a>(&self, secrets: &'a Secrets, request: &ProveRequest) -> Result<&'a Secret, Refused> {
        let handshake = Handshake::of(request);
        let proves = |secret: &&Secret| {
            let right = handshake.caller_proof(secret);
            // A node has at most two secrets.
            request.proofs.iter().take(2).any(|proof| same(&right, proof))
        };
        secrets.iter().find(proves).ok_or(Refused::BadProof)
    }

    /// Opens the session for a verified handshake from `address`.
    ///
    /// # Errors
    /// [`Refused::Replayed`] if the handshake was used before, or if there are too many recent handshakes to record it.
    pub fn open(&self, secret: &Secret, request: &ProveRequest, address: IpAddr) -> Result<(), Refused> {
        let key = Handshake::of(request).key(secret);
        let now = Instant::now();
        let mut tables = self.tables.lock();
        // A replayed handshake would reset the session's replay window. Older ones need no record: their nonces
        // have expired.
        tables.proved.retain(|_, at| at.elapsed() < HANDSHAKE_TIMEOUT);
        if tables.proved.contains_key(&request.called) || tables.proved.len() >= MAX_RECENT_HANDSHAKES {
            return Err(Refused::Replayed);
        }
        tables.proved.insert(request.called.clone(), now);
        evict_oldest(&mut tables.open, MAX_SESSIONS, |session| session.used);
        evict_oldest(&mut tables.known, MAX_KNOWN_ADDRESSES, |at| *at);
        tables.known.insert(address.to_canonical(), now);
        let session = Session { key, from: request.from, seen: ReplayWindow::default(), used: now };
        tables.open.insert(request.called.clone(), session);
        Ok(())
    }

    /// Whether the session that `header` names is open. This authenticates nothing, because session names are not secret.
    pub fn knows(&self, header: &str) -> bool {
        self.tables.lock().open.contains_key(name_in(header))
    }

    /// Authenticates a call to `path`, rejects a replay, and returns the decrypted body. For a stream, `sealed` is the
    /// header, and the caller verifies each chunk.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub fn admit(&self, header: &str, path: &str, sealed: Bytes) -> Result<(Admitted, Bytes), Refused> {
        let (name, sequence) = header.split_once(';').ok_or(Refused::UnknownSession)?;
        let sequence: u64 = sequence.parse().map_err(|_| Refused::BadSeal)?;
        let (key, from) = {
            let tables = self.tables.lock();
            let session = tables.open.get(name).ok_or(Refused::UnknownSession)?;
            (session.key.clone(), session.from)
        };
        // Decrypt outside the lock, because the body may be large. Only an authentic call may then advance the
        // replay window.
        let body = key.open_call(path, sequence, sealed).ok_or(Refused::BadSeal)?;
        let mut tables = self.tables.lock();
        let session = tables.open.get_mut(name).ok_or(Refused::UnknownSession)?;
        session.used = Instant::now();
        if !session.seen.first_time(sequence) {
            return Err(Refused::Replayed);
        }
        Ok((Admitted { from, key, sequence }, body))
    }

    /// Closes every session, so that each caller must repeat its handshake.
    pub(crate) fn close_all(&self) {
        self.tables.lock().open.clear();
    }

    /// Closes every session of the member `from`.
    pub fn close(&self, from: u64) {
        self.tables.lock().open.retain(|_, session| session.from != from);
    }
}

fn name_in(header: &str) -> &str {
    header.split(';').next().unwrap_or_default()
}

fn evict_oldest<K: Clone + Ord, V>(table: &mut BTreeMap<K, V>, limit: usize, used: impl Fn(&V) -> Instant) {
    if table.len() >= limit
        && let Some(oldest) = table.iter().min_by_key(|(_, value)| used(value)).map(|(key, _)| key.clone())
    {
        table.remove(&oldest);
    }
}

/// Issues nonces that can be verified without being stored: a timestamp, a random number, and a MAC over both and the
/// caller's nonce.
struct Nonces {
    key: [u8; 32],
    began: Instant,
    random: Random,
}

impl Nonces {
    fn new(random: &Random) -> Self {
        Nonces { key: random.bytes(), began: Instant::now(), random: random.clone() }
    }

    fn make(&self, caller: &str) -> Nonce {
        let now = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.with(caller, now, self.random.u64())
    }

    fn with(&self, caller: &str, time: u64, random: u64) -> Nonce {
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        hasher.update(&time.to_be_bytes()).update(&random.to_be_bytes()).update(caller.as_bytes());
        let mac = hex::encode(&hasher.finalize().as_bytes()[..16]);
        // The result has 64 hex digits, the maximum length of a nonce.
        Nonce::from_hex(format!("{time:016x}{random:016x}{mac}"))
    }

    fn is_ours(&self, caller: &str, called: &str) -> bool {
        let number = |from: usize| called.get(from..from + 16).and_then(|hex| u64::from_str_radix(hex, 16).ok());
        let (Some(time), Some(random)) = (number(0), number(16)) else { return false };
        let age = self.began.elapsed().checked_sub(Duration::from_millis(time));
        age.is_some_and(|age| age < HANDSHAKE_TIMEOUT) && same(self.with(caller, time, random).as_str(), called)
    }
}

/// The sequence numbers seen so far. Those more than [`WINDOW`] below the highest count as seen.
#[derive(Default)]
struct ReplayWindow {
    newest: u64,
    bits: Vec<u64>,
}

impl ReplayWindow {
    fn first_time(&mut self, sequence: u64) -> bool {
        const WORDS: u64 = WINDOW / 64;
        if self.bits.is_empty() {
            self.bits = vec![0; WORDS as usize];
        }
        if sequence == 0 || sequence + WINDOW <= self.newest {
            return false;
        }
        if sequence > self.newest {
            // Clear the bits of the sequence numbers that leave the window.
            for n in (self.newest + 1..=sequence).rev().take(WINDOW as usize) {
                let at = n % WINDOW;
                self.bits[(at / 64) as usize] &= !(1 << (at % 64));
            }
            self.newest = sequence;
        }
        let at = sequence % WINDOW;
        let (word, bit) = ((at / 64) as usize, 1u64 << (at % 64));
        let fresh = self.bits[word] & bit == 0;
        self.bits[word] |= bit;
        fresh
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    #[test]
    fn a_sequence_number_counts_once_whatever_the_order() {
        let mut seen = ReplayWindow::default();
        assert!(seen.first_time(2));
        assert!(seen.first_time(1));
        assert!(!seen.first_time(2));
        assert!(seen.first_time(WINDOW + 1));
        assert!(!seen.first_time(1), "fell out of the window");
        assert!(seen.first_time(WINDOW));
        assert!(!seen.first_time(0));
        assert!(seen.first_time(10 * WINDOW));
        assert!(seen.first_time(10 * WINDOW - 1));
    }

    /// Builds the `prove` request of a caller that knows the secrets `theirs`.
    fn request(sessions: &Sessions, theirs: &[&Secret]) -> ProveRequest {
        let caller = Nonce::random();
        let called = sessions.nonce(&caller);
        let mut request = ProveRequest {
            caller: caller.as_str().into(),
            called: called.as_str().into(),
            cluster: "c".into(),
            from: 1,
            to: 2,
            url: "http://b:1".into(),
            proofs: vec![],
        };
        request.proofs = theirs.iter().map(|secret| Handshake::of(&request).caller_proof(secret)).collect();
        request
    }

    #[test]
    fn only_who_knows_the_secret_gets_in() {
        let (sessions, secret, other) = (Sessions::default(), Secret::random(), Secret::random());
        let secrets = Secrets::from(secret.clone());
        let wrong = request(&sessions, &[&other]);
        assert!(sessions.is_under_way(&wrong));
        assert_eq!(sessions.check(&secrets, &wrong).err(), Some(Refused::BadProof));

        let right = request(&sessions, &[&secret]);
        assert_eq!(sessions.check(&secrets, &right), Ok(&secret));
        sessions.open(&secret, &right, HERE).unwrap();
        assert_eq!(sessions.open(&secret, &right, HERE), Err(Refused::Replayed), "a handshake counts once");
        let (header, key) = (format!("{};1", right.called), Handshake::of(&right).key(&secret));
        let call = key.seal_call("/raft/rpc/vote", 1, b"{}");
        let admitted = sessions.admit(&header, "/raft/rpc/vote", call.clone());
        assert!(admitted.is_ok_and(|(admitted, body)| admitted.from == 1 && body == "{}"));
        let again = |path: &str, call: &Bytes| sessions.admit(&header, path, call.clone()).err();
        assert_eq!(again("/raft/rpc/vote", &call), Some(Refused::Replayed));
        assert_eq!(again("/raft/rpc/append", &call), Some(Refused::BadSeal));
        sessions.close(1);
        assert_eq!(again("/raft/rpc/vote", &call), Some(Refused::UnknownSession));
    }

    #[test]
    fn a_proof_is_about_all_that_was_said() {
        let (sessions, secret) = (Sessions::default(), Secret::random());
        let secrets = Secrets::from(secret.clone());
        let right = request(&sessions, &[&secret]);
        let with = |change: fn(&mut ProveRequest)| {
            let mut changed = right.clone();
            change(&mut changed);
            sessions.check(&secrets, &changed).is_ok()
        };
        assert!(with(|_| ()));
        assert!(!with(|r| r.url = "http://m:1".into()));
        assert!(!with(|r| r.cluster = "d".into()));
        assert!(!with(|r| r.from = 3));
        assert!(!with(|r| r.to = 3));
        assert!(!with(|r| r.caller = Nonce::random().as_str().into()));
        let handshake = Handshake::of(&right);
        let proof = |node, removed| handshake.called_proof(&secret, node, removed);
        assert_ne!(proof("{}", None), proof("{ }", None));
        assert_ne!(proof("{}", None), proof("{}", Some(1)));
    }

    #[test]
    fn either_secret_counts_while_it_is_changed() {
        let (sessions, old, new) = (Sessions::default(), Secret::random(), Secret::random());
        let changing = Secrets { now: new.clone(), before: Some(old.clone()) };
        for (theirs, ours, wanted) in [
            (vec![&old], changing.clone(), Some(&old)),
            (vec![&new, &old], Secrets::from(old.clone()), Some(&old)),
            (vec![&new, &old], changing.clone(), Some(&new)),
            (vec![&new, &old], Secrets::from(new.clone()), Some(&new)),
            (vec![&old], Secrets::from(new.clone()), None),
        ] {
            assert_eq!(sessions.check(&ours, &request(&sessions, &theirs)).ok(), wanted);
        }
    }

    #[test]
    fn nothing_is_kept_of_strangers_and_their_nonces_end() {
        let sessions = Sessions::default();
        let secret = Secret::random();
        let early = request(&sessions, &[&secret]);
        for _ in 0..10_000 {
            sessions.nonce(&Nonce::random());
        }
        assert!(sessions.is_under_way(&early), "strangers push nobody out");
        let mut other = early.clone();
        other.caller = Nonce::random().as_str().into();
        assert!(!sessions.is_under_way(&other), "it was made for another one");
        let made = |time| sessions.nonces.with(&early.caller, time, 7).as_str().to_owned();
        assert!(sessions.nonces.is_ours(&early.caller, &made(0)));
        assert!(!sessions.nonces.is_ours(&early.caller, &made(60_000)), "it is not of this time");
        assert!(!Sessions::default().is_under_way(&early), "it is of another process");
        for odd in ["", "0", "ä".repeat(32).as_str(), &"0".repeat(64)] {
            assert!(!sessions.nonces.is_ours(&early.caller, odd));
        }
    }
}
