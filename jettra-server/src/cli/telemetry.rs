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

/// The start of the target of every event that this crate logs.
const CRATE_PREFIX: &str = "jettra_server::";

/// Module paths of earlier releases, each with the modules that hold its code now. Existing `LogLevel` values name the old paths.
const MOVED_MODULES: &[(&str, &[&str])] = &[
    ("api", &["http", "service"]),
    ("api::amend", &["service::updates::update_many"]),
    ("api::answer", &["http::response"]),
    ("api::backups", &["http::routes::backups"]),
    ("api::gate", &["http::middleware"]),
    ("api::listener", &["net::listener"]),
    ("api::live", &["http::cluster_feed", "http::routes::cluster_stream"]),
    ("api::loader", &["service::bulk::bulk_load"]),
    ("api::places", &["net::slots"]),
    ("api::relay", &["http::proxy"]),
    ("api::server", &["http::conn::server", "net::acceptor"]),
    ("cluster::addresses", &["cluster::local::addresses"]),
    ("cluster::admission", &["cluster::membership::admission"]),
    ("cluster::audit", &["cluster::status::audit"]),
    ("cluster::claim", &["cluster::local::split_brain"]),
    ("cluster::consistency", &["cluster::routing::consistency"]),
    ("cluster::doctor::definitions", &["cluster::doctor::notices"]),
    ("cluster::duties", &["cluster::tasks"]),
    ("cluster::duties::examination", &["cluster::tasks::health_check"]),
    ("cluster::duties::hearing", &["cluster::tasks::failure_detector"]),
    ("cluster::duties::samples", &["cluster::tasks::sampler"]),
    ("cluster::ending", &["cluster::local::shutdown"]),
    ("cluster::facts", &["cluster::status::view"]),
    ("cluster::holds", &["cluster::routing::leases"]),
    ("cluster::identity", &["cluster::local::identity"]),
    ("cluster::join", &["cluster::membership::join"]),
    ("cluster::journal", &["cluster::status::events"]),
    ("cluster::plan", &["cluster::membership::plan"]),
    ("cluster::refetch", &["cluster::local::startup"]),
    ("cluster::register", &["cluster::membership"]),
    ("cluster::register::ask", &["cluster::membership::handshake"]),
    ("cluster::replicas", &["cluster::membership::replicas"]),
    ("cluster::report", &["cluster::status::report"]),
    ("cluster::room", &["cluster::local::disk_guard"]),
    ("cluster::route", &["cluster::routing"]),
    ("cluster::shown", &["cluster::status::render"]),
    ("cluster::time", &["cluster::local::clock"]),
    ("cluster::upgrade", &["cluster::membership::upgrade"]),
    ("cluster::upkeep", &["cluster::local::maintenance"]),
    ("clock", &["sys::clock"]),
    ("courtesy", &["sys::scheduler"]),
    ("data_dir", &["offline::data_dir"]),
    ("demo", &["cli::demo"]),
    ("descriptors", &["sys::fd_limit"]),
    ("files", &["sys::files"]),
    ("lasting", &["sys::supervise"]),
    ("machine", &["sys::host_metrics"]),
    ("old_data", &["legacy", "cli::import_legacy"]),
    ("output", &["sys::stdio"]),
    ("private", &["sys::permissions"]),
    ("program", &["cli::run"]),
    ("recover", &["offline::recover"]),
    ("remedy", &["sys::fatal"]),
    ("repair", &["offline::repair"]),
    ("sealed", &["sys::checksummed"]),
    ("seldom", &["sys::log_limiter"]),
    ("service::log_level", &["service::admin::log_level"]),
    ("signals", &["sys::signals"]),
    ("transfer", &["formats"]),
];

/// Copies of `directive` for the current modules, if its target is in one that has moved.
fn translate(directive: &str) -> impl Iterator<Item = String> {
    let path = directive.trim().strip_prefix(CRATE_PREFIX).unwrap_or_default();
    MOVED_MODULES.iter().flat_map(move |(old, new)| {
        let rest = path.strip_prefix(old).filter(|rest| rest.starts_with([':', '=', '[']));
        rest.into_iter().flat_map(move |rest| new.iter().map(move |new| format!("{CRATE_PREFIX}{new}{rest}")))
    })
}

/// The filter for a `LogLevel`. Of two directives for one target the later wins, so the user's own come last.
fn filter(level: &str) -> Result<EnvFilter, String> {
    let mut directives = vec![QUIET.to_owned()];
    directives.extend(level.split(',').flat_map(translate));
    directives.push(level.to_owned());
    EnvFilter::try_new(directives.join(",")).map_err(|error| error.to_string())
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
    use std::path::Path;

    use tracing::Level;

    use super::*;

    /// Whether debug events of `http`, `service`, `cluster::tasks::scrub` and `raft` pass the filter for `level`.
    fn debug_enabled(level: &str) -> [bool; 4] {
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter(level).unwrap()), || {
            [
                tracing::enabled!(target: "jettra_server::http::rpc", Level::DEBUG),
                tracing::enabled!(target: "jettra_server::service::watch", Level::DEBUG),
                tracing::enabled!(target: "jettra_server::cluster::tasks::scrub", Level::DEBUG),
                tracing::enabled!(target: "jettra_server::raft", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn filters_with_old_module_paths_select_the_moved_code() {
        for (level, expected) in [
            ("info", [false, false, false, false]),
            ("info,jettra_server::api=debug", [true, true, false, false]),
            ("info,jettra_server::api::watch=debug", [false, true, false, false]),
            ("info,jettra_server::cluster::duties::scrub=debug", [false, false, true, false]),
            ("debug,jettra_server::api=warn", [false, false, true, true]),
            ("info,jettra_server::http=warn,jettra_server::api=debug", [false, true, false, false]),
            ("info,jettra_server::apiary=debug,other::api=debug", [false, false, false, false]),
        ] {
            assert_eq!(debug_enabled(level), expected, "{level}");
        }
    }

    #[test]
    fn a_span_filter_is_carried_over() {
        let translated: Vec<_> = translate("jettra_server::transfer[request{id=7}]=trace").collect();
        assert_eq!(translated, ["jettra_server::formats[request{id=7}]=trace"]);
    }

    #[test]
    fn every_old_path_leads_to_existing_modules() {
        for module in MOVED_MODULES.iter().flat_map(|(_, new)| *new) {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(module.replace("::", "/"));
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "there is no module {module}");
        }
    }
}
