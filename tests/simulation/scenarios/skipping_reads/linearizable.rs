//! Races a change with readers on every node, while `apply` is delayed at random.
//!
//! Each result changes once. Such a history is linearizable if no read returns the old result after the change was
//! acknowledged, or after another read has returned the new one.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::cases::{self, Case, Change, Names, UNRELATED_WRITE};
use crate::network::LinkFault;
use crate::scenarios::harness::{Answer, Cluster, LIMIT, Node, send, simulate};
use crate::world::Rng;

/// The check that each planted bug must fail.
pub const CHECK: &str = "reads skip only unrelated entries";
/// Less than an election timeout.
const REPLICATION_DELAY: Duration = Duration::from_millis(150);

#[test]
fn no_read_skips_a_change_of_its_result_while_followers_apply_slowly() {
    race_all_cases("json", 0);
}

#[test]
fn no_read_skips_a_change_of_its_result_while_the_leader_applies_slowly() {
    race_all_cases("bson", 1);
}

/// Only the node at position `prompt` applies without delay, so it reveals each change first. The first node leads.
fn race_all_cases(model: &'static str, prompt: usize) {
    simulate(async move |world| {
        let cluster = Cluster::start(&world, 3).await;
        let names = |number: usize| Names { db: "shop".to_owned(), new: format!("value-{number:03}") };
        cases::create(&cluster, &names(0), model).await;

        for (number, case) in cases::all(model).into_iter().enumerate() {
            let race = Race {
                cluster: &cluster,
                rng: world.rng(&format!("case {number}")),
                names: names(number),
                authorization: prepare(&cluster, case.change, model).await,
                case,
                is_visible: Cell::new(false),
                highest_index: Cell::new(0),
                highest_old_index: Cell::new(0),
            };
            tokio::time::timeout(LIMIT, race.run(prompt)).await.unwrap_or_else(|_| panic!("no effect: {case:?}"));
        }
    });
}

/// Creates the user or the document that `change` removes. Returns the credentials of the readers.
async fn prepare(cluster: &Cluster, change: Change, model: &str) -> String {
    let node = &cluster.nodes[0];
    match change {
        Change::Revocation | Change::Logout => {
            let password = "the password of eva";
            let user = json!({ "username": "eva", "password": password, "role": "reader", "allowed_dbs": ["shop"] });
            node.post("/api/users", user).await.ok();
            let login = node.post("/api/login", json!({ "username": "eva", "password": password })).await.ok();
            return login["token"].as_str().unwrap().to_owned();
        }
        Change::Expiry => {
            let now_ms = cluster.world.time().unix_ms();
            let at =
                if model == "bson" { json!({ "$date": { "$numberLong": now_ms.to_string() } }) } else { json!(now_ms) };
            node.post("/api/doc?db=shop&col=expiring", json!({ "_id": "x", "at": at })).await.ok();
        }
        Change::Write(_) | Change::LateWrite(_) | Change::Transaction(_) => {}
    }
    cluster.world.authorization()
}

/// One case, and what its clients have learned so far.
struct Race<'a> {
    cluster: &'a Cluster,
    rng: Rng,
    names: Names,
    authorization: String,
    case: Case,
    /// Whether the change was acknowledged or read.
    is_visible: Cell<bool>,
    /// The highest index of any response. All clients form one session.
    highest_index: Cell<u64>,
    /// The highest index of a response with the old result.
    highest_old_index: Cell<u64>,
}

