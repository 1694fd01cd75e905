//! The table of commands. To add one, write its handler and add a row.

mod activity;
mod arguments;
mod catalog;
mod change_event;
mod change_stream;
mod collection_uuid;
mod diagnostics;
mod dumps;
mod expanded_event;
mod explain;
mod handshake;
mod hint;
mod idle;
mod indexes;
mod listing;
mod login;
mod plan_stages;
mod read;
mod replica_set;
mod report_rows;
mod report_stages;
mod roles;
mod search_indexes;
mod sessions;
mod split_event;
mod stable_api;
mod statistics;
mod tailable;
mod top;
mod transactions;
mod type_loss;
mod users;
mod validate;
mod write;

use futures_util::future::BoxFuture;

pub use self::collection_uuid::check_argument as check_collection_uuid;
pub use self::explain::is_lenient as is_explained_leniently;
use super::request::{Reply, Request};
use crate::error::Result;

/// How a command relates to logins and sessions. The service decides what each user may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Needs no login, and ignores unknown arguments, which newer drivers add to the handshake.
    Public,
    /// Follows the read preference, and may be part of a transaction.
    Read,
    /// May be retryable, or part of a transaction. Its first option may be a document sequence.
    Write,
    EndTransaction,
    Other,
}

/// A row of the table.
pub struct Command {
    pub name: &'static str,
    pub kind: Kind,
    /// Its arguments, apart from the generic ones. Any other is rejected by name.
    pub options: &'static [&'static str],
    summary: &'static str,
    pub run: for<'a> fn(&'a Request<'a>) -> BoxFuture<'a, Result<Reply>>,
}

impl Command {
    /// Whether fields other than its options are passed to the handler.
    pub fn accepts_any_field(&self) -> bool {
        match self.name {
            // They are a filter, or select parts of the reply.
            "currentOp" | "serverStatus" | "getParameter" => true,
            // No field can change the result, and MongoDB accepts any.
            "startSession" | "killSessions" | "killAllSessions" | "convertToCapped" | "cloneCollectionAsCapped" => true,
            _ => self.kind == Kind::Public,
        }
    }
}

macro_rules! commands {
    ($($name:literal, $kind:ident, $handler:path, [$($option:literal),*], $summary:literal;)*) => {
        static COMMANDS: &[Command] = &[$(Command {
            name: $name,
            kind: Kind::$kind,
            options: &[$($option),*],
            summary: $summary,
            run: |request| Box::pin($handler(request)),
        }),*];
    };
}

