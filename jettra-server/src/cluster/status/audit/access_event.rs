//! The audited events that change nothing: denials, logins and exports.

use std::net::IpAddr;

use crate::error::Error;
use crate::state::{Audit, AuditKind};

/// Longer names, targets and reasons are truncated, because unauthenticated clients choose them.
const MAX_TEXT_CHARS: usize = 256;

/// The port on which a request arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Http,
    Mongo,
}

impl Protocol {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Protocol::Http => "http",
            Protocol::Mongo => "mongodb",
        }
    }
}

/// The client that causes an event.
#[derive(Debug, Clone, Copy)]
pub struct Actor<'a> {
    /// The authenticated user or the name in a login; otherwise empty.
    pub user: &'a str,
    pub address: Option<IpAddr>,
    pub protocol: Protocol,
}

/// An event without its time. Equal events are counted together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccessEvent {
    pub(super) kind: AuditKind,
    pub(super) user: String,
    pub(super) address: Option<IpAddr>,
    pub(super) protocol: Protocol,
    pub(super) action: &'static str,
    pub(super) target: String,
    pub(super) outcome: &'static str,
    pub(super) reason: Option<String>,
}

impl Actor<'_> {
    /// A successful login.
    pub fn login(self) -> AccessEvent {
        self.event(AuditKind::Login, "login", "", Audit::OK)
    }

    /// A login with a wrong password, or one that was throttled.
    pub fn failed_login(self, error: &Error) -> AccessEvent {
        self.event(AuditKind::Denial, "login", "", error.code().as_str())
    }

    /// A request that lacks credentials or a permission.
    pub fn denial(self, request: &str, error: &Error) -> AccessEvent {
        let event = self.event(AuditKind::Denial, "access_denied", request, error.code().as_str());
        AccessEvent { reason: Some(truncated(error.message())), ..event }
    }

    /// An export, or an operation on a backup.
    pub fn export(self, action: &'static str, target: &str, outcome: &'static str) -> AccessEvent {
        self.event(AuditKind::Export, action, target, outcome)
    }

    fn event(self, kind: AuditKind, action: &'static str, target: &str, outcome: &'static str) -> AccessEvent {
        AccessEvent {
            kind,
            user: truncated(self.user),
            address: self.address,
            protocol: self.protocol,
            action,
            target: truncated(target),
            outcome,
            reason: None,
        }
    }
}

fn truncated(text: &str) -> String {
    match text.char_indices().nth(MAX_TEXT_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
