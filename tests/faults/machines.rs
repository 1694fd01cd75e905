//! The nodes of a run, each with its own process, directory and address.

use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};

use base64::Engine as _;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::common::{self, Answer, Http, LIMIT, Node, ProcessInfo, eventually, process, send};
use crate::network::Network;
use crate::transport::Connector;
use crate::workload::directory::{Directory, Target};

const PASSWORD: &str = "correct horse";
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The server to test: `FAULTS_PROGRAM`, or the one that was built with the tests.
pub fn program() -> PathBuf {
    program_from("FAULTS_PROGRAM").unwrap_or_else(common::program)
}

/// Whether the server to test has the MongoDB listener. Updates in the state machine came with the same release, and a
/// new cluster starts at the highest feature level of its program.
pub fn has_mongo_listener() -> bool {
    has_flag("--mongo-port")
}

/// Whether the server to test has this command-line flag.
pub fn has_flag(flag: &str) -> bool {
    let help = process::command(program()).arg("--help").output().unwrap().stdout;
    String::from_utf8_lossy(&help).contains(flag)
}

/// The program that an environment variable names, if it is set.
pub fn program_from(variable: &str) -> Option<PathBuf> {
    let path = PathBuf::from(std::env::var_os(variable)?);
    Some(path.canonicalize().unwrap_or_else(|error| panic!("{variable} is {}: {error}", path.display())))
}

/// Settings for all nodes from `FAULTS_SETTINGS`.
fn extra_settings() -> serde_json::Map<String, Value> {
    crate::setting("FAULTS_SETTINGS", json!({})).as_object().expect("FAULTS_SETTINGS is a JSON object").clone()
}

/// A node, with the means to send it requests and inspect its files.
pub struct Machine {
    /// The node's index, starting at 0, in [`Machines::all`] and in the network.
    pub place: usize,
    pub name: String,
    /// Locked to start, stop or reconfigure the node. Requests do not take the lock.
    pub node: Mutex<Node>,
    /// The directory that contains the node's log file and data directory.
    dir: PathBuf,
    process_info: Arc<ProcessInfo>,
    /// The URL for clients and the URL for other nodes.
    urls: RwLock<(String, String)>,
    mongo_address: Option<String>,
    http: Http,
    authorization: String,
}

/// All machines of a run, and their addresses for clients.
pub struct Machines {
    pub all: Vec<Arc<Machine>>,
    pub directory: Directory,
}

/// A node that claims to be the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    pub place: usize,
    pub term: u64,
}

impl std::fmt::Display for Leader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "node{} of term {}", self.place + 1, self.term)
    }
}

impl Machines {
    /// Starts a cluster of `count` voters under `root`, with additional `settings`. Calls `prepare` on each node before it
    /// starts.
    pub async fn start(
        root: &Path,
        count: usize,
        network: Option<&Network>,
        settings: Value,
        mut prepare: impl FnMut(usize, &mut Node),
    ) -> Self {
        let authorization = base64::engine::general_purpose::STANDARD.encode(format!("admin:{PASSWORD}"));
        let authorization = format!("Basic {authorization}");
        let directory = Directory::new(Connector, Some(authorization.clone()));
        let mut all = Vec::new();
        for place in 0..count {
            let name = format!("node{}", place + 1);
            let mut config = json!({
                "Host": "127.0.0.1", "distributed": true, "NodeID": name, "Bootstrap": place == 0,
                "AdminPassword": PASSWORD, "ClusterSecret": "a secret of all nodes of this run",
            });
            config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
            config.as_object_mut().unwrap().extend(extra_settings());
            let mut node = Node::new(root, &name, config);
            node.run_at("127.0.0.1", Vec::new());
            if let Some(network) = network {
                network.connect(place, &mut node);
            }
            node.authorize(authorization.clone());
            node.run_program(Some(program()));
            prepare(place, &mut node);
            node.start().await;
            // Otherwise the first node would bootstrap a second cluster after its disk is wiped.
            node.configure("Bootstrap", false);
            all.push(Arc::new(Machine {
                place,
                name,
                dir: node.dir().to_owned(),
                process_info: node.process_info(),
                urls: RwLock::new((node.url(), node.peer_url())),
                mongo_address: node.mongo_address(),
                node: Mutex::new(node),
                http: Http::new(Duration::from_secs(40)),
                authorization: authorization.clone(),
            }));
        }
        let machines = Machines { all, directory };
        machines.tell();
        for machine in &machines.all[1..] {
            eventually(LIMIT, "a node can be registered", async || {
                let body = json!({ "url": machine.peer_url() });
                machines.all[0].post("/api/cluster/register", body, LIMIT).await?.success()
            })
            .await;
        }
        machines.are_whole(LIMIT).await.unwrap();
        machines
    }

