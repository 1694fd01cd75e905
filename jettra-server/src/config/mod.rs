//! Node configuration: merges `config.json`, the environment and flags into a validated [`Config`].
//!
//! # Layout
//!
//! - `keys`: the table of every key: its name in the file, in the environment and as a flag, what
//!   values it takes, what it is for
//! - `values`: the layers merged; each value remembers where it came from, so that an error can say it
//! - `build`: from merged values to a checked [`Config`]
//! - `file`: which `config.json` counts, and the only code here that touches files and environment
//! - `variables`: warnings about unknown environment variables
//! - `old_keys`: those of the product that this one replaces
//! - `types`: [`NodeName`], [`NodeUrl`], [`Secret`]; `mongo_version`: [`MongoVersion`]
//!
//! A flag counts more than the environment, the environment more than the file, the file more than
//! the default. Only `file` has effects: [`Config::resolve`] is a function of its arguments.

mod build;
mod file;
mod keys;
mod memory;
mod mongo_version;
mod old_keys;
#[cfg(test)]
mod tests;
mod timings;
mod types;
mod values;
mod variables;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Serialize, Serializer};

pub use crate::storage::EngineKind;
pub(crate) use build::{check_log_level, check_zone};
pub use keys::{KEYS, Key, Kind};
pub use mongo_version::MongoVersion;
pub use types::{NodeName, NodeUrl, PASSWORD_BYTES, Secret};
pub use values::{FileText, Flags, Source};

/// Everything a node is told at its start, checked.
///
/// It serialises with the keys of `config.json`, secrets masked: that is the answer to
/// `GET /api/config` and what `--print-config` shows.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Config {
    /// The address or host name to listen on.
    pub host: String,
    /// The one port for clients, nodes, the UI and probes.
    pub port: u16,
    /// The port for MongoDB's wire protocol; `None` turns the protocol off.
    pub mongo_port: Option<u16>,
    /// The name of the replica set that drivers see; with `None`, the node is a router.
    pub mongo_replica_set: Option<String>,
    /// The `host:port` that drivers discover, if the node is a member of a replica set.
    pub mongo_advertise: Option<String>,
    /// The version that the MongoDB port reports.
    pub mongo_version: MongoVersion,
    /// An additional port without TLS, for probes that have no client certificate.
    pub probe_port: Option<u16>,
    /// Where everything is kept. Absolute once loaded by [`Config::load`].
    pub data_dir: PathBuf,
    /// Directory of the node's backups; none: one in the data directory.
    pub backup_dir: Option<PathBuf>,
    /// Whether the node is, or will be, a member of a cluster.
    #[serde(rename = "distributed")]
    pub distributed: bool,
    /// The node's name, where it is configured; else the node makes one at its first start and keeps it.
    #[serde(rename = "NodeID")]
    pub node_id: Option<NodeName>,
    /// Whether this node begins a new cluster, if there is none yet.
    pub bootstrap: bool,
    /// The number of founders that must all be empty for a cluster to be created; 0 turns this off.
    pub bootstrap_expect: usize,
    /// Whether it is to vote once its peers have registered it; else it is a read replica.
    pub voter: bool,
    /// The node's failure domain, such as a data center or a rack.
    pub zone: Option<String>,
    /// Nodes to ask for registration, in this order; without this node's own URL.
    pub peers: Vec<NodeUrl>,
    /// Where clients and other nodes reach this node.
    pub advertise_url: NodeUrl,
    /// The administrator's password, for as long as no administrator exists.
    pub admin_password: Option<Secret>,
    /// What nodes prove to each other. Without one the first node makes it.
    pub cluster_secret: Option<Secret>,
    /// The secret before, which counts as well while not every node has the new one.
    pub cluster_secret_before: Option<Secret>,
    /// The certificate that this node shows, with those that lead to its authority; with it the port speaks TLS only.
    pub tls_cert: Option<PathBuf>,
    /// The certificate's key; none: `key.pem` beside it.
    pub tls_key: Option<PathBuf>,
    /// The authorities that other nodes' certificates must be of; none: `ca.pem` beside the certificate, else the system's.
    pub tls_ca: Option<PathBuf>,
    /// Whether who connects must show a certificate of these authorities.
    pub tls_client_auth: bool,
    /// Further values of the `Host` header to accept, as `name` or `name:port`.
    pub allowed_hosts: Vec<String>,
    /// Proxies that are believed for whom they ask.
    pub trusted_proxies: Vec<IpAddr>,
    /// Whether the metrics can be read without credentials from other machines too.
    pub metrics_public: bool,
    /// How often a leader is heard.
    #[serde(rename = "HeartbeatMs", serialize_with = "milliseconds")]
    pub heartbeat: Duration,
    /// The shortest silence after which a follower stands for election.
    #[serde(rename = "ElectionMinMs", serialize_with = "milliseconds")]
    pub election_min: Duration,
    /// The longest such silence. Each node draws its own between the two.
    #[serde(rename = "ElectionMaxMs", serialize_with = "milliseconds")]
    pub election_max: Duration,
    /// The silence after which a member counts as INACTIVE.
    #[serde(rename = "InactiveAfterMs", serialize_with = "milliseconds")]
    pub inactive_after: Duration,
    /// How long a request may take that names no `timeout=`.
    #[serde(rename = "RequestTimeoutMs", serialize_with = "milliseconds")]
    pub request_timeout: Duration,
    /// The default of a driver's `maxTimeMS`; zero for no limit.
    #[serde(rename = "MongoMaxTimeMs", serialize_with = "milliseconds")]
    pub mongo_max_time: Duration,
    /// How long a client may take nothing of its answer before it is cut off.
    #[serde(rename = "SendTimeoutMs", serialize_with = "milliseconds")]
    pub send_timeout: Duration,
    /// The duration from which a query is recorded in the slow-query log.
    #[serde(rename = "SlowQueryMs", serialize_with = "milliseconds")]
    pub slow_query: Duration,
    /// How long the node keeps serving after it was asked to stop, while it sends clients to other nodes.
    #[serde(rename = "DrainMs", serialize_with = "milliseconds")]
    pub drain: Duration,
    /// The longest request body, in bytes.
    pub max_body_bytes: usize,
    /// How many connections are served at once.
    pub max_connections: usize,
    /// How many of them from one address, unless it is loopback; of IPv6 a network of 64 bits counts as one.
    pub max_connections_per_address: usize,
    /// The memory of the whole node, in bytes.
    pub memory_bytes: usize,
    /// How many bytes of requests may be under way into Raft before writes get `busy`.
    pub max_in_flight_bytes: usize,
    /// How many bytes of answers may be under way before reads get `busy`.
    pub max_answer_bytes: usize,
    /// Memory for all queries and cursors, in bytes.
    pub query_memory_bytes: usize,
    /// What documents are stored with in a new data directory.
    pub storage_engine: EngineKind,
    /// Memory for cached documents, in bytes.
    pub cache_bytes: usize,
    /// Memory for the quantized vectors of vector indexes, in bytes.
    pub vector_cache_bytes: usize,
    /// Memory for what was written and waits for its turn on the disk, in bytes.
    pub write_buffer_bytes: usize,
    /// How many log entries are retained for followers that are behind.
    pub log_retain_entries: u64,
    /// How many bytes of log are retained for them. The smaller of the two bounds counts.
    pub log_retain_bytes: u64,
    /// Free disk space below which writes get `storage_full`, in bytes.
    pub disk_reserve_bytes: u64,
    /// Whether conversions accept only the dates and numbers in strings that release 0.3.0 did.
    pub strict_string_conversions: bool,
    /// Whether an SQL write is rejected if it reads a field that is stored only in another case.
    pub sql_case_guard: bool,
    /// Whether SQL computes with exact decimals in `bson` databases too.
    pub sql_exact_arithmetic: bool,
    /// Whether unique indexes are checked at the commit of a driver's transaction instead of at each statement.
    pub mongo_defer_unique_checks: bool,
    /// Whether `vectorSearchScore` follows MongoDB's formulas.
    pub mongo_vector_scores: bool,
    /// Whether a driver's lists include `admin`, `config`, `local` and `system.views` without naming them.
    pub mongo_list_system_names: bool,
    /// How log lines look.
    pub log_format: LogFormat,
    /// Which log lines are written: a level, or `tracing` directives such as `info,jettra_server::raft=debug`.
    pub log_level: String,
    /// Whether SIGHUP makes `jettra-server` reload its configuration instead of stopping.
    pub reload_on_sighup: bool,
}

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For a person at a terminal.
    Human,
    /// One JSON object a line.
    Json,
}

