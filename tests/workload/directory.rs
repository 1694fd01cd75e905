//! What clients know of the nodes: where each can be reached now. Faults move nodes, add and remove them.

use std::sync::{Arc, RwLock};

use base64::Engine as _;

use crate::transport::Connector;

/// A node as clients see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Its name (`NodeID`), which stays when it moves.
    pub name: String,
    /// Where it is reached, over the clients' own way, which no fault cuts.
    pub url: String,
    /// The `host:port` of its MongoDB listener, if it has one.
    pub mongo_address: Option<String>,
}

/// Who is there at the moment, shared by all clients. A node that is down or cut off is still in it.
#[derive(Clone)]
pub struct Directory {
    pub connector: Connector,
    /// The `Authorization` header of each request.
    authorization: Option<String>,
    targets: Arc<RwLock<Vec<Target>>>,
}

impl Directory {
    pub fn new(connector: Connector, authorization: Option<String>) -> Self {
        Directory { connector, authorization, targets: Arc::default() }
    }

    /// Replaces what is known.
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
