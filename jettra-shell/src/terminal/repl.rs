//! The interactive loop, with its prompt, history and completion.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{ColorMode, CompletionType, Config, Editor};
use tokio::runtime::Runtime;

use super::helper::LineHelper;
use super::history;
use crate::failure::Failure;
use crate::output;
use crate::parse;
use crate::platform;
use crate::script;
use crate::shell::Shell;
use crate::signals::Signal;
use crate::text;

/// The maximum number of history entries.
const HISTORY: usize = 1000;

/// The error message for input that is not UTF-8.
const NOT_TEXT: &str = "the input is not UTF-8, so the line and any text pasted with it were not run; \
                        set the terminal's encoding to UTF-8";

/// Whether standard input and standard output are both terminals.
pub fn at_terminal() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal()
}

/// Reads and runs lines until `exit` or Ctrl-D. If `connect` is set, first runs the `connect` command.
///
/// # Errors
/// If the terminal cannot be read or written.
pub fn run(runtime: &Runtime, mut shell: Shell, connect: bool) -> Result<(), Failure> {
    let config = Config::builder().completion_type(CompletionType::List).max_history_size(HISTORY).map_err(broken)?;
    // The helper decides about colours itself. It learns the cursor's position only as a highlighter.
    let config = config.color_mode(ColorMode::Forced);
    let mut editor: Editor<LineHelper, DefaultHistory> = Editor::with_config(config.build()).map_err(broken)?;
    editor.set_helper(Some(LineHelper::new(runtime.handle().clone(), shell.client.clone(), shell.settings.has_colors)));
    let history = history::file();
    if let Some(file) = &history {
        // The file does not exist on the first run.
        editor.load_history(file).unwrap_or_default();
    }
    greet();
    shell.is_interactive = true;
    runtime.block_on(async { shell.signals.cancel_on_interrupt() })?;
    if connect {
        let command = format!("connect '{}'", shell.settings.url);
        line(runtime, &mut shell, &command)?;
    }
    let mut before = String::new();
    let mut asked = NodeStatus::default();
    while !shell.finished {
        asked.follow(&shell);
        if let Some(helper) = editor.helper_mut() {
            helper.follow(shell.outside(), shell.database.as_deref());
        }

        let input = if std::mem::take(&mut shell.wants_editor) {
            let _cleanup = runtime.block_on(shell.signals.cleanup());
            match edited(&before) {
                Ok(text) => Ok(text),
                Err(failure) => {
                    output::print_error(&failure, shell.settings.format.unwrap_or_default());
                    continue;
                }
            }
        } else {
            editor.readline(&prompt(&shell, &asked))
        };
        match input {
            Ok(typed) => {
                if history::is_worth_keeping(&typed) {
                    editor.add_history_entry(typed.trim()).map_err(broken)?;
                    keep(&mut editor, history.as_deref());
                }
                line(runtime, &mut shell, &typed)?;
                if !shell.wants_editor && !matches!(typed.trim(), "" | "it") {
                    before = typed;
                }
            }
            // Ctrl-C leaves the line and the unfinished result, Ctrl-D the shell.
            Err(ReadlineError::Interrupted) => runtime.block_on(shell.close_cursor()),
            Err(ReadlineError::Eof) => break,
            Err(error) if is_not_text(&error) => {
                forget_typed_ahead();
                output::print_error(&Failure::Message(NOT_TEXT.into()), shell.settings.format.unwrap_or_default());
            }
            Err(error) => return Err(broken(error)),
        }
    }
    runtime.block_on(leave(&mut shell));
    Ok(())
}

/// Ends the query and the transaction that the session has open on the node.
async fn leave(shell: &mut Shell) {
    shell.close_cursor().await;
    script::end(shell).await;
}

/// Opens `text` in the user's editor and returns the result. The temporary file is private, and is deleted afterwards.
fn edited(text: &str) -> Result<String, Failure> {
    let set = |name: &str| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    let editor = set("VISUAL").or_else(|| set("EDITOR")).unwrap_or_else(|| platform::DEFAULT_EDITOR.into());
    let mut file = tempfile::Builder::new().prefix("jettra-").suffix(".txt").tempfile()?;
    file.write_all(text.as_bytes())?;

    // Windows lets an editor replace the file only if it is closed.
    let path = file.into_temp_path();
    let ended = platform::command_line_for(&editor, &path).status()?;
    if !ended.success() {
        return Err(Failure::Message(format!(
            "the editor {editor:?} failed ({ended}), so nothing was run; set VISUAL or EDITOR to use another"
        )));
    }
    let written = crate::text::encoding::read_to_string(&path)?;
    output::print_progress(written.trim_end());
    Ok(written)
}