/// A configuration together with how it came about.
#[derive(Debug, Clone, PartialEq)]
pub struct Loaded {
    /// The effective configuration.
    pub config: Config,
    /// What a person should know, one line each: unknown keys, settings without effect.
    pub warnings: Vec<String>,
    /// What may be known, and needs nothing to be done.
    pub note: Option<String>,
    /// Where each key's value came from. Keys that are not listed have their default.
    pub sources: BTreeMap<&'static str, Source>,
    /// The `config.json` that was read.
    pub file: Option<PathBuf>,
}

/// A configuration that cannot be used. Displays as one line with what to do.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A file that was asked for, or found, cannot be read.
    #[error("cannot read the configuration file {}: {error}: check the path and its permissions", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's reason.
        error: std::io::Error,
    },
    /// The file is no JSON object.
    #[error("{} is not a valid configuration: {what}: it must be one JSON object such as {{\"Port\": 8080}}", .path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// What is wrong, with line and column.
        what: String,
    },
    /// One key's value cannot be used.
    #[error("{key} is {value} ({origin}), but must be {expected}")]
    Value {
        /// The key, as in the file.
        key: &'static str,
        /// The value that was given; masked for secrets.
        value: String,
        /// Where it came from.
        origin: Source,
        /// What it must be, and what to do.
        expected: String,
    },
    /// A name that is not known, and most likely is meant to be a secret's.
    #[error(
        "{name:?} ({origin}) is unknown but resembles {meant}, without which this node would be unprotected: rename \
         it to {meant}, or remove it"
    )]
    Misspelt {
        /// The name that was given.
        name: String,
        /// Where.
        origin: Source,
        /// What it is most likely meant to be.
        meant: &'static str,
    },
    /// A key of the product that this one replaces, without which a node would do something else than was meant.
    #[error("{name:?} ({origin}) no longer configures a cluster: remove it and set {instead}")]
    Replaced {
        /// The key that was given.
        name: String,
        /// Where.
        origin: Source,
        /// What it is replaced by.
        instead: &'static str,
    },
    /// Something about the surroundings, such as a working directory that is gone.
    #[error("{0}")]
    Surroundings(String),
}

impl Config {
    /// The configuration as `GET /api/config` answers it: compact JSON, secrets masked.
    pub fn masked_json(&self) -> String {
        // Strings, numbers, booleans and lists of strings under fixed keys: none of that can fail.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// The same for people: one key a line.
    pub fn masked_json_pretty(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default()
    }
}

impl Default for Config {
    /// A standalone node on port 8080 with its data in `data`.
    fn default() -> Self {
        build::defaults()
    }
}

fn milliseconds<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u128(duration.as_millis())
}
