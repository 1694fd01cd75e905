//! `ReloadOnSighup`: reads the configuration again and applies its log level.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;
use tokio::signal::unix::Signal;

use crate::config::{Config, Flags, KEYS, Loaded};
use crate::sys::log_level::LogControl;
use crate::sys::task;

/// The sources of a running node's configuration.
pub(super) struct Reloader {
    /// The file that the command line names.
    pub file: Option<PathBuf>,
    pub flags: Flags,
    /// The result of loading them at startup.
    pub initial: Config,
    pub log: Arc<LogControl>,
}

impl Reloader {
    /// Reloads after each signal.
    pub async fn run(self, mut hangup: Signal) {
        let reloader = Arc::new(self);
        while hangup.recv().await.is_some() {
            let reloader = reloader.clone();
            let outcome = task::spawn_blocking(move || reloader.reload()).await;
            if let Err(error) = outcome.unwrap_or_else(|panic| Err(panic.to_string())) {
                tracing::error!(error, "failed to reload the configuration; the previous one stays in effect");
            }
        }
    }

    fn reload(&self) -> Result<(), String> {
        let Loaded { config, warnings, .. } =
            Config::load(self.file.as_deref(), &self.flags).map_err(|error| error.to_string())?;
        self.log.configure(&config.log_level)?;

        warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let pending = keys_that_need_restart(&self.initial, &config);
        if !pending.is_empty() {
            tracing::warn!(keys = pending.join(", "), "changed keys take effect at the next start");
        }
        tracing::info!(log_level = config.log_level, "reloaded the configuration");
        Ok(())
    }
}

fn keys_that_need_restart(old: &Config, new: &Config) -> Vec<&'static str> {
    let old_values: Value = serde_json::to_value(old).unwrap_or_default();
    let new_values: Value = serde_json::to_value(new).unwrap_or_default();
    let differs = |name: &&str| match *name {
        "LogLevel" => false,
        // Serialized secrets are masked.
        "AdminPassword" => old.admin_password != new.admin_password,
        "ClusterSecret" => old.cluster_secret != new.cluster_secret,
        "ClusterSecretBefore" => old.cluster_secret_before != new.cluster_secret_before,
        name => old_values[name] != new_values[name],
    };
    KEYS.iter().map(|key| key.name).filter(differs).collect()
}
