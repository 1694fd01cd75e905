//! Selects the document that an update or delete of one document changes if several match.
//!
//! Programs see this choice, so it is released behaviour. It must not follow changes of the log's encoding, or of the
//! set of statements that `apply` can evaluate.

use crate::dialect::Change;
use crate::service::updates::update_spec::UpdateSpec;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum MatchRule {
    /// The document that `findOne` returns for the same filter and sort.
    FirstInQueryOrder,
    /// The first match in one index, if an index serves the filter. Otherwise the first in query order.
    FirstInIndexOrder,
}

impl MatchRule {
    /// Index order applies to exactly the statements for which 0.3.0 uses it. For example, with an index on `k` and the
    /// documents `{_id: 1, k: 2}` and `{_id: 2, k: 1}`, the filter `{k: {$gte: 0}}` selects 2 for `$set`, but 1 for a
    /// pipeline.
    pub(in crate::service) fn of(spec: &UpdateSpec, has_simple_collation: bool) -> MatchRule {
        let modification = &spec.modification;
        if !spec.model.is_bson() || !modification.sort.parts.is_empty() {
            return MatchRule::FirstInQueryOrder;
        }

        let filter = modification.condition.exact_filter();
        let has_plain_filter = filter.is_some_and(|filter| !filter.has_local_condition() && !filter.has_expression());
        let has_plain_change = spec.returning.is_none() && !matches!(modification.change, Some(Change::Pipeline(_)));
        let is_collated = !has_simple_collation && spec.compares_strings();

        if has_plain_filter && has_plain_change && !is_collated {
            MatchRule::FirstInIndexOrder
        } else {
            MatchRule::FirstInQueryOrder
        }
    }
}
