use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::workload::seed::Seed;

/// A directed link, as the indices of its sender and receiver.
pub type Pair = (usize, usize);

/// An impairment of a link.
#[derive(Debug, Clone, Copy, Default)]
pub struct Quality {
    pub delay: Duration,
    /// The maximum random addition to `delay`. Packets stay in order.
    pub jitter: Duration,
    /// The probability that a packet is dropped, in percent.
    pub loss_percent: usize,
    /// The bandwidth in bytes per second, or `None` for no limit.
    pub rate: Option<u32>,
}

/// The maximum queueing delay on a rate-limited link. Beyond it, packets are dropped, as in a router.
const MAX_QUEUE_DELAY: Duration = Duration::from_secs(1);

/// The state of all links between nodes. Cuts and impairments can overlap, and each lasts until its [`LinkGuard`]
/// is dropped.
#[derive(Clone)]
pub struct Links(Arc<Mutex<State>>);

struct State {
    places: usize,
    links: Vec<Link>,
    next: u64,
    /// The nodes that appear dead, each with the one peer whose connections are broken, or `None` for all peers.
    expelled: BTreeSet<(usize, Option<usize>)>,
}

#[derive(Default)]
struct Link {
    /// The number of active cuts.
    cuts: usize,
    qualities: BTreeMap<u64, Quality>,
    /// The time at which a rate-limited link finishes sending its queued packets.
    busy_until: Option<Instant>,
    /// The arrival time of the last packet. Later packets must not arrive before it.
    last: Option<Instant>,
}

/// Whether and when a packet is delivered.
#[derive(Debug, PartialEq, Eq)]
pub enum Fate {
    Lost,
    Now,
    At(Instant),
}

/// A guard that keeps a cut or impairment in effect until it is dropped.
pub struct LinkGuard {
    links: Links,
    pairs: Vec<Pair>,
    /// The id of the impairment, or `None` for a cut.
    quality: Option<u64>,
}

/// A guard that makes a node appear dead until it is dropped.
pub struct Expelled {
    links: Links,
    who: (usize, Option<usize>),
}

impl Links {
    pub(super) fn new(places: usize) -> Self {
        let links = (0..places * places).map(|_| Link::default()).collect();
        Links(Arc::new(Mutex::new(State { places, links, next: 0, expelled: BTreeSet::new() })))
    }

    /// Drops all packets on the given directed links.
    #[must_use]
    pub fn cut(&self, pairs: &[Pair]) -> LinkGuard {
        self.each(pairs, |link| link.cuts += 1);
        LinkGuard { links: self.clone(), pairs: pairs.to_vec(), quality: None }
    }

    /// The links that are cut now.
    pub fn cuts(&self) -> BTreeSet<Pair> {
        let state = self.0.lock().unwrap();
        let cut = state.links.iter().enumerate().filter(|(_, link)| link.cuts > 0);
        cut.map(|(at, _)| (at / state.places, at % state.places)).collect()
    }

    /// Impairs the given links, in addition to their existing impairments.
    #[must_use]
    pub fn impair(&self, pairs: &[Pair], quality: Quality) -> LinkGuard {
        let id = {
            let mut state = self.0.lock().unwrap();
            state.next += 1;
            state.next
        };
        self.each(pairs, |link| {
            link.qualities.insert(id, quality);
        });
        LinkGuard { links: self.clone(), pairs: pairs.to_vec(), quality: Some(id) }
    }

    /// Makes node `place` appear dead to the others: its connections break and its port refuses new ones. This has an effect
    /// only in a network of streams.
    #[must_use]
    pub fn expel(&self, place: usize) -> Expelled {
        self.expelled((place, None))
    }

    /// Like [`Links::expel`], but only `other` loses its existing connections.
    #[must_use]
    pub fn expel_from(&self, place: usize, other: usize) -> Expelled {
        self.expelled((place, Some(other)))
    }

    fn expelled(&self, who: (usize, Option<usize>)) -> Expelled {
        self.0.lock().unwrap().expelled.insert(who);
        Expelled { links: self.clone(), who }
    }

