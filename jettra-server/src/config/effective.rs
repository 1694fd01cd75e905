//! The effective configuration of a node, and its JSON form.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Serialize, Serializer};

use super::mongo_version::MongoVersion;
use super::types::{NodeName, NodeUrl, Secret};
use crate::storage::EngineKind;

/// The validated settings with which a node starts.
///
/// It serializes with the keys of `config.json` and with secrets masked, for `GET /api/config` and `--print-config`.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Config {
    /// The address or host name to listen on.
    pub host: String,
    /// The HTTP port, shared by clients, other nodes, the web UI and probes.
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
    /// The data directory. [`Config::load`] makes the path absolute.
    pub data_dir: PathBuf,
    /// The directory for this node's backups; with `None`, `backups` in the data directory.
    pub backup_dir: Option<PathBuf>,
    /// Whether the node runs as a member of a cluster instead of standalone.
    #[serde(rename = "distributed")]
    pub distributed: bool,
    /// The node's unique name. With `None`, the node generates a name at its first start and stores it.
    #[serde(rename = "NodeID")]
    pub node_id: Option<NodeName>,
    /// Whether the node creates a cluster if its data directory is empty and no reachable peer has one.
    pub bootstrap: bool,
    /// The number of founders that must all be empty for a cluster to be created; 0 turns this off.
    pub bootstrap_expect: usize,
    /// Whether the node joins through `peers` as a voter. Otherwise it joins as a read replica.
    pub voter: bool,
    /// The node's failure domain, such as a data center or a rack.
    pub zone: Option<String>,
    /// The nodes through which this node joins the cluster, in the configured order and without its own URL.
    pub peers: Vec<NodeUrl>,
    /// The URL at which clients and other nodes reach this node.
    pub advertise_url: NodeUrl,
    /// The initial password of the user `admin`. It has no effect once an administrator exists.
    pub admin_password: Option<Secret>,
    /// The shared secret that authenticates nodes to each other. With `None`, the first node generates one.
    pub cluster_secret: Option<Secret>,
    /// The previous cluster secret, which is still accepted during a rolling secret rotation.
    pub cluster_secret_before: Option<Secret>,
    /// The PEM file with this node's certificate chain. If it is set, the port accepts only TLS.
    pub tls_cert: Option<PathBuf>,
    /// The PEM file with the private key; with `None`, `key.pem` in the certificate's directory.
    pub tls_key: Option<PathBuf>,
    /// The PEM file with the CA certificates that verify other nodes. With `None`, the node uses `ca.pem` in the
    /// certificate's directory if it exists, and the system's CAs otherwise.
    pub tls_ca: Option<PathBuf>,
    /// Whether every client must present a certificate signed by a CA of `tls_ca` (mutual TLS).
    pub tls_client_auth: bool,
    /// Further values of the `Host` header to accept, as `name` or `name:port`.
    pub allowed_hosts: Vec<String>,
    /// The addresses of proxies whose `X-Forwarded-For` header is trusted to identify the client.
    pub trusted_proxies: Vec<IpAddr>,
    /// Whether other machines may read the metrics without credentials.
    pub metrics_public: bool,
    /// The interval between the Raft leader's heartbeats.
    #[serde(rename = "HeartbeatMs", serialize_with = "milliseconds")]
    pub heartbeat: Duration,
    /// The minimum election timeout: the time without contact with a leader after which a follower starts an election.
    #[serde(rename = "ElectionMinMs", serialize_with = "milliseconds")]
    pub election_min: Duration,
    /// The maximum election timeout. Each node chooses a random timeout between the minimum and this value.
    #[serde(rename = "ElectionMaxMs", serialize_with = "milliseconds")]
    pub election_max: Duration,
    /// The time without contact after which a member is shown as `INACTIVE`.
    #[serde(rename = "InactiveAfterMs", serialize_with = "milliseconds")]
    pub inactive_after: Duration,
    /// The time limit for requests that have no `timeout` parameter.
    #[serde(rename = "RequestTimeoutMs", serialize_with = "milliseconds")]
    pub request_timeout: Duration,
    /// The default of a driver's `maxTimeMS`; zero for no limit.
    #[serde(rename = "MongoMaxTimeMs", serialize_with = "milliseconds")]
    pub mongo_max_time: Duration,
    /// Whether a write that cannot start soon fails.
    pub reject_writes_early: bool,
    /// The node closes a connection if the client reads no response data for this long.
    #[serde(rename = "SendTimeoutMs", serialize_with = "milliseconds")]
    pub send_timeout: Duration,
    /// The duration from which a query is recorded in the slow-query log.
    #[serde(rename = "SlowQueryMs", serialize_with = "milliseconds")]
    pub slow_query: Duration,
    /// How long the node keeps serving after it was asked to stop, while it sends clients to other nodes.
    #[serde(rename = "DrainMs", serialize_with = "milliseconds")]
    pub drain: Duration,
    /// Whether this node keeps the cluster from raising its feature level by itself.
    pub hold_feature_level: bool,
    /// The maximum size of a request body, in bytes.
    pub max_body_bytes: usize,
    /// The maximum number of concurrent connections.
    pub max_connections: usize,
    /// The maximum number of concurrent connections from one address. Loopback is exempt, and an IPv6 /64 is one address.
    pub max_connections_per_address: usize,
    /// The memory of the whole node, in bytes.
    pub memory_bytes: usize,
    /// The maximum total size of in-flight requests, in bytes. Further writes wait, and then fail with `busy`.
    pub max_in_flight_bytes: usize,
    /// The maximum total size of in-flight responses, in bytes. Further reads wait, and then fail with `busy`.
    pub max_answer_bytes: usize,
    /// Memory for all queries and cursors, in bytes.
    pub query_memory_bytes: usize,
    /// The storage engine of a new data directory. An existing directory keeps its engine.
    pub storage_engine: EngineKind,
    /// Memory for cached documents, in bytes.
    pub cache_bytes: usize,
    /// Memory for the quantized vectors of vector indexes, in bytes.
    pub vector_cache_bytes: usize,
    /// The size of the buffer that holds writes until the next checkpoint, in bytes.
    pub write_buffer_bytes: usize,
    /// The number of Raft log entries retained for followers that lag behind.
    pub log_retain_entries: u64,
    /// The size of the retained Raft log, in bytes. The stricter of this limit and `log_retain_entries` applies.
    pub log_retain_bytes: u64,
    /// The free disk space below which writes fail with `storage_full`, in bytes.
    pub disk_reserve_bytes: u64,
    /// Whether `vectorSearchScore` follows MongoDB's formulas.
    pub mongo_vector_scores: bool,
    /// Whether a driver's lists include `admin`, `config`, `local` and `system.views` without naming them.
    pub mongo_list_system_names: bool,
    /// The format of log lines.
    pub log_format: LogFormat,
    /// The log filter: a level, or `tracing` directives such as `info,jettra_server::raft=debug`.
    pub log_level: String,
    /// Whether SIGHUP makes `jettra-server` reload its configuration instead of stopping.
    pub reload_on_sighup: bool,
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    Human,
    /// One JSON object per line.
    Json,
}

impl Config {
    /// Returns the configuration as compact JSON with secrets masked, for `GET /api/config`.
    pub fn masked_json(&self) -> String {
        // Serialization fails only for a path that is not UTF-8, which yields an empty string.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the configuration as indented JSON with secrets masked, for `--print-config`.
    pub fn masked_json_pretty(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default()
    }
}

fn milliseconds<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u128(duration.as_millis())
}
