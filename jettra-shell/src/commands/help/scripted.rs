//! The listing that scripts get. They may parse it, so it is fixed: `scripted.ndjson` has its entries.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{WIDTH, is_mentioned, wrapped_usage};
use crate::output::Report;
use crate::text;

/// The column at which descriptions begin.
const INDENT: usize = 32;

#[derive(Serialize, Deserialize)]
struct Entry {
    name: String,
    aliases: Vec<String>,
    usage: String,
    help: String,
}

/// The entries that match a topic; `None` if there are none.
pub fn listing(topic: &str) -> Option<Report> {
    let all = include_str!("scripted.ndjson").lines().filter_map(|line| serde_json::from_str::<Entry>(line).ok());
    let entries: Vec<Entry> =
        all.filter(|entry| entry.aliases.iter().chain([&entry.name]).any(|name| is_mentioned(topic, name))).collect();

    let text = entries.iter().map(lines).collect::<Vec<_>>().join("\n");
    (!entries.is_empty()).then(|| Report::Message(text, json!(entries)))
}

fn lines(entry: &Entry) -> String {
    let also = if entry.aliases.is_empty() { String::new() } else { format!("; also: {}", entry.aliases.join(", ")) };
    let help = text::wrapped(&format!("{}{also}", entry.help), WIDTH, INDENT);
    if entry.usage.chars().count() + 2 > INDENT {
        format!("{}\n{:INDENT$}{help}", wrapped_usage(&entry.usage), "")
    } else {
        format!("{:INDENT$}{help}", entry.usage)
    }
}
