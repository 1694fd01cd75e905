//! Sends a statement, in strict mode where that is the default: in scripts, and for writes at the prompt.

use jettra_client::{Error, ReadOptions, StatementOutput};

use crate::failure::Failure;
use crate::language::inspect;
use crate::output::note;
use crate::parameters::BoundQuery;
use crate::shell::Shell;

/// The beginning of the error with which a server before 0.6.0 rejects strict mode, before it runs anything.
const UNSUPPORTED: &str = "POST /api/command takes no parameter";

/// The output of a statement.
pub struct Response {
    pub output: StatementOutput,
    /// Whether the user has seen its warnings, and has chosen to run it.
    pub are_warnings_accepted: bool,
}

/// Runs a statement. If strict mode rejects it at the prompt, the user may run it anyway.
///
/// # Errors
/// The statement's error, or if the user declines.
pub async fn send(shell: &Shell, database: &str, query: &BoundQuery<'_>) -> Result<Response, Failure> {
    let run = |options: ReadOptions| async move {
        shell.client.stream_command_with(database, &query.text, &query.values, &options).await
    };

    let mut are_warnings_accepted = false;
    if is_strict(shell, &query.text) {
        match run(shell.reading().strict()).await {
            Ok(output) => return Ok(Response { output, are_warnings_accepted }),
            Err(Error::Server { message, .. }) if message.starts_with(UNSUPPORTED) => {}
            // `--yes` does not answer this question, because its author had not seen the warnings.
            Err(error) if shell.is_at_prompt() && !error.warnings().is_empty() => {
                error.warnings().into_iter().for_each(note);
                Shell::ask("Nothing has been written. Run the statement anyway?")?;
                are_warnings_accepted = true;
            }
            Err(error) => return Err(query.failure(error)),
        }
    }

    let output = run(shell.reading()).await.map_err(|error| query.failure(error))?;
    Ok(Response { output, are_warnings_accepted })
}

fn is_strict(shell: &Shell, query: &str) -> bool {
    let is_write = inspect::is_sql_write(query);
    let is_default = match shell.is_at_prompt() {
        true => is_write,
        false => shell.settings.is_script && (is_write || inspect::is_select(query)),
    };
    is_default && !shell.settings.allows_warnings
}
