//! Asks a person before a statement deletes or overwrites data, and states its database and its number of matches.

use std::time::Duration;

use jettra_client::wire::PlanReport;
use jettra_client::{Error, ErrorCode, ReadOptions, StatementOutput};

use super::strict;
use crate::failure::Failure;
use crate::language::inspect::{self, EXPLAIN};
use crate::parameters::BoundQuery;
use crate::shell::Shell;
use crate::text::{self, counted};

/// After this time, the question is asked without the number of matches.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);

/// How a statement will be run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Run {
    Whole,
    InSteps,
    /// The rest of a run in steps. Its matches would include the documents that are done.
    Resumed,
}

/// Asks if the statement needs a confirmation. `query` gets the comments for the findings that the user accepts.
///
/// # Errors
/// If the user declines, or the node rejects the statement while it counts.
pub async fn ask(shell: &Shell, database: &str, query: &mut BoundQuery<'_>, run: Run) -> Result<(), Failure> {
    let Some(warning) = inspect::warning(&query.text) else { return Ok(()) };
    if !shell.is_interactive || shell.is_confirmed {
        return Ok(());
    }

    let target = text::plain(&inspect::other_database(&query.text).unwrap_or_else(|| database.to_owned()));
    let scope = if inspect::first_word(&query.text) == "rs" {
        String::new()
    } else if run == Run::Resumed || inspect::counting(&query.text).is_none() {
        format!(" Its database is {target}.")
    } else {
        let count = async |query: &BoundQuery<'_>, options: ReadOptions| count(shell, database, query, options).await;
        match strict::send_with(shell, query, count).await? {
            Some(matches) => format!(" It matches {} in the database {target}.", counted(matches, "document")),
            None => format!(" Its matches in the database {target} could not be counted."),
        }
    };

    let steps = if run == Run::Whole { "" } else { " It runs in steps, and is not atomic." };
    shell.confirm(&format!("{warning}{scope}{steps} Continue?"))
}

/// The number of documents that a write matches, in the session's transaction if there is one.
///
/// # Errors
/// Only those that the write itself would get: a mistake in its text, or a finding of the checks.
async fn count(
    shell: &Shell,
    database: &str,
    query: &BoundQuery<'_>,
    options: ReadOptions,
) -> Result<Option<u64>, Error> {
    let Some(text) = inspect::counting(&query.text) else { return Ok(None) };
    let options = options.timeout(shell.settings.query_timeout.min(COUNT_TIMEOUT));

    match shell.client.stream_command_with(database, &text, &query.values, &options).await {
        Ok(StatementOutput::Value(plan)) => Ok(plan.parse::<PlanReport>().ok().map(|plan| plan.explanation.returned)),
        Err(error) if is_about_text(&error) && text.starts_with(EXPLAIN) => Err(without_explain(error)),
        Err(error) if is_about_text(&error) => Err(error),
        Ok(StatementOutput::Rows(_)) | Err(_) => Ok(None),
    }
}

fn is_about_text(error: &Error) -> bool {
    let Error::Server { code: ErrorCode::BadRequest, details, .. } = error else { return false };
    details.contains_key("line") || !error.warnings().is_empty()
}

/// Moves the position of an error to where it is in the statement that the user typed.
fn without_explain(mut error: Error) -> Error {
    if let Error::Server { details, .. } = &mut error
        && details.get("line").is_some_and(|line| line == 1)
        && let Some(column) = details.get_mut("column")
    {
        *column = column.as_u64().unwrap_or(1).saturating_sub(EXPLAIN.len() as u64).max(1).into();
    }
    error
}
