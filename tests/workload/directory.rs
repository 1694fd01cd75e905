//! The current addresses of the nodes. Faults update them when they move, add or remove a node.

use std::sync::{Arc, RwLock};

use base64::Engine as _;

use crate::transport::Connector;

/// The name and addresses of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The node's `NodeID`, which does not change when the node moves.
    pub name: String,
    /// The base URL for clients. Partitions between nodes do not affect it.
    pub url: String,
    /// The `host:port` of its MongoDB listener, if it has one.
    pub mongo_address: Option<String>,
}

/// The list of nodes, shared by all clients. It includes nodes that are down or partitioned.
#[derive(Clone)]
pub struct Directory {
    pub connector: Connector,
    /// The `Authorization` header to send with every request.
    authorization: Option<String>,
    targets: Arc<RwLock<Vec<Target>>>,
}

impl Directory {
    pub fn new(connector: Connector, authorization: Option<String>) -> Self {
        Directory { connector, authorization, targets: Arc::default() }
    }

    /// Replaces the list of nodes.
    pub fn set(&self, targets: Vec<Target>) {
        *self.targets.write().unwrap() = targets;
    }

    pub fn targets(&self) -> Vec<Target> {
        self.targets.read().unwrap().clone()
    }

    pub fn find(&self, name: &str) -> Option<Target> {
        self.targets.read().unwrap().iter().find(|target| target.name == name).cloned()
    }

    pub fn authorization(&self) -> Option<&str> {
        self.authorization.as_deref()
    }

    /// The user name and password, if the authorization is HTTP Basic.
    pub fn credentials(&self) -> Option<(String, String)> {
        let encoded = self.authorization()?.strip_prefix("Basic ")?;
        let decoded = base64::engine::general_purpose::STANDARD.decode(encoded).expect("Base64");
        let decoded = String::from_utf8(decoded).expect("UTF-8");
        decoded.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
    }
}
