//! Runs a statement again and again, for the `repeat` command.

use std::io::IsTerminal;
use std::time::{Instant, SystemTime};

use jettra_client::Error;

use crate::dispatch::without_confirmation;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::parse::Word;
use crate::shell::{Repetition, Shell};
use crate::text;

/// Runs the statement that `typed`, a `repeat` command, names. Returns the exit code of the last run.
///
/// # Errors
/// If the statement fails in a way that waiting cannot fix.
pub async fn run(shell: &mut Shell, typed: &[Word], repetition: &Repetition) -> Result<u8, Failure> {
    let command = without_confirmation(typed);
    let repeated = if repetition.length == 0 { &shell.previous } else { &command[command.len() - repetition.length..] };
    let confirmation = &typed[command.len()..];
    let statement = [repeated, confirmation].concat();

    let mut ticks = tokio::time::interval(repetition.interval);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

    let mut code = 0;
    for _ in 0..repetition.count.unwrap_or(u64::MAX) {
        ticks.tick().await;
        let began = Instant::now();
        let result = match shell.run_unremembered(&statement).await {
            Err(failure) if !is_transient(&failure) => return Err(failure),
            result => result,
        };
        debug_assert!(shell.request.is_none(), "commands that run other statements cannot be repeated");

        code = result.as_ref().map_or_else(|failure| shell.exit_code(failure), Report::exit_code);
        show(shell, repetition, &result)?;
        if repetition.count.is_some() {
            shell.notes.drain(..).for_each(|note| output::note(&note));
        }
        if shell.settings.timing {
            output::print_timing(began.elapsed());
        }
    }
    Ok(code)
}

/// Whether the statement may succeed later, such as after an election.
fn is_transient(failure: &Failure) -> bool {
    match failure.cause() {
        Failure::Client(Error::Server { status: 400 | 401 | 403, .. } | Error::InvalidInput { .. }) => false,
        Failure::Client(_) | Failure::NotFound(_) => true,
        _ => false,
    }
}

/// An endless repetition redraws the screen. Otherwise each result follows the previous one.
fn show(shell: &Shell, repetition: &Repetition, result: &Result<Report, Failure>) -> Result<(), Failure> {
    let format = shell.settings.format.unwrap_or_default();
    let redraws = repetition.count.is_none() && std::io::stdout().is_terminal();
    let body = match result {
        Ok(report) if redraws => output::render(report, format)?,
        Ok(report) => return shell.print(report),
        Err(failure) if redraws => Some(format!("error: {}", text::plain(&failure.to_string()))),
        Err(failure) => {
            shell.report(failure);
            None
        }
    };
    let Some(body) = body else { return Ok(()) };

    let now = text::time::utc(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() * 1000);
    let title = format!("{} UTC, every {:?} until Ctrl-C", now.trim_end_matches(".000"), repetition.interval);
    output::print_in_place(&Report::Page(format!("{title}\n{body}")), format)
}
