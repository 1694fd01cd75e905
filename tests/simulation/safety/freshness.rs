//! Every read is as fresh as its consistency level promises.
//!
//! A client notices a stale read only if the missing entries have changed its document. This check instead compares the index
//! of a response with the committed log, and aims its reads at the nodes and the moments that are most likely to be behind.
//! It also raises a counter, which shows whether the document of a response is as fresh as its index, and whether an
//! update on a former leader finds the counter by its latest value.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::task::spawn_local;
use tokio::time::sleep;

use crate::network::{HttpRequest, HttpResponse};
use crate::world::{Machine, MachineId, Rng, World};

/// The age of the commit index against which `max_lag` may be measured.
const MAX_CONFIRMATION_AGE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(2);
/// The events after which a node's knowledge is most likely to be outdated.
const MOMENTS: [&str; 5] = ["start", "election", "truncate", "snapshot-installed", "heal"];

#[derive(Debug, Clone, Copy)]
enum Level {
    Linearizable,
    Lease,
    MaxLag(u64),
}

struct Observer {
    world: World,
    rng: Rng,
    /// Samples of the commit index, by time.
    commits: RefCell<BTreeMap<Duration, u64>>,
    last_value: Cell<u64>,
    /// The acknowledged values of the counter, by the index of their response.
    values: RefCell<BTreeMap<u64, u64>>,
}

/// Runs until it is canceled. No member may have a history of its own meanwhile.
pub async fn forbid_stale_reads(world: World) {
    let observer = Rc::new(Observer {
        rng: world.rng("freshness"),
        world,
        commits: RefCell::default(),
        last_value: Cell::default(),
        values: RefCell::default(),
    });
    tokio::join!(observer.patrol(), observer.follow_terms(), join_all(MOMENTS.map(|moment| observer.follow(moment))));
}

impl Observer {
    async fn patrol(self: &Rc<Self>) {
        let Observer { world, rng, .. } = &**self;
        loop {
            sleep(rng.millis(20..=300)).await;
            let committed = world.ledger().committed_index();
            self.commits.borrow_mut().insert(world.now(), committed);

            let mut lagging = self.running_members();
            lagging.retain(|machine| world.ledger().committed_index_of(machine.name()) < committed);
            if !lagging.is_empty() {
                let level = *rng.pick(&[Level::Linearizable, Level::Lease, Level::MaxLag(0), Level::MaxLag(2)]);
                self.start_read(rng.pick(&lagging), level);
            }
            if rng.percent(30) {
                spawn_local(self.clone().write_and_read());
            }
        }
    }

    async fn follow(self: &Rc<Self>, moment: &'static str) {
        loop {
            let Some(id) = self.world.trace().next(moment).await else { continue };
            let machine = self.world.machine(id);

            // A node that has just started does not listen yet.
            if moment == "start" {
                sleep(self.rng.millis(1..=20 * self.world.settings().sync_latency.end())).await;
            }
            self.start_read(&machine, self.draw_level());
        }
    }

    /// Writes on the latest leader, and reads on any node as soon as that is acknowledged.
    async fn write_and_read(self: Rc<Self>) -> Option<()> {
        let Observer { world, rng, .. } = &*self;
        let leader = world.machine(world.trace().last("election")?);
        let members = world.members();
        let reader = rng.pick(&members);
        let level = self.draw_level();

        // The later read must not use the index that this one makes the node ask for.
        if rng.percent(30) {
            self.start_read(reader, level);
        }

        self.raise_counter(&leader).await?;
        self.start_read(reader, level);
        Some(())
    }

    async fn follow_terms(self: &Rc<Self>) {
        loop {
            let Some(leader) = self.world.trace().next("term-begun").await else { continue };
            spawn_local(self.clone().write_and_update(leader));
        }
    }

    /// Writes on a new leader, and updates on its predecessor as soon as that is acknowledged.
    async fn write_and_update(self: Rc<Self>, leader: MachineId) -> Option<()> {
        let former = self.world.trace().leaders().into_iter().find(|former| *former != leader)?;
        let value = self.raise_counter(&self.world.machine(leader)).await?;

        let former = self.world.machine(former);
        if !former.is_retired() {
            tokio::join!(self.update(&former, value, false), self.update(&former, value, true));
        }
        Some(())
    }

