//! Keeps this node's vector cache ready, so that the first query after a restart or a pause is fast.

use super::store_job::{Input, Next, POLL, StoreJob};
use crate::state::{Halt, VectorWarmer};
use crate::sys::scheduler::JobKind;

#[derive(Default)]
pub(super) struct Warmer(VectorWarmer);

impl StoreJob for Warmer {
    const KIND: JobKind = JobKind::VectorCache;
    const NAME: &'static str = "the task that fills the vector cache";

    fn step(&mut self, Input { state, job, .. }: &Input) -> Result<Next, Halt> {
        let has_more = self.0.step(state)?;
        job.advance(1);
        Ok(if has_more { Next::Continue } else { Next::Idle(POLL) })
    }
}
