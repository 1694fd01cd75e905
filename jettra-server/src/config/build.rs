//! Validates the merged values and builds a [`Config`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use tracing_subscriber::EnvFilter;

use super::effective::{Config, LogFormat};
use super::error::ConfigError;
use super::keys::{self, Key};
use super::memory;
use super::mongo_version::MongoVersion;
use super::source::Source;
use super::timings::Timings;
use super::types::{NodeUrl, Secret, is_loopback};
use super::values::{FileText, Flags, Values};
use crate::storage::EngineKind;
use crate::sys::fd_limit;

const DEFAULT_PORT: u16 = 8080;
/// The default of `DrainMs` in a cluster: enough for a readiness probe that runs every second.
const CLUSTER_DRAIN: Duration = Duration::from_secs(2);
const MAX_ZONE_BYTES: usize = 63;
const MIB: usize = 1 << 20;
/// The expected value in errors about the paths of certificates and keys.
const PEM: &str = "a PEM file, such as certs/db1/cert.pem";

impl Config {
    /// With these values of `LogRetainEntries` and `LogRetainBytes`, the log grows for members that are behind.
    pub(crate) const DEFAULT_LOG_ENTRIES: u64 = 100_000;
    pub(crate) const DEFAULT_LOG_BYTES: u64 = 256 << 20;

    /// Merges and validates the given file, environment variables and flags, instead of those of this process.
    pub fn resolve(
        file: Option<&FileText>,
        env: &BTreeMap<String, String>,
        flags: &Flags,
    ) -> Result<Loaded, ConfigError> {
        let mut values = Values::default();
        let (mut warnings, note) = match file {
            Some(file) => values.add_file(file)?,
            None => (Vec::new(), None),
        };
        warnings.extend(values.add_env(env)?);
        values.add_flags(flags)?;
        let mut config = build(&values)?;
        warnings.extend(memory::fit(&mut config, &values)?);
        warnings.extend(without_effect(&config));
        Ok(Loaded { config, warnings, note, sources: values.sources(), file: file.map(|file| file.path.clone()) })
    }
}

/// The least default of `CacheBytes`. It is also that of sled, whose cache does not follow the size of the data.
const SMALL_CACHE_BYTES: usize = 24 * MIB;

/// A configuration, with the sources of its values and the warnings from loading it.
#[derive(Debug, Clone, PartialEq)]
pub struct Loaded {
    /// The effective configuration.
    pub config: Config,
    /// One-line warnings for the operator, for example about unknown keys or settings that have no effect.
    pub warnings: Vec<String>,
    /// An informational message that requires no action: the list of obsolete keys that were ignored.
    pub note: Option<String>,
    /// The source of each configured value, by key name. Keys with their default value are absent.
    pub sources: BTreeMap<&'static str, Source>,
    /// The path of the configuration file, if one was read.
    pub file: Option<PathBuf>,
}

impl Loaded {
    /// Sizes the default cache for the engine of an existing data directory, which may not be `StorageEngine`.
    pub(crate) fn adapt_to(&mut self, engine: EngineKind) {
        if !self.sources.contains_key(keys::CACHE_BYTES.name) {
            self.config.cache_bytes = default_cache_bytes(engine, self.config.memory_bytes);
        }
    }
}

fn default_cache_bytes(engine: EngineKind, memory: usize) -> usize {
    if engine == EngineKind::Sled { SMALL_CACHE_BYTES } else { (memory / 32).max(SMALL_CACHE_BYTES) }
}

impl Default for Config {
    /// A standalone node on port 8080 with its data in `data`.
    fn default() -> Self {
        defaults_within(memory::default_total())
    }
}