commands! {
    "find", Read, read::find,
        ["filter", "sort", "projection", "skip", "limit", "batchSize", "singleBatch", "hint", "collation", "let", "allowDiskUse",
         "allowPartialResults", "noCursorTimeout", "oplogReplay", "tailable", "awaitData", "min", "max", "returnKey",
         "showRecordId", "collectionUUID"],
        "A cursor reads one snapshot. It closes after 10 idle minutes, even with `noCursorTimeout`";
    "insert", Write, write::insert, ["documents", "ordered", "bypassDocumentValidation", "collectionUUID"], "";
    "update", Write, write::update, ["updates", "ordered", "let", "bypassDocumentValidation", "collectionUUID"],
        "A statement takes `q`, `u`, `upsert`, `multi`, `arrayFilters`, `sort`, `hint` and `collation`";
    "delete", Write, write::delete, ["deletes", "ordered", "let", "bypassDocumentValidation", "collectionUUID"], "A statement takes `q`, `limit`, `hint` and `collation`";
    "findAndModify", Write, write::find_and_modify,
        ["query", "sort", "update", "remove", "new", "fields", "upsert", "arrayFilters", "hint", "collation", "let",
         "bypassDocumentValidation"], "";
    "getMore", Read, read::get_more, ["collection", "batchSize", "term"], "";
    "killCursors", Read, read::kill_cursors, ["cursors"], "";
    "aggregate", Read, explain::aggregate_or_explain,
        ["pipeline", "cursor", "explain", "hint", "collation", "let", "allowDiskUse", "bypassDocumentValidation", "collectionUUID"],
        "The first stage may also be `$changeStream`, `$collStats`, `$currentOp`, `$documents`, `$indexStats`, `$listLocalSessions`, `$listSessions` or `$listSearchIndexes`";
    "count", Read, read::count, ["query", "skip", "limit", "hint", "collation", "fields"], "";
    "distinct", Read, read::distinct, ["key", "query", "hint", "collation"], "";
    "explain", Other, explain::explain, ["verbosity"],
        "For `find`, `count`, `distinct`, `aggregate`, `findAndModify`, and one statement of `update` or `delete`. It runs the search at every verbosity, and writes nothing";
    "commitTransaction", EndTransaction, transactions::commit, ["recoveryToken"], "Works on any node";
    "abortTransaction", EndTransaction, transactions::abort, ["recoveryToken"], "Works on any node";
    "startSession", Other, sessions::start, [], "";
    "refreshSessions", Other, handshake::ping, [], "Does not extend the life of a cursor or a transaction";
    "endSessions", Public, sessions::end, [], "Aborts the open transactions of the sessions";
    "killSessions", Other, sessions::kill, [],
        "Ends the operations, cursors and transactions of the user's own sessions on all nodes; `[]` selects all";
    "killAllSessions", Other, sessions::kill_all, [], "The same for the sessions of the listed users; `[]` selects all users";
    "create", Other, catalog::create,
        ["capped", "size", "max", "validator", "validationLevel", "validationAction", "viewOn", "pipeline", "collation",
         "changeStreamPreAndPostImages", "idIndex", "autoIndexId", "insertionOrder", "validateOnly"],
        "`validateOnly`, only in JettraDB, checks the name and the options, and creates nothing";
    "setDefaultInsertionOrder", Other, catalog::set_default_insertion_order, [],
        "Only in JettraDB. `true`, `false` or `null` sets the [default](collections.md#insertion-order) of the database";
    "collMod", Other, catalog::alter,
        ["cappedSize", "cappedMax", "validator", "validationLevel", "validationAction", "viewOn", "pipeline",
         "changeStreamPreAndPostImages", "index", "dryRun", "collectionUUID"],
        "`index` changes `expireAfterSeconds`, `hidden` or `prepareUnique`, or sets `unique`";
    "convertToCapped", Other, catalog::convert_to_capped, ["size"],
        "Keeps the indexes and the last documents. Fails if the collection is written to meanwhile";
    "cloneCollectionAsCapped", Other, catalog::clone_as_capped, ["toCollection", "size"],
        "Copies the options and the last documents, but no index";
    "drop", Other, catalog::drop_collection, ["collectionUUID"], "";
    "renameCollection", Other, catalog::rename, ["to", "dropTarget", "stayTemp", "collectionUUID"],
        "Into another database, it copies the collection without its history, then drops the source unless that has changed";
    "dropDatabase", Other, catalog::drop_database, [], "";
    "listCollections", Other, catalog::list_collections, ["filter", "nameOnly", "authorizedCollections", "cursor"], "";
    "listDatabases", Other, catalog::list_databases, ["filter", "nameOnly", "authorizedDatabases"], "";
    "createIndexes", Other, indexes::create, ["indexes", "commitQuorum", "ignoreUnknownIndexOptions", "collectionUUID", "validateOnly"],
        "Starts the builds in order. If the documents violate one index, the others may remain. `validateOnly`, only in JettraDB, checks each definition without the documents or other indexes, and creates nothing";
    "dropIndexes", Other, indexes::drop, ["index", "collectionUUID"], "";
    "listIndexes", Other, indexes::list, ["cursor", "includeBuildUUIDs", "includeIndexBuildInfo"], "";
    "createSearchIndexes", Other, search_indexes::create, ["indexes"],
        "Only [vector indexes](vector-search.md). They are ready when the command returns";
    "updateSearchIndex", Other, search_indexes::update, ["name", "id", "definition"], "";
    "dropSearchIndex", Other, search_indexes::drop, ["name", "id"], "";
    "applyOps", Other, dumps::apply_ops, ["bypassDocumentValidation"],
        "For `mongorestore --oplogReplay`. It is neither atomic nor isolated from other writers";
    "_mergeAuthzCollections", Other, dumps::merge_users, ["tempUsersCollection", "tempRolesCollection", "drop", "db"],
        "For `mongorestore`. It changes no user, and fails unless the collections are empty";
    "dbHash", Other, dumps::db_hash, ["collections"], "Equals MongoDB's for the same data. Each collection is read at its own revision";
    "dbStats", Other, statistics::database, ["scale", "freeStorage"], "Sizes are those of the stored JSON. `insertionOrder` is the database's own default, if it has one";
    "collStats", Other, statistics::collection, ["scale", "verbose"], "`retention` has the collection's own limits on its history";
    "dataSize", Other, statistics::data_size, ["estimate", "keyPattern"], "For a whole collection";
    "validate", Other, validate::validate,
        ["full", "background", "scandata", "metadata", "checkBSONConformance", "repair"],
        "Scrubs this node's copy of the documents and indexes. It does not run the validator, and rejects `repair`";
    "validateDBMetadata", Other, stable_api::validate_metadata, ["apiParameters", "db", "collection"],
        "Lists the text and sparse indexes, which version 1 of MongoDB's Stable API excludes";
    "compact", Other, catalog::compact, ["force"], "Does nothing and reports 0 bytes freed, because the storage engine compacts automatically";
    "fsync", Other, handshake::ping, ["async"], "Has no effect, because every acknowledged write is on disk";
    "currentOp", Other, activity::current_op, ["$ownOps", "$all"],
        "Covers all nodes and shows queries without their values. `$all` adds this node's idle connections. Other fields are a filter";
    "killOp", Other, activity::kill_op, ["op"], "Works on any node. The id is a string, as on `mongos`";
    "profile", Other, activity::profile, ["slowms"], "Reports level 0 and `SlowQueryMs`, and cannot change them";
    "top", Other, top::top, [], "The successful commands of this node's port, by collection";
    "createUser", Other, users::create, ["pwd", "roles", "mechanisms", "digestPassword"], "";
    "updateUser", Other, users::update, ["pwd", "roles", "mechanisms", "digestPassword", "keepConnections",
        "retainOldPassword", "retainForMs", "discardOldPassword"],
        "Not for one's own password";
    "grantRolesToUser", Other, users::grant, ["roles"], "";
    "revokeRolesFromUser", Other, users::revoke, ["roles"], "";
    "dropUser", Other, users::drop, [], "";
    "dropAllUsersFromDatabase", Other, users::drop_all, [], "Drops the users who can use only this database";
    "usersInfo", Other, users::info, ["filter", "showCustomData"], "Lists the users with a role on this database; in `admin`, all";
    "rolesInfo", Other, users::roles_info, ["showBuiltinRoles"], "";
    "replSetGetStatus", Other, replica_set::status, ["initialSync", "forShell"], "The figures of other members may be 2 s old";
    "replSetGetConfig", Other, replica_set::configuration, [], "";
    "replSetInitiate", Other, replica_set::initiate, [], "Fails with `AlreadyInitialized`";
    "replSetStepDown", Other, replica_set::step_down, ["secondaryCatchUpPeriodSecs", "force"],
        "Transfers leadership. The node stays electable";
    "hello", Public, handshake::hello, [], "Fails while the node is draining, and on a router without a leader or catching up, so that drivers use another node";
    "isMaster", Public, handshake::hello, [], "";
    "ping", Public, handshake::ping, [], "";
    "whatsmyuri", Public, handshake::client_address, [], "The address of the client, without its port";
    "buildInfo", Public, handshake::build_info, [], "Reports `MongoVersion`, and JettraDB's version as `jettradb`";
    "saslStart", Public, login::start, [], "SCRAM-SHA-256";
    "saslContinue", Public, login::proceed, [], "";
    "logout", Public, login::logout, [], "";
    "connectionStatus", Public, login::status, [], "";
    "serverStatus", Other, diagnostics::server_status, [], "The operations, connections and traffic of this node's port, and its memory";
    "listCommands", Public, diagnostics::list_commands, [], "";
    "getCmdLineOpts", Other, diagnostics::command_line, [], "Only the address, data directory and replica set";
    "getDefaultRWConcern", Other, diagnostics::default_concerns, ["inMemory"], "";
    "hostInfo", Other, diagnostics::host_info, [], "The name, CPUs, memory and operating system";
    "getDiagnosticData", Other, diagnostics::diagnostic_data, [], "The current `serverStatus` and `replSetGetStatus`";
    "getParameter", Other, handshake::get_parameter, ["featureCompatibilityVersion", "authSchemaVersion", "catalogLimits"],
        "`catalogLimits`, only in JettraDB, has the numbers of databases and collections with their limits. It needs `clusterMonitor`, and `*` omits it";
    "getLog", Other, handshake::get_log, [], "Only `startupWarnings`, of which there are none";
}

/// The command of this name, in any letter case.
pub fn find(name: &str) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| command.name.eq_ignore_ascii_case(name))
}

/// Whether `name` is `hello` or its older spelling.
pub fn is_hello(name: &str) -> bool {
    ["hello", "isMaster"].iter().any(|hello| hello.eq_ignore_ascii_case(name))
}

/// The rows of the reference page.
#[cfg(test)]
pub fn reference() -> Vec<[String; 3]> {
    let options =
        |command: &Command| command.options.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(" ");
    COMMANDS
        .iter()
        .map(|command| [format!("`{}`", command.name), options(command), command.summary.to_owned()])
        .collect()
}