    /// Whether node `place` appears dead, so that new connections to it are refused.
    pub(super) fn refuses(&self, place: usize) -> bool {
        self.0.lock().unwrap().expelled.iter().any(|(expelled, _)| *expelled == place)
    }

    /// Whether existing connections between two nodes must be closed.
    pub(super) fn are_apart(&self, (one, other): Pair) -> bool {
        let state = self.0.lock().unwrap();
        let is_expelled =
            |place, from| state.expelled.contains(&(place, None)) || state.expelled.contains(&(place, Some(from)));
        is_expelled(one, other) || is_expelled(other, one)
    }

    fn each(&self, pairs: &[Pair], mut change: impl FnMut(&mut Link)) {
        let mut state = self.0.lock().unwrap();
        for (from, to) in pairs {
            let at = from * state.places + to;
            change(&mut state.links[at]);
        }
    }

    /// Decides whether and when to deliver a packet of `bytes` bytes that is being sent.
    pub(super) fn fate(&self, (from, to): Pair, bytes: usize, chance: &mut Seed) -> Fate {
        let mut state = self.0.lock().unwrap();
        if from >= state.places || to >= state.places {
            return Fate::Lost;
        }
        let at = from * state.places + to;
        state.links[at].fate(bytes, chance, Instant::now())
    }
}

impl Link {
    fn fate(&mut self, bytes: usize, chance: &mut Seed, now: Instant) -> Fate {
        if self.cuts > 0 || self.qualities.values().any(|quality| chance.chance(quality.loss_percent)) {
            return Fate::Lost;
        }
        if self.qualities.is_empty() && self.last.is_none_or(|last| last <= now) {
            return Fate::Now;
        }
        let mut leaves = now;
        if let Some(rate) = self.qualities.values().filter_map(|quality| quality.rate).min() {
            let begins = self.busy_until.map_or(now, |busy| busy.max(now));
            if begins - now > MAX_QUEUE_DELAY {
                return Fate::Lost;
            }
            leaves = begins + Duration::from_secs_f64(bytes as f64 / f64::from(rate));
            self.busy_until = Some(leaves);
        }
        for quality in self.qualities.values() {
            leaves += quality.delay + chance.between(Duration::ZERO, quality.jitter);
        }
        let arrives = self.last.map_or(leaves, |last| last.max(leaves));
        self.last = Some(arrives);
        Fate::At(arrives)
    }
}

impl Drop for Expelled {
    fn drop(&mut self) {
        self.links.0.lock().unwrap().expelled.remove(&self.who);
    }
}

impl Drop for LinkGuard {
    fn drop(&mut self) {
        match self.quality {
            None => self.links.each(&self.pairs, |link| link.cuts -= 1),
            Some(id) => self.links.each(&self.pairs, |link| {
                link.qualities.remove(&id);
            }),
        }
    }
}

#[test]
fn what_is_done_to_a_link_adds_up_and_ends() {
    let (links, mut chance) = (Links::new(2), Seed::new(1));
    let mut fate = |bytes| links.fate((0, 1), bytes, &mut chance);
    assert_eq!(fate(1), Fate::Now);
    let slow = links.impair(&[(0, 1)], Quality { rate: Some(1_000), ..Quality::default() });
    let before = Instant::now();
    let Fate::At(first) = fate(500) else { panic!("it takes a while") };
    let Fate::At(second) = fate(500) else { panic!("it takes a while") };
    assert!(first - before >= Duration::from_millis(500) && second - first == Duration::from_millis(500));
    assert!(matches!(fate(5_000), Fate::At(_)));
    assert_eq!(fate(1), Fate::Lost, "the queue is full");
    let (one, two) = (links.cut(&[(0, 1)]), links.cut(&[(0, 1), (1, 0)]));
    drop(one);
    assert_eq!(fate(1), Fate::Lost);
    drop((two, slow));
    assert!(matches!(fate(1), Fate::At(_)), "behind what is still under way");
}