    /// The nodes' `ElectionMaxMs`, as the program derives it from their configuration.
    pub fn election_timeout(&self) -> Duration {
        let output = process::command(program()).arg("--print-config").current_dir(self.all[0].dir()).output();
        let config: Value = serde_json::from_slice(&output.unwrap().stdout).expect("--print-config prints JSON");
        Duration::from_millis(config["ElectionMaxMs"].as_u64().expect("ElectionMaxMs is a number"))
    }

    /// The first panic in the log of each node, over all its restarts. A node can survive one, or be killed before
    /// another check notices it.
    pub fn panics(&self) -> Vec<String> {
        let first_panic = |machine: &Arc<Machine>| {
            let log = machine.log_since(0);
            let line = log.lines().find(|line| line.contains(" panicked at "))?;
            Some(format!("{} panicked: {line}", machine.name))
        };
        self.all.iter().filter_map(first_panic).collect()
    }

    /// Publishes the nodes' current addresses to the clients.
    pub fn tell(&self) {
        let targets = self.all.iter().map(|machine| Target {
            name: machine.name.clone(),
            url: machine.url(),
            mongo_address: machine.mongo_address.clone(),
        });
        self.directory.set(targets.collect());
    }

    /// Returns the node with the highest term among those that claim to be the leader.
    pub async fn leader(&self) -> Option<Leader> {
        let running = self.all.iter().filter(|machine| machine.running_process().is_some());
        let mut asked: FuturesUnordered<_> = running
            .map(|machine| async {
                let view = machine.cluster().await.ok().filter(|view| view["state"] == "LEADER")?;
                Some(Leader { place: machine.place, term: view["term"].as_u64().unwrap_or(0) })
            })
            .collect();
        let (began, mut leaders) = (Instant::now(), Vec::new());
        loop {
            // Once a leader is known, a busy node must not hold up the answer.
            let patience = if leaders.is_empty() { STATUS_TIMEOUT } else { Duration::from_millis(400) };
            match tokio::time::timeout_at((began + patience).into(), asked.next()).await {
                Ok(Some(leader)) => leaders.extend(leader),
                Ok(None) | Err(_) => return leaders.into_iter().max_by_key(|leader| leader.term),
            }
        }
    }