    /// The update changes nothing. Only with a key does it go through the log.
    async fn update(&self, machine: &Machine, min_value: u64, has_key: bool) -> Option<()> {
        let command = format!("db.fresh.updateMany({{value: {{$gte: {min_value}}}}}, {{$max: {{value: 0}}}})");
        let mut request = self.command(machine, &command);
        if has_key {
            request = request.header("idempotency-key", format!("freshness-{min_value}"));
        }
        let response = request.send().await.ok().filter(|response| response.status == 200)?;

        if response.json()["count"] != 1 {
            let message = format!("an update on {} missed the value {min_value}: {}", machine.name(), response.text());
            self.world.fail("an update finds every acknowledged write", message);
        }
        self.world.trace().count("update-checked");
        Some(())
    }

    /// Returns the new value once it is acknowledged.
    async fn raise_counter(&self, machine: &Machine) -> Option<u64> {
        self.last_value.update(|value| value + 1);
        let value = self.last_value.get();
        let command = format!("db.fresh.updateOne({{_id: 'counter'}}, {{$max: {{value: {value}}}}}, {{upsert: true}})");
        let response = self.command(machine, &command).send().await.ok().filter(|response| response.status == 200)?;

        self.values.borrow_mut().insert(index_of(&response), value);
        Some(value)
    }

    fn command(&self, machine: &Machine, command: &str) -> HttpRequest {
        let url = format!("{}/api/command?db=probe&timeout={}s", machine.url(), TIMEOUT.as_secs());
        self.world.http().request("POST", url).json(&json!({ "command": command })).timeout(TIMEOUT)
    }

    fn running_members(&self) -> Vec<Machine> {
        self.world.members().into_iter().filter(Machine::is_running).collect()
    }

    fn draw_level(&self) -> Level {
        *self.rng.pick(&[Level::Linearizable, Level::Linearizable, Level::Lease, Level::Lease, Level::MaxLag(0)])
    }

    fn start_read(self: &Rc<Self>, machine: &Machine, level: Level) {
        if !machine.is_retired() {
            spawn_local(self.clone().read(machine.clone(), level));
        }
    }

    async fn read(self: Rc<Self>, machine: Machine, level: Level) -> Option<()> {
        let min_index = self.min_index(level);
        let options = match level {
            Level::Linearizable => "consistency=linearizable".to_owned(),
            Level::Lease => "consistency=lease".to_owned(),
            Level::MaxLag(lag) => format!("consistency=local&max_lag={lag}"),
        };
        let url = format!("{}/api/doc?db=probe&col=fresh&id=counter&{options}", machine.url());
        let response = self.world.http().request("GET", url).timeout(TIMEOUT).send().await.ok()?;
        if response.status != 200 {
            return None;
        }

        let index = index_of(&response);
        let value = response.json()["value"].as_u64().unwrap();
        let min_value = self.values.borrow().range(..=index).next_back().map_or(0, |(_, value)| *value);
        if index < min_index || value < min_value {
            let message = format!(
                "a {level:?} read on {} had index {index} and value {value}, but needs {min_index} and {min_value}",
                machine.name()
            );
            self.world.fail("a read is as fresh as it promises", message);
        }
        self.world.trace().count("freshness-checked");
        Some(())
    }

    /// The index that a read must reflect if it begins now.
    fn min_index(&self, level: Level) -> u64 {
        if let Level::MaxLag(lag) = level {
            let oldest = self.world.now().saturating_sub(MAX_CONFIRMATION_AGE);
            return self.commits.borrow().range(..oldest).next_back().map_or(0, |(_, index)| index.saturating_sub(lag));
        }

        // The only member of a cluster reads what it has applied. All other nodes ask for the commit index.
        let acknowledged = self.values.borrow().last_key_value().map_or(0, |(index, _)| *index);
        let ledger = self.world.ledger();
        if ledger.has_several_voters() { acknowledged.max(ledger.committed_index()) } else { acknowledged }
    }
}

fn index_of(response: &HttpResponse) -> u64 {
    response.headers["x-jettra-index"].to_str().unwrap().parse().unwrap()
}