/// The defaults of a node whose total is `memory`.
fn defaults_within(memory: usize) -> Config {
    let timings = Timings::default();
    let max_connections = fd_limit::default_connections(memory, fd_limit::limit());
    Config {
        host: "0.0.0.0".to_owned(),
        port: DEFAULT_PORT,
        mongo_port: None,
        mongo_replica_set: None,
        mongo_advertise: None,
        mongo_version: MongoVersion::default(),
        probe_port: None,
        data_dir: PathBuf::from("data"),
        backup_dir: None,
        distributed: false,
        node_id: None,
        bootstrap: false,
        bootstrap_expect: 0,
        voter: true,
        zone: None,
        peers: Vec::new(),
        advertise_url: NodeUrl::localhost(DEFAULT_PORT),
        admin_password: None,
        cluster_secret: None,
        cluster_secret_before: None,
        tls_cert: None,
        tls_key: None,
        tls_ca: None,
        tls_client_auth: false,
        allowed_hosts: Vec::new(),
        trusted_proxies: Vec::new(),
        metrics_public: false,
        mongo_vector_scores: false,
        mongo_list_system_names: false,
        heartbeat: timings.heartbeat,
        election_min: timings.election_min,
        election_max: timings.election_max,
        inactive_after: timings.inactive_after,
        request_timeout: crate::limits::REQUEST_TIMEOUT,
        mongo_max_time: Duration::ZERO,
        reject_writes_early: false,
        send_timeout: Duration::from_secs(30),
        slow_query: Duration::from_millis(100),
        drain: Duration::ZERO,
        hold_feature_level: false,
        max_body_bytes: 16 * MIB,
        max_connections,
        max_connections_per_address: max_connections.div_ceil(2),
        memory_bytes: memory,
        max_in_flight_bytes: 64 * MIB,
        max_answer_bytes: 128 * MIB,
        query_memory_bytes: (memory / 4).max(128 * MIB),
        storage_engine: EngineKind::Fjall,
        cache_bytes: default_cache_bytes(EngineKind::Fjall, memory),
        vector_cache_bytes: (memory / 8).max(32 * MIB),
        write_buffer_bytes: (memory / 512).clamp(64 * MIB, 256 * MIB),
        log_retain_entries: Config::DEFAULT_LOG_ENTRIES,
        log_retain_bytes: Config::DEFAULT_LOG_BYTES,
        disk_reserve_bytes: 256 << 20,
        log_format: LogFormat::Human,
        log_level: "info".to_owned(),
        reload_on_sighup: false,
    }
}

