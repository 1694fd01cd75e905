//! Locks the data directory, and reads the node's identity, secret and certificates.

use std::path::Path;
use std::sync::Arc;

use super::settings::cluster_options;
use crate::cluster::Cluster;
use crate::cluster::identity::{self, Identity};
use crate::config::{self, Config};
use crate::offline::{recover, repair};
use crate::peers::{Secret, Secrets};
use crate::raft::Backend;
use crate::sys::environment::{DirectoryLock, Environment};
use crate::sys::fatal::{FatalError, Kind};
use crate::tls::Tls;

/// Creates and locks `dir`, and checks that a node may start from it.
pub(super) async fn lock_data_dir(dir: &Path, environment: &Environment) -> Result<DirectoryLock, String> {
    let locked = environment.blocking.spawn_write({
        let disk = environment.disk.clone();
        let dir = dir.to_owned();
        move || disk.lock(&dir)
    });
    let lock = locked.await.map_err(|e| e.to_string())??;

    let disk = &*environment.disk;
    if let Some(why) = recover::unfinished(dir, disk).or_else(|| recover::backup::unfinished(dir, disk)) {
        return Err(why);
    }
    if !disk.exists(&identity::path(dir)) && disk.is_dir(&dir.join("log")) {
        return Err(format!(
            "{} is missing, so the owner of the existing log is unknown: restore the file from a copy, or move {} aside",
            identity::path(dir).display(),
            dir.display()
        ));
    }
    Ok(lock)
}

/// Creates the node's view of its cluster. The log and the store are not open yet.
pub(super) async fn cluster(
    config: &Config,
    backend: Arc<dyn Backend>,
    environment: &Environment,
) -> Result<Arc<Cluster>, String> {
    let dir = &config.data_dir;
    let corrected = environment.blocking.spawn_write({
        let environment = environment.clone();
        let dir = dir.clone();
        move || repair::correct_small_files(&dir, &environment)
    });
    corrected.await.map_err(|e| e.to_string())?.map_err(|e| unreadable(&e, dir))?;

    let name = config.node_id.as_ref().map(|name| name.as_str());
    let identity = Identity::load_or_create(dir, name, environment).map_err(|e| unreadable(&e, dir))?;

    let stored = Secret::load_in(&dir.join("secret"), &*environment.disk).map_err(|e| unreadable(&e, dir))?;
    let parse = |text: &config::Secret| Secret::new(text.expose());
    let configured = config.cluster_secret.as_ref().and_then(parse);
    let before = config.cluster_secret_before.as_ref().and_then(parse);
    let is_generated = configured.is_none();
    let secrets = configured.or(stored).map(|now| Secrets { now, before });

    let loaded = environment.blocking.spawn({
        let config = config.clone();
        move || Tls::load(&config)
    });
    let tls = loaded.await.map_err(|e| e.to_string())??;

    Cluster::new(cluster_options(config, backend, environment), identity, secrets, is_generated, tls)
}

/// The message for a small file in `dir` that is unreadable or corrupt.
fn unreadable(e: &std::io::Error, dir: &Path) -> String {
    match Kind::of(e) {
        Kind::Damage => FatalError::new(Kind::Damage, e.to_string()).with_hint(dir),
        Kind::Other => format!("{}: {e}", dir.display()),
        kind => FatalError::new(kind, format!("{}: {e}", dir.display())).with_hint(dir),
    }
}
