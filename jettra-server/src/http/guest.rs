//! Who is being answered, for as long as that takes: their right may end meanwhile.

use std::cell::Cell;
use std::time::{Duration, Instant};

use super::request::Request;
use crate::error::{Error, Result};
use crate::state::{By, State};

/// Between two looks of one answer.
const LOOK: Duration = Duration::from_secs(1);

/// By which right somebody is answered.
#[derive(Debug, Clone)]
pub(super) struct Guest(Option<By>);

impl Guest {
    /// Who asks.
    pub fn of(request: &Request) -> Self {
        Guest(request.principal.by())
    }

    /// The user's name; nothing for nobody.
    pub fn name(&self) -> &str {
        self.0.as_ref().map_or("", |by| &by.user)
    }

    /// Refuses to go on where user, password, role or token are no longer those that were checked at the start.
    ///
    /// # Errors
    /// `unauthorized`.
    pub fn check(&self, state: &State) -> Result<()> {
        let Some(by) = &self.0 else { return Ok(()) };
        state.may(by).map_err(|e| Error::internal(e.to_string()))?
    }

    /// The same for a long answer, to be asked at each step.
    pub fn watch(self, state: State) -> impl Fn() -> Result<()> {
        let looked = Cell::new(Instant::now());
        move || {
            if looked.get().elapsed() < LOOK {
                return Ok(());
            }
            looked.set(Instant::now());
            self.check(&state)
        }
    }
}