fn build(values: &Values) -> Result<Config, ConfigError> {
    let default = defaults_within(values.number(keys::MEMORY_BYTES, memory::default_total())?);
    let timings = Timings::resolve(values)?;
    let host = host(values)?.unwrap_or(default.host);
    let port = values.number(keys::PORT, default.port)?;
    let tls_cert = path(values, keys::TLS_CERT, PEM)?;
    let advertise_url = advertise_url(values, &host, port, tls_cert.is_some())?;
    let max_body_bytes = values.number(keys::MAX_BODY_BYTES, default.max_body_bytes)?;
    let max_connections = values.number(keys::MAX_CONNECTIONS, default.max_connections)?;
    let default_drain = if values.switch(keys::DISTRIBUTED)? == Some(true) { CLUSTER_DRAIN } else { default.drain };
    let storage_engine = storage_engine(values)?.unwrap_or(default.storage_engine);
    let mongo_port = Some(values.number(keys::MONGO_PORT, 0)?).filter(|port| *port > 0);
    let (mongo_replica_set, mongo_advertise) = replica_set(values, &advertise_url, mongo_port)?.unzip();
    Ok(Config {
        mongo_port,
        mongo_replica_set,
        mongo_advertise,
        mongo_version: mongo_version(values)?,
        probe_port: Some(values.number(keys::PROBE_PORT, 0)?).filter(|port| *port > 0),
        data_dir: path(values, keys::DATA_DIR, "a directory, such as data or /var/lib/jettra")?
            .unwrap_or(default.data_dir),
        backup_dir: path(values, keys::BACKUP_DIR, "a directory, such as /mnt/backups")?,
        distributed: values.switch(keys::DISTRIBUTED)?.unwrap_or(default.distributed),
        node_id: parsed(values, keys::NODE_ID)?,
        bootstrap: values.switch(keys::BOOTSTRAP)?.unwrap_or(default.bootstrap),
        bootstrap_expect: bootstrap_expect(values, &advertise_url)?,
        voter: voter(values)?,
        zone: zone(values)?,
        peers: peers(values, &advertise_url)?,
        admin_password: secret(values, keys::ADMIN_PASSWORD)?,
        cluster_secret: cluster_secret(values, keys::CLUSTER_SECRET)?,
        cluster_secret_before: cluster_secret_before(values)?,
        tls_key: path(values, keys::TLS_KEY, PEM)?,
        tls_ca: path(values, keys::TLS_CA, PEM)?,
        tls_client_auth: tls_client_auth(values, tls_cert.is_some())?,
        tls_cert,
        allowed_hosts: allowed_hosts(values)?,
        trusted_proxies: trusted_proxies(values)?,
        metrics_public: values.switch(keys::METRICS_PUBLIC)?.unwrap_or(default.metrics_public),
        mongo_vector_scores: values.switch(keys::MONGO_VECTOR_SCORES)?.unwrap_or(default.mongo_vector_scores),
        mongo_list_system_names: values
            .switch(keys::MONGO_LIST_SYSTEM_NAMES)?
            .unwrap_or(default.mongo_list_system_names),
        heartbeat: timings.heartbeat,
        election_min: timings.election_min,
        election_max: timings.election_max,
        inactive_after: timings.inactive_after,
        request_timeout: milliseconds(values, keys::REQUEST_TIMEOUT_MS, default.request_timeout)?,
        mongo_max_time: milliseconds(values, keys::MONGO_MAX_TIME_MS, default.mongo_max_time)?,
        reject_writes_early: values.switch(keys::REJECT_WRITES_EARLY)?.unwrap_or(default.reject_writes_early),
        send_timeout: milliseconds(values, keys::SEND_TIMEOUT_MS, default.send_timeout)?,
        slow_query: milliseconds(values, keys::SLOW_QUERY_MS, default.slow_query)?,
        drain: milliseconds(values, keys::DRAIN_MS, default_drain)?,
        hold_feature_level: values.switch(keys::HOLD_FEATURE_LEVEL)?.unwrap_or(default.hold_feature_level),
        max_connections,
        max_connections_per_address: values.number(keys::MAX_CONNECTIONS_PER_ADDRESS, max_connections.div_ceil(2))?,
        memory_bytes: default.memory_bytes,
        max_in_flight_bytes: max_in_flight_bytes(values, max_body_bytes, default.max_in_flight_bytes)?,
        max_answer_bytes: max_answer_bytes(values, max_body_bytes, default.max_answer_bytes)?,
        query_memory_bytes: values.number(keys::QUERY_MEMORY_BYTES, default.query_memory_bytes)?,
        storage_engine,
        cache_bytes: values.number(keys::CACHE_BYTES, default_cache_bytes(storage_engine, default.memory_bytes))?,
        vector_cache_bytes: values.number(keys::VECTOR_CACHE_BYTES, default.vector_cache_bytes)?,
        write_buffer_bytes: values.number(keys::WRITE_BUFFER_BYTES, default.write_buffer_bytes)?,
        log_retain_entries: values.number(keys::LOG_RETAIN_ENTRIES, default.log_retain_entries)?,
        log_retain_bytes: values.number(keys::LOG_RETAIN_BYTES, default.log_retain_bytes)?,
        disk_reserve_bytes: values.number(keys::DISK_RESERVE_BYTES, default.disk_reserve_bytes)?,
        log_format: log_format(values)?.unwrap_or(default.log_format),
        log_level: log_level(values)?.unwrap_or(default.log_level),
        reload_on_sighup: values.switch(keys::RELOAD_ON_SIGHUP)?.unwrap_or(default.reload_on_sighup),
        host,
        port,
        advertise_url,
        max_body_bytes,
    })
}

fn mongo_version(values: &Values) -> Result<MongoVersion, ConfigError> {
    let Some(text) = values.text(keys::MONGO_VERSION)? else { return Ok(MongoVersion::default()) };
    MongoVersion::parse(&text).ok_or_else(|| values.wrong(keys::MONGO_VERSION, "a version such as 8.0 or 8.0.4"))
}

/// The name of the replica set, and this member's address.
fn replica_set(values: &Values, url: &NodeUrl, port: Option<u16>) -> Result<Option<(String, String)>, ConfigError> {
    let address = values.text(keys::MONGO_ADVERTISE)?;
    let Some(name) = values.text(keys::MONGO_REPLICA_SET)? else {
        return address
            .map_or(Ok(None), |_| Err(values.wrong(keys::MONGO_ADVERTISE, "no value unless MongoReplicaSet is set")));
    };
    if name.is_empty() || name.contains(|c: char| c.is_whitespace() || c.is_control() || c == '/') {
        return Err(values.wrong(keys::MONGO_REPLICA_SET, "a name without spaces or slashes, such as rs0"));
    }
    let port = port.ok_or_else(|| values.wrong(keys::MONGO_REPLICA_SET, "no value unless MongoPort is set"))?;
    let address = address.unwrap_or_else(|| format!("{}:{port}", url.host())).to_lowercase();
    if !format!("http://{address}").parse::<NodeUrl>().is_ok_and(|url| url.authority() == address) {
        return Err(values.wrong(keys::MONGO_ADVERTISE, "a host and a port, such as db1.example.com:27017"));
    }
    Ok(Some((name, address)))
}

