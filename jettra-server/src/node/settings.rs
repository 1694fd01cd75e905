//! Adapts the configuration to the machine, and derives the cluster's options from it.

use std::sync::Arc;

use crate::cluster::{Options, identity};
use crate::config::{Config, PASSWORD_BYTES};
use crate::raft::{Backend, LogGrowth, Settings};
use crate::storage;
use crate::sys::environment::{Disk, Environment};
use crate::sys::fd_limit;

/// Rejects an `AdminPassword` of invalid length if this start creates a cluster, which would then have no password. On
/// any other start the setting may be a leftover, so it is ignored with a warning.
pub(super) fn check_admin_password(config: &mut Config, disk: &dyn Disk) -> Result<(), String> {
    if config.admin_password.take_if(|password| !PASSWORD_BYTES.contains(&password.expose().len())).is_none() {
        return Ok(());
    }
    if !disk.exists(&identity::path(&config.data_dir))
        && (config.bootstrap || expected_founders(config) > 0 || !config.distributed)
    {
        return Err("AdminPassword (JETTRA_ADMIN_PASSWORD) must be 8 to 1024 bytes: choose another one".to_owned());
    }
    tracing::warn!(
        "AdminPassword (JETTRA_ADMIN_PASSWORD) is ignored because it is not 8 to 1024 bytes long; a password that is \
         already set stays valid, and a cluster without one stays in protected mode: remove the setting"
    );
    Ok(())
}

/// Lowers `MaxConnections` to fit the open file limit, leaving enough descriptors for the node's own files.
pub(super) fn fit_connections(config: &mut Config, limit: usize) -> Result<(), String> {
    let allowed = fd_limit::fit(config.max_connections, limit)?;
    if allowed < config.max_connections {
        tracing::warn!(
            limit,
            wanted = config.max_connections,
            connections = allowed,
            "lowering MaxConnections to fit the limit on open files (ulimit -Hn, LimitNOFILE=)"
        );
    }
    config.max_connections = allowed;
    config.max_connections_per_address = config.max_connections_per_address.min(allowed);
    Ok(())
}

/// `BootstrapExpect`, or 0 on a node that cannot be a founder.
pub(super) fn expected_founders(config: &Config) -> usize {
    if config.distributed && config.voter { config.bootstrap_expect } else { 0 }
}

pub(super) fn cluster_options(config: &Config, backend: Arc<dyn Backend>, environment: &Environment) -> Options {
    Options {
        memory: config.memory_limits(),
        environment: environment.clone(),
        backend,
        data_dir: config.data_dir.clone(),
        backup_dir: config.backup_dir.clone().unwrap_or_else(|| config.data_dir.join("backups")),
        url: config.advertise_url.as_str().to_owned(),
        port: config.port,
        zone: config.zone.clone(),
        driver_port: config.mongo_port,
        driver_address: config.mongo_advertise.clone(),
        allowed_hosts: config.allowed_hosts.clone(),
        distributed: config.distributed,
        bootstrap: config.bootstrap,
        bootstrap_expect: expected_founders(config),
        inactive_after: config.inactive_after,
        drain: config.drain,
        holds_feature_level: config.hold_feature_level,
        raft: Settings {
            heartbeat: config.heartbeat,
            election_min: config.election_min,
            election_max: config.election_max,
            retain_entries: config.log_retain_entries,
            log_growth: LogGrowth {
                entries: config.log_retain_entries == Config::DEFAULT_LOG_ENTRIES,
                bytes: config.log_retain_bytes == Config::DEFAULT_LOG_BYTES,
            },
            in_flight_bytes: config.max_in_flight_bytes,
        },
        storage: storage::Options {
            engine: config.storage_engine,
            cache_bytes: config.cache_bytes,
            buffer_bytes: config.write_buffer_bytes,
            vector_cache_bytes: config.vector_cache_bytes,
        },
        retain_bytes: config.log_retain_bytes,
        peers: config.peers.iter().map(|p| p.as_str().to_owned()).collect(),
        disk_reserve_bytes: config.disk_reserve_bytes,
    }
}
