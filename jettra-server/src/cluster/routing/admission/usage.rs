//! The recent writes and waits of each tenant on this node, for the contention report.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::WriteUsage;
use tokio::time::Instant;

use super::demand::Demand;
use crate::limits;

/// A report covers the current period and the previous one.
const PERIOD: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Totals {
    writes: u64,
    bytes: u64,
    apply_time: Duration,
    waits: u64,
    waited: Duration,
    max_waited: Duration,
    timeouts: u64,
}

impl Totals {
    pub fn add_write(&mut self, bytes: usize, apply_time: Duration) {
        self.writes += 1;
        self.bytes += bytes as u64;
        self.apply_time += apply_time;
    }

    pub fn add_wait(&mut self, waited: Duration, is_admitted: bool) {
        self.waits += 1;
        self.waited += waited;
        self.max_waited = self.max_waited.max(waited);
        self.timeouts += u64::from(!is_admitted);
    }
}

#[derive(Default)]
struct Account {
    user: String,
    database: String,
    current: Totals,
    previous: Totals,
}

impl Account {
    fn apply_time(&self) -> Duration {
        self.current.apply_time + self.previous.apply_time
    }

    fn waited(&self) -> Duration {
        self.current.waited + self.previous.waited
    }

    fn report(&self, covered: Duration) -> WriteUsage {
        let Account { current, previous, .. } = self;
        let mut usage = WriteUsage::default();
        usage.database.clone_from(&self.database);
        usage.user = Some(self.user.clone());
        usage.period_ms = covered.as_millis() as u64;

        usage.writes = current.writes + previous.writes;
        usage.bytes = current.bytes + previous.bytes;
        usage.apply_ms = self.apply_time().as_millis() as u64;

        usage.waits = current.waits + previous.waits;
        usage.waited_ms = self.waited().as_millis() as u64;
        usage.max_waited_ms = current.max_waited.max(previous.max_waited).as_millis() as u64;
        usage.timeouts = current.timeouts + previous.timeouts;
        usage
    }
}

pub(super) struct Usage {
    /// By tenant.
    accounts: BTreeMap<u64, Account>,
    previous_since: Instant,
    current_since: Instant,
}

impl Usage {
    pub fn new(now: Instant) -> Self {
        Usage { accounts: BTreeMap::new(), previous_since: now, current_since: now }
    }

    /// The current totals of a command's tenant. A new tenant in a full table replaces the least busy one.
    pub fn totals(&mut self, demand: &Demand, now: Instant) -> &mut Totals {
        self.advance(now);

        let tenant = demand.profile.tenant;
        if self.accounts.len() >= limits::REPORTED_WRITERS
            && !self.accounts.contains_key(&tenant)
            && let Some((&least, _)) = self.accounts.iter().min_by_key(|(_, other)| other.apply_time() + other.waited())
        {
            self.accounts.remove(&least);
        }

        let open = || Account { user: demand.user.to_string(), database: demand.db.to_string(), ..Account::default() };
        &mut self.accounts.entry(tenant).or_insert_with(open).current
    }

    pub fn report(&mut self, now: Instant) -> Vec<WriteUsage> {
        self.advance(now);
        self.accounts.values().map(|account| account.report(now - self.previous_since)).collect()
    }

    pub fn retain_databases(&mut self, exists: impl Fn(&str) -> bool) {
        self.accounts.retain(|_, account| exists(&account.database));
    }

    fn advance(&mut self, now: Instant) {
        let age = now.saturating_duration_since(self.current_since);
        if age >= 2 * PERIOD {
            *self = Usage::new(now);
        } else if age >= PERIOD {
            self.previous_since = self.current_since;
            self.current_since += PERIOD;
            self.accounts.retain(|_, account| {
                account.previous = std::mem::take(&mut account.current);
                account.previous.writes + account.previous.waits > 0
            });
        }
    }
}
