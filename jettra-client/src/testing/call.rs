//! The requests and responses of an in-memory node.

use std::collections::HashMap;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::Received;
use crate::options::Condition;
use crate::wire::ErrorCode;

/// A parsed request.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) method: String,
    pub(super) path: String,
    pub(super) params: HashMap<String, String>,
    pub(super) condition: Option<Condition>,
    pub(super) session: Option<String>,
    pub(super) authorization: Option<String>,
    pub(super) body: String,
}

/// A response.
#[derive(Debug, Clone)]
pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) body: String,
    pub(super) rev: Option<u64>,
    /// The token of a query's next page, sent as `X-Jettra-Next`.
    pub(super) next: Option<String>,
    pub(super) content_type: &'static str,
}

const JSON: &str = "application/json";

impl Reply {
    pub(super) fn text(body: String, rev: Option<u64>) -> Reply {
        Reply { status: 200, body, rev, next: None, content_type: JSON }
    }

    pub(super) fn json(value: &Value) -> Reply {
        Reply::text(value.to_string(), None)
    }

    pub(super) fn status(status: &str) -> Reply {
        Reply::json(&json!({"status": status}))
    }

    pub(super) fn error(code: ErrorCode, message: &str) -> Reply {
        Reply::error_with(code, message, json!({}))
    }

    pub(super) fn error_with(code: ErrorCode, message: &str, mut error: Value) -> Reply {
        error["code"] = code.as_str().into();
        error["message"] = message.into();
        Reply {
            status: code.status(),
            body: json!({"error": error}).to_string(),
            rev: None,
            next: None,
            content_type: JSON,
        }
    }

    pub(super) fn not_found(what: &str) -> Reply {
        Reply::error(ErrorCode::NotFound, &format!("there is no such {what}"))
    }
}

impl Call {
    pub(super) fn new(received: &Received, if_match: Option<String>, if_none_match: Option<String>) -> Call {
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let params = received.query.split('&').filter_map(|pair| pair.split_once('='));
        let rev = if_match.and_then(|rev| rev.trim_matches('"').parse().ok()).map(Condition::Rev);
        Call {
            method: received.method.clone(),
            path: decoded(&received.path),
            params: params.map(|(name, value)| (decoded(name), decoded(value))).collect(),
            condition: rev.or(if_none_match.map(|_| Condition::Absent)),
            session: received.session.clone(),
            authorization: received.authorization.clone(),
            body: received.body.clone(),
        }
    }

    pub(super) fn param(&self, name: &str) -> &str {
        self.params.get(name).map_or("", String::as_str)
    }

    pub(super) fn number(&self, name: &str, default: usize) -> usize {
        self.param(name).parse().unwrap_or(default)
    }

    pub(super) fn place(&self) -> (&str, &str, &str) {
        (self.param("db"), self.param("col"), self.param("id"))
    }

    /// Returns a string field of the JSON body, or an empty string if it is missing.
    pub(super) fn field(&self, name: &str) -> String {
        self.json()[name].as_str().unwrap_or_default().to_owned()
    }

    /// Parses the body, or returns null if it is not JSON.
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// Returns the arguments of a query as a JSON object: the body of a POST, or else the URL parameters.
    pub(super) fn body_or_params(&self) -> Value {
        if !self.body.is_empty() {
            return self.json();
        }
        let mut asked = json!(self.params);
        asked["filter"] = serde_json::from_str(self.param("filter")).unwrap_or_default();
        asked
    }
}
