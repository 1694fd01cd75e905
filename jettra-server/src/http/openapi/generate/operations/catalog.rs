//! Databases, collections, indexes and rules.

use jettra_client::wire::{DatabaseDetails, IndexDetails, IndexReport, RulesChecked, StatusAnswer};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{name, text};
use crate::http::openapi::generate::requests::{
    CreateCollectionRequest, CreateDatabaseRequest, CreateIndexRequest, RenameCollectionRequest, RenameDatabaseRequest,
};
use crate::http::openapi::generate::schemas::Document;

pub fn operations() -> Vec<Operation> {
    vec![
        operation("GET /api/dbs", "listDatabases", "List the databases that the user may access")
            .returns::<Vec<DatabaseDetails>>(json!([{"name": "shop", "engine": "JettraBasicStore"}])),
        operation("POST /api/dbs", "createDatabase", "Create a database unless it exists")
            .describe("Fails with `conflict` if `model` is given and the database exists with the other value model.")
            .body::<CreateDatabaseRequest>(json!({"name": "drafts"}))
            .returns::<StatusAnswer>(json!({"status": "created"})),
        operation("DELETE /api/dbs", "dropDatabase", "Drop a database if it exists")
            .parameter(name("name", "archive", "The database."))
            .returns::<StatusAnswer>(json!({"status": "deleted"})),
        operation("POST /api/dbs/rename", "renameDatabase", "Rename a database")
            .body::<RenameDatabaseRequest>(json!({"oldName": "drafts", "newName": "archive"}))
            .returns::<StatusAnswer>(json!({"status": "renamed"}))
            .statuses(&[404]),
        operation("GET /api/dbs/{db}/cols", "listCollections", "List the collections of a database")
            .describe("Only administrators see names that start with `_`.")
            .returns::<Vec<String>>(json!(["orders", "users"])),
        operation("POST /api/cols", "createCollection", "Create a collection unless it exists")
            .body::<CreateCollectionRequest>(json!({"database": "shop", "collection": "carts"}))
            .returns::<StatusAnswer>(json!({"status": "created"})),
        operation("DELETE /api/cols", "dropCollection", "Drop a collection if it exists")
            .parameter(name("database", "shop", "The database."))
            .parameter(name("collection", "baskets", "The collection."))
            .returns::<StatusAnswer>(json!({"status": "deleted"}))
            .statuses(&[422]),
        operation("POST /api/cols/rename", "renameCollection", "Rename a collection")
            .body::<RenameCollectionRequest>(json!({"database": "shop", "oldName": "carts", "newName": "baskets"}))
            .returns::<StatusAnswer>(json!({"status": "renamed"}))
            .statuses(&[404, 422]),
        operation("GET /api/index", "listIndexes", "List the indexes of a collection")
            .describe("The built-in index on `_id` is not listed.")
            .returns::<Vec<IndexDetails>>(json!([{
                "field": "city", "unique": false, "sequential": false, "name": "city", "state": "ready",
                "keys": [["city", 1]], "entries": 3,
            }])),
        operation("POST /api/index", "createIndex", "Create an index unless it exists")
            .describe(
                "Waits up to 30 s for the build; after that the status is `building` and the build continues. If documents \
                 violate a unique index, the `conflict` error lists some of their `ids`.",
            )
            .body::<CreateIndexRequest>(json!({"database": "shop", "collection": "users", "keys": [["city", 1]]}))
            .returns::<IndexReport>(json!({"status": "created"})),
        operation("DELETE /api/index", "dropIndex", "Drop an index if it exists")
            .describe("Give either `name` or `field`.")
            .parameter(text("name", "city", "The name of the index."))
            .parameter(text("field", "city", "The paths of the index, separated by commas."))
            .returns::<StatusAnswer>(json!({"status": "deleted"})),
        operation("POST /api/rules/check", "checkRules", "Find the documents that violate rules")
            .describe("The body is a document as stored in `_rules`. Without a body, the database's current rules are checked.")
            .optional_body::<Document>(json!({"users": [{"born": {"type": "not_null"}}]}))
            .returns::<RulesChecked>(json!({
                "violations": [{"col": "users", "id": "grace", "message": "Validation Error: Field 'born' cannot be null"}],
                "more": false,
            })).headers(&["X-Jettra-Rev"]).statuses(&[413]),
    ]
}
