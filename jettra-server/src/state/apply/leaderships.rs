//! Records the recent leaderships, so that they outlast purges of the log and travel with snapshots.

use std::sync::Arc;

use super::json;
use super::membership::halted;
use crate::probes::probe;
use crate::state::model::{Halt, Leadership, LeadershipDoc, system};
use crate::state::stage::Stage;

pub(super) fn begin(stage: &mut Stage<'_>, leadership: Leadership) -> Result<(), Halt> {
    let doc = LeadershipDoc { id: leadership.document_id(), leadership };
    stage.save(system::LEADERSHIPS, &doc.id, json(&doc).map_err(halted)?)?;
    Arc::make_mut(&mut stage.core.leaderships).push(leadership);
    retain_last(stage, stage.tunables().leaderships)
}

/// Removes all but the `count` newest records.
pub(in crate::state) fn retain_last(stage: &mut Stage<'_>, count: usize) -> Result<(), Halt> {
    while stage.core.leaderships.len() > count {
        probe!(LeadershipEvicted);
        let oldest = Arc::make_mut(&mut stage.core.leaderships).remove(0);
        stage.remove(system::LEADERSHIPS, &oldest.document_id())?;
    }
    Ok(())
}