fn zone(values: &Values) -> Result<Option<String>, ConfigError> {
    let Some(zone) = values.text(keys::ZONE)?.filter(|zone| !zone.is_empty()) else { return Ok(None) };
    check_zone(&zone).map_err(|expected| values.wrong(keys::ZONE, expected))?;
    Ok(Some(zone))
}

/// Validates the name of a zone. The error describes a valid name.
pub(crate) fn check_zone(zone: &str) -> Result<(), &'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if zone.len() <= MAX_ZONE_BYTES && zone.bytes().all(is_allowed) {
        return Ok(());
    }
    Err("up to 63 ASCII letters, digits, hyphens, underscores and dots, such as eu-west-1a")
}

fn host(values: &Values) -> Result<Option<String>, ConfigError> {
    let Some(text) = values.text(keys::HOST)? else { return Ok(None) };
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    let name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    let plausible = bare.parse::<std::net::IpAddr>().is_ok() || (!bare.is_empty() && bare.bytes().all(name));
    match plausible {
        true => Ok(Some(bare.to_owned())),
        false => Err(values.wrong(keys::HOST, "an address or host name to listen on, such as 0.0.0.0, without a port")),
    }
}

fn path(values: &Values, key: &Key, wanted: &str) -> Result<Option<PathBuf>, ConfigError> {
    match values.text(key)? {
        Some(text) if text.trim().is_empty() || text.contains('\0') => Err(values.wrong(key, wanted)),
        text => Ok(text.map(PathBuf::from)),
    }
}

/// Returns `AdvertiseUrl` if it is set. The default is `http://<Host>:<Port>`, with `localhost` for a wildcard or loopback
/// `Host`, and with `https` if the node has a certificate.
fn advertise_url(values: &Values, host: &str, port: u16, speaks_tls: bool) -> Result<NodeUrl, ConfigError> {
    if let Some(url) = parsed::<NodeUrl>(values, keys::ADVERTISE_URL)? {
        return match speaks_tls && !url.is_by_tls() {
            true => Err(values
                .wrong(keys::ADVERTISE_URL, "an https URL, because the port accepts only TLS when TlsCert is set")),
            false => Ok(url),
        };
    }
    let by = |url: NodeUrl| if speaks_tls { url.by_tls() } else { url };
    let address = host.parse::<std::net::IpAddr>().ok();
    if address.is_some_and(|address| address.is_unspecified()) || is_loopback(host) {
        return Ok(by(NodeUrl::localhost(port)));
    }
    let authority =
        if address.is_some_and(|address| address.is_ipv6()) { format!("[{host}]") } else { host.to_owned() };
    format!("http://{authority}:{port}")
        .parse()
        .map(by)
        .map_err(|_| values.wrong(keys::HOST, "a host name that is valid in a URL; otherwise set AdvertiseUrl"))
}

/// Reads `Voter`, which must be true on a node that creates a cluster.
fn voter(values: &Values) -> Result<bool, ConfigError> {
    let voter = values.switch(keys::VOTER)?.unwrap_or(true);
    if !voter && values.switch(keys::BOOTSTRAP)? == Some(true) {
        return Err(values.wrong(keys::VOTER, "true if Bootstrap is true: the node that creates a cluster is a voter"));
    }
    Ok(voter)
}

/// `Peers` names the founders. A founder may omit itself, and a node that is added later lists only the founders.
fn bootstrap_expect(values: &Values, own: &NodeUrl) -> Result<usize, ConfigError> {
    let expected = values.number(keys::BOOTSTRAP_EXPECT, 0)?;
    if expected == 0 {
        return Ok(0);
    }
    if values.switch(keys::DISTRIBUTED)? != Some(true) {
        return Err(values.wrong(keys::DISTRIBUTED, "true if BootstrapExpect is set"));
    }
    if values.switch(keys::BOOTSTRAP)? == Some(true) {
        return Err(values.wrong(keys::BOOTSTRAP, "false if BootstrapExpect is set: remove one of the two keys"));
    }
    let others = peers(values, own)?.len();
    let is_listed = values.list(keys::PEERS)?.iter().any(|url| url.parse::<NodeUrl>().is_ok_and(|url| url == *own));
    let is_founder = others + 1 == expected;
    if !is_founder && (is_listed || others != expected) {
        return Err(
            values.wrong(keys::PEERS, format!("the URLs of exactly {expected} founders, as BootstrapExpect says"))
        );
    }
    if is_founder && !voter(values)? {
        return Err(values.wrong(keys::VOTER, "true on a founder of BootstrapExpect"));
    }
    Ok(expected)
}

