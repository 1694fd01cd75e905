//! The notice that a query names a collection that does not exist. Such a query succeeds, as if the collection were empty.
//! The node rejects SQL instead if another collection has a similar name.

use std::time::Duration;

use jettra_client::{JettraClient, nearest};

use crate::commands::command::is_reserved;
use crate::output;
use crate::shell::Shell;

/// A notice is not worth a longer wait.
pub const TIMEOUT: Duration = Duration::from_secs(2);

impl Shell {
    /// Prints a notice for each of these collections that does not exist. Unless the query found nothing (`is_empty`), collections
    /// that existed at the last check are not checked again.
    pub async fn note_missing(&mut self, names: &[impl AsRef<str>], is_empty: bool) {
        self.missing_collections(names, is_empty).await.iter().for_each(|notice| output::note(notice));
    }

    /// Tells a person if a database does not exist.
    pub async fn advise_on_database(&mut self, database: &str) {
        if !self.gives_advice() || database == "_system" {
            return;
        }
        let Some(names) = databases(self.outside()).await else { return };
        if names.iter().any(|name| name == database) {
            return;
        }

        self.notes.push(match nearest_name(database, &names) {
            Some(near) => format!("database {database:?} does not exist; did you mean {near:?}?"),
            None => format!("database {database:?} does not exist yet, or you have no access to it"),
        });
    }

    /// Suggests the database that the user may have meant by a missing one.
    pub async fn suggest_database(&self, name: &str) -> Option<String> {
        intended_database(self.outside(), name).await.map(|near| format!("did you mean {near:?}?"))
    }

    /// Suggests the collection that the user may have meant by a missing one.
    pub async fn suggest_collection(&self, name: &str) -> Option<String> {
        let existing = self.outside().database(self.database.as_deref()?).collection_names().await.ok()?;
        nearest_name(name, &existing).map(|near| format!("did you mean {near:?}?"))
    }

    /// The notices that [`Shell::note_missing`] prints.
    pub async fn missing_collections(&mut self, names: &[impl AsRef<str>], is_empty: bool) -> Vec<String> {
        let mut notices = Vec::new();
        let Some(database) = self.database.clone().filter(|name| name != "_system") else { return notices };
        // System collections appear only with their first document.
        let names: Vec<&str> =
            names.iter().map(AsRef::as_ref).filter(|name| !name.is_empty() && !is_reserved(name)).collect();
        let (listed_database, listed) = &self.listed_collections;
        let is_known =
            |name: &&str| !is_empty && *listed_database == database && listed.iter().any(|known| known == name);
        if names.iter().all(is_known) {
            return notices;
        }
        let client = self.outside();
        let Ok(Ok(existing)) = tokio::time::timeout(TIMEOUT, client.database(&database).collection_names()).await
        else {
            return notices;
        };
        let other_database = if existing.is_empty() { intended_database(client, &database).await } else { None };
        for name in names.into_iter().filter(|name| !existing.iter().any(|known| known == name)) {
            let suggestion = match (nearest_name(name, &existing), &other_database) {
                (Some(collection), _) => format!("; did you mean {collection:?}?"),
                (None, Some(other)) => format!("; did you mean the database {other:?}?"),
                // A collection that a transaction creates is not listed before the commit.
                (None, None) if self.is_in_transaction() => continue,
                (None, None) => String::new(),
            };
            notices.push(format!("collection {name:?} does not exist in {database}{suggestion}"));
        }
        self.listed_collections = (database, existing);
        notices
    }
}

/// The nearest database, if this one does not exist.
async fn intended_database(client: &JettraClient, database: &str) -> Option<String> {
    nearest_name(database, &databases(client).await?).filter(|near| *near != database).cloned()
}

async fn databases(client: &JettraClient) -> Option<Vec<String>> {
    let databases = tokio::time::timeout(TIMEOUT, client.list_databases()).await.ok()?.ok()?;
    Some(databases.into_iter().map(|database| database.name).collect())
}

/// The nearest name, ignoring case.
pub fn nearest_name<'a>(name: &str, existing: &'a [String]) -> Option<&'a String> {
    let lower: Vec<String> = existing.iter().map(|name| name.to_lowercase()).collect();
    let near = nearest(name, lower.iter().map(String::as_str))?;
    existing.iter().find(|name| name.to_lowercase() == near)
}
