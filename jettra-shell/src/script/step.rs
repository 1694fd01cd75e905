//! Runs one statement and prints its result.

use std::path::PathBuf;
use std::time::Instant;

use super::Script;
use crate::commands;
use crate::failure::{Failure, Location};
use crate::language::inspect;
use crate::output::{self, pager};
use crate::parse::Statement;
use crate::repeat;
use crate::shell::{Interruption, Request, Shell};
use crate::signals::Signal;

/// Runs a statement, and prints its result or its error. Returns its exit code.
///
/// # Errors
/// If the output cannot be written.
pub async fn step(
    shell: &mut Shell,
    statement: &Statement,
    location: Option<Location>,
    keep_going: bool,
) -> Result<u8, Failure> {
    match attempt(shell, statement, keep_going).await {
        // No later result could be written either.
        Err(Failure::Output(error)) => Err(Failure::Output(error)),
        Err(failure) => Ok(shell.report(&failure.at(location))),
        Ok(code) => Ok(code),
    }
}

/// Like [`step`], but returns the error. After a signal, [`Shell::interruption`] is set.
pub(super) async fn attempt(shell: &mut Shell, statement: &Statement, keep_going: bool) -> Result<u8, Failure> {
    let kind = Kind::of(statement);
    let signals = shell.signals.clone();
    if kind == Kind::Watch && !shell.is_interactive {
        // A watch ends with SIGINT even in a background job, which otherwise ignores it.
        signals.end_on(Signal::Interrupt)?;
    }
    if signals.received().is_some() {
        shell.interruption = Some(Interruption::Cancellation);
        return Ok(0);
    }

    if kind == Kind::Handler {
        return execute(shell, statement, keep_going).await;
    }

    let signal = tokio::select! {
        biased;
        result = execute(shell, statement, keep_going) => return result,
        signal = signals.wait() => signal,
    };

    let is_end_of_watch = kind == Kind::Watch && signal == Signal::Interrupt;
    shell.interruption = Some(if is_end_of_watch { Interruption::EndOfWatch } else { Interruption::Cancellation });
    shell.close_cursor().await;
    match kind {
        Kind::Watch | Kind::Repetition => Ok(0),
        Kind::Query => Err(Failure::Message("cancelled".into())),
        Kind::Handler | Kind::Other => {
            Err(Failure::Message("cancelled; a write in progress may still have been applied".into()))
        }
    }
}

async fn execute(shell: &mut Shell, statement: &Statement, keep_going: bool) -> Result<u8, Failure> {
    let was_timing = shell.settings.timing;
    let began = Instant::now();
    let report = shell.run(statement).await;
    let elapsed = began.elapsed();

    let request = shell.request.take();
    let is_timed = was_timing && shell.settings.timing && request.is_none();
    let result = match (report, request) {
        (Err(failure), _) => Err(failure),
        (_, Some(Request::Source(path))) => source(shell, path, keep_going).await,
        (_, Some(Request::Repeat(repetition))) => repeat::run(shell, statement, &repetition).await,
        (Ok(report), None) if shell.is_at_prompt() => {
            pager::show(&report, shell.settings.format.unwrap_or_default(), shell.settings.has_colors).map(|()| 0)
        }
        (Ok(report), None) => shell.print(&report).map(|()| report.exit_code()),
    };

    shell.notes.drain(..).for_each(|note| output::note(&note));
    if is_timed {
        output::print_timing(elapsed);
    }
    result
}

/// Runs a file in the current session.
async fn source(shell: &mut Shell, path: PathBuf, keep_going: bool) -> Result<u8, Failure> {
    shell.source_depth += 1;
    let result = Box::pin(super::run(shell, &[Script::File(path)], keep_going)).await;
    shell.source_depth -= 1;

    // A transaction must not commit without the rest of the file.
    let is_unreadable = result.is_err() && !shell.is_at_prompt();
    let is_incomplete = is_unreadable || shell.interruption.is_some();
    shell.is_transaction_failed |= is_incomplete && shell.transaction.is_some();
    result
}

/// The meaning of a signal for a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Ctrl-C is its normal end, with exit code 0.
    Watch,
    /// Ctrl-C is its normal end, and ends a script like any other program.
    Repetition,
    /// It changes nothing.
    Query,
    /// It handles signals itself, or the statements of its file do.
    Handler,
    Other,
}

impl Kind {
    fn of(statement: &Statement) -> Kind {
        let Some((command, arguments)) = commands::named_by(statement) else { return Kind::Other };
        let argument = arguments.first().map_or("", |word| word.text.as_str());
        match command.name {
            "watch" | "tail" | "show changes" => Kind::Watch,
            "cluster status" if argument == "--watch" => Kind::Watch,
            "source" | "steps" => Kind::Handler,
            "repeat" => Kind::Repetition,
            "sql" if inspect::is_select(argument) || inspect::methods(argument).contains(&"find") => Kind::Query,
            "find" | "get" | "count" | "it" | "describe" | "explain" | "export" | "cluster report" => Kind::Query,
            _ => Kind::Other,
        }
    }
}
