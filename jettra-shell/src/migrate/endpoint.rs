//! The connection to one deployment. Every request is idempotent, so it is repeated through a failover.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::{FutureExt, TryStreamExt};
use mongodb::Client;
use mongodb::bson::{Bson, Document, RawDocumentBuf, Timestamp, doc, rawdoc};

use super::document::{flag, number};
use super::error::{Error, Kind, Result};
use super::screen::Screen;
use super::uri;

/// The driver has no timeout for a response.
const MAX_ATTEMPT: Duration = Duration::from_secs(600);
const MAX_OUTAGE: Duration = Duration::from_secs(300);
/// Long enough for an election.
const MAX_FIRST_CONTACT: Duration = Duration::from_secs(20);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Product {
    JettraDb,
    /// A replica set or a sharded cluster.
    MongoDb,
    /// A `mongod` without an oplog, and therefore without change streams.
    Standalone,
}

pub struct Endpoint<'a> {
    pub client: Client,
    pub product: Product,
    /// The product, its version and its addresses.
    pub description: String,
    /// The id of a JettraDB cluster.
    pub cluster_id: Option<String>,
    /// The cluster id, or else all known addresses. Any of them identifies the deployment in a later run.
    pub identities: BTreeSet<String>,
    /// Different shards can store the same `_id`.
    pub is_sharded: bool,
    pub max_document_bytes: usize,
    /// The options have `directConnection`, so the driver uses one server in whichever role it has.
    is_direct: bool,
    /// Set once the server has responded that it does not support search indexes.
    pub lacks_search: Cell<bool>,
    has_warned: Cell<bool>,
    /// `source` or `target`.
    side: &'static str,
    screen: &'a Screen,
    /// The latest cluster time that was observed. Reads must not be older, even on a new primary.
    observed: Cell<Option<Timestamp>>,
}

impl<'a> Endpoint<'a> {
    /// A wrong password fails at once, and a wrong address after [`MAX_FIRST_CONTACT`].
    pub async fn connect(uri: &str, side: &'static str, screen: &'a Screen) -> Result<Self> {
        let options = uri::client_options(uri, side, screen).await.map_err(|error| error.about(side))?;
        let seeds: Vec<String> = options.hosts.iter().map(ToString::to_string).collect();
        let failed = |error| {
            let error = Error::from(error).about(format!("cannot connect to the {side} at {}", seeds.join(",")));
            match error.kind {
                Kind::Login => error.with_hint("check the user, the password and authSource"),
                _ => error.with_hint("check the port and the options tls, tlsCAFile and replicaSet"),
            }
        };
        let is_direct = options.direct_connection == Some(true);
        let client = Client::with_options(options).map_err(failed)?;
        let admin = client.database("admin");
        let ask = async |name: &str| match tokio::time::timeout(MAX_ATTEMPT, admin.run_command(doc! { name: 1 })).await
        {
            Ok(reply) => reply.map_err(failed),
            Err(_) => Err(Error::unreachable(format!("the {side} does not respond"))),
        };

        let started = Instant::now();
        let hello = loop {
            match ask("isMaster").await {
                Err(error) if error.kind == Kind::Unreachable && started.elapsed() < MAX_FIRST_CONTACT => {
                    screen.status("retry", error);
                    tokio::time::sleep(MAX_PAUSE).await;
                }
                reply => break reply?,
            }
        };
        let build = ask("buildInfo").await?;
        let cluster_id = ask("connectionStatus").await?.get_str("jettradbCluster").ok().map(str::to_owned);

        let version = build.get_str("version")?;
        let (product, name) = match (build.get_str("jettradb"), hello.get_str("setName")) {
            (Ok(version), _) => (Product::JettraDb, format!("JettraDB {version}")),
            (_, Ok(set)) => (Product::MongoDb, format!("MongoDB {version} (replica set {set})")),
            _ if hello.contains_key("msg") => (Product::MongoDb, format!("MongoDB {version} (sharded)")),
            _ => (Product::Standalone, format!("MongoDB {version} (standalone)")),
        };
        let members = hello.get_array("hosts").into_iter().flatten().filter_map(Bson::as_str).map(str::to_owned);
        let identities = match &cluster_id {
            Some(id) => [id.clone()].into(),
            None => members.chain(seeds.iter().cloned()).collect(),
        };

        Ok(Endpoint {
            client,
            product,
            description: format!("{name} at {}", seeds.join(",")),
            cluster_id,
            identities,
            is_sharded: product == Product::MongoDb && !hello.contains_key("setName"),
            max_document_bytes: number(&hello, "maxBsonObjectSize") as usize,
            is_direct,
            side,
            screen,
            observed: Cell::new(None),
            lacks_search: Cell::new(false),
            has_warned: Cell::new(false),
        })
    }

