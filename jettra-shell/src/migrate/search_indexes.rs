//! Search indexes, which have commands of their own. Those of the type `vectorSearch` can move.
//!
//! Among the indexes of a collection, one has the form that `createSearchIndexes` takes: `{name, type, definition}`.

use mongodb::bson::{Document, doc};

use super::document::documents_in;
use super::endpoint::Endpoint;
use super::error::{Kind, Result, code};
use super::scope::Namespace;

/// Options that describe only the storage of Atlas.
const STORAGE_OPTIONS: [&str; 2] = ["numPartitions", "storedSource"];

pub fn is_search_index(index: &Document) -> bool {
    !index.contains_key("key") && index.contains_key("definition")
}

pub async fn list(endpoint: &Endpoint<'_>, namespace: &Namespace) -> Result<Vec<Document>> {
    if endpoint.lacks_search.get() {
        return Ok(Vec::new());
    }

    // The projection also spares JettraDB counting the vectors.
    let projection = doc! { "name": 1, "type": 1, "definition": "$latestDefinition" };
    let pipeline = [doc! { "$listSearchIndexes": {} }, doc! { "$project": projection }];
    let command = doc! { "aggregate": &namespace.name, "pipeline": pipeline.to_vec(), "cursor": {} };
    let error = match endpoint.list(&namespace.db, command).await {
        Ok(listed) => return Ok(listed.into_iter().map(without_storage_options).collect()),
        Err(error) => error,
    };

    match error.kind {
        Kind::Rejected(code::NAMESPACE_NOT_FOUND) => {}
        Kind::Rejected(n) if code::NO_SEARCH.contains(&n) => endpoint.lacks_search.set(true),
        Kind::Rejected(_) if !error.is_transient() => {
            endpoint.warn_once(error.about(format!("search indexes are left out, such as any of {namespace}")));
        }
        _ => return Err(error),
    }
    Ok(Vec::new())
}

fn without_storage_options(mut index: Document) -> Document {
    if let Ok(definition) = index.get_document_mut("definition") {
        for name in STORAGE_OPTIONS {
            definition.remove(name);
        }
    }
    index
}

/// The reasons that a search index cannot move.
pub fn problems(index: &Document) -> Vec<String> {
    let (Ok("vectorSearch"), Ok(definition)) = (index.get_str("type"), index.get_document("definition")) else {
        return vec!["$search and its indexes are not supported; use a text index".to_owned()];
    };

    let options = definition.keys().filter(|name| *name != "fields");
    let options = options.map(|name| format!("the option {name} is not supported"));
    let types = documents_in(definition, "fields").filter_map(|field| field.get_str("type").ok());
    let types = types.filter(|kind| !matches!(*kind, "vector" | "filter"));
    options.chain(types.map(|kind| format!("the field type {kind} is not supported"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_indexes_on_stored_vectors_can_move() {
        for (kind, definition, count) in [
            ("vectorSearch", doc! { "fields": [{ "type": "vector" }, { "type": "filter" }], "numPartitions": 1 }, 0),
            ("vectorSearch", doc! { "fields": [{ "type": "autoEmbed" }], "nestedRoot": "a" }, 2),
            ("search", doc! { "mappings": { "dynamic": true } }, 1),
        ] {
            let index = without_storage_options(doc! { "name": "i", "type": kind, "definition": definition });
            assert!(is_search_index(&index));
            assert_eq!(problems(&index).len(), count, "{index}");
        }
    }
}
