//! A database of its own for each test, on a real server.

use std::ffi::OsString;
use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Deref;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fmt, io};

use tempfile::TempDir;

use crate::api::Database;
use crate::builder::JettraClientBuilder;
use crate::client::JettraClient;
use crate::error::{Error, Result};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Another process can take a free port before the server binds it.
const MAX_STARTS: usize = 3;
const LOG_FILE: &str = "server.log";

/// An empty database with a unique name, which is removed when this value is dropped, also after a panic.
///
/// It dereferences to a [`Database`]. The first write creates the database, so it can have either value model.
///
/// ```no_run
/// # async fn test() -> jettra_client::Result<()> {
/// let database = jettra_client::TestDatabase::start().await?;
/// let users = database.collection("users");
/// users.insert_one(&serde_json::json!({"_id": "ada"})).await?;
/// assert_eq!(users.count("{}").await?, 1);
/// # Ok(())
/// # }
/// ```
pub struct TestDatabase {
    database: Database,
    builder: JettraClientBuilder,
    /// `None` if the server is shared with others.
    server: Option<Server>,
}

impl TestDatabase {
    /// Uses the nodes at the comma-separated URLs in `JETTRA_TEST_URL`, with `JETTRA_TEST_USER` and
    /// `JETTRA_TEST_PASSWORD` if they are set. Otherwise it starts the program that `JETTRA_TEST_SERVER` names, or
    /// `jettra-server` from the `PATH`.
    ///
    /// # Errors
    /// As [`with_cluster`](Self::with_cluster) and [`with_binary`](Self::with_binary).
    pub async fn start() -> Result<TestDatabase> {
        let Some(urls) = env::var("JETTRA_TEST_URL").ok().filter(|urls| !urls.is_empty()) else {
            let program = env::var_os("JETTRA_TEST_SERVER").unwrap_or_else(|| OsString::from("jettra-server"));
            return TestDatabase::with_binary(program).await;
        };

        let mut builder = JettraClient::builder().urls(urls.split(','));
        if let Ok(user) = env::var("JETTRA_TEST_USER") {
            builder = builder.credentials(user, env::var("JETTRA_TEST_PASSWORD").unwrap_or_default());
        }
        TestDatabase::with_cluster(builder).await
    }

    /// Uses a running cluster. The user must be allowed to create and drop databases.
    ///
    /// # Errors
    /// The cluster cannot be reached, or rejects the credentials.
    pub async fn with_cluster(builder: JettraClientBuilder) -> Result<TestDatabase> {
        TestDatabase::connect(builder, None).await
    }

    /// Starts `program` as a single node on a free loopback port, with a temporary directory. The node also exits if
    /// this process is killed.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the program does not start; the message has the end of its log.
    pub async fn with_binary(program: impl AsRef<Path>) -> Result<TestDatabase> {
        let program = program.as_ref();
        let cannot_start = |reason: String| {
            Error::invalid(format!(
                "cannot start {}: {reason}; set JETTRA_TEST_SERVER to the path of jettra-server, or JETTRA_TEST_URL to a \
                 running node",
                program.display()
            ))
        };

        let mut log = String::new();
        for _ in 0..MAX_STARTS {
            let mut server = Server::spawn(program).map_err(|error| cannot_start(error.to_string()))?;
            if server.wait_until_ready().await? {
                let builder = JettraClient::builder().url(&server.url);
                return TestDatabase::connect(builder, Some(server)).await;
            }
            log = server.last_log_line();
        }
        Err(cannot_start(log))
    }

    async fn connect(builder: JettraClientBuilder, server: Option<Server>) -> Result<TestDatabase> {
        let name = format!("test_{}", uuid::Uuid::new_v4().simple());
        let database = builder.clone().build()?.database(name);

        // A wrong URL or password should fail here, not in the middle of the test.
        database.model().await?;
        Ok(TestDatabase { database, builder, server })
    }
}

impl Deref for TestDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

impl fmt::Debug for TestDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TestDatabase").field(&self.database).finish()
    }
}

impl Drop for TestDatabase {
    fn drop(&mut self) {
        if self.server.is_some() {
            return;
        }

        // The test's runtime is about to stop and cannot be blocked on, so this needs its own runtime and connections.
        let drop_database = || -> io::Result<()> {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let client = self.builder.clone().build().map_err(io::Error::other)?;
            runtime.block_on(client.database(self.name()).drop()).map_err(io::Error::other)
        };
        if let Ok(Err(error)) = std::thread::scope(|scope| scope.spawn(drop_database).join()) {
            eprintln!("cannot drop the test database {}: {error}", self.name());
        }
    }
}

/// A server process, which is killed before its directory is removed.
struct Server {
    process: Child,
    directory: TempDir,
    url: String,
    node_id: String,
}

impl Server {
    fn spawn(program: &Path) -> io::Result<Server> {
        let directory = tempfile::Builder::new().prefix("jettra-test-").tempdir()?;
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        let node_id = format!("test-{}", uuid::Uuid::new_v4().simple());
        let log = File::create(directory.path().join(LOG_FILE))?;

        // The server runs in its own directory, so that it finds no configuration of the application.
        let is_on_path = program.components().count() == 1;
        let mut command = Command::new(if is_on_path { program.to_owned() } else { std::path::absolute(program)? });
        command.current_dir(directory.path());
        for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"JETTRA_")) {
            command.env_remove(name);
        }

        command.args(["--host", "127.0.0.1", "--port", &port.to_string(), "--node-id", &node_id, "--exit-with-stdin"]);
        let process = command.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log).spawn()?;
        Ok(Server { process, directory, url: format!("http://127.0.0.1:{port}"), node_id })
    }

    /// Returns false if the process has exited or takes too long.
    async fn wait_until_ready(&mut self) -> Result<bool> {
        let client = JettraClient::builder().url(&self.url).build()?;
        let started = Instant::now();

        while started.elapsed() < START_TIMEOUT && matches!(self.process.try_wait(), Ok(None)) {
            // The id tells this server from that of another test on the same port.
            let is_ready = client.inner()?.is_ready(&self.url).await;
            if is_ready && client.list_database_details().await.is_ok() && client.node() == Some(self.node_id.clone()) {
                return Ok(true);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(false)
    }

    fn last_log_line(&self) -> String {
        let log = std::fs::read_to_string(self.directory.path().join(LOG_FILE)).unwrap_or_default();
        log.lines().last().unwrap_or("it did not become ready").to_owned()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if the process is already gone.
        self.process.kill().ok();
        self.process.wait().ok();
    }
}
