//! Turns the values of a builder into a configuration.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use serde_json::{Map, Value};

use crate::config::{Config, FileText, Flags, KEYS, NodeUrl};
use crate::node::settings::check_admin_password;
use crate::raft;
use crate::sys::environment::SystemDisk;

/// The keys that configure the process of `jettra-server`.
const PROCESS_KEYS: [&str; 3] = ["LogFormat", "LogLevel", "ReloadOnSighup"];
/// The value of [`Config::port`] until the system has chosen a port.
const ANY_PORT: u16 = 0;

/// Unvalidated values, by their keys in `config.json`.
#[derive(Clone)]
pub(super) struct Settings {
    data_dir: PathBuf,
    values: Map<String, Value>,
}

impl Settings {
    pub fn new(data_dir: PathBuf) -> Self {
        Settings { data_dir, values: Map::new() }
    }

    /// `null` restores the default, as in `config.json`.
    pub fn set(&mut self, key: String, value: Value) {
        if value.is_null() {
            self.values.remove(&key);
        } else {
            self.values.insert(key, value);
        }
    }

    /// Validates the values, and logs the warnings about them. Blocks.
    pub fn resolve(mut self) -> Result<Config, String> {
        self.values.keys().try_for_each(|key| check_key(key))?;
        self.add_defaults()?;
        let has_port = self.values.contains_key("Port");

        let file = FileText { path: "the node's settings".into(), text: Value::Object(self.values).to_string() };
        let resolved = Config::resolve(Some(&file), &BTreeMap::new(), &Flags::default());
        let mut loaded = resolved.map_err(|error| error.to_string())?;
        if loaded.config.distributed && !has_port {
            return Err("a member of a cluster needs a fixed address: set AdvertiseUrl or Port".to_owned());
        }
        loaded.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));

        if let Some(engine) = raft::state_engine(&loaded.config.data_dir.join("state")) {
            loaded.adapt_to(engine);
        }
        let mut config = loaded.config;
        if !has_port {
            config.port = ANY_PORT;
        }
        make_paths_absolute(&mut config)?;
        check_admin_password(&mut config, &SystemDisk).map_err(|why| why.replace(" (JETTRA_ADMIN_PASSWORD)", ""))?;
        Ok(config)
    }

    /// Adds the defaults that differ from those of `jettra-server`: the node listens only where its URL requires it.
    fn add_defaults(&mut self) -> Result<(), String> {
        let Some(data_dir) = self.data_dir.to_str() else {
            return Err(format!("the path {} is not UTF-8: choose another data directory", self.data_dir.display()));
        };
        self.values.entry("DataDir").or_insert(data_dir.into());

        // `Config::resolve` reports an invalid URL.
        let url = self.values.get("AdvertiseUrl").and_then(|url| url.as_str()?.parse::<NodeUrl>().ok());
        let host = match &url {
            None => "localhost",
            Some(url) if url.is_loopback() => url.host(),
            Some(_) => "0.0.0.0",
        };
        self.values.entry("Host").or_insert(host.into());
        if let Some(port) = url.as_ref().and_then(port_of) {
            self.values.entry("Port").or_insert(port.into());
        }
        Ok(())
    }
}

/// Lists only the keys, because some values are secrets.
impl std::fmt::Debug for Settings {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let keys: Vec<&String> = self.values.keys().collect();
        formatter.debug_struct("Settings").field("data_dir", &self.data_dir).field("keys", &keys).finish()
    }
}

/// The server only warns about a key without effect, but a program may have no logger.
fn check_key(name: &str) -> Result<(), String> {
    if PROCESS_KEYS.contains(&name) {
        return Err(format!("{name} does not apply, because the program owns the log and the signals: remove it"));
    }
    match KEYS.iter().find(|key| key.name.eq_ignore_ascii_case(name)) {
        Some(key) if key.name == name => Ok(()),
        Some(key) => Err(format!("unknown setting {name:?}: did you mean {:?}?", key.name)),
        None => Err(format!("unknown setting {name:?}: see the configuration reference for the keys")),
    }
}

/// The program may change its working directory while the node runs.
fn make_paths_absolute(config: &mut Config) -> Result<(), String> {
    let optional = [&mut config.backup_dir, &mut config.tls_cert, &mut config.tls_key, &mut config.tls_ca];
    for path in optional.into_iter().flatten().chain([&mut config.data_dir]) {
        *path = std::path::absolute(&*path)
            .map_err(|error| format!("cannot resolve {}: {error}: give an absolute path", path.display()))?;
    }
    Ok(())
}

fn port_of(url: &NodeUrl) -> Option<u16> {
    url.authority().rsplit(':').next()?.parse().ok()
}

/// Records the `port` that the node has bound, if the settings had none.
pub(super) fn adopt_port(config: &mut Config, port: u16) -> Result<(), String> {
    if config.port == ANY_PORT {
        let scheme = if config.advertise_url.is_by_tls() { "https" } else { "http" };
        config.advertise_url = format!("{scheme}://{}:{port}", config.advertise_url.host()).parse()?;
        config.port = port;
    }
    Ok(())
}

/// The URL for the program's own client. Without a password, a node accepts only loopback connections. A certificate,
/// however, need only be valid for the advertised host.
pub(super) fn local_url(config: &Config) -> NodeUrl {
    let is_wildcard = config.host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified());
    if config.tls_cert.is_none() && (is_wildcard || config.host == "localhost") {
        NodeUrl::localhost(config.port)
    } else {
        config.advertise_url.clone()
    }
}
