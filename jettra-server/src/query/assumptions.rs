//! What a plan assumes about an index, for sources that validate their reads later.

use super::plan::{Access, offered_ranges};
use super::source::{Index, Source};
use crate::document::filter::Filter;
use crate::document::sort::Sort;

/// Tells `source` if `access` covers the query only because no document has several keys in its index.
///
/// With an array, each condition on a path may be met by a different element, and the element that decides the order may
/// lie outside the bounds. Such a document matches without having a key in the ranges that the plan reads.
pub(super) fn declare(source: &dyn Source, access: &Access, is_in_order: bool, filter: &Filter, sort: &Sort) {
    let Access::Index(access) = access else { return };
    if access.index.is_multikey || !source.tracks_reads() {
        return;
    }
    let multikey = Index { is_multikey: true, ..access.index.clone() };
    match offered_ranges(&multikey, filter, sort) {
        Some((ranges, sorts)) if ranges == access.ranges && (sorts || !is_in_order) => {}
        Some((ranges, _)) => source.assume_single_key(multikey.id, &ranges),
        None => source.assume_single_key(multikey.id, &[(Vec::new(), None)]),
    }
}
