//! Compares cluster time with the clocks.

use std::sync::Arc;

use crate::error::{Error, Result};
use crate::state::machine::State;
use crate::state::model::{ClockErrors, ClockReading};

impl State {
    /// The recorded periods in which cluster time was ahead.
    pub fn clock_errors(&self) -> Arc<ClockErrors> {
        Arc::clone(&self.view().core.clock_errors)
    }

    /// Pairs a reading of the clocks with the applied cluster time.
    pub fn clock_reading(&self, clock_ms: u64) -> ClockReading {
        ClockReading { cluster_ms: self.time_ms(), clock_ms }
    }

    /// Whether a command at `clock_ms` would start, extend or end such a period.
    pub fn is_clock_record_due(&self, clock_ms: u64) -> bool {
        self.clock_errors().after(self.clock_reading(clock_ms)).is_some()
    }

    /// Checks that no clock error obscures the time `at_ms` in the recovery window.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_restore_time(&self, at_ms: u64, now: ClockReading) -> Result<()> {
        let view = self.view();
        let Some(window) = &view.meta.window else { return Ok(()) };
        let checked = view.core.clock_errors.check_restore(at_ms, window.neighbours(at_ms), now);
        checked.map_err(|why| Error::bad_request(format!("at: {why}")))
    }
}