/// Reads `Peers` in order, without duplicates and without this node, so that all nodes can use the same list.
fn peers(values: &Values, own: &NodeUrl) -> Result<Vec<NodeUrl>, ConfigError> {
    let mut peers = Vec::new();
    for text in values.list(keys::PEERS)? {
        let url = text
            .parse::<NodeUrl>()
            .map_err(|expected| values.wrong(keys::PEERS, format!("a list of URLs; {text:?} is not {expected}")))?;
        if url != *own && !peers.contains(&url) {
            peers.push(url);
        }
    }
    Ok(peers)
}

fn tls_client_auth(values: &Values, speaks_tls: bool) -> Result<bool, ConfigError> {
    match values.switch(keys::TLS_CLIENT_AUTH)? {
        Some(true) if !speaks_tls => Err(values.wrong(keys::TLS_CLIENT_AUTH, "false unless TlsCert is set")),
        switch => Ok(switch.unwrap_or_default()),
    }
}

fn allowed_hosts(values: &Values) -> Result<Vec<String>, ConfigError> {
    let hosts = values.list(keys::ALLOWED_HOSTS)?;
    let plausible = |host: &String| !host.is_empty() && !host.contains(['/', '@', ' ', '*']);
    match hosts.iter().all(plausible) {
        true => Ok(hosts.into_iter().map(|host| host.to_ascii_lowercase()).collect()),
        false => {
            Err(values.wrong(keys::ALLOWED_HOSTS, "a list of names such as db.example.com or db.example.com:8080"))
        }
    }
}

fn trusted_proxies(values: &Values) -> Result<Vec<IpAddr>, ConfigError> {
    let addresses = values.list(keys::TRUSTED_PROXIES)?;
    let parsed = addresses.iter().map(|address| address.parse().map(|ip: IpAddr| ip.to_canonical()));
    parsed
        .collect::<Result<_, _>>()
        .map_err(|_| values.wrong(keys::TRUSTED_PROXIES, "a list of addresses such as 10.0.0.5"))
}

fn secret(values: &Values, key: &Key) -> Result<Option<Secret>, ConfigError> {
    match values.secret(key)? {
        Some(secret) if secret.expose().is_empty() => {
            Err(values.wrong(key, "a non-empty string: omit the key to leave it unset"))
        }
        Some(secret) if secret.expose() == Secret::MASK => {
            Err(values.wrong(key, "the secret itself, not the mask that --print-config shows"))
        }
        secret => Ok(secret),
    }
}

/// The minimum length of a cluster secret. A shorter secret could be guessed.
const MIN_CLUSTER_SECRET_BYTES: usize = 16;

fn cluster_secret(values: &Values, key: &Key) -> Result<Option<Secret>, ConfigError> {
    match secret(values, key)? {
        Some(secret) if secret.expose().trim().len() < MIN_CLUSTER_SECRET_BYTES => Err(values.wrong(
            key,
            "at least 16 bytes, because a shorter secret can be guessed: generate one with openssl rand -hex 32 and \
             use it on every node",
        )),
        secret => Ok(secret),
    }
}

/// Reads `ClusterSecretBefore`, which requires a different value in `ClusterSecret`.
fn cluster_secret_before(values: &Values) -> Result<Option<Secret>, ConfigError> {
    let Some(before) = cluster_secret(values, keys::CLUSTER_SECRET_BEFORE)? else { return Ok(None) };
    match secret(values, keys::CLUSTER_SECRET)? {
        None => Err(values.wrong(keys::CLUSTER_SECRET_BEFORE, "accompanied by the new secret in ClusterSecret")),
        Some(now) if now == before => Err(values.wrong(
            keys::CLUSTER_SECRET_BEFORE,
            "different from ClusterSecret: set it to the previous secret, or omit the key",
        )),
        Some(_) => Ok(Some(before)),
    }
}

