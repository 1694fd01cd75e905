//! With `JETTRA_TEST_CLUSTER=degraded`, the nodes of a test are part of a cluster in which a minority has failed.
//!
//! The test does not see the three members that are added: a running voter, a dead voter and a frozen read replica. The
//! running voter makes up for the dead one, so the test's own nodes tolerate as many failures as they otherwise do.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::cluster::LIMIT;
use super::http::send;
use super::node::{Node, free_ports, member_config};
use super::process;
use super::programs::programs_dir;
use super::wait::eventually;

const VARIABLE: &str = "JETTRA_TEST_CLUSTER";

const PARTNER: &str = "partner";
const DEAD_VOTER: &str = "dead-voter";
const FROZEN_REPLICA: &str = "frozen-replica";

/// Every test waits for the detection, so this is a third of the default.
const INACTIVE_AFTER_MS: u64 = 1_000;

/// The side that leads.
#[derive(Clone, Copy)]
pub(super) enum Leader {
    /// The added voter. The test has one node, which forwards every write.
    Partner,
    /// One of the test's nodes, which the test can find and kill.
    OwnNode,
}

/// The added members and the bucket of the continuous backup. Dropping it kills them.
pub(super) struct Degradation {
    partner: Option<Node>,
    failed: Vec<Node>,
    bucket: Child,
    /// The variables that give a node access to the bucket.
    bucket_access: BTreeMap<String, String>,
    dir: TempDir,
}

impl Degradation {
    /// Starts the bucket, if the variable asks for a degraded cluster.
    pub(super) fn if_requested() -> Option<Self> {
        let value = std::env::var_os(VARIABLE)?;
        assert!(value == "degraded", "{VARIABLE} is {value:?}, but its only value is \"degraded\"");

        let mut command = process::command(programs_dir().join("examples/bucket"));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut bucket = command.spawn().expect("build the bucket with cargo build --examples");
        let mut line = String::new();
        BufReader::new(bucket.stdout.take().unwrap()).read_line(&mut line).unwrap();

        Some(Degradation {
            partner: None,
            failed: Vec::new(),
            bucket,
            bucket_access: serde_json::from_str(&line).unwrap(),
            dir: tempfile::tempdir().unwrap(),
        })
    }

    /// The number of members that it has added.
    pub(super) fn members(&self) -> usize {
        usize::from(self.partner.is_some()) + self.failed.len()
    }

    /// Prepares a member before its first start.
    pub(super) fn admit(&self, node: &mut Node) {
        for (name, value) in &self.bucket_access {
            node.set_env(name, value);
        }
        if node.config()["InactiveAfterMs"].is_null() {
            node.configure("InactiveAfterMs", INACTIVE_AFTER_MS);
        }

        // Without a secret, each registration searches `/proc` for the new member, which is slow on a busy machine.
        if node.config()["ClusterSecret"].is_null() {
            node.configure("ClusterSecret", "the secret of a degraded cluster");
        }
    }

    /// Adds the members to the cluster of `node`, fails two of them, and waits until `node` reports that.
    pub(super) async fn apply(&mut self, node: &Node, leader: Leader) {
        // The first backup takes a few periods of the cluster's tasks, which pass during the other steps.
        let schedule = json!({ "every": "1h", "to": "s3://backups/degraded", "continuous": true });
        call(node, "PUT", "/api/backup/schedule", schedule).await;

        let partner = self.add(node, PARTNER, true).await;
        let mut dead = self.add(node, DEAD_VOTER, true).await;
        let frozen = self.add(node, FROZEN_REPLICA, false).await;

        // A paused voter does not lead, even after a restart.
        let paused = match leader {
            Leader::Partner => {
                call(node, "POST", "/api/cluster/transfer", json!({ "node": PARTNER })).await;
                node.peer_url()
            }
            Leader::OwnNode => partner.peer_url(),
        };
        call(node, "POST", "/api/cluster/pause", json!({ "node": paused })).await;

        dead.kill();
        frozen.pause();
        self.partner = Some(partner);
        self.failed = vec![dead, frozen];

        wait_for(node, "/api/cluster", "the failures are detected", |view| {
            let is_led = view["leaderId"].as_str().is_some_and(|id| match leader {
                Leader::Partner => id == PARTNER,
                Leader::OwnNode => ![PARTNER, DEAD_VOTER].contains(&id),
            });
            is_led && [DEAD_VOTER, FROZEN_REPLICA].iter().all(|id| member(view, id)["status"] == "INACTIVE")
        })
        .await;
        wait_for(node, "/api/backup/schedule", "the archive has begun", |status| {
            status["last"].is_object() && status["archivedRev"].is_u64()
        })
        .await;

        // `tests/degraded/run` fails a test without this line. The harness would capture the output of `eprintln!`.
        let line = format!("[degraded cluster: {}]\n", std::thread::current().name().unwrap_or_default());
        std::io::stderr().write_all(line.as_bytes()).unwrap();
    }

    /// Starts and registers a member with the settings of `node`.
    async fn add(&self, node: &Node, id: &str, is_voter: bool) -> Node {
        let mut config = node.config().clone();
        let settings = config.as_object_mut().unwrap();
        settings.retain(|key, _| !["AdvertiseUrl", "MongoAdvertise", "ProbePort"].contains(&key.as_str()));
        settings.extend([("NodeID".to_owned(), id.into()), ("Bootstrap".to_owned(), false.into())]);
        if node.mongo_address().is_some() {
            config["MongoPort"] = free_ports(1).into();
        }

        let mut added = Node::new(self.dir.path(), id, config);
        self.admit(&mut added);
        added.start().await;

        call(node, "POST", "/api/cluster/register", json!({ "url": added.peer_url(), "voter": is_voter })).await;
        wait_for(&added, "/api/cluster", "the member has joined", |view| {
            let member = member(view, id);
            member["status"] == "ACTIVE" && member["voter"] == is_voter
        })
        .await;
        added
    }
}

impl Drop for Degradation {
    fn drop(&mut self) {
        self.bucket.kill().and_then(|()| self.bucket.wait()).ok();

        // A test that only reads from its own nodes would not notice this.
        if let Some(partner) = &mut self.partner
            && !std::thread::panicking()
        {
            assert!(!partner.has_ended(), "the added voter has exited");
        }
    }
}

/// The settings with which a node that the test takes for standalone can create a cluster.
pub(super) fn founder_config(id: &str, settings: &Value) -> Value {
    let mut config = member_config(id, true);
    config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
    config["distributed"] = true.into();
    config
}

fn member<'a>(view: &'a Value, id: &str) -> &'a Value {
    view["nodes"].as_array().into_iter().flatten().find(|member| member["id"] == id).unwrap_or(&Value::Null)
}

/// A request of the administrator.
fn request(node: &Node, method: &str, path: &str) -> reqwest::RequestBuilder {
    let request = node.anonymous(method, path);
    match node.config()["AdminPassword"].as_str() {
        Some(password) => request.basic_auth("admin", Some(password)),
        None => request,
    }
}

/// Repeats a call until it succeeds: a new cluster rejects some until it has been formed.
async fn call(node: &Node, method: &str, path: &str, body: Value) {
    let attempt = async || send(request(node, method, path).body(body.to_string())).await?.success();
    eventually(LIMIT, &format!("{method} {path} succeeds"), attempt).await;
}

async fn wait_for(node: &Node, path: &str, what: &str, is_done: impl Fn(&Value) -> bool) {
    eventually(LIMIT, what, async || {
        let response = send(request(node, "GET", path)).await?.success()?;
        if is_done(&response) { Ok(()) } else { Err(response.to_string()) }
    })
    .await;
}