/// Whether the error means that the typed or pasted input is not UTF-8.
fn is_not_text(error: &ReadlineError) -> bool {
    matches!(error, ReadlineError::Io(error) if error.kind() == io::ErrorKind::InvalidData)
}

/// Discards the pending input after an unreadable line, so that the rest of a pasted script does not run on its own.
#[cfg(unix)]
fn forget_typed_ahead() {
    use nix::sys::termios::{FlushArg, tcflush};
    // If this fails, the pending input is read as usual.
    tcflush(io::stdin(), FlushArg::TCIFLUSH).unwrap_or_default();
}

#[cfg(not(unix))]
fn forget_typed_ahead() {}

/// Runs the statements of a line, until one fails or Ctrl-C is pressed.
fn line(runtime: &Runtime, shell: &mut Shell, typed: &str) -> Result<(), Failure> {
    let read = parse::read(typed);
    // Only text from the editor can end like this.
    if let Some(open) = read.open {
        output::print_error(&Failure::not_closed(open), shell.settings.format.unwrap_or_default());
        return Ok(());
    }

    shell.signals.forget_interrupt();
    for statement in &read.statements {
        let code = runtime.block_on(script::step(shell, statement, None, false))?;
        if shell.interruption.take().is_some() || shell.finished || code != 0 {
            break;
        }
    }

    if let Some(signal @ (Signal::Terminate | Signal::HangUp)) = shell.signals.received() {
        runtime.block_on(leave(shell));
        signal.end_process();
    }
    Ok(())
}

/// The node that the shell is connected to, for the prompt.
#[derive(Default)]
struct NodeStatus {
    /// The URLs that the shell was given.
    url: String,
    /// The node that responded last.
    node: Option<String>,
    /// Whether that node is still reachable.
    is_there: bool,
}

impl NodeStatus {
    /// Updates the status from the shell's client, and prints a note if the client has switched to another node.
    fn follow(&mut self, shell: &Shell) {
        if self.url != shell.settings.url {
            *self = NodeStatus { url: shell.settings.url.clone(), ..NodeStatus::default() };
        }
        let now = shell.client.node();
        self.is_there = now.is_some();
        if let (Some(before), Some(now)) = (&self.node, &now)
            && before != now
        {
            output::note(&format!("{before} is not responding; now connected to {now}"));
        }
        self.node = now.or(self.node.take());
    }
}

/// The prompt, such as `jettra node2:shop> `. It is `jettra> ` until a database is selected.
fn prompt(shell: &Shell, asked: &NodeStatus) -> String {
    let node = match &asked.node {
        Some(node) if !asked.is_there => format!(" {} (unreachable)", text::plain(node)),
        Some(node) if shell.database.is_some() => format!(" {}", text::plain(node)),
        _ => String::new(),
    };
    let database = shell.database.as_ref().map(|database| format!(":{}", text::plain(database))).unwrap_or_default();
    let within = match shell.transaction {
        _ if shell.is_transaction_failed => " (failed transaction)",
        Some(_) => " (transaction)",
        None => "",
    };
    format!("jettra{node}{database}{within}> ")
}

/// Appends the new entries to the history file.
fn keep(editor: &mut Editor<LineHelper, DefaultHistory>, file: Option<&Path>) {
    if let Some(file) = file {
        // A history file that cannot be written must not end the session.
        file.parent().map_or(Ok(()), std::fs::create_dir_all).unwrap_or_default();
        editor.append_history(file).unwrap_or_default();
    }
}

fn broken(error: ReadlineError) -> Failure {
    Failure::Message(format!("cannot use the terminal: {error}"))
}

/// Prints the welcome message.
fn greet() {
    let version = env!("CARGO_PKG_VERSION");
    // If the terminal is closed, the first prompt reports the error.
    writeln!(io::stdout(), "JettraDB shell {version}. Type \"help\" to list the commands.").unwrap_or_default();
}
