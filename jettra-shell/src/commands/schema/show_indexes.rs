//! `show indexes <col>`

use jettra_client::wire::{IndexDetails, IndexState};
use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text;

/// Lists the indexes.
pub const COMMAND: Command = Command {
    name: "show indexes",
    aliases: &["show index", r"\di"],
    usage: "show indexes <col>",
    help: "list a collection's secondary indexes and their build progress",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection] = exactly(arguments, &COMMAND)?;
    let indexes = shell.collection(collection)?.index_details().await?;
    let rows: Vec<Vec<String>> = indexes.iter().map(row).collect();
    let mut said = table(&["Name", "Paths", "Kind", "Entries", "State"], &rows);
    for IndexDetails { index, .. } in &indexes {
        if let Some(error) = &index.error {
            let told = format!("{} failed: {error}; fix the documents, then drop and recreate the index", index.name);
            said = format!("{said}\n{}", text::wrapped(&text::plain(&told), 80, 2));
        }
    }
    Ok(Report::Message(said, json!(indexes)))
}

/// The name, paths, kind, entries and state of an index.
pub fn row(details: &IndexDetails) -> Vec<String> {
    let index = &details.index;
    let path = |(path, direction): &(String, i8)| match details.types.get(path) {
        Some(kind) => format!("{path} ({kind})"),
        None => format!("{path}{}", if *direction < 0 { ":desc" } else { "" }),
    };
    let state = match index.state {
        IndexState::Building => bar(index.progress.unwrap_or_default()),
        state => state.as_str().to_owned(),
    };
    vec![
        index.name.clone(),
        index.keys.iter().map(path).collect::<Vec<_>>().join(","),
        kind(details),
        if details.types.values().any(|kind| kind == "vector") { "-".to_owned() } else { index.entries.to_string() },
        state,
    ]
}

fn kind(IndexDetails { index, options, .. }: &IndexDetails) -> String {
    let mut kind = Vec::new();
    if index.unique {
        kind.push("unique".to_owned());
    }
    if options.contains_key("hidden") {
        kind.push("hidden".to_owned());
    }
    if let Some(locale) = options.get("collation").and_then(|collation| collation["locale"].as_str()) {
        kind.push(format!("collation {locale}"));
    }
    if index.sparse {
        kind.push("sparse".to_owned());
    }
    if let Some(seconds) = index.expire_after_seconds {
        kind.push(format!("expires after {seconds} s"));
    }
    if let Some(filter) = &index.filter {
        kind.push(format!("where {}", text::compact(filter.get())));
    }
    kind.join(", ")
}

/// A progress bar such as `██████░░░░ 62 %`. It rounds down, so that 100 % means complete.
fn bar(done: f64) -> String {
    const CELLS: usize = 10;
    let full = (done.clamp(0.0, 1.0) * CELLS as f64) as usize;
    format!("{}{} {:.0} %", "█".repeat(full), "░".repeat(CELLS - full), (done.clamp(0.0, 1.0) * 100.0).floor())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_that_is_built_shows_how_far_it_is() {
        let json = r#"{"field":"a,b","unique":true,"name":"i","state":"building","progress":0.628,"keys":[["a",1],["b",-1]],
            "filter":{"c": 1}}"#;
        let row = row(&serde_json::from_str(json).unwrap());
        assert_eq!(row, ["i", "a,b:desc", "unique, where {\"c\":1}", "0", "██████░░░░ 62 %"]);
        assert_eq!((bar(0.0), bar(1.0)), ("░░░░░░░░░░ 0 %".into(), "██████████ 100 %".into()));
    }
}
