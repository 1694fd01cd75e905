//! Chooses how a plan runs. No choice changes a result or its order.
//!
//! - `top_k`, `push_down`, `prune`: rewrite rules
//! - `access`: the index that serves a scan; `bounds`: the key ranges of a condition
//! - `locate`: the access path of an update that `apply` evaluates

pub(super) mod access;
pub(super) mod bounds;
mod locate;
mod prune;
mod push_down;
mod top_k;

pub use locate::locate;

use super::logical::Plan;

/// The rewrite rules, in the order in which they run.
const RULES: [fn(&mut Plan); 3] = [top_k::rewrite, push_down::rewrite, prune::rewrite];

/// Rewrites a plan. The plans inside it are rewritten when they start.
pub(super) fn optimize(plan: &mut Plan) {
    RULES.iter().for_each(|rule| rule(plan));
}
