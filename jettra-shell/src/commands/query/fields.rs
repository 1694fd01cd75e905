//! The fields of a collection's sample, and the notice that a query probably misspells one.

use jettra_client::{Error, JettraClient, QueryOptions};
use serde_json::Value;

use super::missing_collection::{TIMEOUT, nearest_name};
use crate::shell::Shell;

const SAMPLE: u32 = 100;
/// The documents to fetch from a node that cannot describe a collection.
const FETCHED_SAMPLE: u64 = 20;
/// The number of distinct names of a query that are checked.
const MAX_NAMES: usize = 64;

impl Shell {
    /// Tells a person about each of the `paths` that the sampled documents lack, if they have a similar one.
    pub async fn advise_on_fields(&mut self, collections: &[impl AsRef<str>], paths: impl FnOnce() -> Vec<String>) {
        let Some(database) = self.database.as_deref().filter(|_| self.gives_advice()) else { return };
        let mut used = names_in(&paths());
        used.retain(|name| name != "_id" && !name.starts_with(|c: char| c == '$' || c.is_ascii_digit()));
        if used.is_empty() {
            return;
        }

        let mut known = Vec::new();
        for collection in collections {
            let sample = sample_paths(self.outside(), database, collection.as_ref());
            let Ok(Ok(paths)) = tokio::time::timeout(TIMEOUT, sample).await else { return };
            known.extend(names_in(&paths));
        }

        for name in used.iter().take(MAX_NAMES).filter(|name| !known.contains(name)) {
            if let Some(near) = nearest_name(name, &known) {
                self.notes.push(format!("no sampled document has a field {name:?}; did you mean {near:?}?"));
            }
        }
    }
}

/// The distinct parts of some paths.
fn names_in(paths: &[String]) -> Vec<String> {
    let mut names: Vec<String> = paths.iter().flat_map(|path| path.split('.')).map(str::to_owned).collect();
    names.sort();
    names.dedup();
    names
}

/// The paths in a sample of a collection, through arrays. Fields that no path can address are omitted.
///
/// # Errors
/// If the collection cannot be read.
pub async fn sample_paths(
    client: &JettraClient,
    database: &str,
    collection: &str,
) -> jettra_client::Result<Vec<String>> {
    let mut paths = Vec::new();
    match client.describe_collection(database, collection, Some(SAMPLE)).await {
        Ok(description) => {
            let fields = description.fields.into_iter();
            let without_dots = fields.filter(|field| field.path.matches('.').count() == field.depth as usize);
            paths.extend(without_dots.map(|field| field.path));
        }
        Err(Error::Server { status: 404, .. }) => {
            let options = QueryOptions::new().limit(FETCHED_SAMPLE);
            for document in client.query_documents(database, collection, &options).await? {
                add_paths("", &document.parse().unwrap_or_default(), &mut paths);
            }
        }
        Err(error) => return Err(error),
    }

    paths.retain(|path| path.split('.').all(|name| !name.is_empty() && !name.starts_with('$')));
    paths.sort();
    paths.dedup();
    Ok(paths)
}

fn add_paths(parent: &str, value: &Value, paths: &mut Vec<String>) {
    for element in value.as_array().into_iter().flatten() {
        add_paths(parent, element, paths);
    }
    for (name, member) in value.as_object().into_iter().flatten().filter(|(name, _)| !name.contains('.')) {
        paths.push(format!("{parent}{name}"));
        add_paths(&format!("{parent}{name}."), member, paths);
    }
}
