//! `describe <col> [--sample N]`

use indicatif::{HumanBytes, HumanCount};
use jettra_client::wire::{CollectionDescription, FieldDescription, TypeFrequency};
use jettra_client::{Error, ErrorCode, ValueModel};
use serde_json::json;

use super::show_indexes;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{Format, Header, Report, pretty};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Describes a collection or a view.
pub const COMMAND: Command = Command {
    name: "describe",
    aliases: &[r"\d"],
    usage: "describe <col> [--sample N]",
    help: "show a collection's fields with their types and frequency, and its indexes, validator and size; the \
           fields come from a sample of 1000 documents",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, sample) = match arguments {
        [] => return (super::show_collections::COMMAND.run)(shell, &[]).await,
        [collection] => (*collection, None),
        [collection, "--sample", size] => (*collection, Some(size.parse().map_err(|_| Failure::Usage(COMMAND.usage))?)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let description = match shell.outside().describe_collection(shell.database()?, collection, sample).await {
        Err(error @ Error::Server { code: ErrorCode::NotFound, .. }) => {
            let suggestion = shell.missing_collections(&[collection], true).await.pop();
            return Err(suggestion.map_or(error.into(), Failure::NotFound));
        }
        result => result?,
    };

    let row =
        |field: &FieldDescription| vec![field.path.clone(), types(field), percent(field.count, description.sampled)];
    let rows: Vec<Vec<String>> = description.fields.iter().map(row).collect();
    let json = json!(description);
    Ok(match shell.settings.format.unwrap_or_default() {
        Format::Table => Report::Message(sections(&description, &rows).join("\n"), json),
        _ => Report::Table { header: HEADER, rows, json },
    })
}

const HEADER: Header = &["Field", "Type", "Present"];

fn sections(description: &CollectionDescription, fields: &[Vec<String>]) -> Vec<String> {
    let title = format!("{} ({} {})", description.name, description.model.as_str(), description.kind);
    let mut lines = vec![text::plain(&title)];
    if let Some(size) = &description.size {
        lines.push(format!(
            "Documents: {} ({}), indexes: {}, history: {}",
            HumanCount(size.documents),
            HumanBytes(size.data_bytes),
            HumanBytes(size.index_bytes),
            HumanBytes(size.history_bytes),
        ));
    }

    if !fields.is_empty() {
        lines.push(pretty::listing(HEADER, &["Present"], fields));
    }
    if !description.complete {
        lines.push(format!("(from a sample of {})", counted(description.sampled, "document")));
    }
    if description.fields_truncated {
        lines.push("(there are more fields than can be listed)".to_owned());
    }

    let indexes: Vec<Vec<String>> = description.indexes.iter().map(show_indexes::row).collect();
    if !indexes.is_empty() {
        lines.push(pretty::listing(&["Index", "Paths", "Kind", "Entries", "State"], &["Entries"], &indexes));
    } else if description.size.is_some() {
        lines.push("Indexes: only _id".to_owned());
    }

    for (label, json) in [("Validator: ", &description.validator), ("Options: ", &description.options)] {
        let Some(json) = json else { continue };
        let width = pretty::output_width().saturating_sub(label.len());
        lines.push(format!("{label}{}", pretty::document(json.get(), description.model == ValueModel::Bson, width)));
    }
    lines
}

/// `string`, `array of object`, or `int 75%, null 25%` of the documents that have the field.
fn types(field: &FieldDescription) -> String {
    let elements: Vec<&str> = field.element_types.iter().map(|element| element.name.as_str()).collect();
    let describe = |kind: &TypeFrequency| {
        let mut text = kind.name.clone();
        if kind.name == "array" && !elements.is_empty() {
            text += &format!(" of {}", elements.join(" or "));
        }
        if field.types.len() > 1 {
            text += &format!(" {}", percent(kind.count, field.count));
        }
        text
    };
    field.types.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// Rounds to 100% only if there is no exception.
fn percent(part: u64, total: u64) -> String {
    match (100 * part + total / 2) / total.max(1) {
        0 => "<1%".to_owned(),
        100 if part < total => ">99%".to_owned(),
        rounded => format!("{rounded}%"),
    }
}
