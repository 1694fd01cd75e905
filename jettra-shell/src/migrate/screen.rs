//! Results on standard output; the status line and prompts on standard error.

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::time::{Duration, Instant};

use indicatif::{DecimalBytes, HumanCount, HumanDuration};

use crate::{output, text};

const TERMINAL_INTERVAL: Duration = Duration::from_millis(250);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
const MAX_INPUT_BYTES: u64 = 1 << 10;
const CLEAR_LINE: &str = "\r\x1b[2K";
const SAVE_CURSOR_AND_MOVE_UP: &str = "\x1b7\x1b[1A";
const RESTORE_CURSOR: &str = "\x1b8";

pub struct Screen {
    is_terminal: bool,
    status: RefCell<String>,
    /// The unanswered prompt. The status is drawn on the line above it, so that typed text stays visible.
    prompt: Cell<Option<&'static str>>,
}

impl Screen {
    pub fn new() -> Screen {
        let is_terminal = io::stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|name| name != "dumb");
        Screen { is_terminal, status: RefCell::default(), prompt: Cell::new(None) }
    }

    /// Prints a permanent line. A closed output does not stop a migration.
    pub fn say(&self, label: &str, line: impl Display) {
        self.draw(CLEAR_LINE);
        self.status.take();
        output::print_line(&labelled(label, line)).unwrap_or_default();
        if let Some(prompt) = self.prompt.get() {
            self.draw(&format!("\n{prompt}"));
        }
    }

    /// Replaces the description of the work in progress.
    pub fn status(&self, label: &str, line: impl Display) {
        self.status.replace(labelled(label, line));
    }

    /// Reads a line in lower case. `None` is the end of the input.
    pub async fn ask(&self, prompt: &'static str) -> Option<String> {
        self.draw(&format!("{CLEAR_LINE}\n{prompt}"));
        if !self.is_terminal {
            output::print_progress(prompt);
        }

        self.prompt.set(Some(prompt));
        let read = tokio::task::spawn_blocking(|| io::stdin().lock().take(MAX_INPUT_BYTES).lines().next()).await;
        self.prompt.set(None);
        Some(read.ok()??.ok()?.trim().to_lowercase())
    }

    /// Shows the status until `work` is done.
    pub async fn refresh_during<T>(&self, mut work: impl Future<Output = T> + Unpin) -> T {
        let interval = if self.is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL };
        loop {
            if let Ok(result) = tokio::time::timeout(interval, &mut work).await {
                self.draw(CLEAR_LINE);
                return result;
            }
            self.refresh();
        }
    }

    fn refresh(&self) {
        let status = self.status.borrow();
        if status.is_empty() {
            return;
        }
        if !self.is_terminal {
            return output::print_progress(&status);
        }

        let width = usize::from(console::Term::stderr().size().1);
        let line: String = status.chars().take(width.saturating_sub(1)).collect();
        match self.prompt.get() {
            Some(_) => self.draw(&format!("{SAVE_CURSOR_AND_MOVE_UP}{CLEAR_LINE}{line}{RESTORE_CURSOR}")),
            None => self.draw(&format!("{CLEAR_LINE}{line}")),
        }
    }

    fn draw(&self, text: &str) {
        if self.is_terminal {
            io::stderr().write_all(text.as_bytes()).unwrap_or_default();
        }
    }
}

fn labelled(label: &str, line: impl Display) -> String {
    text::plain(&text::without_credentials(&format!("{label:<9}{line}")))
}

/// A number with separators and its noun, such as `1,200 indexes`.
pub fn counted(count: u64, noun: &str) -> String {
    let plural = if noun.ends_with('x') { "es" } else { "s" };
    format!("{} {noun}{}", HumanCount(count), if count == 1 { "" } else { plural })
}

pub fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

/// The progress of a pass over documents.
pub struct Meter<'a> {
    screen: &'a Screen,
    label: &'static str,
    started: Instant,
    /// An estimate, because the source keeps changing.
    expected_bytes: u64,
    documents: Cell<u64>,
    bytes: Cell<u64>,
}

impl<'a> Meter<'a> {
    pub fn new(screen: &'a Screen, label: &'static str, expected_bytes: u64) -> Self {
        Meter { screen, label, started: Instant::now(), expected_bytes, documents: Cell::new(0), bytes: Cell::new(0) }
    }

    pub fn add(&self, collection: impl Display, documents: usize, bytes: usize) {
        self.documents.update(|sum| sum + documents as u64);
        self.bytes.update(|sum| sum + bytes as u64);

        let done = self.bytes.get();
        let total = self.expected_bytes.max(done + 1);
        let rate = (done as f64 / self.started.elapsed().as_secs_f64()).max(1.0) as u64;
        let left = HumanDuration(Duration::from_secs((total - done) / rate));
        let fraction = format!("{} % of {}", 100 * done / total, DecimalBytes(total));
        self.screen.status(self.label, format!("{fraction}, {}/s, {left} left: {collection}", DecimalBytes(rate)));
    }

    /// Prints the totals after `verb`.
    pub fn finish(&self, verb: &str) {
        let documents = counted(self.documents.get(), "document");
        let bytes = DecimalBytes(self.bytes.get());
        self.screen.say(self.label, format!("{verb} {documents} ({bytes}) in {}", seconds(self.started.elapsed())));
    }
}
