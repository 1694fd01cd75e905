//! The request header `Jettra-Cluster`, with which a client names the only cluster that may execute its request.

use axum::http::{HeaderMap, HeaderValue};

use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::header_names::{CLUSTER, EXPECTED_CLUSTER};

/// Rejects a request for another cluster. A node without a cluster has no data, and reports that itself.
pub(super) fn check(app: &App, expected: Option<&HeaderValue>) -> Result<()> {
    let Some(expected) = expected else { return Ok(()) };
    if own_id(app).is_none_or(|own| own == *expected) {
        return Ok(());
    }

    let message = "this node belongs to another cluster than the header Jettra-Cluster names: check the URL";
    Err(Error::unavailable(message).with("otherCluster", true))
}

/// The cluster that a request names.
pub(super) fn of(request: &HeaderMap) -> Option<&HeaderValue> {
    request.get(EXPECTED_CLUSTER)
}

/// Confirms the cluster to an unauthenticated caller, who learns only an id that it has sent.
pub(super) fn confirm(app: &App, expected: &HeaderValue, response: &mut HeaderMap) {
    if let Some(own) = own_id(app).filter(|own| own == expected) {
        response.insert(CLUSTER, own);
    }
}

/// Names the cluster to an authenticated caller.
pub(super) fn announce(app: &App, response: &mut HeaderMap) {
    if let Some(own) = own_id(app) {
        response.insert(CLUSTER, own);
    }
}

fn own_id(app: &App) -> Option<HeaderValue> {
    HeaderValue::try_from(app.service.cluster.local.identity.cluster_id()?).ok()
}
