//! Collects the final state of every node, for the `agreement` check.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use tokio::time::Instant;

use crate::workload::clients::{Http, Sent, indexed, send};
use crate::workload::directory::{Directory, Target};
use crate::workload::history::History;

/// How long each read is retried while a node catches up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of documents whose version lists are compared.
const MAX_VERSION_LISTS: usize = 40;

/// The state of all nodes after the workload has stopped.
#[derive(Debug, Clone, Default)]
pub struct Final {
    pub nodes: Vec<NodeState>,
    /// The result of comparing the nodes' digests, if that was done. An error that starts with `DIFFERENT` is a mismatch;
    /// any other error means that the comparison failed.
    pub digests: Option<Result<(), String>>,
}

/// The state of one node, read locally after the node has applied the final write.
#[derive(Debug, Clone)]
pub struct NodeState {
    pub node: String,
    /// The JSON text of each document by collection and id. An error means a failed read or an inconsistent index.
    pub documents: Result<BTreeMap<(String, String), String>, String>,
    /// The version lists of a sample of the documents, by collection and id.
    pub versions: BTreeMap<(String, String), Vec<String>>,
}

impl Final {
    /// Asks every node of the directory. The caller adds the digests.
    pub async fn gather(directory: &Directory, history: &History) -> Final {
        let http = Http::new(directory);
        let mut end = Final::default();
        for target in directory.targets() {
            let asker = NodeReader { http: &http, directory, target: &target, history };
            end.nodes.push(asker.held().await);
        }
        end
    }
}

struct NodeReader<'a> {
    http: &'a Http,
    directory: &'a Directory,
    target: &'a Target,
    history: &'a History,
}

impl NodeReader<'_> {
    async fn held(&self) -> NodeState {
        let history = self.history;
        let collections: BTreeSet<&str> = history.names.iter().map(|name| name.collection.as_str()).collect();
        let mut documents = Ok(BTreeMap::new());
        for collection in collections {
            match self.collection(collection).await {
                Ok(found) if collection == indexed::COLLECTION && !self.index_agrees(&found).await => {
                    documents =
                        Err(format!("the index {} of {collection} does not have its documents", indexed::INDEX));
                    break;
                }
                Ok(found) => drop(documents.as_mut().map(|documents| documents.extend(found))),
                Err(why) => {
                    documents = Err(why);
                    break;
                }
            }
        }
        let mut versions = BTreeMap::new();
        if documents.is_ok() {
            let singles: Vec<_> = history.names.iter().filter(|name| name.members == 0).collect();
            for name in singles.iter().step_by(singles.len().div_ceil(MAX_VERSION_LISTS).max(1)) {
                let path = format!("/api/versions?db={}&col={}&id={}&", history.database, name.collection, name.id);
                if let Ok(Value::Array(found)) = self.get(&path).await {
                    let found = found.iter().filter_map(Value::as_str).map(str::to_owned).collect();
                    versions.insert((name.collection.clone(), name.id.clone()), found);
                }
            }
        }
        NodeState { node: self.target.name.clone(), documents, versions }
    }

    /// Reads all documents of a collection. The pages are consistent with each other because writes have stopped.
    async fn collection(&self, collection: &str) -> Result<Vec<((String, String), String)>, String> {
        let mut all: Vec<((String, String), String)> = Vec::new();
        loop {
            let after = all.last().map(|((_, id), _)| id.clone()).unwrap_or_default();
            let path = format!("/api/query?db={}&col={collection}&limit=500&after={after}&", self.history.database);
            let found = self.get(&path).await?;
            let found = found.as_array().cloned().unwrap_or_default();
            if found.is_empty() {
                return Ok(all);
            }
            for document in found {
                let id = document["_id"].as_str().unwrap_or_default().to_owned();
                all.push(((collection.to_owned(), id), document.to_string()));
            }
        }
    }

    /// Whether a scan of the index returns exactly `documents`.
    async fn index_agrees(&self, documents: &[((String, String), String)]) -> bool {
        let (db, col, index) = (&self.history.database, indexed::COLLECTION, indexed::INDEX);
        let path = format!("/api/query?db={db}&col={col}&hint={index}&sort=_id,v&limit=0&");
        let found = self.get(&path).await.unwrap_or_default();
        let found = found.as_array().map(|found| found.iter().map(Value::to_string).collect::<Vec<_>>());
        found.is_some_and(|found| found.iter().eq(documents.iter().map(|(_, text)| text)))
    }

    async fn get(&self, path: &str) -> Result<Value, String> {
        let index = self.history.last.unwrap_or_default();
        let url = format!("{}{path}consistency=local&min_index={index}&timeout=4s", self.target.url);
        let end = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            let why = match send(self.http.request(self.directory, Method::GET, &url)).await {
                Sent::Answer(answer) => match answer.success() {
                    Ok(value) => return Ok(value),
                    Err(why) => why,
                },
                Sent::Never(why) | Sent::Lost(why) => why,
            };
            if Instant::now() > end {
                return Err(why);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
