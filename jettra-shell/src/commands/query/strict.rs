//! Sends a statement, in strict mode where that is the default: in scripts, and for writes at the prompt.

use jettra_client::wire::Effect;
use jettra_client::{Error, JettraClient, ReadOptions, StatementOutput};

use crate::failure::Failure;
use crate::language::inspect;
use crate::output::note;
use crate::parameters::BoundQuery;
use crate::shell::Shell;

/// The warnings that reject a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Off,
    Basic,
    All,
}

/// The output of a statement.
pub struct Response<T = (StatementOutput, Option<Effect>)> {
    pub output: T,
    /// Whether the user has seen its warnings, and has chosen to run it.
    pub are_warnings_accepted: bool,
}

/// Runs a statement. If strict mode rejects it at the prompt, the user may run it anyway.
///
/// # Errors
/// The statement's error, or if the user declines.
pub async fn send(shell: &Shell, database: &str, query: &BoundQuery<'_>) -> Result<Response, Failure> {
    let run = async |options: ReadOptions| {
        let send = async |client: JettraClient| {
            client.stream_command_with(database, &query.text, &query.values, &options).await
        };
        shell.client.with_effect(send).await
    };
    send_with(shell, query, run).await
}

/// Like [`send`], for a statement that `run` sends.
pub async fn send_with<T>(
    shell: &Shell,
    query: &BoundQuery<'_>,
    run: impl AsyncFn(ReadOptions) -> Result<T, Error>,
) -> Result<Response<T>, Failure> {
    let mut level = level(shell, &query.text);
    let mut are_warnings_accepted = false;
    loop {
        let options = match level {
            Level::Off => shell.reading(),
            Level::Basic => shell.reading().strict(),
            Level::All => shell.reading().strict_all(),
        };
        level = match (run(options).await, level) {
            (Ok(output), _) => return Ok(Response { output, are_warnings_accepted }),
            (Err(error), Level::Off) => return Err(query.failure(error)),
            // `--yes` does not answer this question, because its author had not seen the warnings.
            (Err(error), _) if shell.is_at_prompt() && !error.warnings().is_empty() => {
                error.warnings().into_iter().for_each(note);
                Shell::ask("Nothing has been written. Run the statement anyway?")?;
                are_warnings_accepted = true;
                Level::Off
            }
            (Err(error), _) => return Err(query.failure(error)),
        };
    }
}

fn level(shell: &Shell, query: &str) -> Level {
    let is_write = inspect::is_sql_write(query);
    if shell.settings.allows_warnings || !(is_write || inspect::is_select(query)) {
        return Level::Off;
    }

    match shell.is_at_prompt() {
        _ if shell.settings.rejects_all_warnings => Level::All,
        true if is_write => Level::All,
        false if shell.settings.is_script => Level::Basic,
        _ => Level::Off,
    }
}
