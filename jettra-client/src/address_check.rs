//! Checks that the node at an address belongs to the client's cluster.
//!
//! A node confirms its cluster to an unauthenticated caller who names it.
//!
//! The check prevents accidents. Only TLS protects against a server that lies.

use std::time::Duration;

use crate::request::Request;
use crate::retry::Failure;
use crate::transport::{AttemptContext, AttemptError, Authorization, attempt};

const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Why an address is not used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("{0}")]
    Unreachable(String),
    #[error("the node belongs to another cluster")]
    OtherCluster,
    #[error("the server did not confirm that it belongs to this cluster; to use it, add it to the URLs")]
    Unconfirmed,
}

impl From<AttemptError> for Rejection {
    fn from(attempt: AttemptError) -> Rejection {
        match attempt {
            AttemptError::Failed(failure, _) if failure.is_other_cluster() => Rejection::OtherCluster,
            AttemptError::Failed(Failure::Unreachable { message, .. } | Failure::Lost { message, .. }, _) => {
                Rejection::Unreachable(message)
            }
            _ => Rejection::Unconfirmed,
        }
    }
}

/// One check of one address.
pub(crate) struct AddressCheck<'a> {
    /// An empty pool, because an older connection may lead to a previous owner of the address.
    pub(crate) http: reqwest::Client,
    pub(crate) url: &'a str,
    pub(crate) cluster: &'a str,
    pub(crate) limit: Duration,
}

impl AddressCheck<'_> {
    pub(crate) async fn run(&self) -> Result<(), Rejection> {
        let checked = tokio::time::timeout(self.limit, self.identify()).await;
        checked.unwrap_or_else(|_elapsed| Err(Rejection::Unreachable("timed out".to_owned())))
    }

    async fn identify(&self) -> Result<(), Rejection> {
        let way = AttemptContext {
            http: &self.http,
            url: self.url,
            cluster: Some(self.cluster),
            authorization: &Authorization::None,
            session: None,
            limit: self.limit,
            max_bytes: MAX_RESPONSE_BYTES,
        };
        let signs = match attempt(&Request::read("/livez"), way).await {
            Ok(response) => response.signs,
            // A node identifies itself in an error too.
            Err(AttemptError::Failed(Failure::Refused(_), signs)) if signs.node.is_some() => signs,
            Err(failed) => return Err(failed.into()),
        };

        match signs.cluster.as_deref() {
            Some(cluster) if cluster == self.cluster => Ok(()),
            Some(_) => Err(Rejection::OtherCluster),
            None => Err(Rejection::Unconfirmed),
        }
    }
}
