//! The things that commands create, change and remove, and the reads that observe them.

use std::fmt;

use jettra_client::wire::{NodeView, Role, Status};
use jettra_client::{JettraClient, Result};
use serde_json::{Value, json};

use crate::commands::nearest_name;
use crate::shell::{Shell, full_url};

/// A node lists no more logins than this.
const MAX_LISTED_LOGINS: usize = 10_000;

/// Something that exists or does not.
#[derive(Debug)]
pub enum Item {
    Database(String),
    Collection {
        database: String,
        name: String,
    },
    Document {
        database: String,
        collection: String,
        /// The id as the node gets it.
        id: String,
    },
    /// A token that has not been revoked.
    Login(String),
    /// A member, given by its id or URL, that is in a state.
    Member {
        node: String,
        state: MemberState,
    },
}

#[derive(Debug, Clone, Copy)]
pub enum MemberState {
    Paused,
    Active,
    Voter,
    Replica,
}

/// A list that a command may change.
#[derive(Debug)]
pub enum Listing {
    Indexes { database: String, collection: String },
    Users,
}

impl Item {
    pub(super) async fn exists(&self, client: &JettraClient) -> Result<bool> {
        Ok(match self {
            Item::Database(name) => client.database(name).model().await?.is_some(),
            Item::Collection { database, name } => client.database(database).collection_names().await?.contains(name),
            Item::Document { database, collection, id } => {
                client.get_document(database, collection, id).await?.is_some()
            }
            Item::Login(id) => {
                let logins = client.logins().await?;
                logins.len() >= MAX_LISTED_LOGINS || logins.iter().any(|login| login.id == *id)
            }
            Item::Member { node, state } => {
                // The list of members is the node's own. A linearizable read brings it up to date.
                client.list_databases().await?;
                let members = client.get_cluster().await?.nodes;
                let url = full_url(node);
                members.iter().any(|member| (member.id == *node || member.url == url) && state.describes(member))
            }
        })
    }

    /// What the user may have meant by an item that does not exist.
    pub(super) async fn suggestion(&self, shell: &mut Shell) -> Option<String> {
        let (name, existing) = match self {
            Item::Database(name) => {
                let databases = shell.outside().list_databases().await.ok()?;
                (name, databases.into_iter().map(|database| database.name).collect())
            }
            Item::Collection { database, name } => {
                (name, shell.outside().database(database).collection_names().await.ok()?)
            }
            Item::Document { database, collection, id } => {
                if let Some(notice) = shell.missing_collections(&[collection], true).await.pop() {
                    return Some(notice);
                }
                return id_of_other_type(shell, database, collection, id).await;
            }
            Item::Login(_) | Item::Member { .. } => return None,
        };
        nearest_name(name, &existing).map(|near| format!("did you mean {near:?}?"))
    }
}

/// In a `bson` database, names the id that has the same text as `id` but another type, if a document has it.
async fn id_of_other_type(shell: &Shell, database: &str, collection: &str, id: &str) -> Option<String> {
    let string = serde_json::from_str::<String>(id).ok();
    let text = string.as_deref().unwrap_or(id);
    let is_number = text.parse::<serde_json::Number>().is_ok();

    // A parameter cannot be replaced by its value, so the suggestion keeps its name.
    let parameter = shell.parameters.name_of_text(text);
    let (other, written) = if text.len() == 24 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        (json!({"$oid": text}).to_string(), format!("ObjectId({})", parameter.unwrap_or(text)))
    } else if is_number && string.is_some() {
        let option = if parameter.is_some() { ", passed with --argjson," } else { "" };
        (text.to_owned(), format!("the number {text}{option}"))
    } else if is_number {
        (json!(text).to_string(), format!("the string '\"{text}\"'"))
    } else {
        return None;
    };

    if !shell.is_bson().await {
        return None;
    }
    let document = shell.outside().get_document(database, collection, &other).await.ok()?;
    document.map(|_| format!("{written} would match"))
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Item::Database(name) => write!(f, "database {name:?}"),
            Item::Collection { database, name } => write!(f, "collection {name:?} of {database}"),
            Item::Document { collection, id, .. } => write!(f, "document {id} of {collection}"),
            Item::Login(id) => write!(f, "token {id}"),
            Item::Member { node, .. } => f.write_str(node),
        }
    }
}

impl MemberState {
    /// An unreachable member is in none of the states, because a command may end its wait after a move.
    fn describes(self, member: &NodeView) -> bool {
        match self {
            MemberState::Paused => member.status == Status::Paused,
            MemberState::Active => member.status == Status::Active,
            MemberState::Voter => member.status != Status::Inactive && member.voter,
            MemberState::Replica => member.status != Status::Inactive && member.role == Role::Replica,
        }
    }
}

impl Listing {
    /// The entries as an array, without the fields that change by themselves.
    pub(super) async fn read(&self, client: &JettraClient) -> Result<Value> {
        Ok(match self {
            Listing::Indexes { database, collection } => {
                let indexes = client.collection::<Value>(database, collection).index_details().await?;
                indexes.iter().map(|details| json!([details.index.name, details.index.state.as_str()])).collect()
            }
            Listing::Users => json!(client.accounts().await?),
        })
    }
}
