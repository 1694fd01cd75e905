//! The public error and its typed causes.

mod base;
mod cause;
mod collection;
mod implied;
mod rejection;

pub use base::{Error, Result};
pub(crate) use cause::ValueFault;
pub use cause::{Cause, Refusal};
pub(crate) use collection::CollectionFault;
pub(crate) use implied::ImpliedCause;
pub(crate) use rejection::KeyRejection;
