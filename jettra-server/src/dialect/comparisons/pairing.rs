//! Turns two traced operands into comparisons, one for each two values that they may have.

use super::comparison::{Comparison, Demand, Operand, Site, Source, is_equality};
use super::origin::{Origins, Rows, alternatives};
use super::spelling::{is_placeholder, type_of};
use crate::dialect::scalar::Scalar;
use crate::document::{CollectionName, ValueModel};

/// The comparisons that are checked for one statement.
const MAX_COMPARISONS: usize = 1_024;

/// An operand before its alternatives are taken apart.
#[derive(Clone)]
pub(super) struct Side {
    pub origins: Origins,
    pub converts_text: bool,
    pub is_array: bool,
}

impl Side {
    pub fn constant(scalar: Scalar) -> Side {
        Side { origins: vec![scalar], converts_text: true, is_array: false }
    }

    pub fn stored(origins: Origins) -> Side {
        Side { origins, converts_text: false, is_array: false }
    }
}

pub(super) struct Pairing {
    model: ValueModel,
    /// By their places in traced expressions.
    collections: Vec<CollectionName>,
    /// The site of the next comparisons.
    pub site: Site,
    pub comparisons: Vec<Comparison>,
}

impl Pairing {
    pub fn new(model: ValueModel) -> Pairing {
        Pairing { model, collections: Vec::new(), site: Site::Query, comparisons: Vec::new() }
    }

    /// Gives one use of a collection its place.
    pub fn stored(&mut self, collection: &CollectionName) -> Rows {
        self.collections.push(collection.clone());
        Rows::Stored(self.collections.len() - 1)
    }

    /// Adds a comparison for each two alternatives.
    pub fn add(&mut self, demand: Demand, one: &Side, other: &Side) {
        let others = self.operands(other);
        for one in self.operands(one) {
            for other in &others {
                let is_commuted = one.sources.is_empty() && !other.sources.is_empty();
                let (demand, operands) = match demand {
                    Demand::Relation(relation) if is_commuted => {
                        (Demand::Relation(relation.commuted()), [other.clone(), one.clone()])
                    }
                    _ => (demand, [one.clone(), other.clone()]),
                };

                let comparison = Comparison { demand, operands, site: self.site };
                // The comparison of a call also finds that it is always NULL, and one warning is enough.
                self.comparisons.retain(|known| {
                    let is_call = known.demand == Demand::Readable && demand != Demand::Readable;
                    !(is_call && known.site == self.site && comparison.reads(&known.operands[0]))
                });

                let has_room = self.comparisons.len() < MAX_COMPARISONS;
                if has_room && !self.is_harmless(&comparison) && !self.comparisons.contains(&comparison) {
                    self.comparisons.push(comparison);
                }
            }
        }
    }

    /// Whether it is the comparison of two constants that have one type, or of which one is a placeholder.
    fn is_harmless(&self, comparison: &Comparison) -> bool {
        let [Some(one), Some(other)] = comparison.operands.each_ref().map(|one| one.constant(self.model)) else {
            return false;
        };
        let is_equality = matches!(comparison.demand, Demand::Relation(relation) if is_equality(relation));
        type_of(one) == type_of(other) || (is_equality && (is_placeholder(one) || is_placeholder(other)))
    }

    fn operands(&self, side: &Side) -> Vec<Operand> {
        let model = self.model;
        let mut operands = Vec::new();
        for mut scalar in side.origins.iter().flat_map(alternatives) {
            let mut sources: Vec<Source> = Vec::new();
            scalar.rewrite(&mut |part| {
                let Scalar::Field { place, .. } = part else { return };
                let number = *place;
                *place = sources.iter().position(|known| known.number == number).unwrap_or_else(|| {
                    sources.push(Source { number, collection: self.collections[number].clone() });
                    sources.len() - 1
                });
            });

            // The statement reports a constant that fails. One that may be large is not computed a second time.
            if sources.is_empty() && scalar.can_expand() {
                continue;
            }
            let Ok(scalar) = scalar.folded(model, None) else { continue };
            if scalar != Scalar::Literal(None) {
                operands.push(Operand { scalar, sources, converts_text: side.converts_text, is_array: side.is_array });
            }
        }
        operands
    }
}
