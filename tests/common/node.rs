use std::fs::{File, OpenOptions};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::degraded::{Degradation, Leader, founder_config};
use super::http::{Answer, Http, send};
use super::programs::program;
use super::wait::{SECOND, eventually};
use super::{block_until, preload, process};

/// The pid and port of a node's current or last process, shared with tasks that do not own the node.
#[derive(Debug, Default)]
pub struct ProcessInfo {
    pub pid: AtomicU32,
    /// The HTTP port.
    pub port: AtomicU16,
}

/// A server under test: its directory, its configuration and, while it runs, its process.
///
/// The directory is the process's working directory, so a relative `DataDir` resolves inside it and the server finds
/// `config.json` without a flag.
pub struct Node {
    pub id: String,
    pub port: u16,
    dir: PathBuf,
    config: Value,
    environment: Vec<(String, String)>,
    preloaded: Vec<PathBuf>,
    arguments: Vec<String>,
    /// The server binary, or `None` for the build under test.
    program: Option<PathBuf>,
    /// A wrapper command such as `nsenter … --`, or empty. The wrapper must `exec` the server, so that signals to the child
    /// process reach the node.
    runner: Vec<String>,
    /// The host name or IP address that clients connect to.
    host: String,
    /// The `Authorization` header that [`Node::request`] adds.
    authorization: Option<String>,
    process: Option<Child>,
    process_info: Arc<ProcessInfo>,
    /// Whether the node has served on its port. From then on peers may know the port, so `start` must not choose another.
    has_run: bool,
    http: Http,
    /// The temporary directory of a standalone node, which is removed when the node is dropped.
    _own_dir: Option<tempfile::TempDir>,
    /// The other members, if a standalone node runs as a follower of a degraded cluster.
    _degradation: Option<Box<Degradation>>,
}

impl Node {
    /// Creates a stopped node in `root/<id>`, and writes `config` to its `config.json` with a free `Port` added.
    pub fn new(root: &Path, id: &str, mut config: Value) -> Self {
        // The server checks the modes of its files, which depend on the umask.
        process::reset_inherited_state();

        let port = free_ports(1);
        config["Port"] = port.into();
        let dir = root.join(id);
        std::fs::create_dir_all(&dir).unwrap();
        let node = Node {
            id: id.to_owned(),
            port,
            dir,
            config,
            environment: Vec::new(),
            preloaded: Vec::new(),
            arguments: Vec::new(),
            program: None,
            runner: Vec::new(),
            host: "localhost".to_owned(),
            authorization: None,
            process: None,
            process_info: Arc::default(),
            has_run: false,
            http: Http::new(40 * SECOND),
            _own_dir: None,
            _degradation: None,
        };
        let mut node = node;
        node.trust_own_ca();
        node.write_config();
        node
    }

    /// Starts a standalone node in a temporary directory. `settings` override the defaults.
    ///
    /// With `JETTRA_TEST_CLUSTER=degraded`, it is a follower in a cluster in which a minority has failed.
    pub async fn standalone(settings: Value) -> Self {
        Self::standalone_with_env(settings, &[]).await
    }

    async fn standalone_with_env(settings: Value, environment: &[(&str, &str)]) -> Self {
        let degradation = Degradation::if_requested();
        let config = if degradation.is_some() { founder_config("alone", &settings) } else { settings };

        let dir = tempfile::tempdir().unwrap();
        let mut node = Node::new(dir.path(), "alone", config);
        node._own_dir = Some(dir);
        for (name, value) in environment {
            node.set_env(name, value);
        }

        if let Some(mut degradation) = degradation {
            degradation.admit(&mut node);
            node.start().await;
            degradation.apply(&node, Leader::Partner).await;
            node._degradation = Some(Box::new(degradation));
        } else {
            node.start().await;
        }

        // A driver waits until `hello` succeeds, which needs a leader. The tests' client does not.
        if node.mongo_address().is_some() {
            node.catch_up().await;
        }
        node
    }

