//! Runs commands non-interactively, from an argument or a pipe.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek};
use std::path::Path;

use crate::failure::Failure;
use crate::output::{self, pager};
use crate::parse::{Reader, Statement};
use crate::repeat;
use crate::shell::{Request, Shell};
use crate::text::encoding::Decoder;

/// The maximum length of a statement, in bytes: larger than any document a node takes.
const MAX_STATEMENT_BYTES: usize = 32 * 1024 * 1024;
/// The size of one read from a file, in bytes.
const READ_BYTES: usize = 256 * 1024;

/// Runs the statements of an argument, as [`run`] does.
///
/// # Errors
/// If the text ends inside a quote, bracket or comment, or the output cannot be written.
pub async fn run_text(shell: &mut Shell, text: &str, keep_going: bool) -> Result<u8, Failure> {
    let mut script = Script { shell, reader: Reader::default(), keep_going, code: 0 };
    script.push(text).await?;
    script.end().await
}

/// Runs the statements of a file, as [`run`] does. Nothing runs if a regular file has bytes that are not text.
///
/// # Errors
/// If the file cannot be read or the output cannot be written.
pub async fn run_file(shell: &mut Shell, path: &Path, keep_going: bool) -> Result<u8, Failure> {
    let open = || {
        let mut input = BufReader::with_capacity(READ_BYTES, File::open(path)?);
        if input.get_ref().metadata()?.is_file() {
            let start = input.stream_position()?;
            let mut decoder = Decoder::new(&mut input);
            while decoder.next()?.is_some() {}
            input.seek(io::SeekFrom::Start(start))?;
        }
        Ok(input)
    };
    let input =
        open().map_err(|error: io::Error| Failure::Message(format!("cannot read {}: {error}", path.display())))?;
    run(shell, input, keep_going).await
}

/// Runs every statement of `input`, as soon as it is whole. Returns the exit code of the first that failed, or 0. After
/// that one the rest is not run, unless `keep_going`.
///
/// # Errors
/// If the input cannot be read or the output cannot be written.
pub async fn run(shell: &mut Shell, input: impl BufRead, keep_going: bool) -> Result<u8, Failure> {
    let mut script = Script { shell, reader: Reader::default(), keep_going, code: 0 };
    let mut decoder = Decoder::new(input);
    let unreadable = |error| Failure::Message(format!("cannot read the script: {error}"));
    while !script.is_stopped()
        && let Some(text) = decoder.next().map_err(unreadable)?
    {
        script.push(&text).await?;
        if script.reader.pending() > MAX_STATEMENT_BYTES {
            let line = decoder.line();
            return Err(Failure::Message(format!(
                "line {line}: the statement exceeds {MAX_STATEMENT_BYTES} bytes; check for an unclosed quote or bracket"
            )));
        }
    }
    script.end().await
}

/// A script that is running.
struct Script<'a> {
    shell: &'a mut Shell,
    reader: Reader,
    keep_going: bool,
    /// The exit code of the first statement that failed, or 0.
    code: u8,
}

impl Script<'_> {
    fn is_stopped(&self) -> bool {
        self.shell.finished || (self.code != 0 && !self.keep_going)
    }

    async fn push(&mut self, text: &str) -> Result<(), Failure> {
        self.reader.push(text);
        let statements = self.reader.whole();
        self.run(&statements).await
    }

    async fn end(mut self) -> Result<u8, Failure> {
        let read = std::mem::take(&mut self.reader).end();
        self.run(read.runnable()).await?;
        match read.open {
            Some(open) if !self.is_stopped() => Err(Failure::not_closed(open)),
            _ => Ok(self.code),
        }
    }

    async fn run(&mut self, statements: &[Statement]) -> Result<(), Failure> {
        for statement in statements {
            if self.is_stopped() {
                break;
            }
            self.code = first(self.code, step(self.shell, statement, self.keep_going).await?);
        }
        Ok(())
    }
}

/// After the last command: a transaction that is still under way is a failure. Returns the exit code.
pub async fn end(shell: &Shell) -> u8 {
    let Ok(transaction) = shell.transaction() else { return shell.is_transaction_failed.into() };
    // Where its node is not reached, it ends by itself.
    transaction.rollback().await.ok();
    let failure =
        Failure::Message("the script ended in an open transaction, which was rolled back; end it with: commit".into());
    output::print_error(&failure, shell.settings.format.unwrap_or_default());
    failure.exit_code()
}

/// The first code that is no success.
pub fn first(code: u8, next: u8) -> u8 {
    if code == 0 { next } else { code }
}

/// Runs one statement and prints what comes of it. Returns the exit code that it stands for.
///
/// # Errors
/// If the output cannot be written.
pub async fn step(shell: &mut Shell, statement: &Statement, keep_going: bool) -> Result<u8, Failure> {
    let was_timing = shell.settings.timing;
    let began = std::time::Instant::now();
    let report = shell.run(statement).await;
    let elapsed = began.elapsed();

    let format = shell.settings.format.unwrap_or_default();
    let request = shell.request.take();
    let is_timed = was_timing && shell.settings.timing && request.is_none();
    let result = match (report, request) {
        (Err(failure), _) => Err(failure),
        (_, Some(Request::Source(path))) => source(shell, &path, keep_going).await,
        (_, Some(Request::Repeat(repetition))) => repeat::run(shell, &repetition).await,
        (Ok(report), None) if shell.is_at_prompt() => {
            pager::show(&report, format, shell.settings.has_colors).map(|()| 0)
        }
        (Ok(report), None) => output::print(&report, format).map(|()| report.exit_code()),
    };

    shell.notes.drain(..).for_each(|note| output::note(&note));
    if is_timed {
        output::print_timing(elapsed);
    }
    match result {
        // Nobody is left to tell of what comes next.
        Err(Failure::Output(error)) => Err(Failure::Output(error)),
        Err(failure) => {
            output::print_error(&failure, format);
            Ok(failure.exit_code())
        }
        Ok(code) => Ok(code),
    }
}

/// Runs a file in the current session.
async fn source(shell: &mut Shell, path: &Path, keep_going: bool) -> Result<u8, Failure> {
    shell.source_depth += 1;
    let result = Box::pin(run_file(shell, path, keep_going)).await;
    shell.source_depth -= 1;

    // A script must not commit a transaction that lacks the statements of an unreadable file.
    shell.is_transaction_failed |= result.is_err() && shell.transaction.is_some() && !shell.is_at_prompt();
    result
}
