//! The functions that compare two vectors.

use super::operands::{Operands, Returned};
use crate::document::geo::float_json;
use crate::document::vector::{self, Similarity};

/// The similarity that the function of this name computes.
pub(crate) fn similarity_of(function: &str) -> Option<Similarity> {
    match function {
        "COSINE_DISTANCE" => Some(Similarity::Cosine),
        "L2_DISTANCE" => Some(Similarity::Euclidean),
        "INNER_PRODUCT" => Some(Similarity::DotProduct),
        _ => None,
    }
}

/// The result is NULL for exactly the values that a vector index skips.
pub(super) fn compare(args: &Operands<'_>) -> Returned {
    let similarity = similarity_of(args.name).ok_or_else(|| args.error("does not compare vectors"))?;
    let mut one = Vec::new();
    let mut other = Vec::new();
    let are_vectors = vector::read(args.value(0), &mut one).and_then(|()| vector::read(args.value(1), &mut other));
    if are_vectors.is_err() || one.len() != other.len() {
        return Ok(None);
    }

    let distance = similarity.distance(&one, &other);
    let value = if similarity == Similarity::DotProduct { 0.0 - distance } else { distance };
    Ok(value.is_finite().then(|| float_json(value, args.model).into()))
}