    /// A running node of its own whose fixed timeouts for idle clients are a fifth as long.
    pub async fn with_short_timeouts() -> Self {
        Self::standalone_with_env(json!({}), &[("TEST_TIMEOUT_DIVISOR", "5")]).await
    }

    /// A running standalone node that also serves MongoDB's wire protocol.
    pub async fn with_mongo_port() -> Self {
        Self::standalone(json!({ "MongoPort": free_ports(1) })).await
    }

    /// The `host:port` of its MongoDB listener, if one is configured.
    pub fn mongo_address(&self) -> Option<String> {
        self.config["MongoPort"].as_u64().map(|port| format!("{}:{port}", self.host))
    }

    /// The base URL for clients.
    pub fn url(&self) -> String {
        let scheme = if self.config["TlsCert"].is_string() { "https" } else { "http" };
        format!("{scheme}://{}:{}", self.host, self.port)
    }

    /// The base URL for other nodes: `AdvertiseUrl` if it is set.
    pub fn peer_url(&self) -> String {
        self.config["AdvertiseUrl"].as_str().map_or_else(|| self.url(), str::to_owned)
    }

    /// The node's directory, which contains `config.json`, `log` and, by default, `data`.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Whether the node was started and is not known to have exited. A paused node counts as running.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// The content of its `config.json`.
    pub(super) fn config(&self) -> &Value {
        &self.config
    }

    /// Changes the configuration for the next start.
    pub fn configure(&mut self, key: &str, value: impl Into<Value>) {
        self.config[key] = value.into();
        self.write_config();
        self.trust_own_ca();
    }

    /// If the node uses TLS, makes the HTTP client trust the `ca.pem` in the directory of its certificate.
    fn trust_own_ca(&mut self) {
        if let Some(cert) = self.config["TlsCert"].as_str() {
            self.http = Http::trusting(&Path::new(cert).with_file_name("ca.pem"), 40 * SECOND);
        }
    }

    /// Reads the cluster secret from the node's data directory.
    pub fn secret(&self) -> String {
        let kept = std::fs::read_to_string(self.dir().join("data/secret")).unwrap();
        // A checksum follows the secret.
        kept.split_whitespace().next().unwrap().to_owned()
    }

    /// Changes how long its requests wait for a response.
    pub fn set_client_timeout(&mut self, timeout: Duration) {
        self.http = Http::new(timeout);
    }

    /// Chooses a different port for the next start.
    pub fn move_port(&mut self) {
        self.port = free_ports(1);
        self.configure("Port", self.port);
        // No peer knows the new port yet, so `start` may replace it if another process binds it first.
        self.has_run = false;
    }

    /// Sets an environment variable for the next start.
    pub fn set_env(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Adds a shared library that the process loads first, from its next start.
    pub fn preload(&mut self, library: PathBuf) {
        self.preloaded.push(library);
    }

    /// Sets the command-line arguments for all later starts.
    pub fn arguments(&mut self, arguments: &[&str]) {
        self.arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    }

    /// Sets the server binary for all later starts. `None` selects the build under test.
    pub fn run_program(&mut self, program: Option<PathBuf>) {
        self.program = program;
    }

    /// Makes all later starts use the wrapper command `runner`, and directs requests to `host`. The node's configuration
    /// must match that address.
    pub fn run_at(&mut self, host: &str, runner: Vec<String>) {
        self.host = host.to_owned();
        self.runner = runner;
    }

    /// The process id, if the node is running.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    pub fn process_info(&self) -> Arc<ProcessInfo> {
        self.process_info.clone()
    }

    /// Sets the `Authorization` header for all later requests.
    pub fn authorize(&mut self, header: impl Into<String>) {
        self.authorization = Some(header.into());
    }

    /// The `Authorization` header that requests to this node carry.
    pub fn authorization(&self) -> Option<&str> {
        self.authorization.as_deref()
    }

    /// Spawns the process without waiting until it serves requests.
    pub fn launch(&mut self) {
        let stderr = self.open_log().into();
        self.launch_with_stderr(stderr);
    }

