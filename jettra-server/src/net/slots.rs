//! Limits the number of connections, and chooses which one to evict at the limit.
//!
//! Anyone who can reach the port can occupy slots. To keep unauthenticated clients from locking others out, a new
//! connection evicts an existing one when all slots are taken. Unauthenticated connections go first, then idle ones of
//! users, then idle ones of administrators; within each class, the longest idle goes first. Nodes are never evicted.
//!
//! If no connection can be evicted, a few reserved slots admit new ones, which may be probes, nodes or administrators.
//! Other users get `busy` on those slots.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::net::connection::{AuthLevel, Connection};

/// The number of reserved slots beyond the limit.
const RESERVED_SLOTS: usize = 16;
/// An authenticated client's connection can be evicted after this long without a request in progress or any traffic.
const EVICTABLE_AFTER: Duration = Duration::from_secs(10);
/// A new connection has this long to authenticate before a newer one may take its slot. Otherwise a full node would close each
/// before reading its request, and spend its time on the clients that reconnect.
const GRACE: Duration = Duration::from_millis(50);
/// How often to check for an evictable connection while all slots are taken.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A search of all connections that has found no idle one is not repeated for this long.
const SEARCH_PAUSE: Duration = Duration::from_millis(10);

/// The unit of the per-address limit: an IPv4 address, or an IPv6 /64, which is the usual allocation to one customer.
type Network = [u8; 16];

/// The table of a node's open connections.
pub struct ConnectionSlots {
    most: usize,
    /// The limit per remote address. Loopback is exempt.
    most_of_one: usize,
    inner: Mutex<Inner>,
    freed: Notify,
}

#[derive(Default)]
struct Inner {
    last: u64,
    all: BTreeMap<u64, Arc<Connection>>,
    by_network: HashMap<Network, usize>,
    /// Those in the reserved slots.
    extra: BTreeSet<u64>,
    /// Includes every connection that has not authenticated.
    unauthenticated: BTreeSet<u64>,
    /// When the last search found no idle connection.
    searched_at: Option<Instant>,
}

/// A connection's slot, which is released on drop.
pub struct Slot {
    places: Arc<ConnectionSlots>,
    number: u64,
    connection: Arc<Connection>,
}

impl ConnectionSlots {
    pub fn new(most: usize, most_of_one: usize) -> Arc<Self> {
        Arc::new(ConnectionSlots { most, most_of_one, inner: Mutex::default(), freed: Notify::new() })
    }

    /// The number of connections, without those of other nodes.
    pub fn clients(&self) -> usize {
        self.inner.lock().all.values().filter(|connection| connection.auth_level() != AuthLevel::Node).count()
    }

    /// Waits until a slot is free or a connection can be evicted.
    pub async fn room(&self) {
        loop {
            {
                let mut inner = self.inner.lock();
                if inner.all.len() < self.most + RESERVED_SLOTS || inner.weakest(is_past_grace).is_some() {
                    return;
                }
            }
            // A connection can become evictable by being idle, which sends no notification.
            tokio::time::timeout(POLL_INTERVAL, self.freed.notified()).await.ok();
        }
    }

    /// Allocates a slot for `peer`. Returns `None` if its address is at its limit and has no evictable connection.
    pub fn take(self: &Arc<Self>, peer: SocketAddr) -> Option<Slot> {
        let mut inner = self.inner.lock();
        let network = network(peer.ip());
        if let Some(network) = network
            && inner.by_network.get(&network).is_some_and(|count| *count >= self.most_of_one)
        {
            let weakest = inner.weakest(|one| self::network(one.peer.ip()) == Some(network))?;
            inner.cut(weakest);
        }
        if inner.all.len() >= self.most {
            // Spare the reserved slots until they are all taken, so that their clients have time to authenticate.
            let mut weakest = inner.weakest(|one| !one.is_extra() && is_past_grace(one));
            if weakest.is_none() && inner.all.len() >= self.most + RESERVED_SLOTS {
                weakest = inner.weakest(|_| true);
            }
            if let Some(weakest) = weakest {
                inner.cut(weakest);
            }
        }
        let is_extra = inner.all.len() >= self.most;
        let connection = Arc::new(Connection::new(peer, is_extra));
        inner.last += 1;
        if let Some(network) = network {
            *inner.by_network.entry(network).or_default() += 1;
        }
        let number = inner.last;
        inner.all.insert(number, connection.clone());
        inner.unauthenticated.insert(number);
        if is_extra {
            inner.extra.insert(number);
        }
        metrics::gauge!("jettra_connections").set(inner.all.len() as f64);
        Some(Slot { places: self.clone(), number, connection })
    }

