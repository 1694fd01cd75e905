//! Statements → commands.

use crate::commands;
use crate::failure::Failure;
use crate::line::{Statement, Word};
use crate::report::Report;
use crate::shell::Shell;

impl Shell {
    /// Runs one statement.
    ///
    /// # Errors
    /// What the command reports, or that there is no such command.
    pub async fn run(&mut self, statement: &Statement) -> Result<Report, Failure> {
        let mut words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
        self.is_agreed = words.pop_if(|last| *last == "--yes").is_some();
        if let (Some(text), Some(true)) = (words.last_mut(), statement.last().map(Word::is_text))
            && let Some(rest) = text.trim_end().strip_suffix(" --yes")
        {
            (*text, self.is_agreed) = (rest, true);
        }
        let (command, arguments) = commands::find(&words).ok_or_else(|| Failure::Said(commands::unknown(&words)))?;
        (command.run)(self, arguments).await
    }
}
