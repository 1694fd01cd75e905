//! The messages of the `relay` call between nodes.

use axum::http::HeaderMap;
use serde::{Deserialize, Serialize};

use crate::service::relay::Caller;

/// The request headers that are forwarded.
pub(super) const REQUEST_HEADERS: [&str; 6] =
    ["if-match", "if-none-match", "idempotency-key", "jettra-session", "range", "x-jettra-identities"];
/// The response headers that are returned.
pub(super) const RESPONSE_HEADERS: [&str; 9] = [
    "etag",
    "x-jettra-cursor",
    "x-jettra-effect",
    "x-jettra-index",
    "x-jettra-rev",
    "x-jettra-next",
    "x-jettra-warning",
    "content-disposition",
    "content-range",
];

/// A request as another node received it. The body is in Base64.
#[derive(Debug, Serialize, Deserialize)]
pub struct Relayed {
    pub(super) method: String,
    pub(super) path: String,
    pub(super) query: Vec<(String, String)>,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
    #[serde(flatten)]
    pub(super) caller: Caller,
}

/// The response to a [`Relayed`] request. The body is in Base64.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply {
    pub(super) status: u16,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
}

/// The headers with the given names.
pub(super) fn select(headers: &HeaderMap, names: &[&str]) -> Vec<(String, String)> {
    names.iter().filter_map(|name| Some(((*name).to_owned(), headers.get(*name)?.to_str().ok()?.to_owned()))).collect()
}
