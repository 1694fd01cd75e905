//! Document ids as they are typed.

use jettra_client::ValueModel;
use serde_json::json;

use crate::commands::relaxed;
use crate::failure::Failure;
use crate::shell::Shell;

/// The mongosh constructors that an id may be written with, and their keys in Extended JSON.
const CONSTRUCTORS: [(&str, &str); 6] = [
    ("ObjectId", "$oid"),
    ("UUID", "$uuid"),
    ("ISODate", "$date"),
    ("NumberInt", "$numberInt"),
    ("NumberLong", "$numberLong"),
    ("NumberDecimal", "$numberDecimal"),
];

/// The id to send. In a `bson` database, `ObjectId("…")` and relaxed JSON become Extended JSON. In a `json` database they
/// are ordinary strings.
pub async fn resolve(shell: &Shell, typed: &str) -> Result<String, Failure> {
    let extended = extended(typed);
    let is_converted =
        extended != typed && shell.client.database(shell.database()?).model().await? == Some(ValueModel::Bson);
    Ok(if is_converted { extended } else { typed.to_owned() })
}

fn extended(typed: &str) -> String {
    if typed.starts_with('{') {
        return relaxed::json(typed).into_owned();
    }
    let wrapped = typed.strip_suffix(')').and_then(|call| call.split_once('(')).and_then(|(name, argument)| {
        let (_, key) = CONSTRUCTORS.into_iter().find(|(known, _)| *known == name)?;
        Some(json!({ key: argument.trim_matches(['"', '\'']) }).to_string())
    });
    wrapped.unwrap_or_else(|| typed.to_owned())
}
