//! Distances and scores. They use only correctly rounded operations, in a fixed order, so all nodes get the same bits.

/// The number of partial sums, which lets the compiler use vector instructions without reordering an addition.
const LANES: usize = 8;

/// How two vectors are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Similarity {
    Cosine,
    DotProduct,
    Euclidean,
}

impl Similarity {
    pub const ALL: [Similarity; 3] = [Similarity::Cosine, Similarity::DotProduct, Similarity::Euclidean];

    /// The name in an index definition.
    pub fn name(self) -> &'static str {
        match self {
            Similarity::Cosine => "cosine",
            Similarity::DotProduct => "dotProduct",
            Similarity::Euclidean => "euclidean",
        }
    }

    /// One minus the cosine, the negated dot product, or the Euclidean distance: less is always nearer. The cosine
    /// distance of a zero vector is NaN.
    pub fn distance(self, one: &[f64], other: &[f64]) -> f64 {
        let dot = |one: &[f64], other: &[f64]| sum(one, other, |a, b| a * b);
        match self {
            Similarity::Cosine => {
                let lengths = (dot(one, one) * dot(other, other)).sqrt();
                1.0 - (dot(one, other) / lengths).clamp(-1.0, 1.0)
            }
            Similarity::DotProduct => 0.0 - dot(one, other),
            Similarity::Euclidean => sum(one, other, |a, b| (a - b) * (a - b)).sqrt(),
        }
    }

    /// The `vectorSearchScore` at a distance. It never increases with the distance, so it also converts a bound.
    pub fn score(self, distance: f64) -> f64 {
        match self {
            Similarity::Cosine => 1.0 - distance / 2.0,
            Similarity::DotProduct => (1.0 - distance) / 2.0,
            Similarity::Euclidean => 1.0 / (1.0 + distance.max(0.0)),
        }
    }
}

#[inline]
fn sum(one: &[f64], other: &[f64], term: impl Fn(f64, f64) -> f64) -> f64 {
    debug_assert_eq!(one.len(), other.len());
    let mut sums = [0.0; LANES];
    let mut add = |one: &[f64], other: &[f64]| {
        for ((sum, a), b) in sums.iter_mut().zip(one).zip(other) {
            *sum += term(*a, *b);
        }
    };

    let (blocks, rest) = one.as_chunks::<LANES>();
    let (other_blocks, other_rest) = other.as_chunks::<LANES>();
    blocks.iter().zip(other_blocks).for_each(|(one, other)| add(one, other));
    add(rest, other_rest);
    sums.iter().fold(0.0, |total, sum| total + sum)
}