    /// Spawns the process with its standard error redirected to `stderr` instead of the log file.
    pub fn launch_with_stderr(&mut self, stderr: Stdio) {
        assert!(self.process.is_none(), "{} runs already", self.id);
        let program = self.program.clone().unwrap_or_else(program);
        let mut command = match self.runner.split_first() {
            Some((runner, arguments)) => {
                let mut command = process::command(runner);
                command.args(arguments).arg(program);
                command
            }
            None => process::command(program),
        };
        command.current_dir(&self.dir).envs(log_level());
        if !self.preloaded.is_empty() {
            command.envs(preload::variables(&self.preloaded));
        }
        // Only the tests of draining wait for it.
        if self.config["DrainMs"].is_null() {
            command.env("JETTRA_DRAIN_MS", "0");
        }
        // `.ci/long sled` selects the engine of the nodes whose tests name none.
        if let Ok(engine) = std::env::var("JETTRA_TEST_ENGINE")
            && self.config["StorageEngine"].is_null()
        {
            command.env("JETTRA_STORAGE_ENGINE", engine);
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
            .args(&self.arguments)
            .arg("--exit-with-stdin")
            .stdin(Stdio::piped())
            .stdout(self.open_log())
            .stderr(stderr);
        let process = command.spawn().unwrap();
        self.process_info.port.store(self.port, Ordering::Relaxed);
        self.process_info.pid.store(process.id(), Ordering::Relaxed);
        self.process = Some(process);
    }

    /// Starts the process and waits until `/livez` returns 200.
    pub async fn start(&mut self) {
        let limit = Instant::now() + 30 * SECOND;
        self.launch();
        loop {
            if let Ok(Answer { status: 200, .. }) = self.try_get("/livez").await {
                self.has_run = true;
                return;
            }
            if let Some(status) = self.process.as_mut().unwrap().try_wait().unwrap() {
                self.process = None;
                assert!(
                    !self.has_run && self.log().contains("in use"),
                    "{} ended while starting: {status}\n{}",
                    self.id,
                    self.log_tail(20)
                );
                // Another process bound the port after `free_ports` had checked it.
                self.port = free_ports(1);
                self.configure("Port", self.port);
                if self.mongo_address().is_some() {
                    self.configure("MongoPort", free_ports(1));
                }
                self.launch();
            }
            assert!(Instant::now() < limit, "{} does not answer\n{}", self.id, self.log_tail(20));
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Kills the process with SIGKILL, which simulates a crash.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    /// Deletes the data directory. The node must be stopped.
    pub fn wipe(&mut self) {
        assert!(self.process.is_none(), "{} runs", self.id);
        std::fs::remove_dir_all(self.dir.join("data")).unwrap();
    }

    /// Sends SIGTERM, and returns the exit status and the duration of the shutdown.
    pub async fn stop_gracefully(&mut self) -> (ExitStatus, Duration) {
        let asked = Instant::now();
        self.signal(Signal::SIGTERM);
        let status = self.wait_for_exit(20 * SECOND).await;
        (status, asked.elapsed())
    }

    /// Waits up to `limit` for the process to exit.
    pub async fn wait_for_exit(&mut self, limit: Duration) -> ExitStatus {
        let (id, process) = (&self.id, self.process.as_mut().expect("a running node"));
        let status = eventually(limit, &format!("{id} ends"), async || match process.try_wait().unwrap() {
            Some(status) => Ok(status),
            None => Err("it runs".to_owned()),
        })
        .await;
        self.process = None;
        status
    }

    /// Checks, without blocking, whether the process has exited.
    pub fn has_ended(&mut self) -> bool {
        let ended = self.process.as_mut().is_none_or(|process| process.try_wait().unwrap().is_some());
        if ended {
            self.process = None;
        }
        ended
    }

    /// Kills the node if it is running, and starts it again with the same directory and port.
    pub async fn restart(&mut self) {
        self.kill();
        self.start().await;
    }

    /// Suspends the process with SIGSTOP. Its connections stay open, as on a machine that hangs.
    pub fn pause(&self) {
        self.signal(Signal::SIGSTOP);
        // Signals are asynchronous: a thread on another core can still serve a request after `kill` returns.
        let tasks = format!("/proc/{}/task", self.process.as_ref().expect("a running node").id());
        let stopped = |task: &std::path::Path| {
            let stat = std::fs::read_to_string(task.join("stat")).unwrap_or_default();
            stat.rsplit(") ").next().is_some_and(|rest| rest.starts_with('T'))
        };
        block_until(process::EXIT_LIMIT, "every thread has stopped", || {
            std::fs::read_dir(&tasks).expect("its threads").all(|task| stopped(&task.expect("a thread").path()))
        });
    }

    /// Resumes a paused process with SIGCONT.
    pub fn resume(&self) {
        self.signal(Signal::SIGCONT);
    }

    pub fn signal(&self, which: Signal) {
        signal(self.process.as_ref().expect("a running node").id(), which);
    }

    /// Builds a request to this node, with the `Authorization` header if one is set.
    pub fn request(&self, method: &str, path: &str) -> RequestBuilder {
        let request = self.anonymous(method, path);
        match &self.authorization {
            Some(header) => request.header("Authorization", header),
            None => request,
        }
    }

    /// Builds a request without credentials.
    pub fn anonymous(&self, method: &str, path: &str) -> RequestBuilder {
        let method = Method::from_bytes(method.as_bytes()).unwrap();
        self.http.request(method, &format!("{}{path}", self.url()))
    }

    pub async fn try_get(&self, path: &str) -> Result<Answer, String> {
        send(self.request("GET", path)).await
    }

    pub async fn try_post(&self, path: &str, body: impl ToString) -> Result<Answer, String> {
        send(self.request("POST", path).body(body.to_string())).await
    }

    pub async fn try_put(&self, path: &str, body: impl ToString) -> Result<Answer, String> {
        send(self.request("PUT", path).body(body.to_string())).await
    }

    /// Sends a request and returns the response, whatever its status. Panics if no response arrives.
    pub async fn send(&self, request: RequestBuilder) -> Answer {
        send(request).await.unwrap_or_else(|error| panic!("{} gave no answer: {error}", self.id))
    }

    pub async fn get(&self, path: &str) -> Answer {
        self.send(self.request("GET", path)).await
    }

    /// Reads one metric from `/metrics`. `name` includes the labels, if there are any.
    pub async fn metric<T: std::str::FromStr>(&self, name: &str) -> Result<T, String> {
        let answer = self.try_get("/metrics").await?;
        let line = answer.body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.parse().ok()).ok_or_else(|| format!("no {name}"))
    }

    /// Waits until a metric has this value.
    pub async fn wait_for_metric(&self, name: &str, expected: u64) {
        eventually(30 * SECOND, &format!("{name} of {} is {expected}", self.id), async || {
            let value: u64 = self.metric(name).await?;
            if value == expected { Ok(()) } else { Err(value.to_string()) }
        })
        .await;
    }

    /// Waits until `/readyz` responds with `status`, and returns the body.
    pub async fn wait_for_readiness(&self, status: u16) -> String {
        eventually(30 * SECOND, &format!("/readyz of {} returns {status}", self.id), async || {
            let response = self.try_get("/readyz").await?;
            if response.status == status { Ok(response.body) } else { Err(response.body) }
        })
        .await
    }

    /// Waits until the node has applied every write acknowledged so far, by making a linearizable read.
    pub async fn catch_up(&self) {
        self.get("/api/dbs").await.ok();
    }

    pub async fn post(&self, path: &str, body: impl ToString) -> Answer {
        self.send(self.request("POST", path).body(body.to_string())).await
    }

    pub async fn put(&self, path: &str, body: impl ToString) -> Answer {
        self.send(self.request("PUT", path).body(body.to_string())).await
    }

    pub async fn patch(&self, path: &str, body: impl ToString) -> Answer {
        self.send(self.request("PATCH", path).body(body.to_string())).await
    }

    pub async fn delete(&self, path: &str) -> Answer {
        self.send(self.request("DELETE", path)).await
    }

    /// The node's standard output and standard error, accumulated over all starts.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.dir.join("log")).unwrap_or_default()).into_owned()
    }

    pub fn log_tail(&self, lines: usize) -> String {
        let log = self.log();
        let all: Vec<&str> = log.lines().collect();
        format!("--- the end of {}'s log\n{}", self.id, all[all.len().saturating_sub(lines)..].join("\n"))
    }

    fn open_log(&self) -> File {
        OpenOptions::new().create(true).append(true).open(self.dir.join("log")).unwrap()
    }

    fn write_config(&self) {
        std::fs::write(self.dir.join("config.json"), format!("{:#}", self.config)).unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log_tail(40));
        }
        self.kill();
    }
}

