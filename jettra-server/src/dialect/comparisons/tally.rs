//! The values that one comparison has met.

use bytes::Bytes;

use super::comparison::{Comparison, Demand, Operand, Site, Source, is_equality};
use super::kinds::Kinds;
use super::time_text::{self, Risk};
use crate::dialect::diagnostics::Warning;
use crate::dialect::scalar::{Function, Scalar};
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::{Condition, Filter, Test};
use crate::document::value::{Kind, Value};

/// The text of a time is shorter.
const MAX_TIME_BYTES: usize = 64;

/// The reason to show an operand further documents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    Nothing,
    /// Few values can be compared wrongly.
    Sample,
    /// It has had no value.
    Value,
    /// The comparison is probably wrong.
    Proof,
}

pub(super) struct Tally<'c> {
    pub comparison: &'c Comparison,
    model: ValueModel,
    sides: [Side; 2],
    /// The worst of the pairs of times; `None` if there was none.
    risk: Option<Risk>,
    /// Two times whose text has another order.
    misordered: Option<[String; 2]>,
    /// A document that the write selects, and for which the comparison has gone wrong.
    pub witness: Option<Bytes>,
}

struct Side {
    expression: Expression,
    /// The latest document of each source.
    row: Vec<Bytes>,
    /// The types of the latest value, and of all values.
    latest: Kinds,
    all: Kinds,
    /// The latest value, if it may be the text of a time.
    text: Option<String>,
}

