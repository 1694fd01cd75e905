//! As in MongoDB, a field that one stage removes or computes as missing, and a later one sets, returns to its position.
//!
//! The first stage leaves a placeholder, but only if the second is certain to replace it before any stage can see it.
//! Update pipelines use these passes in `apply`, so their results are replicated logic.

use crate::document::projection::reshape::Shape;

/// The comparisons of a field with a later stage, for one pass over a pipeline.
const MAX_CHECKS: usize = 4_096;

/// A stage of a query or update pipeline.
pub trait PositionStage {
    /// Whether the stage's output no longer counts as a stored document.
    fn changes_documents(&self) -> bool;

    /// The shape with which the stage removes fields.
    fn removal(&mut self) -> Option<&mut Shape>;

    /// Makes the chosen top-level fields leave a placeholder when the stage computes them as missing.
    fn reserve_positions(&mut self, is_set_later: &mut dyn FnMut(&str) -> bool);

    /// Rules out most fields faster than [`PositionStage::fills`], which walks the expressions.
    fn sets(&self, name: &str) -> bool;

    /// Whether the stage fills a placeholder at this path; `None` if the placeholder passes unseen.
    fn fills(&self, path: &[&str]) -> Option<bool>;
}

/// Keeps the positions of removed fields. MongoDB does this only once the pipeline has changed the document.
pub fn keep_removed(mut stages: &mut [impl PositionStage]) {
    let mut checks = 0..MAX_CHECKS;
    let mut is_changed = false;

    while let [stage, later @ ..] = stages
        && !later.is_empty()
    {
        is_changed |= stage.changes_documents();
        if is_changed && let Some(removal) = stage.removal() {
            removal.keep_positions(&[], &mut |path| {
                later.iter().zip(&mut checks).find_map(|(stage, _)| stage.fills(path)) == Some(true)
            });
        }
        stages = later;
    }
}

/// Keeps the positions of top-level fields that are computed as missing.
pub fn keep_missing(mut stages: &mut [impl PositionStage]) {
    let mut checks = 0..MAX_CHECKS;

    while let [stage, later @ ..] = stages
        && !later.is_empty()
    {
        stage.reserve_positions(&mut |name| {
            later.iter().zip(&mut checks).any(|(stage, _)| stage.sets(name))
                && later.iter().find_map(|stage| stage.fills(&[name])) == Some(true)
        });
        stages = later;
    }
}
