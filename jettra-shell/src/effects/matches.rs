//! Applies `--must-find` to the statements that report how many documents they have matched.

use jettra_client::StatementOutput;
use jettra_client::syntax::{self, Language};
use serde_json::Value;

use crate::failure::Failure;
use crate::language::inspect;
use crate::shell::Shell;

/// The beginnings of the mongosh methods that change the documents which match a filter.
const METHODS: [&str; 7] = ["update", "replaceOne", "delete", "remove", "findOneAnd", "findAndModify", "bulkWrite"];
/// The beginning of the node's message about the drop of a missing index.
const NO_INDEX: &str = "There is no index ";
pub const NO_MATCH: &str = "no document matches, so nothing was changed";

impl Shell {
    /// Checks the output of a statement that has run.
    ///
    /// # Errors
    /// With `--must-find`, if the statement is a write that has found nothing.
    pub fn require_match(&self, query: &str, output: &StatementOutput) -> Result<(), Failure> {
        if !self.settings.must_find {
            return Ok(());
        }
        let language = Language::of(query);
        let has = |word: &str| syntax::tokens(query, language).any(|token| token.is(word));
        let methods = inspect::methods(query);

        let is_search = match language {
            Language::Sql => inspect::is_sql_write(query) && !has("into"),
            Language::JavaScript => {
                let is_search = |method: &&str| METHODS.iter().any(|start| method.starts_with(start));
                methods.iter().any(is_search) && !methods.contains(&"explain")
            }
        };

        let is_unmatched = match output {
            StatementOutput::Rows(rows) => rows.is_finished(),
            // The result of `findOneAnd…` is a document, or `null`. An upsert also returns `null` if it has inserted one.
            StatementOutput::Value(value) if methods.iter().any(|method| method.starts_with("find")) => {
                value.as_str().trim() == "null" && !may_upsert(query)
            }
            StatementOutput::Value(value) => {
                let summary: Value = value.parse().unwrap_or_default();
                if let Some(message) = summary["message"].as_str().filter(|message| message.starts_with(NO_INDEX)) {
                    return if has("exists") { Ok(()) } else { self.found_nothing(message) };
                }
                summary["count"] == 0 && summary.get("upserted").is_none()
            }
        };

        if is_search && is_unmatched { self.found_nothing(NO_MATCH) } else { Ok(()) }
    }
}

fn may_upsert(query: &str) -> bool {
    let tokens = crate::language::tokens(query, Language::JavaScript);
    let mut depth = 0;
    tokens.windows(3).any(|member| {
        depth += i32::from(member[0].text == "{") - i32::from(member[0].text == "}");
        let is_option = depth == 1 && member[0].text.trim_matches(['\'', '"']) == "upsert";
        is_option && member[1].text == ":" && member[2].text != "false"
    })
}
