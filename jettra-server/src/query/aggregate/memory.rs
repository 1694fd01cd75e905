//! What a stage holds of the request's memory.

use crate::error::{Error, Result};
use crate::query::{Budget, budget};

/// Memory of a stage; it goes back to the budget when this is dropped.
pub(super) struct Held<'a> {
    held: budget::Held<'a>,
    /// Where the stage stands, with its name.
    at: &'a str,
}

impl<'a> Held<'a> {
    pub fn new(budget: &'a Budget<'a>, at: &'a str) -> Self {
        Held { held: budget.held(), at }
    }

    /// Notes that so many bytes more are held.
    ///
    /// # Errors
    /// `too_large`, with the stage as `at`.
    pub fn take(&mut self, bytes: usize) -> Result<()> {
        self.held.take(bytes, || format!("the stage {}", self.at)).map_err(|error| {
            Error::new(error.code(), format!("{}: reduce its input with $match or $project", error.message()))
                .with("at", self.at)
        })
    }

    pub fn give_back(&mut self, bytes: usize) {
        self.held.give_back(bytes);
    }

    /// Where the stage stands, with its name.
    pub fn at(&self) -> &'a str {
        self.at
    }

    pub fn bytes(&self) -> usize {
        self.held.bytes()
    }
}