/// The configuration of a member of a test cluster. The long election timeouts keep a brief stall of the machine from
/// deposing the leader. Failover after a crash stays fast, because followers detect a dead leader before the timeout.
pub fn member_config(id: &str, bootstrap: bool) -> Value {
    json!({
        "Host": "127.0.0.1", "distributed": true, "NodeID": id, "Bootstrap": bootstrap,
        "ElectionMinMs": 1_000, "ElectionMaxMs": 2_000,
    })
}

/// Runs the server in `dir` with `arguments` and returns its output. Panics unless it exits within 20 s.
pub async fn run_to_end(dir: &Path, arguments: &[&str]) -> Output {
    let mut command = process::async_command(program());
    command.args(arguments).current_dir(dir).envs(log_level());
    let output = tokio::time::timeout(20 * SECOND, command.output()).await;
    output.unwrap_or_else(|_| panic!("{arguments:?} did not end")).unwrap()
}

/// The server's variable for the log level, if `JETTRA_TEST_LOG` sets one.
fn log_level() -> Option<(&'static str, String)> {
    std::env::var("JETTRA_TEST_LOG").ok().map(|level| ("JETTRA_LOG_LEVEL", level))
}

/// Sends a signal to a process that the test knows to be its own. After `SIGSTOP`, waits until the process has stopped.
pub fn signal(pid: u32, which: Signal) {
    nix::sys::signal::kill(Pid::from_raw(pid.try_into().unwrap()), which).unwrap();

    // One thread receives the signal and then stops the others, which can serve requests until it gets a core. A thread
    // that waits for a hung disk stops only after that wait.
    let deadline = std::time::Instant::now() + Duration::from_secs(5);
    while which == Signal::SIGSTOP && has_running_thread(pid) && std::time::Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn has_running_thread(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let mut states = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
    states.any(|stat| stat.rsplit_once(") ").is_some_and(|(_, fields)| fields.starts_with(['R', 'S'])))
}

/// Returns the first of `count` consecutive free ports. They are below the ephemeral range, so no outgoing connection
/// takes the port of a killed node. Each test process starts its search at a different offset.
pub fn free_ports(count: u16) -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let begin = std::process::id().wrapping_mul(97);
    for _ in 0..2_000 {
        let step = NEXT.fetch_add(count.into(), Ordering::Relaxed);
        let first = 12_000 + u16::try_from(begin.wrapping_add(step) % 18_000).unwrap();
        // "localhost" resolves to an IPv4 and an IPv6 address, so the port must be free in both families.
        let is_free = |port| ["0.0.0.0", "127.0.0.1", "::1"].iter().all(|ip| is_free_at(ip, port));
        if (first..first + count).all(is_free) {
            return first;
        }
    }
    panic!("no free ports");
}

fn is_free_at(ip: &str, port: u16) -> bool {
    TcpListener::bind((ip, port)).map_or_else(|error| error.kind() != std::io::ErrorKind::AddrInUse, |_| true)
}
