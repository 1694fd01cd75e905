//! The audit log.

use crate::client::JettraClient;
use crate::error::Result;
use crate::options::{ReadOptions, setters};
use crate::request::Request;
use crate::wire::AuditPage;

/// Selects a page of the audit log. The default is the newest 100 entries of all kinds, newest first.
#[derive(Debug, Clone, Default)]
pub struct AuditQuery {
    kind: Option<String>,
    user: Option<String>,
    action: Option<String>,
    target: Option<String>,
    outcome: Option<String>,
    since: Option<String>,
    until: Option<String>,
    after: Option<String>,
    limit: Option<u64>,
    is_oldest_first: bool,
    read: Option<ReadOptions>,
}

impl AuditQuery {
    /// A query without conditions.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Selects one kind: `change`, `denial`, `login` or `export`.
        kind = Text;
        /// Selects the entries of one user.
        user = Text;
        /// Selects one action, such as `set_user`.
        action = Text;
        /// Selects the entries whose target contains this text.
        target = Text;
        /// Selects `ok`, `started`, an error code, or with `failed` any error.
        outcome = Text;
        /// Sets the earliest time: RFC 3339, an age such as `10m`, or milliseconds since 1970.
        since = Text;
        /// Sets the latest time, in the forms of [`since`](Self::since).
        until = Text;
        /// Continues after an entry, usually [`AuditPage::next`].
        after = Text;
        /// Sets the size of the page, from 1 to 1,000.
        limit = Some(u64);
        /// Sets the consistency of the read.
        read = Some(ReadOptions);
    }

    /// Reads in commit order, so that a program can follow the log by the id of its last entry.
    #[must_use]
    pub fn oldest_first(self) -> Self {
        AuditQuery { is_oldest_first: true, ..self }
    }
}

/// # Users and logins
impl JettraClient {
    /// Reads a page of the audit log.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator, and `bad_request` for an invalid condition.
    pub async fn get_audit_log(&self, query: &AuditQuery) -> Result<AuditPage> {
        let request = Request::read("/api/audit")
            .maybe("kind", query.kind.as_ref())
            .maybe("user", query.user.as_ref())
            .maybe("action", query.action.as_ref())
            .maybe("target", query.target.as_ref())
            .maybe("outcome", query.outcome.as_ref())
            .maybe("since", query.since.as_ref())
            .maybe("until", query.until.as_ref())
            .maybe("after", query.after.as_ref())
            .maybe("limit", query.limit)
            .maybe("order", query.is_oldest_first.then_some("asc"))
            .reading(query.read.as_ref().unwrap_or(&ReadOptions::default()));
        self.outside().call_json(request).await
    }
}
