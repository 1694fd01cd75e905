//! The methods of mongosh that are not run, and their equivalents.

use jettra_client::nearest;

use super::call::Call;
use crate::document::parsing::table::{self, Entry};
use crate::error::Result;

/// Method names, separated by spaces, and the advice for them.
const EQUIVALENTS: &[(&str, &str)] = &[
    ("update", "use updateOne, updateMany or replaceOne"),
    ("save", "use replaceOne with {upsert: true}"),
    ("mapReduce group", "use aggregate with $group"),
    ("copyTo cloneCollection", "use aggregate with $out"),
    ("initializeOrderedBulkOp initializeUnorderedBulkOp", "use bulkWrite"),
    ("getIndexKeys", "use getIndexes"),
    ("reIndex", "use dropIndex and createIndex"),
    ("exists", "use db.getCollectionInfos({name: …})"),
    ("runCommand", "use db.runCommand"),
    ("getPlanCache", "use explain"),
    ("readPref readConcern", "reads are linearizable unless the request sets another consistency"),
    ("close isClosed isExhausted objsLeftInBatch", "the client manages the cursor; use `it` in jettra-shell"),
    ("watch", "use `watch` in jettra-shell"),
    ("tailable maxAwaitTimeMS addOption", "use `tail` in jettra-shell"),
    ("auth logout", "use `login` and `logout` in jettra-shell"),
    ("getMongo getDB", "use db.getSiblingDB, or `connect`, `show dbs` and `begin` in jettra-shell"),
    ("help commandHelp", "use `help` in jettra-shell"),
    ("printCollectionStats", "use db.<collection>.stats()"),
    ("setProfilingLevel", "use `show slow queries` in jettra-shell"),
    ("setLogLevel getLogComponents", "the log level is part of each node's configuration"),
    ("rotateCertificates", "a node reloads changed certificates automatically"),
    ("fsyncLock fsyncUnlock copyDatabase cloneDatabase", "use `backup` and `restore` in jettra-shell"),
    ("shutdownServer", "use `cluster stop` in jettra-shell"),
    ("add addArb initiate", "use `cluster register` in jettra-shell"),
    ("remove", "use deleteMany on a collection, or `cluster deregister` in jettra-shell for a node"),
    ("reconfig freeze syncFrom", "use `cluster promote`, `cluster demote` or `cluster transfer` in jettra-shell"),
    ("getReplicationInfo printReplicationInfo printSecondaryReplicationInfo", "use `cluster status` in jettra-shell"),
    (
        "printShardingStatus getShardDistribution getShardVersion analyzeShardKey",
        "every node has all data; use `cluster status` in jettra-shell",
    ),
    (
        "createRole updateRole dropRole dropAllRoles grantRolesToRole revokeRolesFromRole grantPrivilegesToRole \
         revokePrivilegesFromRole",
        "use db.grantRolesToUser with the built-in roles",
    ),
];

/// The implementation of a method. `receiver` precedes its name in the error.
pub(super) fn look_up<T: Copy>(methods: &'static [Entry<T>], receiver: &str, call: &Call) -> Result<T> {
    if let Some(method) = table::find(methods, &call.method) {
        return Ok(method.value);
    }

    let known = table::names(methods);
    let equivalent = EQUIVALENTS.iter().find(|(names, _)| names.split(' ').any(|name| name == call.method));
    let advice = match (equivalent, nearest(&call.method, known.iter().copied())) {
        (Some((_, advice)), _) => (*advice).to_owned(),
        (None, Some(near)) => format!("did you mean {near}?"),
        (None, None) if receiver == "db." => format!("use db.<collection>.<method>(), or one of {}", known.join(" ")),
        (None, None) => format!("expected one of {}", known.join(" ")),
    };
    Err(call.place.error(format!("{receiver}{}() is not supported; {advice}", call.method)))
}
