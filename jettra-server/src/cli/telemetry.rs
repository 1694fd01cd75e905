//! Writes `tracing` events to standard error, as human-readable text or as JSON.

use std::io::IsTerminal as _;

use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, reload};

use crate::config::LogFormat;
use crate::sys::log_level::LogControl;
use crate::sys::stdio;

/// The default filters for libraries, some of which log every heartbeat. `LogLevel` overrides a filter by naming its target.
///
/// Two targets are off because the node reports their failures itself: openraft repeats a fatal error for every request,
/// and `lsm_tree` logs an error even for a compaction that a shutdown cancels.
const QUIET: &str = "openraft=off,raft_log=warn,chunked_wal=warn,sled=warn,lsm_tree=warn,lsm_tree::compaction=off,hyper=warn,hyper_util=warn,reqwest=warn,object_store=warn,h2=warn,rustls=warn";

/// The filter for a `LogLevel`. Of two directives for one target the later wins, so the user's own come last.
fn filter(level: &str) -> Result<EnvFilter, String> {
    EnvFilter::try_new(format!("{QUIET},{level}")).map_err(|error| error.to_string())
}

/// Installs the global subscriber, which writes to standard error. `level` is a level or a list of directives, and
/// overrides the defaults in [`QUIET`].
///
/// Fails if a subscriber is already installed, or if `level` is malformed, which a validated configuration rules out.
pub fn start(format: LogFormat, level: &str) -> Result<LogControl, String> {
    let (reloadable, handle) = reload::Layer::new(filter(level)?);
    let registry = tracing_subscriber::registry().with(reloadable);
    let lines = tracing_subscriber::fmt::layer().with_writer(stdio::Lines).log_internal_errors(false);
    let started = match format {
        LogFormat::Human => registry.with(lines.with_ansi(std::io::stderr().is_terminal())).try_init(),
        LogFormat::Json => registry.with(lines.json().flatten_event(true).with_current_span(false)).try_init(),
    };
    started.map_err(|error| error.to_string())?;

    let install = move |level: &str| handle.reload(filter(level)?).map_err(|error| error.to_string());
    Ok(LogControl::new(level, Box::new(install)))
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    /// Whether debug events of `http`, `raft` and the library openraft pass the filter for `level`.
    fn debug_enabled(level: &str) -> [bool; 3] {
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter(level).unwrap()), || {
            [
                tracing::enabled!(target: "jettra_server::http::rpc", Level::DEBUG),
                tracing::enabled!(target: "jettra_server::raft", Level::DEBUG),
                tracing::enabled!(target: "openraft", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn a_filter_selects_modules_and_a_library_only_by_name() {
        for (level, expected) in [
            ("info", [false, false, false]),
            ("debug", [true, true, false]),
            ("info,jettra_server::http=debug", [true, false, false]),
            ("info,openraft=debug", [false, false, true]),
        ] {
            assert_eq!(debug_enabled(level), expected, "{level}");
        }
    }
}
