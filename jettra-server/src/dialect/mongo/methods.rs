//! The methods of a collection, of `db` and of `rs`.

use super::call::Call;
use super::helpers::{self, administer, change_database, constant};
use super::target::Target;
use super::{collections, indexes, reads, search_indexes, users, writes};
use crate::dialect::action::{Action, Catalog};
use crate::dialect::operation::Statement;
use crate::document::parsing::table::{Entry, entry};
use crate::error::Result;

type CollectionMethod = fn(&mut Call, &mut Target<'_>) -> Result<Action>;
pub(super) type DatabaseMethod = fn(&mut Call, Catalog<'_>) -> Result<Action>;

pub(super) static COLLECTION_METHODS: &[Entry<CollectionMethod>] = &[
    entry("find", "`(filter?, projection?, {sort?, skip?, limit?})`: the matching documents", reads::find),
    entry("findOne", "`(filter?, projection?, {sort?, skip?})`: the first one, or null", reads::find),
    entry("countDocuments", "`(filter?, {skip?, limit?})`: the number of matching documents", reads::count),
    entry("count", "The same as `countDocuments`", reads::count),
    entry("estimatedDocumentCount", "`()`: the number of documents, which is exact and needs no scan", reads::count),
    entry("distinct", "`(path, filter?)`: the distinct values, with array elements one by one", reads::distinct),
    entry(
        "aggregate",
        "`(pipeline, {explain?})`: the results of the [stages](#pipeline-stages). The first may also be \
         `$indexStats`, `$listSearchIndexes` or `$collStats`",
        reads::aggregate,
    ),
    entry("insertOne", "`(document)`", writes::insert),
    entry(
        "insertMany",
        "`([document, …], {ordered?})`: inserts all of them or none. With `ordered: false`, it is a `bulkWrite`",
        writes::insert,
    ),
    entry("insert", "Either of the two", writes::insert),
    entry("updateOne", "`(filter, operators or pipeline, {upsert?, arrayFilters?, sort?})`", writes::modify),
    entry("updateMany", "The same for all matching documents, atomically", writes::modify),
    entry("replaceOne", "`(filter, document, {upsert?, sort?})`", writes::modify),
    entry(
        "findOneAndUpdate",
        "`(filter, operators or pipeline, {sort?, projection?, upsert?, returnDocument?, arrayFilters?})`: updates \
         the first matching document and returns it as it was `\"before\"` or is `\"after\"`, or null",
        writes::find_one_and_modify,
    ),
    entry(
        "findOneAndReplace",
        "`(filter, document, {sort?, projection?, upsert?, returnDocument?})`",
        writes::find_one_and_modify,
    ),
    entry("findOneAndDelete", "`(filter, {sort?, projection?})`", writes::find_one_and_modify),
    entry(
        "findAndModify",
        "`({query?, update or remove, new?, sort?, fields?, upsert?, arrayFilters?})`",
        writes::find_and_modify,
    ),
    entry(
        "bulkWrite",
        "`([{insertOne, updateOne, updateMany, replaceOne, deleteOne or deleteMany}, …], {ordered?})`: each \
         operation is atomic by itself. If one fails, the earlier ones remain; with `ordered: false` the later \
         ones run too",
        writes::bulk,
    ),
    entry("deleteOne", "`(filter)`", writes::modify),
    entry("deleteMany", "`(filter)`: deletes all matching documents, atomically", writes::modify),
    entry("remove", "`(filter, justOne?)`", writes::modify),
    entry(
        "createIndex",
        "`(keys, {unique?, sparse?, name?, expireAfterSeconds?, partialFilterExpression?, hidden?, …})`, with the \
         options of its [type](../guide/search.md)",
        indexes::create,
    ),
    entry("ensureIndex", "The same as `createIndex`", indexes::create),
    entry(
        "createIndexes",
        "`([keys, …], options?)`: one after the other. If one fails, the earlier ones remain",
        indexes::create_many,
    ),
    entry("getIndexes", "`()`: the name, keys and options of each index", indexes::list),
    entry("getIndexSpecs", "The same as `getIndexes`", indexes::list),
    entry("getIndices", "The same as `getIndexes`", indexes::list),
    entry("dropIndex", "`(name or keys)`", indexes::drop_one),
    entry("dropIndexes", "`(name, keys or [name, …]?)`: by default all secondary indexes", indexes::drop_many),
    entry(
        "hideIndex",
        "`(name or keys)`: queries stop using the index, and writes keep it up to date",
        collections::hide_index,
    ),
    entry("unhideIndex", "`(name or keys)`", collections::hide_index),
    entry(
        "createSearchIndex",
        "`(name?, type?, {fields})`: creates a [vector index](../guide/vector-search.md)",
        search_indexes::create,
    ),
    entry("createSearchIndexes", "`([{name?, type?, definition}, …])`", search_indexes::create_many),
    entry("getSearchIndexes", "`(name?)`: the vector indexes, and the documents that they skip", search_indexes::list),
    entry("updateSearchIndex", "`(name, {fields})`", search_indexes::update),
    entry("dropSearchIndex", "`(name)`", search_indexes::drop),
    entry("renameCollection", "`(name, dropTarget?)`", collections::rename),
    entry("convertToCapped", "`(bytes)`", helpers::convert_to_capped),
    entry("drop", "`()`: drops the collection", collections::drop),
    entry(
        "stats",
        "`(scale?)`: the number of documents, and the sizes of the data and the indexes",
        helpers::statistics,
    ),
    entry("dataSize", "`()`: the bytes of the documents", helpers::statistics),
    entry("storageSize", "`()`: the bytes of the documents and their history", helpers::statistics),
    entry("totalIndexSize", "`()`: the bytes of the indexes", helpers::statistics),
    entry("totalSize", "`()`: the sum of `storageSize` and `totalIndexSize`", helpers::statistics),
    entry("isCapped", "`()`", helpers::statistics),
    entry("latencyStats", "`({histograms?})`: the latency of database commands on this node", helpers::latencies),
    entry("validate", "`(options?)`: runs the command `validate`", helpers::validate),
    entry("getName", "`()`", |_, target| constant(target.collection.as_str())),
    entry("getFullName", "`()`: `database.collection`", |_, target| {
        constant(&format!("{}.{}", target.catalog.database, target.collection))
    }),
];

pub(super) static DATABASE_METHODS: &[Entry<DatabaseMethod>] = &[
    entry(
        "createCollection",
        "`(name, options?)`, with the [options](../guide/collections.md#options) of a collection",
        collections::create,
    ),
    entry("createView", "`(name, source, pipeline, options?)`", collections::create_view),
    entry("getCollectionNames", "`()`: the names of the collections and views", |_, _| {
        Ok(Statement::ListCollectionNames.into())
    }),
    entry("getCollectionInfos", "`(filter?)`: the name, type and options of each collection", collections::list),
    entry("runCommand", "`(command or name)`: runs a [database command](#database-commands)", helpers::run_command),
    entry("adminCommand", "The same on the database `admin`", helpers::run_command),
    entry(
        "aggregate",
        "`(pipeline)`, which begins with `$documents` or `$currentOp`",
        reads::aggregate_without_collection,
    ),
    entry("getName", "`()`", |_, catalog| constant(catalog.database)),
    entry("stats", "`(scale?)`: the counts and sizes of the database", helpers::database_statistics),
    entry("dropDatabase", "`()`", |call, catalog| change_database(call, catalog, "dropDatabase")),
    entry("createUser", "`({user, pwd, roles})`", users::create),
    entry("updateUser", "`(name, {pwd?, roles?})`", users::change),
    entry("changeUserPassword", "`(name, password)`", users::change),
    entry("grantRolesToUser", "`(name, roles)`", users::change),
    entry("revokeRolesFromUser", "`(name, roles)`", users::change),
    entry("dropUser", "`(name)`", users::change),
    entry("dropAllUsers", "`()`: drops the users who can use only this database", |call, catalog| {
        change_database(call, catalog, "dropAllUsersFromDatabase")
    }),
    entry("getUser", "`(name)`: the user, or null", users::get),
    entry("getUsers", "`({filter?})`", users::list),
    entry("getRole", "`(name)`: the role, or null", users::get),
    entry("getRoles", "`({showBuiltinRoles?})`", users::list),
    entry("currentOp", "`(filter?)`: the running operations of all nodes", helpers::current_operations),
    entry("killOp", "`(opid)`", helpers::kill_operation),
    entry("getProfilingStatus", "`()`: the threshold of the slow-query log", helpers::profiling_status),
    entry("version", "`()`: the version of MongoDB that the node presents", |call, _| {
        administer(call, "buildInfo", &["version"])
    }),
    entry("serverBuildInfo", "`()`: also JettraDB's version", |call, _| administer(call, "buildInfo", &[])),
    entry("serverStatus", "`()`", |call, _| administer(call, "serverStatus", &[])),
    entry("serverCmdLineOpts", "`()`", |call, _| administer(call, "getCmdLineOpts", &[])),
    entry("hostInfo", "`()`", |call, _| administer(call, "hostInfo", &[])),
    entry("hello", "`()`", |call, _| administer(call, "hello", &[])),
    entry("isMaster", "`()`", |call, _| administer(call, "isMaster", &[])),
    entry("listCommands", "`()`", |call, _| administer(call, "listCommands", &["commands"])),
];

pub(super) static REPLICA_SET_METHODS: &[Entry<DatabaseMethod>] = &[
    entry("status", "`()`: the state of each member", |call, _| administer(call, "replSetGetStatus", &[])),
    entry("conf", "`()`: the members", |call, _| administer(call, "replSetGetConfig", &["config"])),
    entry("hello", "`()`", |call, _| administer(call, "hello", &[])),
    entry("stepDown", "`()`: transfers leadership", helpers::step_down),
];
