//! The description of every route. The examples follow one story and are sent to a node by a system test.

mod activity;
mod audit;
mod catalog;
mod cluster;
mod documents;
mod files;
mod history;
mod node;
mod users;

use super::operation::Operation;

/// The name, the description and the operations of each tag.
pub fn by_area() -> Vec<(&'static str, &'static str, Vec<Operation>)> {
    vec![
        (
            "Documents",
            "Single documents and their versions. A write creates its database and collection.",
            documents::documents(),
        ),
        ("Queries", "Filters, pipelines, statements and the change feed.", documents::queries()),
        ("Transactions", "Atomic writes to several documents.", documents::transactions()),
        ("Catalog", "Databases, collections, indexes and rules.", catalog::operations()),
        ("Activity", "Running operations, slow queries and index usage of all nodes.", activity::operations()),
        ("History", "The recovery window, sizes, retention and purges.", history::operations()),
        ("Files", "Import and export of JSON, NDJSON and CSV.", files::transfers()),
        (
            "Backups",
            "Backups and restores. A node forwards a request to the node that stores the file.",
            files::backups(),
        ),
        ("Users", "Logins, tokens, passwords and users.", users::operations()),
        ("Audit", "Changes, denials, logins, exports and backups.", audit::operations()),
        (
            "Cluster",
            "Status, health and membership. With `dry_run=true`, a membership change returns its plan.",
            cluster::operations(),
        ),
        ("Federated", "The routes of JettraDBVM's federated mode, for its clients.", cluster::federated()),
        ("Node", "Probes, metrics, configuration and the web UI.", node::operations()),
    ]
}
