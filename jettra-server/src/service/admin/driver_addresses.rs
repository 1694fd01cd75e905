//! The addresses at which MongoDB's drivers reach the cluster.

use serde::Serialize;

use crate::auth::host_of;
use crate::error::Result;
use crate::service::Service;

/// The parts of a MongoDB connection string.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DriverAddresses {
    /// The `host:port` of each member that responds and has a `MongoPort`.
    hosts: Vec<String>,
    /// The `MongoReplicaSet` of this node. Omitted if the nodes are routers.
    #[serde(skip_serializing_if = "Option::is_none")]
    replica_set: Option<String>,
}

impl DriverAddresses {
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn of(service: &Service) -> Result<Self> {
        let consensus = service.cluster.consensus()?;
        let reports = service.cluster.reports(&consensus).await;

        let mut hosts = Vec::new();
        for member in consensus.state().members() {
            let Some(report) = reports.get(&member.raft_id) else { continue };
            let authority = member.url.split_once("://").map_or(&*member.url, |(_, authority)| authority);
            let default = report.driver_port.map(|port| format!("{}:{port}", host_of(authority)));
            hosts.extend(report.driver_address.clone().or(default));
        }
        Ok(DriverAddresses { hosts, replica_set: service.config.mongo_replica_set.clone() })
    }
}
