//! The table of configuration keys, which defines the file's keys, the environment variables, the flags and `--help`.

use std::ops::RangeInclusive;

/// A configuration setting.
#[derive(Debug)]
pub struct Key {
    /// The case-sensitive name in `config.json`.
    pub name: &'static str,
    /// The environment variable.
    pub env: &'static str,
    /// The command-line flag, without the dashes. Secrets have no flag, because other users can see a process's arguments.
    pub flag: Option<&'static str>,
    /// The type of the value.
    pub kind: Kind,
    /// The description for `--help`, including the default.
    pub help: &'static str,
}

/// The type of a key's value.
#[derive(Debug)]
pub enum Kind {
    /// A string.
    Text,
    /// A string that is masked in all output.
    Secret,
    /// `true` or `false`.
    Switch,
    /// An integer in this range.
    Number(RangeInclusive<u64>),
    /// A list of strings. Environment variables and flags separate the items with commas.
    List,
}

macro_rules! keys {
    ($($constant:ident = $name:literal, $env:literal, $flag:expr, $kind:expr, $help:literal;)*) => {
        $(pub(super) const $constant: &Key =
            &Key { name: $name, env: $env, flag: $flag, kind: $kind, help: $help };)*
        /// All keys, in the order in which `--help` lists them.
        pub const KEYS: &[&Key] = &[$($constant),*];
    };
}

const BYTES_MAX: u64 = 1 << 40;
/// The least memory total. It holds the largest document on its way through the node.
pub(super) const MIN_TOTAL_BYTES: usize = 512 << 20;
const MS_MAX: u64 = 3_600_000;

