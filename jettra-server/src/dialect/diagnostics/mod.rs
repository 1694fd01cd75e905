//! Detects SQL that probably misreads a name or an operand.
//!
//! A collection has no schema, so a misspelt name is a missing field, and the statement succeeds. The binder records how
//! each name is used, and these modules compare the record with documents. They do not depend on the binder.
//!
//! - `references`: the record; `spelling`: names that are nearly the same
//! - `guard`: rejects a write; `alias`: an alias in another case. Both affect results, so they may search a collection
//! - `probe`: questions about a sample of a collection; `warning`: the messages that follow from the evidence
//! - `strictness`: the warnings that reject a statement, and how it confirms one
//!
//! The checks behind `strict=true` are frozen. Later ones, here and in `comparisons`, reject only under `strict=all`.

mod alias;
mod guard;
mod probe;
mod references;
mod spelling;
mod strictness;
mod warning;

pub use alias::{AliasCandidate, AliasDecisions};
pub use guard::{GuardLevel, WriteGuard};
pub use probe::{Evidence, Probe};
pub use references::References;
pub(super) use references::{FieldReference, Guess, Role, SourceField};
pub(super) use spelling::{equals_ignoring_case, is_misspelling, is_stored, sampled_spelling};
pub use strictness::{Confirmations, MAX_WARNINGS, Strictness, Warning, strict_error};
