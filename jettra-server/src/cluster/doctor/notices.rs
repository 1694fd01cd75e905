//! Notices: conditions that may be intended, and so do not make a cluster unhealthy.

use jettra_client::wire::Finding;

use crate::cluster::status::type_losses::{self, TypeLoss};
use crate::raft::Consensus;

/// The notices in this node's copy of the replicated state.
pub(super) async fn all(consensus: &Consensus) -> Vec<Finding> {
    type_losses::recorded(consensus).await.into_values().map(lost_types).collect()
}

fn lost_types(TypeLoss { database, collection, since }: TypeLoss) -> Finding {
    Finding {
        since,
        what: format!(
            "the database {database} has the value model json, so it stores the ObjectIds and dates that a MongoDB \
             driver or tool has sent as strings (first in the collection {collection})"
        ),
        works: "reads and writes".to_owned(),
        at_risk: "applications and dumps get strings in place of these values".to_owned(),
        next: "to keep the types, load the original data into a new database: create db NAME --model bson".to_owned(),
        collection: Some(format!("{database}/{collection}")),
    }
}
