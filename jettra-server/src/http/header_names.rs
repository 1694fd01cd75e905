//! The headers of most requests and responses. A name that is given as text is parsed and copied each time that it is inserted.

use axum::http::HeaderName;

pub(super) const CLUSTER: HeaderName = HeaderName::from_static("x-jettra-cluster");
pub(super) const EXPECTED_CLUSTER: HeaderName = HeaderName::from_static("jettra-cluster");
pub(super) const FORWARD: HeaderName = HeaderName::from_static("x-jettra-forward");
pub(super) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
pub(super) const INDEX: HeaderName = HeaderName::from_static("x-jettra-index");
pub(super) const LEADER: HeaderName = HeaderName::from_static("x-jettra-leader");
pub(super) const NODE: HeaderName = HeaderName::from_static("x-jettra-node");
pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
pub(super) const RESOURCE_POLICY: HeaderName = HeaderName::from_static("cross-origin-resource-policy");
pub(super) const ROLE: HeaderName = HeaderName::from_static("x-jettra-role");
pub(super) const SESSION: HeaderName = HeaderName::from_static("jettra-session");
