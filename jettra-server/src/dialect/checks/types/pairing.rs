//! Turns two traced operands into comparisons, one for each two values that they may have, unless it is exempt.

use super::comparison::{Comparison, Demand, Operand, Site, Source, is_equality};
use super::constants::{may_be_placeholder, type_of};
use super::origin::{Origins, Rows, alternatives, example};
use super::time_text::is_time;
use crate::dialect::scalar::{Function, Relation, Scalar};
use crate::document::path::Path;
use crate::document::placeholder::is_placeholder;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value, ValueModel};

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

pub(super) struct Pairing<'s> {
    model: ValueModel,
    /// By their places in traced expressions.
    collections: Vec<CollectionName>,
    assignments: &'s [(Path, Scalar)],
    /// The site of the next comparisons, and whether they are inside a `NOT` of a write's condition.
    pub site: Site,
    pub is_negated: bool,
    pub comparisons: Vec<Comparison>,
}

impl<'s> Pairing<'s> {
    pub fn new(assignments: &'s [(Path, Scalar)], model: ValueModel) -> Self {
        let site = Site::Condition;
        Pairing { model, collections: Vec::new(), assignments, site, is_negated: false, comparisons: Vec::new() }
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
                let is_commuted = one.source.is_none() && other.source.is_some();
                let (demand, operands) = match demand {
                    Demand::Relation(relation) if is_commuted => {
                        (Demand::Relation(relation.commuted()), [other.clone(), one.clone()])
                    }
                    _ => (demand, [one.clone(), other.clone()]),
                };

                let comparison = Comparison { demand, operands, site: self.site };
                if self.is_harmless(&comparison) || self.is_migration(&comparison) {
                    continue;
                }

                // The comparison of a call also finds that it is always NULL, and one finding is enough.
                self.comparisons.retain(|known| {
                    let is_call = known.demand == Demand::Readable && demand != Demand::Readable;
                    !(is_call && known.site == self.site && comparison.reads(&known.operands[0]))
                });
                if self.comparisons.len() < MAX_COMPARISONS && !self.comparisons.contains(&comparison) {
                    self.comparisons.push(comparison);
                }
            }
        }
    }

    /// Whether its operands are known to have one type, or it tests for a placeholder such as `''`.
    fn is_harmless(&self, comparison: &Comparison) -> bool {
        let [first, second] = &comparison.operands;
        let Some(other) = second.constant(self.model) else { return false };
        let is_equality = matches!(comparison.demand, Demand::Relation(relation) if is_equality(relation));

        if let Some(one) = first.constant(self.model) {
            return type_of(one) == type_of(other)
                || (is_equality && (may_be_placeholder(one) || may_be_placeholder(other)));
        }
        let is_text_id = self.model.is_json() && first.field().is_some_and(Path::is_id);
        is_equality && other.kind() == Kind::String && (is_text_id || is_placeholder(&other.text()))
    }

    /// Whether it looks for the old values of a field that the statement assigns. A second run finds none.
    fn is_migration(&self, comparison: &Comparison) -> bool {
        let [first, second] = &comparison.operands;
        let path = if comparison.demand == Demand::Readable { first.first_field() } else { first.field() };
        let Some((_, value)) = self.assignments.iter().find(|(assigned, _)| Some(assigned) == path) else {
            return false;
        };
        if self.is_negated || second.source.is_some() || first.source.as_ref().is_none_or(|source| source.number != 0) {
            return false;
        }

        let is_conversion = matches!(value, Scalar::Call(Function::Named(_) | Function::Cast { .. }, _));
        let is_time = |constant: Value<'_>| constant.kind() == Kind::String && is_time(&constant.text());
        match comparison.demand {
            Demand::Relation(Relation::Equal) | Demand::Pattern => true,
            Demand::Relation(Relation::NotEqual) => false,
            Demand::Relation(_) | Demand::Readable => {
                self.site == Site::Condition && is_conversion && !second.constant(self.model).is_some_and(is_time)
            }
            _ => false,
        }
    }

    fn operands(&self, side: &Side) -> Vec<Operand> {
        let mut operands = Vec::new();
        for mut scalar in side.origins.iter().flat_map(alternatives) {
            let mut first = None;
            let mut has_several = false;
            scalar.rewrite(&mut |part| {
                let Scalar::Field { place, .. } = part else { return };
                has_several |= *first.get_or_insert(*place) != *place;
                *place = 0;
            });

            // No single document has the value of two sources, and one that may be large is not computed a second time.
            if has_several && matches!(scalar, Scalar::Call(Function::Arithmetic(_), _)) {
                scalar = example("1");
                first = None;
            } else if has_several || scalar.can_expand() {
                continue;
            }

            // The statement reports a constant that fails.
            let Ok(scalar) = scalar.folded(self.model, None) else { continue };
            if scalar != Scalar::Literal(None) {
                let source = first.map(|number| Source { number, collection: self.collections[number].clone() });
                operands.push(Operand { scalar, source, converts_text: side.converts_text, is_array: side.is_array });
            }
        }
        operands
    }
}
