//! Runs a statement again and again, for the `repeat` command.

use std::io::IsTerminal;
use std::time::{Instant, SystemTime};

use jettra_client::Error;

use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::{Repetition, Shell};
use crate::text;

/// Returns the exit code of the last run. Ctrl-C cancels the future at the prompt, and ends a script.
///
/// # Errors
/// If the statement fails in a way that waiting cannot fix.
pub async fn run(shell: &mut Shell, repetition: &Repetition) -> Result<u8, Failure> {
    let words: Vec<&str> = repetition.words.iter().map(String::as_str).collect();
    let mut ticks = tokio::time::interval(repetition.interval);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

    let mut code = 0;
    for _ in 0..repetition.count.unwrap_or(u64::MAX) {
        ticks.tick().await;
        let began = Instant::now();
        let result = match shell.run_words(words.clone(), None).await {
            Err(failure) if !is_transient(&failure) => return Err(failure),
            result => result,
        };
        debug_assert!(shell.request.is_none(), "commands that run other statements cannot be repeated");

        code = result.as_ref().map_or_else(Failure::exit_code, Report::exit_code);
        show(shell, repetition, &result)?;
        if shell.settings.timing {
            output::print_timing(began.elapsed());
        }
    }
    Ok(code)
}

/// Whether the statement may succeed later, such as after an election.
fn is_transient(failure: &Failure) -> bool {
    match failure {
        Failure::Located(failure, _) => is_transient(failure),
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
        Ok(report) => return output::print(report, format),
        Err(failure) if redraws => Some(format!("error: {}", text::plain(&failure.to_string()))),
        Err(failure) => {
            output::print_error(failure, format);
            None
        }
    };
    let Some(body) = body else { return Ok(()) };

    let now = text::time::utc(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() * 1000);
    let title = format!("{} UTC, every {:?} until Ctrl-C", now.trim_end_matches(".000"), repetition.interval);
    output::print_in_place(&Report::Page(format!("{title}\n{body}")), format)
}
