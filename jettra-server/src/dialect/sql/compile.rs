//! Runs the passes that follow the resolution of an expression's names.

use super::context::Context;
use super::lower::{Collected, Lowering, Mode};
use super::term::{Term, Typed};
use super::{check, infer};
use crate::error::Result;

/// The aggregates, windows and subqueries of the expression are added to `collected`.
pub(super) fn finish(
    mut term: Term,
    mode: Mode,
    context: &mut Context<'_>,
    collected: &mut Collected,
) -> Result<Typed> {
    infer::annotate(&mut term, context.input.model());
    check::operands(&term, context.input.model(), &mut context.names)?;
    Lowering::new(context.input, &mut context.counters, collected, mode).term(term)
}