impl Race<'_> {
    async fn run(&self, prompt: usize) {
        let nodes = &self.cluster.nodes;
        cases::catch_up(self.cluster).await;
        self.read(&nodes[prompt]).await;
        assert!(!self.is_visible.get(), "the sign precedes the change: {:?}", self.case);

        for (position, node) in nodes.iter().enumerate() {
            node.machine.disk().set_apply_delay((position != prompt).then_some(60..=160));
        }
        let unrelated = async { self.note_index(&UNRELATED_WRITE.run(&nodes[prompt], &self.names).await) };
        let readers = join_all(nodes.iter().map(|node| self.read_until_visible(node)));
        let (written, ..) = tokio::join!(self.change(&nodes[prompt]), unrelated, readers);

        if written.is_some_and(|index| index <= self.highest_old_index.get()) {
            self.fail("an old result has the index of the change, so a watch from there would miss it");
        }
    }

    /// Makes the change, and returns its log index if that is known.
    async fn change(&self, node: &Node) -> Option<u64> {
        sleep(self.rng.millis(0..=30)).await;
        let answer = match self.case.change {
            Change::Write(write) => write.run(node, &self.names).await,
            Change::LateWrite(write) => {
                let network = self.cluster.world.network();
                self.cluster.impair(&[0], &[2], LinkFault::DropOpened);
                let (answer, ()) = tokio::join!(write.run(node, &self.names), sleep(REPLICATION_DELAY));
                network.heal_all();
                answer
            }
            Change::Transaction(write) => {
                let begun = node.post("/api/tx/begin", "").await.ok();
                let id = begun["txID"].as_str().unwrap();
                send(write.to(node, &self.names, &format!("&tx={id}"))).await.unwrap().ok();
                node.post(&format!("/api/tx/commit?txID={id}"), "").await
            }
            Change::Revocation => send(node.request("DELETE", "/api/users?id=eva")).await.unwrap(),
            Change::Logout => {
                send(node.request("POST", "/api/logout").header("authorization", &self.authorization))
                    .await
                    .unwrap()
                    .ok();
                self.is_visible.set(true);
                return None;
            }
            Change::Expiry => return None,
        };

        assert!(answer.status < 300, "{}", answer.summary());
        self.is_visible.set(true);
        Some(self.note_index(&answer))
    }

    /// Reads until a read has begun after the change became visible.
    async fn read_until_visible(&self, node: &Node) {
        let mut is_last = false;
        while !is_last {
            sleep(self.rng.millis(5..=30)).await;
            is_last = self.is_visible.get();
            self.read(node).await;
        }
    }

    async fn read(&self, node: &Node) {
        let was_visible = self.is_visible.get();
        let floor = self.highest_index.get();
        let request = self.case.read.to(node, &self.names, "").header("authorization", &self.authorization);
        let answer = send(request).await.unwrap();

        let text = &answer.body;
        let is_new = text.contains(&self.names.fill(self.case.sign));
        assert!(is_new || matches!(answer.status, 200 | 404), "{:?}: {}", self.case, answer.summary());
        if is_new {
            self.is_visible.set(true);
        } else if was_visible {
            self.fail(&format!("{} returns the old result {text}", node.id));
        }
        if matches!(answer.status, 400 | 401) {
            return;
        }

        let index = self.note_index(&answer);
        if index < floor {
            self.fail(&format!("{} takes the session back from index {floor} to {index}", node.id));
        }
        if !is_new {
            self.highest_old_index.set(index.max(self.highest_old_index.get()));
        }
    }

    fn note_index(&self, answer: &Answer) -> u64 {
        let index = answer.number("x-jettra-index");
        self.highest_index.set(index.max(self.highest_index.get()));
        index
    }

    fn fail(&self, what: &str) {
        self.cluster.world.fail(CHECK, format!("{what}: {:?}", self.case));
    }
}

#[cfg(feature = "planted-bugs")]
mod planted {
    use std::process::Command;

    use jettra_server::planted::Bug;

    const SCENARIOS: [&str; 3] = [
        "no_read_skips_a_change_of_its_result_while_followers_apply_slowly",
        "a_query_waits_for_the_index_builds_of_only_its_own_collections",
        "a_token_expires_by_the_time_of_the_entries_that_a_read_has_skipped",
    ];

    /// The failure of the check in a process that has the bug of this name.
    fn failure_with(bug: &str) -> Option<String> {
        SCENARIOS.into_iter().find_map(|name| failure_of(name, bug))
    }

    fn failure_of(name: &str, bug: &str) -> Option<String> {
        let mut scenario = Command::new(std::env::current_exe().unwrap());
        let output = scenario.args([name, "--nocapture"]).env("JETTRA_PLANTED_BUG", bug).output().unwrap();
        String::from_utf8_lossy(&output.stderr).lines().find(|line| line.contains(super::CHECK)).map(str::to_owned)
    }

    #[test]
    #[ignore = "takes a minute"]
    fn soak_a_bug_in_each_rule_for_skipping_is_found() {
        assert_eq!(failure_with(""), None);

        let mut missed = Vec::new();
        for bug in Bug::OF_SKIPPING_READS {
            match failure_with(bug.name()) {
                Some(failure) => println!("| {} | {failure} |", bug.name()),
                None => missed.push(bug),
            }
        }
        assert!(missed.is_empty(), "not found: {missed:?}");
    }
}
