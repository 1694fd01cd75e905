//! Shows results that do not fit on the screen in a pager.

use std::io::{ErrorKind, Write};
use std::process::{Child, Command, Stdio};

use console::Term;

use crate::failure::Failure;
use crate::output::{self, Format, Report};
use crate::platform;
use crate::text;

/// The default of the `LESS` variable: exit if the text fits (`F`), keep colours (`R`), and do not clear the screen (`X`).
const LESS: &str = "FRX";

/// Prints a result to a terminal. A result that does not fit goes to `$PAGER`, or to `less` if that is unset. An empty
/// `PAGER` disables paging.
///
/// # Errors
/// [`Failure::Output`] if the output is closed or full.
pub fn show(report: &Report, format: Format, has_colors: bool) -> Result<(), Failure> {
    if let Report::Page(page) = report
        && has_colors
        && format == Format::Table
    {
        return std::io::stdout().write_all(output::pretty::coloured(page).as_bytes()).map_err(Failure::Output);
    }
    // A page has its own way to continue.
    if matches!(report, Report::ClearScreen | Report::Page(_)) {
        return output::print(report, format);
    }

    let Some(text) = output::render(report, format)? else { return Ok(()) };
    let text = text::plain_lines(&text);
    let (rows, columns) = Term::stdout().size();
    let fits = lines(&text, usize::from(columns)) < usize::from(rows);
    match if fits { None } else { pager() } {
        Some(mut pager) => {
            if let Some(mut input) = pager.stdin.take() {
                // The write fails if the user quits the pager early.
                writeln!(input, "{text}").unwrap_or_default();
            }
            let ended = pager.wait()?;
            // A shell exits with 127 if it cannot find the pager, so print the text directly.
            if ended.code() == Some(127) { output::print_line(&text) } else { Ok(()) }
        }
        None => output::print_line(&text),
    }
}

/// The number of terminal rows that a text occupies after wrapping.
fn lines(text: &str, columns: usize) -> usize {
    text.lines().map(|line| text::width(line).div_ceil(columns.max(1)).max(1)).sum()
}

/// Starts the pager. Returns `None` if paging is disabled or the pager cannot be started.
fn pager() -> Option<Child> {
    let mut command = match std::env::var_os("PAGER") {
        Some(chosen) if chosen.is_empty() => return None,
        Some(chosen) => platform::command_line(chosen),
        None => Command::new("less"),
    };
    if std::env::var_os("LESS").is_none() {
        command.env("LESS", LESS);
    }
    match command.stdin(Stdio::piped()).spawn() {
        Ok(pager) => Some(pager),
        Err(error) => {
            if error.kind() != ErrorKind::NotFound {
                output::note(&format!("cannot start the pager: {error}"));
            }
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_as_the_terminal_breaks_them() {
        assert_eq!(lines("a\n\nabcdef", 5), 4);
        assert_eq!(lines("─────", 5), 1);
        assert_eq!(lines("", 0), 0);
    }
}
