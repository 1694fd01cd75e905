//! The simulator's view of a node. See [`Inspect`].

use super::shared::Service;
use crate::cluster::addresses::Addresses;
use crate::limits;
use crate::state::State;
use crate::sys::environment::{Amounts, Inspect};
use crate::sys::memory::Class;
use crate::sys::scheduler::JobKind;

impl Inspect for Service {
    fn discrepancy(&self) -> Option<String> {
        // A disk failure is not a discrepancy.
        let halt = self.cluster.running()?.state().check_bookkeeping().err()?;
        halt.is_damage().then(|| halt.to_string())
    }

    fn unfinished_work(&self, now_ms: u64) -> Amounts {
        let Ok(state) = self.cluster.state() else { return Amounts::from([("the start".to_owned(), 1)]) };
        let mut work = state.unfinished_work(now_ms).unwrap_or_else(|halt| Amounts::from([(halt.to_string(), 1)]));

        // The next pass of the scrub may follow at once.
        for job in self.cluster.local.scheduler.jobs().iter().filter(|job| job.kind != JobKind::Scrub) {
            *work.entry(format!("jobs of the kind {}", job.kind.name())).or_default() += 1;
        }

        work.insert("the file of addresses".to_owned(), u64::from(!self.has_stored_addresses(&state)));
        // The only member of a cluster does not report its capacity.
        if self.config.distributed && state.members().len() > 1 {
            let unknown = state.members().iter().filter(|member| member.entry_capacity.is_none()).count();
            work.insert("unreported capacities".to_owned(), unknown as u64);
        }
        work
    }

    fn held_resources(&self) -> Amounts {
        let routing = &self.cluster.routing;
        let (query_bytes, cursor_bytes) = self.query_memory.used_bytes();
        let held = [
            ("pins", self.cluster.state().map_or(0, |state| state.pinned_revisions())),
            ("transactions", self.transactions.count()),
            ("attempts of transactions", self.attempts.count()),
            ("cursors", self.cursors.count()),
            ("query slots", self.running_scans()),
            ("query memory", query_bytes + cursor_bytes),
            ("quotas of queries", self.quotas.queries.used()),
            ("imports", limits::IMPORTS - self.imports.available_permits()),
            ("readers of changes", limits::CHANGE_READERS - self.change_readers.available_permits()),
            ("the write queue", self.write_queue.load()),
            ("the leader's admission", routing.admission.load()),
            ("leases and their writes", routing.leases.gate.load()),
            ("waiters for memory", usize::from(self.memory().is_short())),
        ];

        let mut held: Amounts = held.into_iter().map(|(name, amount)| (name.to_owned(), amount as u64)).collect();
        for class in Class::ALL.into_iter().filter(|class| *class != Class::Measured) {
            held.insert(format!("memory of the class {class:?}"), self.memory().held_by(class) as u64);
        }
        held
    }

    fn open_transactions(&self) -> Vec<String> {
        self.transactions.open_ids()
    }
}

impl Service {
    fn has_stored_addresses(&self, state: &State) -> bool {
        let Ok(Some(stored)) = Addresses::load(&self.config.data_dir, &*self.environment().disk) else { return false };
        let members = state.members();
        stored.members.len() == members.len()
            && members.iter().all(|member| stored.url_of(member.raft_id) == Some(member.url.as_str()))
    }
}
