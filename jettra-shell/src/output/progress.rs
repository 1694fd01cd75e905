//! Progress of long operations: a bar on a terminal, and otherwise a periodic line.

use std::borrow::Cow;
use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use super::messages::print_progress;
use crate::failure::Failure;

/// The interval between progress lines if standard error is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(10);
/// The interval between polls of a node's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// An operation that finishes within this time gets no progress bar.
const BAR_DELAY: Duration = Duration::from_millis(500);

/// The progress of an operation.
#[derive(Debug, Clone, PartialEq)]
pub enum Progress {
    /// The completed amount and the total.
    Fraction(u64, u64),
    /// The completed amount of an unknown total.
    Count(u64),
}

/// Creates a progress bar on standard error, which is cleared when it is dropped.
fn bar(template: &str) -> ProgressBar {
    let bar = ProgressBar::new(0);
    // A test checks that all templates below are valid.
    bar.set_style(style(template).unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar
}

fn style(template: &str) -> Result<ProgressStyle, indicatif::style::TemplateError> {
    ProgressStyle::with_template(template).map(|style| style.progress_chars("█▉▊▋▌▍▎▏░"))
}

const FILE: &str = "{msg} {bar:24} {bytes} of {total_bytes}, {binary_bytes_per_sec}, {eta} left";
const STREAM: &str = "{msg} {bytes}, {binary_bytes_per_sec}";
const WORK: &str = "{msg} {bar:24} {percent} %, {elapsed}";
const COUNT: &str = "{spinner} {msg} {human_pos}, {elapsed}";

/// Returns a callback that displays the number of bytes transferred. `length` is the total, or 0 if it is unknown.
pub fn transferred(verb: &'static str, length: u64) -> impl Fn(u64) + Clone + Send + Sync + 'static {
    let bar = bar(if length > 0 { FILE } else { STREAM }).with_message(verb);
    bar.set_length(length);
    let (begun, is_watched) = (Instant::now(), std::io::stderr().is_terminal());
    let told = Arc::new(AtomicU64::new(0));
    move |bytes| {
        bar.set_position(bytes);
        let now = begun.elapsed().as_secs() / LINE_INTERVAL.as_secs();
        if !is_watched && told.swap(now, Ordering::Relaxed) < now {
            let mib = bytes as f64 / f64::from(1 << 20);
            print_progress(&format!("{verb} {mib:.1} MiB in {} s", begun.elapsed().as_secs()));
        }
    }
}

/// Waits for `call`, and displays the progress that `look` polls. `look` returns `None` if the progress is unknown.
pub async fn with_progress<T>(
    what: impl Into<Cow<'static, str>>,
    call: impl Future<Output = jettra_client::Result<T>>,
    mut look: impl AsyncFnMut() -> Option<Progress>,
) -> Result<T, Failure> {
    let (mut call, what, begun) = (std::pin::pin!(call), what.into(), Instant::now());
    if !std::io::stderr().is_terminal() {
        loop {
            if let Ok(done) = tokio::time::timeout(LINE_INTERVAL, &mut call).await {
                return Ok(done?);
            }
            let far = match look().await {
                Some(Progress::Fraction(done, all)) => format!("{done} of {all}, "),
                Some(Progress::Count(done)) => format!("{done}, "),
                None => String::new(),
            };
            print_progress(&format!("{what}: {far}{} s", begun.elapsed().as_secs()));
        }
    }
    if let Ok(soon) = tokio::time::timeout(BAR_DELAY, &mut call).await {
        return Ok(soon?);
    }
    let bar = bar(COUNT).with_message(crate::text::plain(&what));
    loop {
        tokio::select! {
            done = &mut call => return Ok(done?),
            seen = async { let seen = look().await; tokio::time::sleep(POLL_INTERVAL).await; seen } => match seen {
                Some(Progress::Fraction(done, all)) => {
                    bar.set_style(style(WORK).unwrap_or_else(|_| ProgressStyle::default_bar()));
                    bar.set_length(all);
                    bar.set_position(done);
                }
                Some(Progress::Count(done)) => bar.set_position(done),
                None => bar.tick(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_templates_are_some() {
        for template in [FILE, STREAM, WORK, COUNT] {
            style(template).unwrap();
        }
    }

    #[tokio::test]
    async fn a_call_is_waited_for_whether_it_is_watched_or_not() {
        let done = with_progress("doing", async { Ok(1) }, async || None).await.unwrap();
        assert_eq!(done, 1);
        let tell = transferred("sent", 10);
        tell(10);
    }
}
