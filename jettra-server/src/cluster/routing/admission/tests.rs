use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::demand::{Demand, Profile};
use super::queue::{Charge, Queue, Waiter};
use super::usage::Usage;
use crate::document::DatabaseName;
use crate::limits;

const MS: Duration = Duration::from_millis(1);
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq)]
struct Client {
    tenant: u64,
    cost_us: u64,
}

const HEAVY: Client = Client { tenant: 1, cost_us: 50_000 };
const LIGHT: Client = Client { tenant: 2, cost_us: 50 };

impl Client {
    fn profile(self) -> Profile {
        Profile { tenant: self.tenant, shape: self.cost_us, document: None, bytes: 0 }
    }

    fn cost(self) -> Duration {
        Duration::from_micros(self.cost_us)
    }
}

/// A queue in front of a log that is applied in order.
struct Leader {
    queue: Queue<Client>,
    log: VecDeque<(Client, Charge)>,
    now: Instant,
    timeouts: usize,
}

impl Leader {
    fn new() -> Self {
        Leader { queue: Queue::new(), log: VecDeque::new(), now: Instant::now(), timeouts: 0 }
    }

    fn waiter(&self, client: Client) -> Waiter<Client> {
        Waiter { profile: client.profile(), since: self.now, deadline: self.now + TIMEOUT, handle: client }
    }

    fn send(&mut self, client: Client, count: usize) {
        self.queue.costs.record(&client.profile(), client.cost());
        for _ in 0..count {
            match self.queue.try_admit(&client.profile(), self.now) {
                Some(charge) => self.log.push_back((client, charge)),
                None => _ = self.queue.push(self.waiter(client)),
            }
        }
    }

    fn apply(&mut self) -> Option<Client> {
        let (client, charge) = self.log.pop_front()?;
        self.now += client.cost();
        self.queue.release(charge);

        while let Some((next, charge)) = self.queue.pop(self.now) {
            match charge {
                Some(_) => self.queue.note_woken(),
                None => self.timeouts += 1,
            }
            self.log.extend(charge.map(|charge| (next, charge)));
        }
        Some(client)
    }

    /// The share of the time that `client` gets while every applied command is sent again.
    fn share_of(&mut self, client: Client) -> f64 {
        let started = self.now;
        let mut used = Duration::ZERO;
        while self.now < started + TIMEOUT / 4 {
            let applied = self.apply().unwrap();
            used += applied.cost() * u32::from(applied == client);
            self.send(applied, 1);
        }
        used.div_duration_f64(self.now - started)
    }
}

#[test]
fn a_light_command_has_one_heavy_command_ahead_of_it() {
    for light in [LIGHT, Client { tenant: HEAVY.tenant, ..LIGHT }] {
        let mut leader = Leader::new();
        leader.send(light, 1);
        leader.send(HEAVY, 20);
        leader.send(light, 1);
        assert_eq!([(); 4].map(|()| leader.apply().unwrap()), [light, HEAVY, light, HEAVY]);
    }
}

#[test]
fn a_light_command_is_committed_behind_a_short_backlog_only() {
    for (cost_us, in_log) in [(8_000, 3), (HEAVY.cost_us, 2)] {
        let mut leader = Leader::new();
        leader.send(LIGHT, 1);
        leader.send(Client { cost_us, ..HEAVY }, 5);
        leader.send(LIGHT, 1);
        assert_eq!(leader.log.len(), in_log);
    }
}

#[test]
fn a_pause_holds_back_only_large_commands_of_a_shared_log() {
    let mut leader = Leader::new();
    leader.send(HEAVY, 1);
    assert!(!leader.queue.pause(leader.now));

    leader.send(LIGHT, 1);
    assert!(leader.queue.pause(leader.now));
    leader.send(HEAVY, 1);
    assert_eq!([(); 3].map(|()| leader.apply()), [Some(HEAVY), Some(LIGHT), None]);

    leader.queue.unpause();
    assert!(leader.queue.pop(leader.now).is_some());
}

#[test]
fn a_lone_client_keeps_the_network_and_apply_busy() {
    for (latency_ms, in_log) in [(0, 3), (400, 9)] {
        let mut leader = Leader::new();
        leader.queue.commit_latency = latency_ms * MS;
        leader.send(HEAVY, 20);
        assert_eq!(leader.log.len(), in_log);
    }
}

#[test]
fn the_shapes_of_a_flow_take_turns() {
    let rare = Client { cost_us: 3_000, ..HEAVY };
    let mut leader = Leader::new();
    leader.send(HEAVY, 30);
    leader.send(rare, 2);
    let order: Vec<_> = std::iter::from_fn(|| leader.apply()).collect();
    assert_eq!(order[4..9], [HEAVY, rare, HEAVY, rare, HEAVY]);
}

#[test]
fn more_connections_earn_no_larger_share() {
    let other = Client { tenant: 3, cost_us: 10_000 };
    let mut leader = Leader::new();
    leader.send(other, 300);
    leader.send(HEAVY, 2);
    let share = leader.share_of(HEAVY);
    assert!((0.45..0.55).contains(&share), "{share}");
}

#[test]
fn light_commands_do_not_starve_a_heavy_one() {
    let mut leader = Leader::new();
    (2..6).for_each(|tenant| leader.send(Client { tenant, ..LIGHT }, 200));
    leader.send(HEAVY, 1);
    let share = leader.share_of(HEAVY);
    assert!(share > 0.08, "{share}");
}

#[test]
fn no_capacity_is_spent_on_commands_that_would_miss_their_deadline() {
    let mut leader = Leader::new();
    leader.send(HEAVY, 600);
    let applied = std::iter::from_fn(|| leader.apply()).count();
    assert!((190..=200).contains(&applied), "{applied}");
    assert_eq!(applied + leader.timeouts, 600);
}

#[test]
fn overload_is_predicted_only_for_a_tenant_that_has_missed_a_deadline() {
    let mut leader = Leader::new();
    leader.send(HEAVY, 400);
    while leader.timeouts == 0 {
        leader.apply();
        leader.send(HEAVY, 1);
    }
}

#[test]
fn a_withdrawn_command_is_not_applied() {
    let mut leader = Leader::new();
    leader.send(HEAVY, 3);
    let positions = [(); 3].map(|()| leader.queue.push(leader.waiter(HEAVY)));

    assert!(leader.queue.withdraw(positions[1]).is_some());
    assert!(leader.queue.withdraw(positions[1]).is_none());
    assert_eq!(std::iter::from_fn(|| leader.apply()).count(), 5);
}

#[test]
fn usage_keeps_the_busiest_tenants_for_a_minute() {
    let started = Instant::now();
    let mut usage = Usage::new(started);
    for tenant in 0..1_000 {
        let profile = Client { tenant, ..LIGHT }.profile();
        let demand = Demand { user: "ann".into(), db: DatabaseName::parse("shop").unwrap(), profile };
        usage.totals(&demand, started).add_write(10, if tenant == 0 { 900 * MS } else { MS });
    }

    let report = usage.report(started + 59_000 * MS);
    assert_eq!(report.len(), limits::REPORTED_WRITERS);
    assert_eq!([report[0].writes, report[0].bytes, report[0].apply_ms, report[0].period_ms], [1, 10, 900, 59_000]);
    assert!(usage.report(started + 60_000 * MS).is_empty());
}
