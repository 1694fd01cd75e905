//! Reads and changes the log level of this node. Neither needs a leader.

use jettra_client::wire::LogLevel;

use crate::config::check_log_level;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::service::access::{ADMINISTER, MONITOR};
use crate::service::context::Context;
use crate::service::shared::Service;
use crate::sys::log_level::{Levels, LogControl};

const MAX_LEVEL_BYTES: usize = 4096;

/// The current and the configured level.
pub fn get(service: &Service, context: &Context) -> Result<LogLevel> {
    context.principal.require(MONITOR)?;
    Ok(describe(service, control(service)?.levels()))
}

/// Sets the level until the next restart or reload, or with `None` returns to the configured one.
pub fn set(service: &Service, context: &Context, level: Option<&str>) -> Result<LogLevel> {
    // A level can hide access events, or make libraries log the data that they handle.
    context.principal.require(ADMINISTER)?;
    let control = control(service)?;
    if let Some(level) = level {
        validate(level)?;
    }

    // Logged first, because the new level may hide the line.
    let user = context.principal.name.as_str();
    tracing::warn!(user, to = level.unwrap_or("the configured level"), "changing the log level");
    let levels = control.set(level).map_err(Error::bad_request)?;
    Ok(describe(service, levels))
}

fn validate(level: &str) -> Result<()> {
    // An empty filter is valid, but would turn the log off.
    if level.split(',').all(|directive| directive.trim().is_empty()) {
        return Err(Error::bad_request("level is empty: give a level such as debug"));
    }
    if level.len() > MAX_LEVEL_BYTES {
        return Err(Error::bad_request(format!("level is longer than {MAX_LEVEL_BYTES} bytes: use fewer directives")));
    }
    check_log_level(level)
        .map_err(|valid| Error::bad_request(format!("level is {}, but must be {valid}", quote_truncated(level))))
}

fn control(service: &Service) -> Result<&LogControl> {
    let embedded = || Error::conflict("this node is embedded in another program: set the log level there");
    service.log.as_deref().ok_or_else(embedded)
}

fn describe(service: &Service, levels: Levels) -> LogLevel {
    LogLevel::new(service.cluster.name(), levels.current, levels.configured)
}