fn max_in_flight_bytes(values: &Values, max_body_bytes: usize, default: usize) -> Result<usize, ConfigError> {
    let bytes = values.number(keys::MAX_IN_FLIGHT_BYTES, default.max(max_body_bytes))?;
    match bytes >= max_body_bytes {
        true => Ok(bytes),
        false => Err(values.wrong(
            keys::MAX_IN_FLIGHT_BYTES,
            format!("at least MaxBodyBytes ({max_body_bytes}): otherwise a body of that size could never be written"),
        )),
    }
}

fn max_answer_bytes(values: &Values, max_body_bytes: usize, default: usize) -> Result<usize, ConfigError> {
    let bytes = values.number(keys::MAX_ANSWER_BYTES, default.max(max_body_bytes))?;
    match bytes >= max_body_bytes {
        true => Ok(bytes),
        false => Err(values.wrong(
            keys::MAX_ANSWER_BYTES,
            format!(
                "at least MaxBodyBytes ({max_body_bytes}): otherwise a document of that size could never be returned"
            ),
        )),
    }
}

fn log_format(values: &Values) -> Result<Option<LogFormat>, ConfigError> {
    match values.text(keys::LOG_FORMAT)?.as_deref() {
        None => Ok(None),
        Some("human") => Ok(Some(LogFormat::Human)),
        Some("json") => Ok(Some(LogFormat::Json)),
        Some(_) => Err(values.wrong(keys::LOG_FORMAT, "\"human\" or \"json\"")),
    }
}

fn storage_engine(values: &Values) -> Result<Option<EngineKind>, ConfigError> {
    let Some(name) = values.text(keys::STORAGE_ENGINE)? else { return Ok(None) };
    name.parse().map(Some).map_err(|()| values.wrong(keys::STORAGE_ENGINE, "\"fjall\" or \"sled\""))
}

fn log_level(values: &Values) -> Result<Option<String>, ConfigError> {
    let Some(text) = values.text(keys::LOG_LEVEL)? else { return Ok(None) };
    check_log_level(&text).map_err(|expected| values.wrong(keys::LOG_LEVEL, expected))?;
    Ok(Some(text))
}

/// Validates a value of `LogLevel`. The error lists the valid values.
pub(crate) fn check_log_level(text: &str) -> Result<(), &'static str> {
    // `EnvFilter` would take a misspelt level for the name of a module, and silence everything else.
    let is_level = |part: &str| part.parse::<tracing::level_filters::LevelFilter>().is_ok();
    let is_meaningful = text.split(',').all(|part| part.contains(['=', '[', ']']) || is_level(part.trim()));
    if is_meaningful && EnvFilter::try_new(text).is_ok() {
        return Ok(());
    }
    Err("off, error, warn, info, debug or trace, or directives such as info,jettra_server=debug")
}

fn milliseconds(values: &Values, key: &Key, default: Duration) -> Result<Duration, ConfigError> {
    let default = u64::try_from(default.as_millis()).unwrap_or(u64::MAX);
    values.number(key, default).map(Duration::from_millis)
}

fn parsed<T: std::str::FromStr<Err = String>>(values: &Values, key: &Key) -> Result<Option<T>, ConfigError> {
    match values.text(key)? {
        None => Ok(None),
        Some(text) => text.parse().map(Some).map_err(|expected| values.wrong(key, expected)),
    }
}

/// Returns warnings about valid settings that probably do not have the intended effect.
fn without_effect(config: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    if !config.distributed && (config.bootstrap || !config.peers.is_empty()) {
        warnings.push(
            "Bootstrap and Peers have no effect while distributed is false: set it to true to run a cluster".to_owned(),
        );
    }
    if !config.voter && (!config.distributed || config.peers.is_empty()) {
        warnings.push(
            "Voter is false but has no effect without distributed and Peers: set both, or register this node with \
             \"voter\": false"
                .to_owned(),
        );
    }
    if config.distributed
        && config.advertise_url.is_loopback()
        && let Some(peer) = config.peers.iter().find(|peer| !peer.is_loopback())
    {
        warnings.push(format!(
            "AdvertiseUrl is {}, which {peer} cannot reach: set it to this machine's own address",
            config.advertise_url
        ));
    }
    if config.cluster_secret_before.is_some() {
        warnings.push(
            "ClusterSecretBefore is still accepted in addition to ClusterSecret: remove it once every node has the \
             new secret"
                .to_owned(),
        );
    }
    warnings
}