#[rustfmt::skip]
keys! {
    HOST = "Host", "JETTRA_HOST", Some("host"), Kind::Text,
        "Address or host name to listen on [default: 0.0.0.0]";
    PORT = "Port", "JETTRA_PORT", Some("port"), Kind::Number(1..=65_535),
        "Port for clients, other nodes, the web UI and probes [default: 8080]";
    MONGO_PORT = "MongoPort", "JETTRA_MONGO_PORT", Some("mongo-port"), Kind::Number(1..=65_535),
        "Port for MongoDB's drivers and tools, usually 27017 [default: none, the protocol is off]";
    MONGO_REPLICA_SET = "MongoReplicaSet", "JETTRA_MONGO_REPLICA_SET", Some("mongo-replica-set"), Kind::Text,
        "Name of the replica set that MongoDB's drivers see, the same on all nodes [default: none, each node is a router]";
    MONGO_ADVERTISE = "MongoAdvertise", "JETTRA_MONGO_ADVERTISE", Some("mongo-advertise"), Kind::Text,
        "host:port at which drivers reach this member of the replica set [default: the host of AdvertiseUrl, and MongoPort]";
    MONGO_VERSION = "MongoVersion", "JETTRA_MONGO_VERSION", Some("mongo-version"), Kind::Text,
        "MongoDB version to report, for applications that require a newer one; it enables no features [default: 7.0.0]";
    PROBE_PORT = "ProbePort", "JETTRA_PROBE_PORT", Some("probe-port"), Kind::Number(1..=65_535),
        "Additional port without TLS for /livez, /readyz, /leaderz and, with MetricsPublic, /metrics [default: none]";
    DATA_DIR = "DataDir", "JETTRA_DATA_DIR", Some("data-dir"), Kind::Text,
        "Data directory; a relative path starts at the working directory [default: data]";
    BACKUP_DIR = "BackupDir", "JETTRA_BACKUP_DIR", Some("backup-dir"), Kind::Text,
        "Directory for this node's backups, preferably on another disk [default: backups in DataDir]";
    DISTRIBUTED = "distributed", "JETTRA_DISTRIBUTED", Some("distributed"), Kind::Switch,
        "Run as a member of a cluster instead of a standalone node [default: false]";
    NODE_ID = "NodeID", "JETTRA_NODE_ID", Some("node-id"), Kind::Text,
        "Unique name of this node [default: generated at the first start]";
    BOOTSTRAP = "Bootstrap", "JETTRA_BOOTSTRAP", Some("bootstrap"), Kind::Switch,
        "Create a new cluster if the data directory is empty, once all Peers confirm that they have none [default: false]";
    BOOTSTRAP_EXPECT = "BootstrapExpect", "JETTRA_BOOTSTRAP_EXPECT", Some("bootstrap-expect"), Kind::Number(0..=9),
        "Number of founders in Peers, which create a cluster only if all are empty; safe to leave on every node; 0 is off [default: 0]";
    VOTER = "Voter", "JETTRA_VOTER", Some("voter"), Kind::Switch,
        "Join through Peers as a voter; false joins as a read replica [default: true]";
    ZONE = "Zone", "JETTRA_ZONE", Some("zone"), Kind::Text,
        "Failure domain of this node, such as a data center or a rack [default: none]";
    PEERS = "Peers", "JETTRA_PEERS", Some("peers"), Kind::List,
        "URLs of nodes through which this node joins the cluster [default: none]";
    ADVERTISE_URL = "AdvertiseUrl", "JETTRA_ADVERTISE_URL", Some("advertise-url"), Kind::Text,
        "URL at which clients and other nodes reach this node [default: derived from Host and Port]";
    ADMIN_PASSWORD = "AdminPassword", "JETTRA_ADMIN_PASSWORD", None, Kind::Secret,
        "Initial password of the user admin, 8 to 1024 bytes";
    CLUSTER_SECRET = "ClusterSecret", "JETTRA_CLUSTER_SECRET", None, Kind::Secret,
        "Shared secret that authenticates nodes to each other, at least 16 bytes";
    CLUSTER_SECRET_BEFORE = "ClusterSecretBefore", "JETTRA_CLUSTER_SECRET_BEFORE", None, Kind::Secret,
        "Previous cluster secret, still accepted during a rolling secret rotation [default: none]";
    TLS_CERT = "TlsCert", "JETTRA_TLS_CERT", Some("tls-cert"), Kind::Text,
        "PEM file with this node's certificate chain; if set, the port accepts only TLS [default: none]";
    TLS_KEY = "TlsKey", "JETTRA_TLS_KEY", Some("tls-key"), Kind::Text,
        "PEM file with the private key of TlsCert [default: key.pem beside TlsCert]";
    TLS_CA = "TlsCa", "JETTRA_TLS_CA", Some("tls-ca"), Kind::Text,
        "PEM file with the CA certificates that verify other nodes [default: ca.pem beside TlsCert, or the system's CAs]";
    TLS_CLIENT_AUTH = "TlsClientAuth", "JETTRA_TLS_CLIENT_AUTH", Some("tls-client-auth"), Kind::Switch,
        "Require every client to present a certificate signed by TlsCa (mutual TLS) [default: false]";
    ALLOWED_HOSTS = "AllowedHosts", "JETTRA_ALLOWED_HOSTS", Some("allowed-hosts"), Kind::List,
        "Additional Host header values to accept, as name or name:port [default: none]";
    TRUSTED_PROXIES = "TrustedProxies", "JETTRA_TRUSTED_PROXIES", Some("trusted-proxies"), Kind::List,
        "Addresses of proxies whose X-Forwarded-For header identifies the client [default: none]";
    METRICS_PUBLIC = "MetricsPublic", "JETTRA_METRICS_PUBLIC", Some("metrics-public"), Kind::Switch,
        "Allow other machines to read the metrics without credentials [default: false]";
    HEARTBEAT_MS = "HeartbeatMs", "JETTRA_HEARTBEAT_MS", Some("heartbeat-ms"), Kind::Number(5..=MS_MAX),
        "Raft heartbeat interval in milliseconds; must exceed the round trip between nodes [default: 250]";
    ELECTION_MIN_MS = "ElectionMinMs", "JETTRA_ELECTION_MIN_MS", Some("election-min-ms"), Kind::Number(10..=MS_MAX),
        "Minimum election timeout in milliseconds; must exceed a round trip plus an fsync [default: 1200]";
    ELECTION_MAX_MS = "ElectionMaxMs", "JETTRA_ELECTION_MAX_MS", Some("election-max-ms"), Kind::Number(10..=MS_MAX),
        "Maximum election timeout in milliseconds; unset timings are derived from those that are set [default: 1600]";
    INACTIVE_AFTER_MS = "InactiveAfterMs", "JETTRA_INACTIVE_AFTER_MS", Some("inactive-after-ms"), Kind::Number(100..=MS_MAX),
        "Show a member as INACTIVE after this many milliseconds without contact [default: 3000]";
    REQUEST_TIMEOUT_MS = "RequestTimeoutMs", "JETTRA_REQUEST_TIMEOUT_MS", Some("request-timeout-ms"), Kind::Number(100..=MS_MAX),
        "Timeout in milliseconds for requests that do not specify one [default: 10000]";
    MONGO_MAX_TIME_MS = "MongoMaxTimeMs", "JETTRA_MONGO_MAX_TIME_MS", Some("mongo-max-time-ms"), Kind::Number(0..=24 * MS_MAX),
        "Time limit in milliseconds for a driver's queries, writes and index builds without maxTimeMS; 0 is no limit [default: 0]";
    REJECT_WRITES_EARLY = "RejectWritesEarly", "JETTRA_REJECT_WRITES_EARLY", Some("reject-writes-early"), Kind::Switch,
        "Under overload, reject a write with busy after about 100 ms instead of letting it wait [default: false]";
    SEND_TIMEOUT_MS = "SendTimeoutMs", "JETTRA_SEND_TIMEOUT_MS", Some("send-timeout-ms"), Kind::Number(100..=MS_MAX),
        "Close a connection if the client reads no response data for this many milliseconds [default: 30000]";
    SLOW_QUERY_MS = "SlowQueryMs", "JETTRA_SLOW_QUERY_MS", Some("slow-query-ms"), Kind::Number(0..=MS_MAX),
        "Record queries that take at least this many milliseconds in the slow-query log; 0 records all [default: 100]";
    DRAIN_MS = "DrainMs", "JETTRA_DRAIN_MS", Some("drain-ms"), Kind::Number(0..=MS_MAX),
        "Before a graceful stop, fail /readyz but keep serving for this many milliseconds [default: 2000 if distributed, else 0]";
    HOLD_FEATURE_LEVEL = "HoldFeatureLevel", "JETTRA_HOLD_FEATURE_LEVEL", Some("hold-feature-level"), Kind::Switch,
        "After a rolling upgrade, keep the cluster from raising its feature level by itself, so that you can still go back [default: false]";
    MAX_BODY_BYTES = "MaxBodyBytes", "JETTRA_MAX_BODY_BYTES", Some("max-body-bytes"), Kind::Number(1_024..=1 << 30),
        "Maximum size of a request body in bytes [default: 16777216]";
    MAX_CONNECTIONS = "MaxConnections", "JETTRA_MAX_CONNECTIONS", Some("max-connections"), Kind::Number(16..=1_000_000),
        "Maximum number of concurrent connections [default: one per 160 KiB of MemoryBytes, within the limit on open files, from 1000 to 50000]";
    MAX_CONNECTIONS_PER_ADDRESS = "MaxConnectionsPerAddress", "JETTRA_MAX_CONNECTIONS_PER_ADDRESS", Some("max-connections-per-address"), Kind::Number(1..=1_000_000),
        "Maximum number of concurrent connections from one remote address [default: half of MaxConnections]";
    MEMORY_BYTES = "MemoryBytes", "JETTRA_MEMORY_BYTES", Some("memory-bytes"), Kind::Number(MIN_TOTAL_BYTES as u64..=64 * BYTES_MAX),
        "Memory of the whole node in bytes; the other memory settings limit parts of it [default: the container's or machine's memory, and at least 512 MiB]";
    MAX_IN_FLIGHT_BYTES = "MaxInFlightBytes", "JETTRA_MAX_IN_FLIGHT_BYTES", Some("max-in-flight-bytes"), Kind::Number(1_024..=BYTES_MAX),
        "Maximum size of all in-flight request bodies in bytes; further ones wait [default: 67108864]";
    MAX_ANSWER_BYTES = "MaxAnswerBytes", "JETTRA_MAX_ANSWER_BYTES", Some("max-answer-bytes"), Kind::Number(1_024..=BYTES_MAX),
        "Maximum size of all in-flight responses in bytes; further ones wait [default: 134217728]";
    QUERY_MEMORY_BYTES = "QueryMemoryBytes", "JETTRA_QUERY_MEMORY_BYTES", Some("query-memory-bytes"), Kind::Number(262_144..=BYTES_MAX),
        "Memory for all queries and cursors in bytes; beyond it, they spill to disk or wait [default: a quarter of MemoryBytes, and at least 128 MiB]";
    STORAGE_ENGINE = "StorageEngine", "JETTRA_STORAGE_ENGINE", Some("storage-engine"), Kind::Text,
        "Storage engine of a new data directory, fjall or sled; an existing directory keeps its engine [default: fjall]";
    CACHE_BYTES = "CacheBytes", "JETTRA_CACHE_BYTES", Some("cache-bytes"), Kind::Number(1 << 20..=BYTES_MAX),
        "Maximum size of the document cache in bytes, in addition to the operating system's page cache [default: a 32nd of MemoryBytes, at least 24 MiB; 24 MiB with sled]";
    VECTOR_CACHE_BYTES = "VectorCacheBytes", "JETTRA_VECTOR_CACHE_BYTES", Some("vector-cache-bytes"), Kind::Number(0..=BYTES_MAX),
        "Maximum size of the cache for vector indexes in bytes; a search reads the documents that do not fit [default: an eighth of MemoryBytes, and at least 32 MiB]";
    WRITE_BUFFER_BYTES = "WriteBufferBytes", "JETTRA_WRITE_BUFFER_BYTES", Some("write-buffer-bytes"), Kind::Number(1 << 20..=BYTES_MAX),
        "Size in bytes of the buffer that holds writes until the next checkpoint [default: a 512th of MemoryBytes, from 64 to 256 MiB]";
    LOG_RETAIN_ENTRIES = "LogRetainEntries", "JETTRA_LOG_RETAIN_ENTRIES", Some("log-retain-entries"), Kind::Number(1..=100_000_000),
        "Number of Raft log entries retained; the default grows while a member is behind [default: 100000]";
    LOG_RETAIN_BYTES = "LogRetainBytes", "JETTRA_LOG_RETAIN_BYTES", Some("log-retain-bytes"), Kind::Number(1 << 20..=BYTES_MAX),
        "Size in bytes of the Raft log retained; the default grows while a member is behind [default: 268435456]";
    DISK_RESERVE_BYTES = "DiskReserveBytes", "JETTRA_DISK_RESERVE_BYTES", Some("disk-reserve-bytes"), Kind::Number(0..=BYTES_MAX),
        "Free disk space in bytes below which writes fail with `storage_full` [default: 268435456]";
    MONGO_VECTOR_SCORES = "MongoVectorScores", "JETTRA_MONGO_VECTOR_SCORES", Some("mongo-vector-scores"), Kind::Switch,
        "Compute vectorSearchScore with MongoDB's formulas; set it on all nodes [default: false]";
    MONGO_LIST_SYSTEM_NAMES = "MongoListSystemNames", "JETTRA_MONGO_LIST_SYSTEM_NAMES", Some("mongo-list-system-names"), Kind::Switch,
        "List admin, config, local and system.views for drivers, as MongoDB does; set it on all nodes [default: false]";
    LOG_FORMAT = "LogFormat", "JETTRA_LOG_FORMAT", Some("log-format"), Kind::Text,
        "Format of log lines, human or json [default: human]";
    LOG_LEVEL = "LogLevel", "JETTRA_LOG_LEVEL", Some("log-level"), Kind::Text,
        "Log level, or tracing directives such as info,jettra_server=debug [default: info]";
    RELOAD_ON_SIGHUP = "ReloadOnSighup", "JETTRA_RELOAD_ON_SIGHUP", Some("reload-on-sighup"), Kind::Switch,
        "On SIGHUP, read LogLevel from the configuration again instead of stopping; the systemd unit sets it [default: false]";
}

