//! The destination of results.

use std::cell::RefCell;
use std::io::{self, IsTerminal, Write};
use std::rc::Rc;

use super::messages::print_progress;
use super::spool::Spool;
use crate::failure::Failure;
use crate::text;

/// The standard output, or a buffer in front of it. Clones share the buffer.
#[derive(Clone, Default)]
pub struct Output {
    held: Option<Rc<RefCell<Held>>>,
}

#[derive(Default)]
struct Held {
    results: Spool,
    confirmations: Spool,
}

impl Output {
    /// An output that prints nothing before [`Output::release`].
    pub fn held() -> Output {
        Output { held: Some(Rc::default()) }
    }

    /// Prints one line. A terminal gets no control character except the line feed.
    ///
    /// # Errors
    /// [`Failure::Output`] if the output is closed or full.
    pub fn line(&self, line: &str) -> Result<(), Failure> {
        let line = if io::stdout().is_terminal() { &text::plain_lines(line) } else { line };
        let mut out = self.clone();
        writeln!(out, "{line}").and_then(|()| out.flush()).map_err(Failure::Output)
    }

    /// Prints the confirmation of a write on the standard error.
    ///
    /// # Errors
    /// If it cannot be held back.
    pub fn confirm(&self, sentence: &str) -> Result<(), Failure> {
        match &self.held {
            Some(held) => held.borrow_mut().confirmations.push(sentence)?,
            None => print_progress(sentence),
        }
        Ok(())
    }

    /// Prints everything that has been held back.
    pub fn release(self) -> Result<(), Failure> {
        let Some(held) = self.held else { return Ok(()) };
        held.borrow().confirmations.for_each(|sentence| Output::default().confirm(sentence))?;

        let mut out = io::stdout().lock();
        held.borrow().results.for_each_bytes(|bytes| out.write_all(bytes).map_err(Failure::Output))?;
        out.flush().map_err(Failure::Output)
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(held) = &self.held else { return io::stdout().write(bytes) };
        held.borrow_mut().results.push_bytes(bytes).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.held.is_none() { io::stdout().flush() } else { Ok(()) }
    }
}