    /// Waits until every node sees all members as active voters, and all nodes agree on the leader.
    pub async fn are_whole(&self, limit: Duration) -> Result<(), String> {
        let end = Instant::now() + limit;
        loop {
            let Err(seen) = self.is_whole().await else { return Ok(()) };
            if Instant::now() > end {
                return Err(seen);
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn is_whole(&self) -> Result<(), String> {
        let mut leaders = Vec::new();
        for machine in &self.all {
            let view = machine.cluster().await?;
            let nodes = view["nodes"].as_array().cloned().unwrap_or_default();
            let votes = nodes.iter().filter(|node| node["voter"] == true && node["status"] == "ACTIVE").count();
            if votes != self.all.len() || nodes.len() != self.all.len() || view["leaderId"].is_null() {
                return Err(format!("{} sees {view}", machine.name));
            }
            leaders.push(view["leaderId"].clone());
        }
        leaders.dedup();
        if leaders.len() == 1 { Ok(()) } else { Err(format!("leaders {leaders:?}")) }
    }
}

impl Machine {
    /// The URL at which clients reach the node.
    pub fn url(&self) -> String {
        self.urls.read().unwrap().0.clone()
    }

    /// The URL under which the node is registered, and at which other nodes reach it.
    pub fn peer_url(&self) -> String {
        self.urls.read().unwrap().1.clone()
    }

    /// Updates the URLs after the node's port has changed.
    pub fn has_moved(&self, node: &Node) {
        *self.urls.write().unwrap() = (node.url(), node.peer_url());
    }

    /// Sends an authenticated request to the node. An error means that no response arrived.
    pub async fn ask(&self, method: Method, path: &str, body: String, limit: Duration) -> Result<Answer, String> {
        let request = self.http.request(method, &format!("{}{path}", self.url())).body(body);
        let request = request.header("Authorization", &self.authorization).timeout(limit);
        send(request).await.map_err(|error| format!("{}: {error}", self.name))
    }

    pub async fn get(&self, path: &str, limit: Duration) -> Result<Answer, String> {
        self.ask(Method::GET, path, String::new(), limit).await
    }

    pub async fn post(&self, path: &str, body: Value, limit: Duration) -> Result<Answer, String> {
        self.ask(Method::POST, path, body.to_string(), limit).await
    }

    /// Repeats a GET until it succeeds, and returns how long that took; after `limit`, the last error.
    pub async fn serves(&self, path: &str, limit: Duration) -> Result<Duration, String> {
        let began = Instant::now();
        loop {
            let answer = self.get(path, Duration::from_secs(5)).await;
            match answer.and_then(|answer| if answer.status == 200 { Ok(()) } else { Err(answer.summary()) }) {
                Ok(()) => return Ok(began.elapsed()),
                Err(error) if began.elapsed() > limit => return Err(error),
                Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
            }
        }
    }

    /// The id of the node's process, unless it has exited or is frozen.
    pub fn running_process(&self) -> Option<u32> {
        let pid = self.process_info.pid.load(Ordering::Relaxed);
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (_, state) = stat.rsplit_once(") ")?;
        (!state.starts_with(['T', 'Z', 'X'])).then_some(pid)
    }

    /// The size of the node's Raft log on disk.
    pub fn raft_log_bytes(&self) -> u64 {
        let files = std::fs::read_dir(self.dir.join("data/log")).into_iter().flatten().flatten();
        files.filter_map(|file| file.metadata().ok()).map(|found| found.len()).sum()
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The size in bytes of the node's log file (not its Raft log).
    pub fn log_length(&self) -> u64 {
        std::fs::metadata(self.dir.join("log")).map_or(0, |found| found.len())
    }

    /// Returns the text of the log file from byte `length` on.
    pub fn log_since(&self, length: u64) -> String {
        let mut text = Vec::new();
        if let Ok(mut file) = std::fs::File::open(self.dir.join("log")) {
            file.seek(SeekFrom::Start(length)).unwrap();
            file.read_to_end(&mut text).unwrap();
        }
        String::from_utf8_lossy(&text).into_owned()
    }

    /// Deletes the data of a stopped node. The data directory itself remains, because it may be a mount point.
    pub fn wipe(&self) {
        for entry in std::fs::read_dir(self.dir.join("data")).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() { std::fs::remove_dir_all(path).unwrap() } else { std::fs::remove_file(path).unwrap() }
        }
    }

    /// Returns the node's view of the cluster.
    pub async fn cluster(&self) -> Result<Value, String> {
        self.get("/api/cluster", STATUS_TIMEOUT).await?.success()
    }

    /// Writes a probe document through this node, and fails unless it is acknowledged within `limit`.
    pub async fn writes(&self, limit: Duration) -> Result<(), String> {
        let body = json!({ "_id": self.name, "at": "now" });
        self.post("/api/doc?db=harness&col=probes", body, limit).await?.success().map(drop)
    }
}
