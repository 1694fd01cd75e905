//! The parts that all large writes share: import, restore, `$out`, `$merge`, conversions, bulk inserts and split updates.
//!
//! Such a job takes many commands, its *steps*. [`StepSize`] decides how many documents each step has, and [`JobWriter`]
//! proposes the steps of a job that runs on a blocking thread. While other clients write, a step that is not atomic is
//! proposed in *slices* of [`slice_size`].

mod slices;
mod step_size;
mod writer;

pub(super) use self::slices::{is_dense, slice_size};
pub(super) use self::step_size::StepSize;
pub(super) use self::writer::{JobWriter, step_call};
