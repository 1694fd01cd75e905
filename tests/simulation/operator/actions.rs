//! The changes that the operator makes. None is forced, so the cluster must reject those that are unsafe.

use std::time::Duration;

use jettra_server::feature;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::api::{Member, change, erase, leader, members};
use super::formation::update_peers;
use crate::world::{Machine, Rng, World};

const MAX_MEMBERS: usize = 5;
/// Covers the drain and the shutdown of a node.
const EXIT_WAIT: Duration = Duration::from_secs(7);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    Register,
    Deregister,
    Stop,
    Pause,
    Resume,
    Transfer,
    Promote,
    Demote,
    ChangeUrl,
    Upgrade,
    Erase,
}

impl Action {
    pub const ALL: [Action; 11] = [
        Action::Register,
        Action::Deregister,
        Action::Stop,
        Action::Pause,
        Action::Resume,
        Action::Transfer,
        Action::Promote,
        Action::Demote,
        Action::ChangeUrl,
        Action::Upgrade,
        Action::Erase,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Action::Register => "register",
            Action::Deregister => "deregister",
            Action::Stop => "stop",
            Action::Pause => "pause",
            Action::Resume => "resume",
            Action::Transfer => "transfer",
            Action::Promote => "promote",
            Action::Demote => "demote",
            Action::ChangeUrl => "change-url",
            Action::Upgrade => "upgrade",
            Action::Erase => "erase",
        }
    }
}

/// Attempts `action` once. It may be rejected, or still be in progress afterwards.
pub async fn perform(world: &World, action: Action, rng: Rng) {
    let machines = world.members();
    let running: Vec<Machine> = machines.iter().filter(|machine| machine.is_running()).cloned().collect();
    let via = rng.pick(if running.is_empty() { &machines } else { &running }).clone();

    // Most actions take further steps if they concern the leader.
    let leader = if rng.percent(25) { leader(world).await } else { None };
    let target = leader.unwrap_or_else(|| rng.pick(&machines).clone());
    let operator = Operator { world, rng, via, target };

    match action {
        Action::Register => operator.register().await,
        Action::Deregister => operator.deregister().await,
        Action::Stop => operator.stop().await,
        Action::Pause | Action::Transfer | Action::Demote => {
            operator.call(action.name()).await;
        }
        Action::Resume => operator.undo("pause", "resume", |member| member.paused).await,
        Action::Promote => operator.undo("demote", "promote", |member| member.replica).await,
        Action::ChangeUrl => operator.change_url().await,
        Action::Upgrade => operator.upgrade().await,
        Action::Erase => erase(world, &operator.via).await,
    }
}

/// The choices for one action.
struct Operator<'a> {
    world: &'a World,
    rng: Rng,
    /// The node that receives the requests.
    via: Machine,
    target: Machine,
}

impl Operator<'_> {
    async fn call(&self, call: &str) -> bool {
        change(self.world, &self.via, call, json!({ "node": self.target.node_id() })).await
    }

    /// Adds a voter or a read replica, by the API or by its own configuration.
    async fn register(&self) {
        let others = self.world.members();
        if self.world.settings().standalone || others.len() >= MAX_MEMBERS {
            return;
        }

        let is_voter = self.rng.percent(70);
        let machine = self.world.add_machine();
        machine.set("Voter", is_voter);
        machine.set_feature_level(others.iter().map(Machine::feature_level).max().unwrap());

        if self.rng.percent(50) {
            update_peers(self.world);
            machine.start().await;
            return;
        }

        machine.start().await;
        sleep(self.rng.millis(10..=300)).await;
        update_peers(self.world);
        change(self.world, &self.via, "register", json!({ "url": machine.url(), "voter": is_voter })).await;
    }

    async fn deregister(&self) {
        if !self.call("deregister").await {
            return;
        }
        self.target.retire();
        update_peers(self.world);

        // A removed node that still runs must not disturb the members.
        sleep(self.rng.millis(0..=3_000)).await;
        self.target.kill().await;
    }

    async fn stop(&self) {
        self.target.expect_stop();
        if self.call("stop").await {
            timeout(EXIT_WAIT, self.target.exited()).await.ok();
            sleep(self.rng.millis(0..=2_000)).await;
        }
        self.target.start().await;
    }

    /// Sends `call` for a member that `needs_it`. If there is none, `opposite` first puts the target into that state.
    async fn undo(mut self, opposite: &str, call: &str, needs_it: fn(&Member) -> bool) {
        match members(self.world, &self.via).await.unwrap_or_default().into_iter().find(needs_it) {
            Some(member) => self.target = member.machine(self.world),
            None => {
                self.call(opposite).await;
                sleep(self.rng.millis(0..=1_000)).await;
            }
        }
        self.call(call).await;
    }

    /// Restarts one node, or all of them, on another port. There are few ports, so nodes also return to former URLs.
    async fn change_url(&self) {
        let movers = if self.rng.percent(15) { self.world.members() } else { vec![self.target.clone()] };
        for machine in &movers {
            machine.set_port(*self.rng.pick(&[8080, 8081, 8082, 8083]));
            self.world.trace().record(Some(machine.id()), "operator-move", machine.url());
        }
        update_peers(self.world);

        for machine in &movers {
            machine.kill().await;
        }
        for machine in &movers {
            machine.start().await;
        }
    }

    /// Installs the newest version on one node after the other, and raises the feature level.
    async fn upgrade(&self) {
        for machine in self.world.members() {
            if machine.feature_level() == feature::LEVEL {
                continue;
            }

            // A premature raise must not halt the nodes that still run the old version.
            if self.rng.percent(20) {
                change(self.world, &self.via, "upgrade", json!({ "level": feature::LEVEL })).await;
            }
            machine.set_feature_level(feature::LEVEL);
            machine.stop().await;
            machine.start().await;
            sleep(self.rng.millis(0..=1_000)).await;
        }
        change(self.world, &self.via, "upgrade", json!({})).await;
    }
}
