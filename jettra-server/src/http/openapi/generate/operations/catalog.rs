//! Databases, collections, indexes and rules.

use jettra_client::wire::{
    CollectionDescription, CollectionInfo, DatabaseDetails, IndexDetails, IndexReport, RulesChecked, StatusAnswer,
};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{integer, name, text};
use crate::http::openapi::generate::requests::CreateIndexRequest;
use crate::http::openapi::generate::responses::TailResponse;
use crate::http::openapi::generate::schemas::Document;
use crate::http::request_bodies::{
    CreateCollectionRequest, CreateDatabaseRequest, DatabaseOptions, RenameCollectionRequest, RenameDatabaseRequest,
};

pub fn operations() -> Vec<Operation> {
    vec![
        operation("GET /api/dbs", "listDatabases", "List the databases that the user may access")
            .returns::<Vec<DatabaseDetails>>(json!([{"name": "shop", "engine": "JettraBasicStore"}])),
        operation("POST /api/dbs", "createDatabase", "Create a database unless it exists")
            .describe("Fails with `conflict` if `model` is given and the database exists with the other value model.")
            .body::<CreateDatabaseRequest>(json!({"name": "drafts"}))
            .returns::<StatusAnswer>(json!({"status": "created"})),
        operation("DELETE /api/dbs", "dropDatabase", "Drop a database if it exists")
            .describe("If users keep roles on its name, the field `warning` and the header `X-Jettra-Warning` name them.")
            .parameter(name("name", "archive", "The database."))
            .returns::<StatusAnswer>(json!({"status": "deleted"})),
        operation("POST /api/dbs/rename", "renameDatabase", "Rename a database")
            .body::<RenameDatabaseRequest>(json!({"oldName": "drafts", "newName": "archive"}))
            .returns::<StatusAnswer>(json!({"status": "renamed"}))
            .statuses(&[404]),
        operation("GET /api/dbs/options", "getDatabaseOptions", "Get the defaults of a database for new collections")
            .returns::<DatabaseOptions>(json!({"insertionOrder": false}))
            .statuses(&[404]),
        operation("PUT /api/dbs/options", "setDatabaseOptions", "Set the defaults of a database for new collections")
            .body::<DatabaseOptions>(json!({"insertionOrder": false}))
            .returns::<StatusAnswer>(json!({"status": "altered"}))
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
        operation("GET /api/cols/options", "listCollectionOptions", "List collections and views with their options")
            .returns::<Vec<CollectionInfo>>(json!([{"name": "log", "type": "collection", "options": {"capped": true, "size": 4096}}])),
        operation("POST /api/cols/options", "createCollectionWithOptions", "Create a view, or a collection with options")
            .describe("The body has the collection options of the query language, such as `validator` or `capped`. Fails with `conflict` if the name exists with others.")
            .parameter(name("col", "log", "The collection."))
            .body::<Document>(json!({"capped": true, "size": 4096}))
            .returns::<StatusAnswer>(json!({"status": "created"}))
            .statuses(&[404]),
        operation("PATCH /api/cols/options", "alterCollection", "Change the options of a collection, a view or an index")
            .describe("The body has the changes that the query language lists under its collection options, such as `validator` or `index`. With `capped` and `size`, it converts the collection.")
            .parameter(name("col", "log", "The collection."))
            .body::<Document>(json!({"cappedMax": 100}))
            .returns::<StatusAnswer>(json!({"status": "altered"}))
            .statuses(&[404]),
        operation("GET /api/describe", "describeCollection", "Describe the fields, indexes and size of a collection")
            .describe("The fields come from a sample of the documents, or of the first rows of a view.")
            .parameter(integer("sample", 100, "The size of the sample, from 1 to 10,000. The default is 1,000."))
            .returns::<CollectionDescription>(json!({
                "name": "users", "type": "collection", "model": "json",
                "size": {"documents": 3, "dataBytes": 45, "indexBytes": 0, "historyBytes": 0},
                "sampled": 3, "complete": true,
                "fields": [
                    {"path": "_id", "name": "_id", "depth": 0, "count": 3, "types": [{"type": "string", "count": 3}]},
                ],
                "fieldsTruncated": false, "indexes": [],
            }))
            .headers(&["X-Jettra-Rev"])
            .statuses(&[404]),
        operation("GET /api/tail", "tailCollection", "Read the next inserts of a capped collection")
            .describe("Fails with `compacted` if documents after the position were evicted.")
            .parameter(name("col", "log", "The collection."))
            .parameter(text("after", "53215233.7", "The `position` of the previous response. By default the start."))
            .parameter(integer("wait_ms", 0, "How long to wait for the first document, up to 30,000."))
            .returns::<TailResponse>(json!({"documents": [{"_id": "a", "text": "started"}], "position": "53215233.7"}))
            .statuses(&[404, 410]),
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