    /// Repeats `attempt` while it fails with a transient error, for at most [`MAX_OUTAGE`].
    pub async fn retry<T>(&self, mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
        let mut first_failure = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let error = match tokio::time::timeout(MAX_ATTEMPT, attempt().boxed_local()).await {
                Ok(Ok(value)) => return Ok(value),
                Ok(Err(error)) => error.about(self.side),
                Err(_) => Error::unreachable("no response").about(self.side),
            };
            if !error.is_transient() {
                return Err(error);
            }
            if first_failure.get_or_insert_with(Instant::now).elapsed() > MAX_OUTAGE {
                return Err(error.with_hint("run the same command again to resume"));
            }

            self.screen.status("retry", error);
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(MAX_PAUSE);
        }
    }

    /// Reports only the first failure of a request that is polled.
    pub fn warn_once(&self, error: Error) {
        if !self.has_warned.replace(true) {
            self.screen.say("warning", error);
        }
    }

    pub async fn run(&self, db: &str, command: Document) -> Result<Document> {
        self.retry(async || Ok(self.client.database(db).run_command(command.clone()).await?)).await
    }

    /// `None` if the server rejects the command, for example because of its version or the user's roles.
    pub async fn try_run(&self, db: &str, command: Document) -> Result<Option<Document>> {
        match self.run(db, command).await {
            Err(error) if error.is_rejection() => Ok(None),
            result => result.map(Some),
        }
    }

    /// Returns all results of a command whose cursor is known to be short.
    pub async fn list(&self, db: &str, command: Document) -> Result<Vec<Document>> {
        let db = self.client.database(db);
        self.retry(async || Ok(db.run_cursor_command(command.clone()).await?.try_collect().await?)).await
    }

    /// Fails if requests reach a member of MongoDB that may lack acknowledged writes. Waits for an election to end.
    pub async fn require_primary(&self) -> Result<()> {
        // Every node of JettraDB serves linearizable reads.
        if self.product == Product::JettraDb {
            return Ok(());
        }

        let mut first_reply = None;
        let attempt = async || {
            let hello = self.client.database("admin").run_command(doc! { "isMaster": 1 }).await?;
            if flag(&hello, "ismaster") {
                return Ok(());
            }

            let problem = "this member is not the primary, so it may lack acknowledged writes";
            let primary = hello.get_str("primary").ok().filter(|primary| hello.get_str("me").ok() != Some(primary));
            let waited = first_reply.get_or_insert_with(Instant::now).elapsed();
            if !self.is_direct || (primary.is_none() && waited < MAX_FIRST_CONTACT) {
                return Err(Error::unreachable(problem));
            }
            let primary = primary.unwrap_or("the primary");
            Err(Error::new(problem).with_hint(format!("connect to {primary}, or remove directConnection")))
        };
        self.retry(attempt).await
    }

    /// The time of the latest write. Later reads include that write.
    pub async fn operation_time(&self) -> Result<Timestamp> {
        // The role can change at any time. A member that was the primary a moment ago has all earlier writes.
        self.require_primary().await?;
        let time = self.run("admin", doc! { "ping": 1 }).await?.get_timestamp("operationTime")?;
        self.observe(time);
        Ok(time)
    }

    pub fn observe(&self, time: Timestamp) {
        self.observed.update(|observed| observed.max(Some(time)));
    }

    /// Selects data that a failover cannot roll back. JettraDB's reads are linearizable by default.
    pub fn read_concern(&self) -> RawDocumentBuf {
        match (self.product, self.observed.get()) {
            (Product::MongoDb, Some(time)) => rawdoc! { "level": "majority", "afterClusterTime": time },
            (Product::MongoDb, None) => rawdoc! { "level": "majority" },
            _ => rawdoc! {},
        }
    }
}
