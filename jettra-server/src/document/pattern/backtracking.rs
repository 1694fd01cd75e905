//! Matches patterns with lookaround, backreferences or atomic groups with the `fancy-regex` crate, within a work limit.
//!
//! The crate limits only the number of backtracks, and between two of them it may scan the whole text many times. Every
//! scan first asks its input for the bytes, so the input counts those reads, and unwinds out of a match that takes too long.
//! Under `panic = "abort"` such a match fails too, but only after it has ended or reached the limit of backtracks.

use std::cell::Cell;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::{Duration, Instant};

use fancy_regex::{Input, Regex, RegexBuilder};

use super::{Groups, TooMuchWork};
use crate::document::budget::regex_cost::max_backtracking_reads;
use crate::document::libraries;

/// Each starting position counts as one, so this exceeds the length of the longest string.
const MAX_BACKTRACKS: usize = 50_000_000;
/// The time for one match of a query.
const MAX_TIME: Duration = Duration::from_secs(2);
/// The clock is read whenever so many bytes may have been scanned.
const CLOCK_INTERVAL_BYTES: u64 = 16 << 20;

#[derive(Debug, Clone)]
pub(super) struct Backtracking {
    regex: Regex,
    /// Whether `apply` may run it, so that its limit must not depend on time.
    is_replicated: bool,
}

impl Backtracking {
    pub fn new(source: &str, max_bytes: usize, is_replicated: bool) -> Result<Backtracking, String> {
        libraries::note_backtracking();
        let mut builder = RegexBuilder::new(source);
        builder.backtrack_limit(if is_replicated { MAX_BACKTRACKS / 500 } else { MAX_BACKTRACKS });
        builder.delegate_size_limit(max_bytes).delegate_dfa_size_limit(super::cache_bytes(max_bytes));
        Ok(Backtracking { regex: builder.build().map_err(|error| error.to_string())?, is_replicated })
    }

    pub fn groups(&self, text: &str, from: usize) -> Result<Option<Groups>, TooMuchWork> {
        libraries::note_backtracking();
        let reads = match self.is_replicated {
            true => max_backtracking_reads(text.len()),
            false => CLOCK_INTERVAL_BYTES / (text.len() as u64 + 64),
        };
        let renewal = (!self.is_replicated).then_some(reads);
        let input =
            MeteredText { text, reads_left: reads.into(), renewal, deadline: None.into(), is_exhausted: false.into() };
        match catch_unwind(AssertUnwindSafe(|| self.regex.captures_from_pos(&input, from))) {
            Ok(Ok(captures)) if !input.is_exhausted.get() => Ok(captures.map(|captures| captures.iter().collect())),
            Err(panic) if !panic.is::<TooMuchWork>() => resume_unwind(panic),
            _ => Err(TooMuchWork),
        }
    }
}

struct MeteredText<'a> {
    text: &'a str,
    reads_left: Cell<u64>,
    is_exhausted: Cell<bool>,
    /// The further reads that are granted each time that the deadline has not passed.
    renewal: Option<u64>,
    deadline: Cell<Option<Instant>>,
}

impl MeteredText<'_> {
    #[cold]
    fn renew(&self) -> u64 {
        let is_in_time = || {
            let now = Instant::now();
            self.deadline.set(self.deadline.get().or(Some(now + MAX_TIME)));
            Some(now) < self.deadline.get()
        };
        self.renewal.filter(|_| is_in_time()).unwrap_or_else(|| {
            self.is_exhausted.set(true);
            // Unlike a panic, this does not run the panic hook.
            if cfg!(panic = "unwind") { resume_unwind(Box::new(TooMuchWork)) } else { u64::MAX }
        })
    }
}

impl Input for MeteredText<'_> {
    type Match<'t>
        = Range<usize>
    where
        Self: 't;

    fn as_bytes(&self) -> &[u8] {
        self.reads_left.set(self.reads_left.get().checked_sub(1).unwrap_or_else(|| self.renew()));
        self.text.as_bytes()
    }

    fn len(&self) -> usize {
        self.text.len()
    }

    fn is_char_boundary(&self, offset: usize) -> bool {
        self.text.is_char_boundary(offset)
    }

    fn is_ascii(&self) -> bool {
        self.as_bytes().is_ascii()
    }

    fn prev_codepoint_ix(&self, offset: usize) -> usize {
        self.text.prev_codepoint_ix(offset)
    }

    fn make_match(&self, start: usize, end: usize) -> Range<usize> {
        start..end
    }

    fn advance_position(&self, offset: usize) -> usize {
        self.text.advance_position(offset)
    }
}