    /// Periodically closes connections that send no first request or have a stalled stream. Never returns.
    pub async fn cut_overdue(self: Arc<Self>, head: Duration, send: Duration) {
        let mut tick = tokio::time::interval((send / 4).min(Duration::from_secs(1)));
        loop {
            tick.tick().await;
            for connection in self.inner.lock().all.values() {
                if let Some(why) = connection.is_overdue(head, send) {
                    tracing::debug!(peer = %connection.peer, why, "closing a connection");
                    connection.cut();
                }
            }
        }
    }

    /// Evicts the lowest-priority connection, to free another resource such as a file descriptor.
    pub fn cut_one(&self) {
        let mut inner = self.inner.lock();
        if let Some(weakest) = inner.weakest(|_| true) {
            inner.cut(weakest);
        }
    }
}

impl Inner {
    /// Returns the first connection to evict among those that match `of`.
    ///
    /// Rejected clients reconnect at once. If each of them cost a search of all connections, a full node would stay overloaded.
    fn weakest(&mut self, of: impl Fn(&Connection) -> bool) -> Option<u64> {
        let all = &self.all;
        let first = |candidates: Vec<((u8, Instant), u64)>| {
            candidates.into_iter().filter(|(_, number)| of(&all[number])).min().map(|(_, number)| number)
        };
        let ranked = |number: &u64| Some((eviction_order(&all[number])?, *number));

        self.unauthenticated.retain(|number| all[number].auth_level() == AuthLevel::Nothing);
        let weakest = first(self.unauthenticated.iter().filter_map(ranked).collect());
        if weakest.is_some() || self.searched_at.is_some_and(|time| time.elapsed() < SEARCH_PAUSE) {
            return weakest;
        }

        let idle: Vec<_> =
            all.keys().filter_map(ranked).filter(|(_, one)| !self.unauthenticated.contains(one)).collect();
        self.searched_at = idle.is_empty().then(Instant::now);
        first(idle)
    }

    /// Evicts a connection. Its slot is free immediately, although its task closes the socket later.
    fn cut(&mut self, number: u64) {
        if let Some(connection) = self.remove(number) {
            metrics::counter!("jettra_connections_cut_total").increment(1);
            connection.cut();
        }
    }

    fn remove(&mut self, number: u64) -> Option<Arc<Connection>> {
        let connection = self.all.remove(&number)?;
        if let Some(network) = network(connection.peer.ip())
            && let Some(count) = self.by_network.get_mut(&network)
        {
            *count -= 1;
            if *count == 0 {
                self.by_network.remove(&network);
            }
        }
        self.unauthenticated.remove(&number);
        if !self.extra.remove(&number)
            && let Some(next) = self.extra.pop_first()
        {
            self.all[&next].is_no_longer_extra();
        }
        metrics::gauge!("jettra_connections").set(self.all.len() as f64);
        Some(connection)
    }
}

impl Slot {
    pub fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.places.inner.lock().remove(self.number);
        self.places.freed.notify_one();
    }
}

fn is_past_grace(connection: &Connection) -> bool {
    connection.age() >= GRACE
}

/// Returns the eviction order of a connection, lowest first, or `None` if it must not be evicted.
fn eviction_order(connection: &Connection) -> Option<(u8, Instant)> {
    let rank = match (connection.auth_level(), connection.is_asking()) {
        (AuthLevel::Nothing, false) => 0,
        (AuthLevel::Nothing, true) => 1,
        (AuthLevel::User, false) if connection.idle() >= EVICTABLE_AFTER => 2,
        // Idle administrators are evictable too, or their connection pools could fill the slots of probes and nodes.
        (AuthLevel::Admin, false) if connection.idle() >= EVICTABLE_AFTER => 3,
        (AuthLevel::User | AuthLevel::Admin | AuthLevel::Node, _) => return None,
    };
    Some((rank, connection.last_byte()))
}

