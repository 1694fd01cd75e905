//! Chooses how a plan runs. No choice changes a result or its order.
//!
//! - `filter_first`, `page_first`, `top_k`, `push_down`, `prune`, `demand`: rewrite rules
//! - `window_order`: a rule that depends on the indexes
//! - `implied`, `range`, `bounds`: from conditions to ranges of keys
//! - `key_alternatives`: the conditions of an `$or` on the keys of one index
//! - `access`, `id_path`, `index_path`, `special_path`: the ways to find documents; `candidates`: those of one scan
//! - `locate`: the access path of an update that `apply` evaluates; `walk`: one that leaves ties to be sorted

pub(super) mod access;
pub(super) mod bounds;
pub(super) mod candidates;
mod demand;
mod filter_first;
mod id_path;
pub(super) mod implied;
mod index_path;
mod key_alternatives;
mod locate;
mod page_first;
mod prune;
mod push_down;
pub(super) mod range;
pub(super) mod special_path;
mod top_k;
mod walk;
pub(super) mod window_order;

pub use locate::Search;

use super::logical::Plan;

/// The rewrite rules, in the order in which they run.
pub(super) const RULES: [fn(&mut Plan); 6] =
    [filter_first::rewrite, page_first::rewrite, top_k::rewrite, push_down::rewrite, prune::rewrite, demand::rewrite];

/// Rewrites a plan. The plans inside it are rewritten when they start.
pub(super) fn optimize(plan: &mut Plan) {
    RULES.iter().for_each(|rule| rule(plan));
}
