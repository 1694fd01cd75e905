//! The arguments that the query commands share.

use jettra_client::{Collection, QueryOptions};

use crate::commands::relaxed;
use crate::failure::Failure;
use crate::shell::Shell;

/// The options that may follow the filter, for completion. Their dashes are optional.
pub const OPTIONS: &[&str] = &[
    "--collation",
    "--explain",
    "--fields",
    "--hint",
    "--limit",
    "--offset",
    "--sort",
    "fields",
    "hint",
    "limit",
    "offset",
    "sort",
];

/// The parsed arguments of `find` and `explain`.
pub struct Query<'a> {
    /// The collection.
    pub collection: &'a str,
    /// The filter as strict JSON, or an empty string if none was given.
    pub filter: String,
    /// All options of the query, including the filter.
    pub options: QueryOptions,
    /// Whether the query has an explicit limit.
    pub has_limit: bool,
    /// The projection as it was typed.
    pub fields: Option<&'a str>,
}

impl<'a> Query<'a> {
    /// Parses the words after the command's name.
    pub fn read(words: &[&'a str], usage: &'static str) -> Result<Query<'a>, Failure> {
        let (collection, mut words) = words.split_first().ok_or(Failure::Usage(usage))?;
        let mut options = QueryOptions::new();
        let mut filter = String::new();
        let mut has_limit = false;
        let mut fields = None;
        if let [first, rest @ ..] = words
            && first.starts_with('{')
        {
            filter = relaxed::checked("the filter", first)?.into_owned();
            options = options.filter(&filter);
            words = rest;
        }
        while let [name, value, rest @ ..] = words {
            options = match name.to_ascii_lowercase().trim_start_matches("--") {
                "limit" => {
                    has_limit = true;
                    options.limit(number(value)?)
                }
                "offset" => options.offset(number(value)?),
                "sort" => options.sort(relaxed::json(value)),
                "fields" => {
                    fields = Some(*value);
                    options.fields(relaxed::json(value))
                }
                "collation" => options.collation(relaxed::json(value)),
                "hint" => options.hint(*value),
                _ => return Err(Failure::Usage(usage)),
            };
            words = rest;
        }
        if words.is_empty() {
            Ok(Query { collection, filter, options, has_limit, fields })
        } else {
            Err(Failure::Usage(usage))
        }
    }
}

fn number(text: &str) -> Result<u64, Failure> {
    text.parse()
        .map_err(|_| Failure::Message(format!("invalid limit or offset {text:?}: expected a non-negative integer")))
}

/// Reads `<col> [json] [--collation C]`, and returns the collection with that collation and the JSON as it was typed.
pub fn collated<'a>(
    shell: &Shell,
    words: &[&'a str],
    usage: &'static str,
) -> Result<(Collection<()>, Option<&'a str>), Failure> {
    let (name, json, collation) = match words {
        [name, json @ .., "--collation", collation] if json.len() <= 1 => (name, json, Some(collation)),
        [name, json @ ..] if json.len() <= 1 => (name, json, None),
        _ => return Err(Failure::Usage(usage)),
    };
    let mut collection = shell.client.collection(shell.database()?, *name).reading(shell.reading());
    if let Some(collation) = collation {
        collection = collection.collation(relaxed::checked("the collation", collation)?);
    }
    Ok((collection, json.first().copied()))
}