impl<'c> Tally<'c> {
    pub fn new(comparison: &'c Comparison, model: ValueModel) -> Tally<'c> {
        let sides = comparison.operands.each_ref().map(|operand| Side {
            expression: operand.unconverted().lower(model),
            row: vec![Bytes::new(); operand.sources.len()],
            latest: Kinds::default(),
            all: Kinds::default(),
            text: None,
        });

        let mut tally = Tally { comparison, model, sides, risk: None, misordered: None, witness: None };
        (0..2).filter(|side| comparison.operands[*side].sources.is_empty()).for_each(|side| tally.evaluate(side));
        tally
    }

    /// Evaluates the operands that read `source` on one of its documents. Returns whether the comparison goes wrong for it.
    pub fn observe(&mut self, source: &Source, document: &Bytes) -> bool {
        for (side, operand) in self.comparison.operands.iter().enumerate() {
            let Some(place) = operand.sources.iter().position(|known| known == source) else { continue };
            // Of several sources, each keeps a document that has its fields.
            if operand.sources.len() == 1 || has_fields(operand, Some(place), |_| self.model.value(document)) {
                self.sides[side].row[place] = document.clone();
                self.evaluate(side);
            }
        }

        let is_misordered = self.compare_times();
        is_misordered || (self.is_mismatched() && self.sides[0].latest.conflicts_with(self.sides[1].latest))
    }

    fn evaluate(&mut self, position: usize) {
        let model = self.model;
        let comparison = self.comparison;
        let operand = &comparison.operands[position];
        let side = &mut self.sides[position];
        if side.row.iter().any(Bytes::is_empty) {
            return;
        }

        // The statement reports an error itself, if it reaches the document.
        let result = side.expression.evaluate_row(&side.row);
        let kinds_of = |value| Kinds::of(value, comparison.reading(position));
        let value = result.as_ref().ok().and_then(|value| value.as_deref()).map(|json| model.value(json));
        side.latest = match (comparison.demand, value) {
            (Demand::Path | Demand::Readable, Some(_)) => Kinds::stored(Kind::True),
            (Demand::Path, None) => reach(operand, &side.row[0], model),
            (Demand::Assignment, Some(value)) if position == 0 && value.kind() != Kind::Date => {
                Kinds::stored(Kind::String)
            }
            (_, Some(array)) if operand.is_array => array.elements().map(kinds_of).fold(Kinds::default(), Kinds::and),
            (_, Some(value)) => kinds_of(value),
            (_, None) if result.is_ok() && is_unreadable(operand, &side.row, model) => Kinds::UNREADABLE,
            (_, None) => Kinds::default(),
        };
        side.all = side.all.and(side.latest);

        let text = value.filter(|value| value.kind() == Kind::String && value.len() <= MAX_TIME_BYTES);
        if value.is_some() || comparison.reads_one_row() {
            side.text = text.map(|text| text.text().into_owned());
        }
    }

    /// Whether the latest values are times whose text has another order.
    fn compare_times(&mut self) -> bool {
        let (Demand::Relation(relation), Some(one), Some(other)) =
            (self.comparison.demand, &self.sides[0].text, &self.sides[1].text)
        else {
            return false;
        };

        // Parsing costs more than comparing the forms.
        let risk = time_text::risk(one, relation, other);
        if risk == Risk::None && self.risk.is_some() {
            return false;
        }
        let Some(is_misordered) = time_text::is_misordered(one, relation, other) else { return false };

        // The statement may pair any two documents, so only the forms of these are evidence.
        let reads_one_row = self.comparison.reads_one_row();
        // Equal times without a full date, such as `9:30`, have one spelling even if their layouts vary.
        let depends_on_layout = || !is_equality(relation) || (time_text::is_date(one) && time_text::is_date(other));
        let is_misordered = if reads_one_row { is_misordered } else { risk == Risk::Any && depends_on_layout() };
        self.risk = self.risk.max(Some(if reads_one_row { risk } else { Risk::None }));
        if is_misordered {
            self.misordered = Some([one.clone(), other.clone()]);
        }
        is_misordered
    }

    fn is_mismatched(&self) -> bool {
        self.sides[0].all.conflicts_with(self.sides[1].all)
    }

    /// Whether no document can make it suspect.
    pub fn is_settled(&self) -> bool {
        self.sides[0].all.is_comparable(self.sides[1].all) && self.risk.is_none()
    }

    pub fn is_suspect(&self) -> bool {
        // `SET` matters only for the selected documents.
        let is_reached = self.comparison.site != Site::Set || self.witness.is_some();
        is_reached && (self.is_mismatched() || self.misordered.is_some())
    }

    /// Why it needs more documents of a source.
    pub fn need(&self, source: &Source) -> Need {
        let is_unreached = self.comparison.site == Site::Set && self.witness.is_none();
        if is_unreached || self.misordered.is_some() {
            return Need::Nothing;
        }

        let of_side = |position: usize| {
            let side = &self.sides[position];
            let place = self.comparison.operands[position].sources.iter().position(|known| known == source)?;
            let awaits_other_source = !side.row[place].is_empty() && side.row.iter().any(Bytes::is_empty);
            Some(match self.risk {
                _ if awaits_other_source => Need::Nothing,
                _ if side.all.is_empty() => Need::Value,
                _ if self.is_mismatched() => Need::Proof,
                Some(Risk::Offsets | Risk::Any) => Need::Proof,
                Some(Risk::Ties) => Need::Sample,
                Some(Risk::None) | None => Need::Nothing,
            })
        };
        of_side(0).max(of_side(1)).unwrap_or(Need::Nothing)
    }

    pub fn warning(&self) -> Warning {
        debug_assert!(self.is_suspect());
        match &self.misordered {
            Some(times) => self.comparison.misorder(times, self.model),
            None => self.comparison.mismatch(self.sides.each_ref().map(|side| side.all), self.model),
        }
    }
}

/// The evidence of a document in which a path is NULL: it may have a null there, or the path inside an array.
fn reach(operand: &Operand, document: &Bytes, model: ValueModel) -> Kinds {
    let Some(path) = operand.field() else { return Kinds::default() };
    if path.value(model.value(document)).is_some() {
        return Kinds::stored(Kind::True);
    }

    let in_any_element = Filter::new(Test::At(path.clone(), Condition::Exists(true)), model);
    if in_any_element.matches(document).unwrap_or(false) { Kinds::UNREADABLE } else { Kinds::default() }
}

/// Whether an operand that is NULL has been given values, and has no means to choose NULL.
fn is_unreadable(operand: &Operand, row: &[Bytes], model: ValueModel) -> bool {
    let chooses_null = |part: &Scalar| match part {
        Scalar::Literal(None) | Scalar::Call(Function::Case | Function::Switch, _) => true,
        Scalar::Call(Function::Cast { is_lenient, .. }, _) => *is_lenient,
        Scalar::Call(Function::Named(entry), _) => matches!(entry.name, "NULLIF" | "IIF" | "ARRAY_LENGTH"),
        _ => false,
    };
    has_fields(operand, None, |place| model.value(&row[place])) && !operand.scalar.has(&chooses_null)
}

/// Whether all fields that an operand reads have values: those of one place, or of all.
fn has_fields<'d>(operand: &Operand, only: Option<usize>, document: impl Fn(usize) -> Value<'d>) -> bool {
    !operand.scalar.has(&|part| match part {
        Scalar::Field { place, path } if only.is_none_or(|only| only == *place) => {
            path.value(document(*place)).is_none_or(|value| value.is_null())
        }
        _ => false,
    })
}
