//! Rate limits on password guesses.
//!
//! Attempts are counted per user and network, so that nobody can lock a user out everywhere, and per network over all users.
//! An attempt is counted before the check, so that concurrent guesses count, and is refunded if it was correct. Unknown names
//! count too. The counts are local, so an unauthenticated client cannot write to the Raft log.

use std::collections::HashMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::sys::environment::Random;

/// The burst, and then the interval, of wrong passwords for one user from one network.
const BY_USER: (u32, Duration) = (10, Duration::from_secs(6));
/// The burst and the interval for all users of one network together.
const BY_NETWORK: (u32, Duration) = (100, Duration::from_secs(1));
/// After this many wrong passwords, a network's checks get the lowest priority.
const SUSPECT: u32 = 10;
/// Beyond this number, new users and networks share one bucket.
const MAX_BUCKETS: usize = 20_000;

/// The addresses that count as one client: a /24, a /64 or this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Network {
    /// Any loopback address.
    ThisMachine,
    /// A /24.
    V4([u8; 3]),
    /// A /64.
    V6([u16; 4]),
}

impl Network {
    /// The network that `ip` belongs to.
    pub fn of(ip: IpAddr) -> Self {
        match ip.to_canonical() {
            ip if ip.is_loopback() => Network::ThisMachine,
            IpAddr::V4(ip) => {
                let [a, b, c, _] = ip.octets();
                Network::V4([a, b, c])
            }
            IpAddr::V6(ip) => {
                let [a, b, c, d, ..] = ip.segments();
                Network::V6([a, b, c, d])
            }
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Network::ThisMachine => f.write_str("this machine"),
            Network::V4([a, b, c]) => write!(f, "{}/24", Ipv4Addr::new(a, b, c, 0)),
            Network::V6([a, b, c, d]) => write!(f, "{}/64", Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0)),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Bucket {
    /// The attempts for one user from one network. The user is identified by a keyed hash of the name.
    User([u8; 16], Network),
    Network(Network),
    /// Shared by all for which the table has no space.
    Overflow,
}

impl Bucket {
    fn pace(self) -> (u32, Duration) {
        match self {
            Bucket::Network(_) => BY_NETWORK,
            Bucket::User(..) | Bucket::Overflow => BY_USER,
        }
    }
}

/// Counts attempts.
#[derive(Debug)]
pub struct Attempts {
    began: Instant,
    key: [u8; 32],
    /// When each leaky bucket will be empty, measured from `began`.
    drained_at: Mutex<HashMap<Bucket, Duration>>,
}

impl Attempts {
    pub fn new(random: &Random) -> Self {
        Attempts { began: Instant::now(), key: random.bytes(), drained_at: Mutex::default() }
    }

    /// A second count, which starts at zero.
    pub fn sibling(&self) -> Self {
        Attempts { began: self.began, key: self.key, drained_at: Mutex::default() }
    }

    /// Counts an attempt, or returns the time until one is allowed.
    pub fn take(&self, user: &str, from: Network) -> Result<(), Duration> {
        self.take_at(self.began.elapsed(), user, from)
    }

    /// Like [`Self::take`], but counts nothing.
    pub fn check(&self, user: &str, from: Network) -> Result<(), Duration> {
        self.with_capacity(&mut self.drained_at.lock(), self.began.elapsed(), user, from).map(drop)
    }

    fn take_at(&self, now: Duration, user: &str, from: Network) -> Result<(), Duration> {
        let mut drained_at = self.drained_at.lock();
        for counted in self.with_capacity(&mut drained_at, now, user, from)? {
            let until = drained_at.entry(counted).or_default();
            *until = (*until).max(now) + counted.pace().1;
        }
        Ok(())
    }

    /// The buckets of an attempt, or the time until both have capacity for it.
    fn with_capacity(
        &self,
        drained_at: &mut HashMap<Bucket, Duration>,
        now: Duration,
        user: &str,
        from: Network,
    ) -> Result<[Bucket; 2], Duration> {
        if drained_at.len() + 3 > MAX_BUCKETS {
            drained_at.retain(|_, until| *until > now);
        }
        let is_full = drained_at.len() + 3 > MAX_BUCKETS;
        let both = self
            .counted(user, from)
            .map(|counted| if is_full && !drained_at.contains_key(&counted) { Bucket::Overflow } else { counted });

        for counted in both {
            let (burst, every) = counted.pace();
            let until = drained_at.get(&counted).copied().unwrap_or_default().max(now);
            let wait = (until + every).saturating_sub(now + every * burst);
            if !wait.is_zero() {
                return Err(wait);
            }
        }
        Ok(both)
    }

    /// Refunds an attempt that was correct or was not checked.
    pub fn give_back(&self, user: &str, from: Network) {
        let mut drained_at = self.drained_at.lock();
        for counted in self.counted(user, from) {
            if let Some(until) = drained_at.get_mut(&counted) {
                *until = until.saturating_sub(counted.pace().1);
            }
        }
    }

    /// Whether the network has recently sent more than [`SUSPECT`] wrong passwords.
    pub fn is_suspect(&self, from: Network) -> bool {
        let until = self.drained_at.lock().get(&Bucket::Network(from)).copied().unwrap_or_default();
        until.saturating_sub(self.began.elapsed()) > BY_NETWORK.1 * SUSPECT
    }

    fn counted(&self, user: &str, from: Network) -> [Bucket; 2] {
        let mut name = [0; 16];
        name.copy_from_slice(&blake3::keyed_hash(&self.key, user.as_bytes()).as_bytes()[..16]);
        [Bucket::User(name, from), Bucket::Network(from)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(ip: &str) -> Network {
        Network::of(ip.parse().unwrap())
    }

    #[test]
    fn addresses_that_one_stranger_may_have_are_one() {
        assert_eq!(network("127.3.2.1"), network("::1"));
        assert_eq!(network("192.0.2.1"), network("::ffff:192.0.2.200"));
        assert_eq!(network("2001:db8::1"), network("2001:db8::ffff:0:0:9"));
        assert_ne!(network("192.0.2.1"), network("192.0.3.1"));
        assert_ne!(network("2001:db8::1"), network("2001:db8:0:1::1"));
        assert_eq!(network("192.0.2.9").to_string(), "192.0.2.0/24");
        assert_eq!(network("2001:db8::9").to_string(), "2001:db8::/64");
    }

    #[test]
    fn a_few_at_once_then_one_in_a_while_for_each_user_and_network() {
        let attempts = Attempts::new(&Random::system());
        let (here, there, seconds) = (network("192.0.2.1"), network("198.51.100.1"), Duration::from_secs);
        let taken = |now, user, from| (0..50).filter(|_| attempts.take_at(seconds(now), user, from).is_ok()).count();
        assert_eq!(taken(100, "admin", here), 10);
        assert_eq!(attempts.take_at(seconds(102), "admin", here), Err(seconds(4)));
        assert_eq!(taken(106, "admin", here), 1);
        // Other users, and the same user from another network, are not throttled.
        assert_eq!(taken(106, "ann", here), 10);
        assert_eq!(taken(106, "admin", there), 10);
        // A successful attempt does not count.
        assert_eq!(taken(112, "admin", here), 1);
        attempts.give_back("admin", here);
        assert_eq!(taken(112, "admin", here), 1);
        assert_eq!(taken(1000, "admin", here), 10);
    }

    #[test]
    fn one_password_for_many_names_is_slow_too_and_keeps_little() {
        let attempts = Attempts::new(&Random::system());
        let now = Duration::from_secs(100);
        let taken = |from: Network, names: std::ops::Range<u32>| {
            names.filter(|n| attempts.take_at(now, &format!("user {n}"), from).is_ok()).count()
        };
        assert_eq!(taken(network("192.0.2.1"), 0..1000), 100);

        // Each network takes 101 buckets, so these overfill the table.
        for n in 0..MAX_BUCKETS / 100 + 2 {
            let from = network(&format!("10.{}.{}.1", n / 250, n % 250));
            taken(from, 0..110);
        }
        assert!(attempts.drained_at.lock().len() <= MAX_BUCKETS);
        assert_eq!(taken(network("203.0.113.1"), 0..100), 0, "those without a place share one");
    }
}
