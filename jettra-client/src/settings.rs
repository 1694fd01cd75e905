//! The settings of a client, fixed when it is built.

use std::time::Duration;

/// How it calls.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) deadline: Duration,
    pub(crate) connect_timeout: Duration,
    pub(crate) attempt_timeout: Duration,
    pub(crate) max_response_bytes: usize,
    pub(crate) max_concurrent_requests: usize,
    pub(crate) reject_lossy_values: bool,
    pub(crate) discover: bool,
    pub(crate) configured_urls_only: bool,
}

/// Who the client is.
#[derive(Clone, Default)]
pub(crate) struct Identity {
    pub(crate) credentials: Option<(String, String)>,
    pub(crate) token: Option<String>,
}
