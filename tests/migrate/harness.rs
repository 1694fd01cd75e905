//! Two nodes, and a migration between them.

use std::process::Stdio;

use futures_util::TryStreamExt;
use mongodb::Client;
use mongodb::bson::{Document, doc};
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;
use tokio::process::Child;

use crate::common::{LIMIT, Node, eventually, process};

/// A node with a client. Commands use the database `shop`.
pub struct Side {
    pub node: Node,
    pub uri: String,
    pub client: Client,
}

impl Side {
    pub async fn start() -> Side {
        Side::of(Node::with_mongo_port().await).await
    }

    pub async fn of(node: Node) -> Side {
        let uri = format!("mongodb://{}", node.mongo_address().unwrap());
        Side { client: Client::with_uri_str(&uri).await.unwrap(), node, uri }
    }

    /// A source with the documents 1 to 3 in `shop.items`, and an empty target.
    pub async fn pair() -> (Side, Side) {
        let (source, target) = tokio::join!(Side::start(), Side::start());
        source.insert("items", (1..=3).map(|n| doc! { "_id": n, "key": n })).await;
        (source, target)
    }

    pub async fn restart(&mut self) {
        self.node.kill();
        self.node.start().await;
        self.client = Client::with_uri_str(&self.uri).await.unwrap();
    }

    pub async fn run(&self, command: Document) {
        let reply = self.client.database("shop").run_command(command).await.unwrap();
        assert!(!reply.contains_key("writeErrors"), "{reply}");
    }

    pub async fn insert(&self, collection: &str, documents: impl IntoIterator<Item = Document>) {
        let documents = Vec::from_iter(documents);
        self.run(doc! { "insert": collection, "documents": documents, "bypassEmptyTsReplacement": true }).await;
    }

    pub async fn set_key(&self, collection: &str, id: i32, key: i32) {
        self.run(doc! { "update": collection, "updates": [{ "q": { "_id": id }, "u": { "$set": { "key": key } } }] })
            .await;
    }

    pub async fn delete(&self, collection: &str, filter: Document) {
        self.run(doc! { "delete": collection, "deletes": [{ "q": filter, "limit": 0 }] }).await;
    }

    pub async fn index(&self, collection: &str, index: Document) {
        self.run(doc! { "createIndexes": collection, "indexes": [index] }).await;
    }

    pub async fn list(&self, db: &str, command: Document) -> Vec<Document> {
        self.client.database(db).run_cursor_command(command).await.unwrap().try_collect().await.unwrap()
    }

    /// Every definition and document with its types, in the default order.
    pub async fn contents(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for db in self.client.list_database_names().await.unwrap() {
            for entry in self.list(&db, doc! { "listCollections": 1 }).await {
                let name = entry.get_str("name").unwrap();
                let mut rows = vec![entry.get_document("options").unwrap().clone()];
                if entry.get_str("type").unwrap() != "view" {
                    rows.extend(self.list(&db, doc! { "listIndexes": name }).await);
                    rows.sort_by_key(Document::to_string);
                }
                rows.extend(self.list(&db, doc! { "find": name }).await);
                lines.extend(rows.iter().map(|row| format!("{db}.{name} {row:?}")));
            }
        }
        lines
    }
}

pub async fn assert_identical(source: &Side, target: &Side) {
    let originals = source.contents().await;
    let copies = target.contents().await;
    originals.iter().zip(&copies).for_each(|(original, copy)| assert_eq!(original, copy));
    assert_eq!(originals.len(), copies.len());
}

/// A running `jettra-shell migrate`.
pub struct Migration {
    pub child: Child,
    log: NamedTempFile,
}

impl Migration {
    pub fn start(source: &Side, target: &Side, options: &[&str]) -> Migration {
        let log = NamedTempFile::new().unwrap();
        let output = || log.as_file().try_clone().unwrap();
        let mut command = process::async_command(crate::common::shell_program());
        command.args(["migrate", &source.uri, "--to", &target.uri]).args(options);
        command.stdin(Stdio::piped()).stdout(output()).stderr(output());
        Migration { child: command.spawn().unwrap(), log }
    }

    /// Starts a migration, and waits until it asks for the cutover.
    pub async fn ready(source: &Side, target: &Side, options: &[&str]) -> Migration {
        let mut migration = Migration::start(source, target, options);
        eventually(3 * LIMIT, "the migration is ready", async || {
            assert!(migration.child.try_wait().unwrap().is_none(), "{}", migration.output());
            if migration.output().contains("type 'cutover'") { Ok(()) } else { Err(migration.output()) }
        })
        .await;
        migration
    }

    pub fn output(&self) -> String {
        std::fs::read_to_string(self.log.path()).unwrap()
    }

    pub async fn kill(mut self) {
        self.child.kill().await.unwrap();
    }

    pub async fn cut_over(mut self, code: i32) -> String {
        // A migration that fails may have exited already.
        self.child.stdin.as_mut().unwrap().write_all(b"cutover\n").await.unwrap_or_default();
        self.exits_with(code).await
    }

    /// Closes the input, and returns the output.
    pub async fn exits_with(mut self, code: i32) -> String {
        let status = tokio::time::timeout(3 * LIMIT, self.child.wait()).await;
        assert_eq!(status.ok().and_then(|status| status.unwrap().code()), Some(code), "{}", self.output());
        self.output()
    }
}

#[track_caller]
pub fn assert_has(output: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(output.contains(part), "{part:?} is missing in:\n{output}"));
}
