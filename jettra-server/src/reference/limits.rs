//! `docs/reference/limits.md`.

use std::time::Duration;

use regex::Regex;

use self::Figure::{Bytes, Count, Time};
use self::Source::{Constant, Private, Reported};
use super::{bytes, check_region, count, millis, source_of, table};
use crate::document::parsing::limits::ParseLimits;
use crate::limits;
use crate::service::admin::limit_table::TABLE;

/// Where the value of a limit is defined.
#[derive(Clone, Copy)]
enum Source {
    /// The entry of this name in [`TABLE`].
    Reported(&'static str),
    /// A constant that the crate can name.
    Constant(u64),
    /// A private constant, as its file or module and its name. It is read from the source.
    Private(&'static str, &'static str),
}

/// A limit and its unit. Times are in seconds.
#[derive(Clone, Copy)]
enum Figure {
    Count(Source),
    Bytes(Source),
    Time(Source),
}

const fn size(value: usize) -> Source {
    Constant(value as u64)
}

const fn time(value: Duration) -> Figure {
    Time(Constant(value.as_secs()))
}

/// The sections of the page, each with its limits.
#[rustfmt::skip]
const SECTIONS: &[(&str, &[(&str, Figure)])] = &[
    ("Documents and names", &[
        ("Nesting depth of a document", Count(Reported("documentDepth"))),
        ("Names in a path", Count(Private("document/path/mod.rs", "MAX_PATH_NAMES"))),
        ("Length of a path", Bytes(Private("document/path/mod.rs", "MAX_PATH_BYTES"))),
        ("Extended JSON text of a document that meets `maxDocumentBytes` as BSON", Bytes(size(limits::DOCUMENT_TEXT))),
        ("Length of `_id` in a `json` database", Bytes(Reported("documentIdBytes"))),
        ("Length of a string `_id` in a `bson` database; about half for other types", Bytes(size(crate::document::names::MAX_BSON_ID))),
        ("Characters in the name of a database, collection or node", Count(size(crate::document::names::MAX_NAME))),
        ("Size of any other name that MongoDB accepts, for a collection of a `bson` database", Bytes(size(crate::document::names::MAX_BSON_NAME_BYTES))),
        ("The same for the name of a `bson` database", Bytes(Private("document/names.rs", "MAX_BSON_DATABASE_BYTES"))),
        ("Size of the name of a database or collection", Bytes(size(crate::document::names::MAX_NAME_BYTES))),
        ("Documents in a bulk write, or in an update or delete of many", Count(Reported("bulkDocuments"))),
        ("Ids in one erasure", Count(size(crate::service::admin::erasure::MAX_ERASED_IDS))),
        ("Stored documents that one write reads or replaces", Bytes(Constant(crate::state::MAX_TOUCHED_BYTES))),
        ("Steps in the [work budget](../guarantees.md#work-limit) of a write", Count(Constant(crate::document::budget::steps::MAX_STEPS))),
        ("Steps of an [update of one document](../guide/queries.md#updates-of-large-documents) that the log carries as written", Count(Private("state/apply/modify/mod.rs", "MAX_STEPS"))),
        ("Rules in one document of `_rules`", Count(Private("document/validation/rule", "MAX_RULES"))),
        ("Violations that a check of rules reports", Count(Private("service/catalog/violations.rs", "MAX_VIOLATIONS"))),
        ("[Estimated memory](../guarantees.md#size-limits) of the rules of one database", Bytes(Private("state/apply/size_limits.rs", "MAX_DATABASE_RULE_BYTES"))),
        ("Estimated memory of the rules of all databases", Bytes(Constant(crate::document::validation::rule::MAX_RULE_BYTES))),
        ("Error message of a write; a longer one is truncated", Bytes(Private("state/apply/size_limits.rs", "MAX_ERROR_BYTES"))),
        ("Size of a JSON Schema", Bytes(Reported("schemaBytes"))),
        ("Estimated memory of a compiled JSON Schema", Bytes(Private("document/validation/schema/graph.rs", "MAX_BYTES"))),
        ("Size of the options of a collection", Bytes(size(crate::document::options::MAX_OPTION_BYTES))),
        ("`size` of a capped collection", Bytes(Private("document/options.rs", "MAX_CAPPED_BYTES"))),
        ("Views that are defined on each other", Count(size(crate::query::views::MAX_VIEW_DEPTH))),
    ]),
    ("Requests", &[
        ("Time to send the request head; also the idle timeout of a connection", Time(Reported("headSeconds"))),
        ("Time to send a request body", Time(Reported("bodySeconds"))),
        ("`timeout=`, and `maxTimeMS` in mongosh text; a larger value is reduced to this", Time(Reported("requestSeconds"))),
        ("Concurrent requests on one HTTP/2 connection", Count(Reported("http2Streams"))),
        ("Body of a request that needs no credentials, such as a login", Bytes(size(limits::PUBLIC_BODY))),
        ("Characters of an `Idempotency-Key`, and bytes of the id in `Jettra-Session`", Count(Private("http/request.rs", "MAX_KEY_LENGTH"))),
        ("Stored results that a session has not acknowledged", Bytes(Private("state/apply/requests.rs", "MAX_OUTCOME_BYTES"))),
    ]),
    ("Queries", &[
        ("Concurrent queries per node, without long ones", Count(Reported("queries"))),
        ("Concurrent queries per node and user", Count(Reported("queriesOfOneUser"))),
        ("Further queries that have run for 50 ms, if the node has the memory", Count(size(limits::LONG_SCANS))),
        ("Default timeout of a query over HTTP", Time(Reported("querySeconds"))),
        ("Duration of a query over HTTP, or while the disk is full", time(limits::SCAN)),
        ("Memory of a query for data that cannot be spilled, such as one group; at most half of `QueryMemoryBytes`", Bytes(Reported("queryMemoryBytes"))),
        ("Size of a pipeline with the values of `let` in place of its variables", Bytes(Private("query/logical/bind.rs", "MAX_BOUND_BYTES"))),
        ("Running operations that are listed for each node, oldest first", Count(size(crate::limits::LISTED_OPERATIONS))),
        ("Open cursors per node, and likewise drivers' change streams", Count(size(limits::CURSORS))),
        ("Idle time of a cursor", time(limits::CURSOR_IDLE)),
        ("Query shapes in the slow-query log of each node", Count(size(crate::limits::SLOW_QUERY_SHAPES))),
        ("Pairs of a database and a user in the report of writers", Count(size(crate::limits::REPORTED_WRITERS))),
        ("Size of a filter", Bytes(size(ParseLimits::QUERY.filter_bytes))),
        ("Conditions in a filter", Count(size(ParseLimits::QUERY.conditions))),
        ("Values of `$in` and other lists", Count(size(ParseLimits::QUERY.list_values))),
        ("Data that the loops of a query may read and compute for one document; a value that is the same for all elements is computed once", Bytes(Private("document/expression/arguments.rs", "MAX_WORK"))),
        ("Values and operators in an expression", Count(size(ParseLimits::QUERY.expression_parts))),
        ("Nesting depth of operators with several arguments in an expression", Count(Private("document/expression/parse.rs", "MAX_DEPTH"))),
        ("Variables in scope inside `$let`", Count(Private("document/expression/parse.rs", "MAX_VARIABLES"))),
        ("Size of a string or array that an operator builds", Bytes(Private("document/value/compose.rs", "MAX_VALUE_BYTES"))),
        ("Values that one operator merges or sorts in memory", Count(Private("document/value/compose.rs", "MAX_VALUES"))),
        ("Length of a date string that is not in ISO 8601", Bytes(Private("document/date/notation/mod.rs", "MAX_BYTES"))),
        ("Values in a whole query; a stage, field, condition or operator counts as 8", Count(size(ParseLimits::QUERY.total_parts))),
        ("Size of a regular expression", Bytes(size(ParseLimits::QUERY.pattern_bytes))),
        ("Nesting depth of a regular expression in a `json` database", Count(Private("document/pattern/compile.rs", "MAX_NESTING"))),
        ("Nested groups of a regular expression in a `bson` database", Count(Private("document/pattern/syntax.rs", "MAX_DEPTH"))),
        ("Count of a repetition in such an expression", Count(Private("document/pattern/syntax.rs", "MAX_REPEATS"))),
        ("Character ranges in all classes of such an expression", Count(Private("document/pattern/syntax.rs", "MAX_RANGES"))),
        ("Backtracking steps of one match", Count(Private("document/pattern/backtracking.rs", "MAX_BACKTRACKS"))),
        ("Duration of one match that backtracks", Time(Private("document/pattern/backtracking.rs", "MAX_TIME"))),
        ("Compiled size of all regular expressions of a query", Bytes(size(ParseLimits::QUERY.total_compiled_bytes))),
        ("Size of a filter in an index, a validator, a watch, `$pull` or `arrayFilters`", Bytes(size(ParseLimits::REPLICATED.filter_bytes))),
        ("The same in a `bson` database", Bytes(size(ParseLimits::REPLICATED_BSON.filter_bytes))),
        ("Values of `$in` and other lists in such a filter", Count(size(ParseLimits::REPLICATED.list_values))),
        ("The same in a `bson` database", Count(size(ParseLimits::REPLICATED_BSON.list_values))),
        ("Conditions in such a filter", Count(size(ParseLimits::REPLICATED.conditions))),
        ("Size of a regular expression in such a filter or in a rule", Bytes(size(ParseLimits::REPLICATED.pattern_bytes))),
        ("Fields in a projection", Count(size(limits::FIELDS))),
        ("Paths in a sort order or an index", Count(size(crate::document::sort::MAX_SORT_PATHS))),
        ("Documents in the sample of a description", Count(Private("service/describe/mod.rs", "MAX_SAMPLE"))),
        ("Top-level fields in a description", Count(Private("service/describe/fields.rs", "MAX_TOP_FIELDS"))),
        ("Nested fields in a description", Count(Private("service/describe/fields.rs", "MAX_NESTED_FIELDS"))),
        ("Nested fields of one parent in a description", Count(Private("service/describe/fields.rs", "MAX_CHILDREN"))),
        ("Size of a pipeline", Bytes(Private("query/logical/parse.rs", "MAX_BYTES"))),
        ("Documents that one `$densify` adds", Count(Private("query/exec/densify.rs", "MAX_GENERATED"))),
        ("Windows with different keys in one `SELECT`", Count(Private("dialect/sql/lower/collected.rs", "MAX_WINDOWS"))),
        ("Stages in a pipeline", Count(Private("query/logical/parse.rs", "MAX_STAGES"))),
        ("Stages in the pipeline of an update", Count(Private("document/update/pipeline.rs", "MAX_STAGES"))),
        ("Nesting depth of pipelines", Count(Private("query/logical/parse.rs", "MAX_DEPTH"))),
        ("Size of an SQL or JQL statement", Bytes(Private("dialect/mod.rs", "MAX_SQL_BYTES"))),
        ("`params` of a statement", Count(size(crate::dialect::MAX_PARAMETERS))),
        ("Size of those parameters, counting each use", Bytes(Private("dialect/parameters.rs", "MAX_COPIED_BYTES"))),
        ("Nesting depth of SQL, which allows about 22 nested subqueries", Count(Private("dialect/sql/syntax.rs", "MAX_DEPTH"))),
        ("Collections and subqueries in one `FROM`", Count(Private("dialect/sql/query/from.rs", "MAX_SOURCES"))),
        ("`SELECT`s in a statement, counting those in `WITH` at each use", Count(Private("dialect/sql/counters.rs", "MAX_SELECTS"))),
        ("Nesting depth of queries, if each table of a `WITH` counts where it is used", Count(Private("dialect/sql/counters.rs", "MAX_LEVELS"))),
        ("Grouping sets of one `SELECT`", Count(Private("dialect/sql/query/group.rs", "MAX_GROUPING_SETS"))),
        ("Iterations of `WITH RECURSIVE`", Count(Private("query/exec/computed.rs", "MAX_ITERATIONS"))),
        ("Rows that those iterations add", Count(Private("query/exec/computed.rs", "MAX_RECURSIVE_ROWS"))),
        ("Subqueries in an SQL statement", Count(Private("dialect/sql/counters.rs", "MAX_SUBQUERIES"))),
        ("Depth of the tree of an SQL expression", Count(Private("dialect/sql/counters.rs", "MAX_DEPTH"))),
        ("Columns, assignments or sort keys in one SQL list", Count(Private("dialect/sql/input.rs", "MAX_LIST_ITEMS"))),
        ("SQL tokens without a comma between them", Count(Private("dialect/sql/syntax.rs", "MAX_RUN_TOKENS"))),
        ("Regular expressions in an SQL statement", Count(Private("dialect/sql/counters.rs", "MAX_PATTERNS"))),
        ("Rows of `GENERATE_SERIES`", Count(Private("document/expression/sql/date_arithmetic.rs", "MAX_SERIES"))),
        ("Size of a template of `TO_CHAR`", Bytes(Private("document/expression/sql/templates.rs", "MAX_TEMPLATE_BYTES"))),
        ("Size of a `LIKE` pattern", Bytes(Private("document/expression/sql/like.rs", "MAX_PATTERN_BYTES"))),
        ("Characters that a `LIKE` pattern with `_` compares for one value", Count(Private("document/expression/sql/like.rs", "MAX_STEPS"))),
        ("Size of the values that `SET` computes for one document", Bytes(Private("document/update/computed.rs", "MAX_VALUE_BYTES"))),
        ("Paths of an update operator, or values of `$each`", Count(Private("document/update/mod.rs", "MAX_OPERANDS"))),
        ("Components of all paths of an update", Count(Private("dialect/change.rs", "MAX_PATH_COMPONENTS"))),
        ("Nulls with which an update pads the arrays of one document, to reach positions beyond their ends", Count(Private("document/update/apply.rs", "MAX_PADDING"))),
        ("Filters in `arrayFilters`", Count(Private("document/update/positional.rs", "MAX_ARRAY_FILTERS"))),
        ("Elements that `$[…]` reads in one document, counted again for every 64 bytes of the update", Bytes(Private("document/update/apply.rs", "MAX_WORK"))),
        ("Other arrays of a filter from which the positional `$` can take its position", Count(Private("document/filter/position.rs", "MAX_PARALLEL_ARRAYS"))),
        ("Open `at=` snapshots per node", Count(Private("service/query/snapshots.rs", "MAX_SNAPSHOTS"))),
        ("Idle time of such a snapshot", Time(Private("service/query/snapshots.rs", "MAX_IDLE"))),
        ("Lifetime of such a snapshot", Time(Private("service/query/snapshots.rs", "MAX_AGE"))),
        ("Changes that are examined to open such a snapshot at an earlier revision", Count(Private("service/query/snapshots.rs", "MAX_SCANNED_CHANGES"))),
    ]),
    ("Indexes", &[
        ("Indexes per collection", Count(Private("state/apply/indexes.rs", "MAX_INDEXES"))),
        ("Characters in the name of an index", Count(Private("document/index/mod.rs", "MAX_NAME_CHARS"))),
        ("Paths in the keys of a text index", Count(Private("document/index/pattern.rs", "MAX_PATHS"))),
        ("Size of the index entries that one write adds or removes", Bytes(Private("state/apply/indexes.rs", "MAX_ENTRY_BYTES_PER_COMMAND"))),
        ("Size of the keys of one document in a text, wildcard or geospatial index", Bytes(Private("document/index/special/keys.rs", "MAX_BYTES"))),
        ("Estimated memory of all index definitions, including filters", Bytes(Private("state/apply/size_limits.rs", "MAX_DEFINITION_BYTES"))),
        ("Entries of one document in one index", Count(size(crate::document::index::key::MAX_KEYS))),
        ("Entries of one document in an ordinary index of a `json` database", Count(size(crate::document::index::key::MAX_JSON_KEYS))),
        ("Array paths that an index records; beyond them, every path counts as an array", Count(size(crate::document::index::multikey::MAX_ARRAY_PATHS))),
        ("Stored length of a key; longer keys are truncated, and results stay exact", Bytes(size(crate::document::index::key::TRUNCATED_KEY_BYTES))),
        ("Length of the search string of `$text`", Bytes(size(crate::document::text::query::MAX_SEARCH_BYTES))),
        ("Phrases in that string", Count(size(crate::document::text::matcher::MAX_PHRASES))),
        ("Dimensions of a vector", Count(size(crate::document::vector::MAX_DIMENSIONS))),
        ("Fields of a vector index, as JSON", Bytes(size(crate::document::index::special::vector::MAX_FIELDS_BYTES))),
        ("Vertices of a stored shape", Count(size(crate::document::geo::geojson::MAX_STORED_VERTICES))),
        ("Vertices of a `$geometry`", Count(size(crate::document::geo::geojson::MAX_QUERY_VERTICES))),
        ("Vertices of a `$polygon`", Count(size(crate::document::geo::region::MAX_FLAT_VERTICES))),
        ("Geometric tests to validate a shape, per edge", Count(Private("document/geo/validate.rs", "MAX_TESTS_PER_EDGE"))),
        ("Geometric tests to compare a region with one value", Count(Private("document/geo/region.rs", "MAX_TESTS"))),
        ("Concurrent index builds", Count(Reported("indexBuilds"))),
        ("Wait for a new index before its build continues in the background", time(limits::INDEX_BUILD)),
    ]),
    ("Transactions", &[
        ("Open transactions per node", Count(Reported("transactions"))),
        ("Memory of all transactions of a node, and of the index entries of one; [less on a small node](../operate/memory.md#when-memory-is-short)", Bytes(Private("transaction/memory.rs", "MAX_BYTES"))),
        ("Further memory for statements that have already started", Bytes(Private("transaction/memory.rs", "HEADROOM_BYTES"))),
        ("Idle time of a transaction", Time(Reported("transactionIdleSeconds"))),
        ("Lifetime of a transaction", Time(Reported("transactionSeconds"))),
        ("Documents written", Count(Reported("transactionWrites"))),
        ("Size of the documents written", Bytes(Reported("transactionBytes"))),
        ("Size of the documents written to `bson` databases, as text", Bytes(size(crate::transaction::BSON_WRITE_BYTES))),
        ("Distinct documents and ranges read", Count(Reported("transactionReads"))),
        ("Concurrent changes to the queried collections that a commit examines; more cause `conflict`", Count(Private("state/apply/commit/changes.rs", "MAX_EXAMINED_CHANGES"))),
        ("Change records of other collections that a commit skips; more cause `conflict`", Count(Private("state/apply/commit/changes.rs", "MAX_SKIPPED_RECORDS"))),
        ("Matches of a query without an index or a limit that are validated by value", Count(Private("transaction/observer.rs", "MAX_UNINDEXED_MATCHES"))),
        ("Ids and digests that are validated by value", Bytes(Private("transaction/reads.rs", "MAX_OBSERVED_BYTES"))),
        ("Queries that are validated by their filters", Bytes(Private("transaction/reads.rs", "MAX_QUERY_BYTES"))),
        ("Such queries with the same equalities, per collection", Count(Private("transaction/reads.rs", "MAX_SIMILAR_QUERIES"))),
        ("Time for which a node remembers the result of a commit", time(crate::transaction::ENDED_RETENTION)),
        ("Results of commits that a node remembers", Count(Private("transaction/mod.rs", "MAX_ENDED"))),
        ("Duration of a lease", time(crate::cluster::MAX_LEASE_TERM)),
        ("Time for which a write waits for leases", Time(Private("cluster/routing/leases/gate.rs", "MAX_WRITE_WAIT"))),
        ("Leases that are held or queued", Count(Private("cluster/routing/leases/table.rs", "MAX_LEASES"))),
        ("Time after a conflict in which a retry gets a lease", Time(Private("service/contention/retries.rs", "RETRY_WINDOW"))),
    ]),
    ("Change streams", &[
        ("Change records and versions that the search for a resume point reads; a document counts as 20", Count(Private("state/read/resume.rs", "MAX_WORK"))),
        ("Watchers per node, and at most half of `MaxConnections`", Count(Reported("watchers"))),
        ("Time that a watcher may read nothing", time(limits::WATCH_IDLE)),
        ("Time to read one event while other watchers wait for memory", Time(Private("service/watch/watcher.rs", "SLOW"))),
        ("Readers of `/api/cluster/stream` (web UI tabs) per node", Count(Reported("pageStreams"))),
    ]),
    ("MongoDB protocol", &[
        ("Wait for a leader or a majority; only the work of a command may use a larger `maxTimeMS`", time(limits::TIMEOUT)),
        ("Documents in one message", Count(Private("mongo/frame.rs", "MAX_DOCUMENTS"))),
        ("Document sequences in one message", Count(Private("mongo/frame.rs", "MAX_SEQUENCES"))),
        ("Fields of a command, or of one of its statements", Count(Private("mongo/fields.rs", "MAX_FIELDS"))),
        ("Users or mechanisms in one command", Count(Private("mongo/commands/users.rs", "MAX_NAMES"))),
        ("Roles in one command", Count(Private("mongo/commands/roles.rs", "MAX_ROLES"))),
        ("Sessions that one command ends", Count(Private("mongo/commands/sessions.rs", "MAX_ENDED_SESSIONS"))),
        ("Write errors of one reply that have a message", Count(size(crate::dialect::BulkOperations::MAX_DESCRIBED_ERRORS))),
        ("Size of a SCRAM message", Bytes(Private("auth/scram.rs", "MAX_MESSAGE_BYTES"))),
        ("Size of a message before login", Bytes(Private("mongo/memory.rs", "SMALL_MESSAGE_BYTES"))),
        ("Change streams that read the change log concurrently", Count(Private("limits.rs", "CHANGE_READERS"))),
        ("Sessions whose last transaction a node remembers", Count(Private("mongo/sessions.rs", "MAX_SESSIONS"))),
    ]),
    ("Import, export and backup", &[
        ("Concurrent imports per node", Count(Reported("imports"))),
        ("CSV columns", Count(Private("formats/table/mod.rs", "MAX_COLUMNS"))),
        ("Total size of the CSV column names", Bytes(Private("formats/table/mod.rs", "MAX_HEADER_BYTES"))),
        ("Nesting depth of the JSON object around imported records", Count(Private("formats/wrapper.rs", "MAX_DEPTH"))),
        ("Concurrent backups per node", Count(Reported("backups"))),
        ("Size of an S3 response, other than file contents", Bytes(Private("sys/s3/transport.rs", "MAX_RESPONSE_BYTES"))),
        ("Public keys in `backupRecipients`", Count(Private("sys/age_key.rs", "MAX_RECIPIENTS"))),
        ("Private keys of one restore", Count(Private("sys/age_key.rs", "MAX_IDENTITIES"))),
        ("Size of a key file", Bytes(Private("sys/age_key.rs", "MAX_KEY_FILE_BYTES"))),
        ("Files in one S3 folder", Count(size(crate::backup::bucket::MAX_LISTED_NAMES))),
        ("Versions listed for one document", Count(Private("state/read/documents.rs", "MAX_LISTED_VERSIONS"))),
        ("Documents written since the target of a point-in-time restore", Count(Private("state/read/past.rs", "MAX_CHANGED_DOCUMENTS"))),
    ]),
    ("Users and the cluster", &[
        ("Idle time of a token", Time(Reported("tokenSeconds"))),
        ("Lifetime of a token", Time(Constant(limits::TOKEN_LONGEST_MS / 1000))),
        ("Wrong passwords that a node remembers, so that repeats are not guesses", Count(Private("auth/password.rs", "MAX_WRONG"))),
        ("Ended retained passwords of a user whose logins are kept", Count(Private("state/apply/passwords.rs", "MAX_KEPT_GROUPS"))),
        ("Characters in a user name", Count(Private("auth/users.rs", "MAX_NAME_CHARS"))),
        ("Size of a user name", Bytes(Private("auth/users.rs", "MAX_NAME_BYTES"))),
        ("Databases in `allowed_dbs`", Count(Private("auth/role_change.rs", "MAX_DATABASES"))),
        ("Roles of a user", Count(Private("auth/role_change.rs", "MAX_GRANTS"))),
        ("Users beyond which only an administrator creates more", Count(Private("limits.rs", "USERS"))),
        ("Entries retained in the audit log, per kind", Count(Private("state/model/access/audit.rs", "MAX_ENTRIES"))),
        ("Distinct audit events in detail, per kind and node", Count(Private("cluster/status/audit/folding.rs", "MAX_DETAILED_GROUPS"))),
        ("Size of the audit log, per kind", Bytes(Private("state/model/access/audit.rs", "MAX_BYTES"))),
        ("Cluster events in one response", Count(size(limits::EVENTS))),
        ("Audit entries in one response", Count(Private("service/admin/audit.rs", "MAX_LIMIT"))),
        ("Logins in one response", Count(Private("limits.rs", "LOGINS"))),
        ("Wait for a registration or promotion before it continues in the background", time(limits::JOIN)),
        ("Opening a connection to another node", time(limits::PEER_CONNECT)),
        ("Wait for the first response of a node during a registration or bootstrap", time(limits::PEER_FIRST_CONTACT)),
        ("Graceful shutdown, after `DrainMs`", time(limits::STOP_PROMISED)),
    ]),
];

/// The value of a constant that is written as `N`, `N << M` or `Duration::from_secs(N)`.
fn read_constant(path: &str, name: &str) -> u64 {
    let text = source_of(path);
    let pattern = format!(
        r"(?m)^(?:pub(?:\([^)]*\))? )?const {name}: \w+ = (?:Duration::from_secs\()?([\d_]+)(?: << (\d+))?\)?;"
    );
    let matches: Vec<_> = Regex::new(&pattern).unwrap().captures_iter(&text).collect();
    let [found] = &matches[..] else {
        panic!("{path} must define {name} once: update SECTIONS in reference/limits.rs")
    };
    let shift: u32 = found.get(2).map_or(0, |shift| shift.as_str().parse().unwrap());
    found[1].replace('_', "").parse::<u64>().unwrap() << shift
}

fn row(&(description, figure): &(&str, Figure)) -> [String; 2] {
    let (Count(source) | Bytes(source) | Time(source)) = figure;
    let (value, name) = match source {
        Reported(name) => (TABLE.iter().find(|entry| entry.0 == name).expect(name).1, format!(" (`{name}`)")),
        Constant(value) => (value, String::new()),
        Private(path, name) => (read_constant(path, name), String::new()),
    };
    let value = match figure {
        Count(_) => count(value),
        Bytes(_) => bytes(value),
        Time(_) => millis(value * 1000),
    };
    [format!("{description}{name}"), value]
}

#[test]
fn the_page_lists_every_limit() {
    let section = |&(title, limits): &(&str, &[(&str, Figure)])| {
        format!("## {title}\n\n{}", table(["Limit", "Value"], limits.iter().map(row)))
    };
    let content = SECTIONS.iter().map(section).collect::<Vec<_>>().join("\n");
    for (name, _) in TABLE {
        assert!(content.contains(&format!("(`{name}`) |")), "describe {name} in SECTIONS");
    }
    check_region("limits.md", "limits", &content);
}