/// Returns the key for the per-address limit, or `None` for a loopback address, which is exempt.
fn network(ip: IpAddr) -> Option<Network> {
    let ip = ip.to_canonical();
    if ip.is_loopback() {
        return None;
    }
    Some(match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
        IpAddr::V6(ip) => {
            let mut network = ip.octets();
            network[8..].fill(0);
            network
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(ip: &str, port: u16) -> SocketAddr {
        SocketAddr::new(ip.parse().unwrap(), port)
    }

    fn is_cut(place: &Slot) -> bool {
        !place.places.inner.lock().all.contains_key(&place.number)
    }

    #[test]
    fn who_has_shown_nothing_for_the_longest_makes_room() {
        let places = ConnectionSlots::new(4, 4);
        let taken: Vec<Slot> = (0..4).map(|port| places.take(from("127.0.0.1", port)).unwrap()).collect();
        taken[0].connection().raise_auth_level(AuthLevel::Node);
        taken[1].connection().raise_auth_level(AuthLevel::User);
        std::thread::sleep(GRACE);
        taken[2].connection().touch();
        let fifth = places.take(from("127.0.0.1", 5)).unwrap();
        assert_eq!(taken.iter().map(is_cut).collect::<Vec<_>>(), [false, false, false, true]);
        assert!(!fifth.connection().is_extra());
        fifth.connection().raise_auth_level(AuthLevel::User);
        drop(places.take(from("127.0.0.1", 6)).unwrap());
        assert_eq!(taken.iter().map(is_cut).collect::<Vec<_>>(), [false, false, true, true]);
    }

    #[tokio::test]
    async fn where_nobody_can_go_a_few_more_come_in_and_then_wait() {
        let places = ConnectionSlots::new(2, 2);
        let known: Vec<Slot> = (0..2).map(|port| places.take(from("127.0.0.1", port)).unwrap()).collect();
        known.iter().for_each(|place| place.connection().raise_auth_level(AuthLevel::User));
        let extra: Vec<Slot> =
            (0..RESERVED_SLOTS as u16).map(|port| places.take(from("127.0.0.1", port)).unwrap()).collect();
        assert!(extra.iter().all(|place| place.connection().is_extra()));
        places.room().await;
        extra.iter().for_each(|place| place.connection().raise_auth_level(AuthLevel::Node));
        assert!(tokio::time::timeout(3 * POLL_INTERVAL, places.room()).await.is_err(), "all are known");
        drop(known);
        places.room().await;
        assert_eq!(
            extra.iter().filter(|place| place.connection().is_extra()).count(),
            RESERVED_SLOTS - 2,
            "two moved up"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_connection_has_time_to_authenticate() {
        let slots = ConnectionSlots::new(2, 2);
        let start = Instant::now();
        let mut taken = Vec::new();
        for port in 0..2 + RESERVED_SLOTS as u16 {
            slots.room().await;
            taken.push(slots.take(from("127.0.0.1", port)).unwrap());
        }
        assert!(start.elapsed().is_zero() && !taken.iter().any(is_cut));

        slots.room().await;
        assert_eq!(start.elapsed(), GRACE);
        let _next = slots.take(from("127.0.0.1", 99)).unwrap();
        assert!(is_cut(&taken[0]));
    }

    #[test]
    fn one_address_has_its_share_and_this_machine_all() {
        let places = ConnectionSlots::new(100, 2);
        let own: Vec<_> = (0..5).map(|port| places.take(from("::1", port)).unwrap()).collect();
        let theirs: Vec<_> = (0..2).map(|port| places.take(from("192.0.2.1", port)).unwrap()).collect();
        let another = places.take(from("192.0.2.2", 1)).unwrap();
        theirs[0].connection().raise_auth_level(AuthLevel::User);
        let third = places.take(from("192.0.2.1", 9)).unwrap();
        assert_eq!((is_cut(&theirs[0]), is_cut(&theirs[1]), is_cut(&another)), (false, true, false));
        third.connection().raise_auth_level(AuthLevel::User);
        assert!(places.take(from("192.0.2.1", 10)).is_none(), "nobody there can go");
        drop(third);
        assert!(places.take(from("192.0.2.1", 10)).is_some());
        let wide: Vec<_> =
            ["2001:db8::1", "2001:db8::2"].map(|ip| places.take(from(ip, 1)).unwrap()).into_iter().collect();
        drop(places.take(from("2001:db8::3", 1)).unwrap());
        assert!(is_cut(&wide[0]), "a network of IPv6 counts as one");
        assert!(!own.iter().any(is_cut));
    }
}
