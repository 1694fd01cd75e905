//! Records the periods in which cluster time is ahead of the clocks.

use std::sync::Arc;

use crate::replay;
use crate::state::model::{CLOCK_DOC, ClockDoc, Halt, system};
use crate::state::stage::Stage;

/// Adds the clock of the current entry. Call it after the command, whose failure would discard the record.
pub(super) fn record(stage: &mut Stage<'_>) -> Result<(), Halt> {
    if !stage.core.has(replay::CLOCK_ERRORS) {
        return Ok(());
    }
    let Some(periods) = stage.core.clock_errors.after(stage.clock()) else { return Ok(()) };

    let doc = ClockDoc { id: CLOCK_DOC.to_owned(), periods };
    let body =
        serde_json::to_vec(&doc).map_err(|error| Halt::damage(format!("the record of clock errors: {error}")))?;
    stage.save(system::SETTINGS, CLOCK_DOC, body.into())?;
    stage.core.clock_errors = Arc::new(doc.periods);
    Ok(())
}
