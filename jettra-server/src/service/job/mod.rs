//! The parts that all large writes share: import, restore, `$out`, `$merge`, conversions, bulk inserts and split updates.
//!
//! Such a job takes many commands, its *steps*. [`StepSize`] decides how many documents each step has, and [`JobWriter`]
//! proposes the steps of a job that runs on a blocking thread.

mod step_size;
mod writer;

pub(super) use self::step_size::StepSize;
pub(super) use self::writer::{JobWriter, step_call};