impl Key {
    /// Finds a key by its exact name in `config.json`.
    pub(super) fn named(name: &str) -> Option<&'static Key> {
        KEYS.iter().copied().find(|key| key.name == name)
    }

    /// Finds a key by its name, ignoring case.
    pub(super) fn resembling(name: &str) -> Option<&'static Key> {
        KEYS.iter().copied().find(|key| key.name.eq_ignore_ascii_case(name))
    }

    /// Finds the secret of which the unknown key `name` is probably a misspelling: ignoring case, `name` is at most one edit
    /// away from the secret's key or environment variable.
    pub(super) fn of_secret_meant_by(name: &str) -> Option<&'static Key> {
        let key = KEYS.iter().copied().find(|key| key.is_secret() && is_nearly(key.name, name));
        key.or_else(|| Key::of_variable_meant_by(name))
    }

    /// Finds the secret of whose environment variable `name` is probably a misspelling.
    pub(super) fn of_variable_meant_by(name: &str) -> Option<&'static Key> {
        KEYS.iter().copied().find(|key| key.is_secret() && is_nearly(key.env, name))
    }

    /// Whether the value must be masked in output.
    pub(super) fn is_secret(&self) -> bool {
        matches!(self.kind, Kind::Secret)
    }
}

impl Kind {
    /// Describes the valid values, for error messages.
    pub(super) fn expectation(&self) -> String {
        match self {
            Kind::Text | Kind::Secret => "a string".to_owned(),
            Kind::Switch => "true or false".to_owned(),
            Kind::Number(range) => format!("a whole number from {} to {}", range.start(), range.end()),
            Kind::List => "a list of strings".to_owned(),
        }
    }
}

fn is_nearly(known: &str, name: &str) -> bool {
    is_within_one_edit(&known.to_ascii_lowercase(), &name.to_ascii_lowercase())
}

/// Whether `a` and `b` differ by at most one insertion, deletion, substitution or swap of adjacent bytes.
fn is_within_one_edit(a: &str, b: &str) -> bool {
    let (a, b) = (a.as_bytes(), b.as_bytes());
    let (a, b) = if a.len() <= b.len() { (a, b) } else { (b, a) };
    let same = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let (a, b) = (&a[same..], &b[same..]);
    match (a, b) {
        ([], []) => true,
        (a, [_, rest @ ..]) if rest == a => true,
        ([_, a @ ..], [_, b @ ..]) if a == b => true,
        ([a, b, rest @ ..], [c, d, others @ ..]) => (a, b) == (d, c) && rest == others,
        _ => false,
    }
}
