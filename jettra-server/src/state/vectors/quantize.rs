//! Scalar quantization with a known error.
//!
//! A stored vector `x` is approximated by `x'`, a multiple of 8-bit integers, and a query `q` by `q'`, a multiple of
//! 16-bit integers. Their dot product is exact. The Cauchy-Schwarz and triangle inequalities give
//!
//! ```text
//!   q·x     <= q'·x' + |q - q'| |x'| + |q| |x - x'|
//!   |q - x| >= |q' - x'| - |q - q'| - |x - x'|
//! ```
//!
//! For the cosine, both vectors are normalized first.

use crate::document::vector::Similarity;

/// The components that the scan multiplies in one step.
pub const BLOCK: usize = 32;
/// Each error includes this fraction of its vector's length. It covers the floating-point rounding of the bound and of
/// the exact distance, which is about 1e-12 for the longest vector.
const ROUNDING_MARGIN: f64 = 1e-9;
/// Covers the cancellation in a squared distance, which its square root would magnify.
const CANCELLATION_MARGIN: f64 = 1e-14;
/// The limit on the sum of a query's magnitudes, so that no dot product overflows 32 bits.
const MAX_QUERY_SUM: f64 = 16e6;

/// Relates the codes of a vector to the original.
#[derive(Debug, Clone, Copy)]
pub struct Scaling {
    /// The value of the code 1.
    step: f32,
    /// An upper bound of the distance between the vector and its approximation.
    error: f32,
    /// The sum of the squared codes.
    squares: u32,
}

/// Approximates a vector that its field has accepted.
pub fn quantize(vector: &[f64], similarity: Similarity) -> (Vec<i8>, Scaling) {
    let vector = normalized(vector, similarity);
    let step = (largest(&vector) / f64::from(i8::MAX)) as f32;
    let codes: Vec<i8> = vector.iter().map(|component| round(*component, step.into()) as i8).collect();

    let error = (error(&vector, &codes, step.into()) as f32).next_up();
    let squares = codes.iter().map(|code| u32::from(code.unsigned_abs()).pow(2)).sum();
    (codes, Scaling { step, error, squares })
}

/// A query vector, prepared for comparisons with quantized ones.
pub struct QuantizedQuery {
    similarity: Similarity,
    /// Padded with zeros to whole blocks.
    pub(super) codes: Vec<i16>,
    step: f64,
    error: f64,
    length: f64,
    /// The squared length of the approximation.
    square: f64,
}

impl QuantizedQuery {
    pub fn new(vector: &[f64], similarity: Similarity) -> QuantizedQuery {
        let vector = normalized(vector, similarity);
        let sum: f64 = vector.iter().map(|component| component.abs()).sum();
        let step = (largest(&vector) / f64::from(i16::MAX)).max(sum / MAX_QUERY_SUM);
        let mut codes: Vec<i16> = vector.iter().map(|component| round(*component, step) as i16).collect();
        debug_assert!(codes.iter().map(|code| 128 * i64::from(*code).abs()).sum::<i64>() <= i64::from(i32::MAX));

        let error = error(&vector, &codes, step);
        let squares: i64 = codes.iter().map(|code| i64::from(*code).pow(2)).sum();
        codes.resize(codes.len().next_multiple_of(BLOCK), 0);
        QuantizedQuery { similarity, codes, step, error, length: length(&vector), square: step * step * squares as f64 }
    }

    /// A lower bound of [`Similarity::distance`], given the dot product of the codes.
    #[inline(always)]
    pub(super) fn min_distance(&self, product: i32, stored: Scaling) -> f64 {
        let step = f64::from(stored.step);
        let error = f64::from(stored.error);
        let product = self.step * step * f64::from(product);
        let square = step * step * f64::from(stored.squares);

        match self.similarity {
            Similarity::Cosine => 1.0 - (product + self.error * (1.0 + error) + error),
            Similarity::DotProduct => -(product + self.error * square.sqrt() + self.length * error),
            Similarity::Euclidean => {
                let between = (self.square + square) * (1.0 - CANCELLATION_MARGIN) - 2.0 * product;
                between.max(0.0).sqrt() - self.error - error
            }
        }
    }
}

fn normalized(vector: &[f64], similarity: Similarity) -> Vec<f64> {
    let factor = if similarity == Similarity::Cosine { length(vector).recip() } else { 1.0 };
    debug_assert!(factor.is_finite());
    vector.iter().map(|component| component * factor).collect()
}

fn length(vector: &[f64]) -> f64 {
    Similarity::DotProduct.distance(vector, vector).abs().sqrt()
}

fn largest(vector: &[f64]) -> f64 {
    vector.iter().fold(0.0, |largest, component| component.abs().max(largest))
}

/// A number that a cast truncates to the nearest code. Unlike `f64::round`, it needs no library call.
fn round(component: f64, step: f64) -> f64 {
    if step == 0.0 { 0.0 } else { component / step + 0.5_f64.copysign(component) }
}

fn error<C: Copy + Into<f64>>(vector: &[f64], codes: &[C], step: f64) -> f64 {
    let approximation: Vec<f64> = codes.iter().map(|code| step * (*code).into()).collect();
    Similarity::Euclidean.distance(vector, &approximation) + ROUNDING_MARGIN * length(vector)
}
