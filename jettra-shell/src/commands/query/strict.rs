//! Sends a statement, and lets a person accept the findings for which the node's checks reject it.

use jettra_client::wire::Effect;
use jettra_client::{Error, JettraClient, ReadOptions, StatementOutput};

use crate::failure::Failure;
use crate::output::note;
use crate::parameters::BoundQuery;
use crate::parse;
use crate::shell::Shell;

/// Runs a statement. If the user chooses to run it despite its findings, `query` gets their confirmations.
///
/// # Errors
/// The statement's error, or if the user declines.
pub async fn send(
    shell: &Shell,
    database: &str,
    query: &mut BoundQuery<'_>,
) -> Result<(StatementOutput, Option<Effect>), Failure> {
    let run = async |query: &BoundQuery<'_>, options: ReadOptions| {
        let send = async |client: JettraClient| {
            client.stream_command_with(database, &query.text, &query.values, &options).await
        };
        shell.client.with_effect(send).await
    };
    send_with(shell, query, run).await
}

/// Like [`send`], for a statement that `run` sends.
pub async fn send_with<'q, T>(
    shell: &Shell,
    query: &mut BoundQuery<'q>,
    run: impl AsyncFn(&BoundQuery<'q>, ReadOptions) -> Result<T, Error>,
) -> Result<T, Failure> {
    let mut accepted: Vec<String> = Vec::new();
    loop {
        let error = match run(&*query, options(shell)).await {
            Ok(output) => return Ok(output),
            Err(error) => error,
        };

        let mut comments: Vec<String> = error.confirmations().into_iter().map(str::to_owned).collect();
        comments.retain(|comment| !accepted.contains(comment));
        if comments.is_empty() || !shell.is_at_prompt() {
            return Err(query.failure(error));
        }

        // `--yes` does not answer this question, because its author had not seen the findings.
        error.warnings().into_iter().for_each(note);
        Shell::ask("Nothing has been written. Run the statement anyway?")?;
        parse::append_comments(&mut query.text, &comments);
        accepted.extend(comments);
    }
}

/// The options of a statement.
pub fn options(shell: &Shell) -> ReadOptions {
    if shell.settings.is_strict { shell.reading() } else { shell.reading().no_strict() }
}
