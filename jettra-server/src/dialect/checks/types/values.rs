//! The search for the values that one comparison meets.

use std::borrow::Cow;
use std::rc::Rc;

use bytes::Bytes;

use super::comparison::{Comparison, Demand, Operand, Site, is_equality};
use super::kinds::Kinds;
use super::time_text::{self, Risk};
use crate::dialect::checks::evidence::{Evidence, Reach};
use crate::dialect::checks::findings::Finding;
use crate::dialect::scalar::{Function, Relation, Scalar};
use crate::document::expression::{Evaluated, Expression};
use crate::document::value::Kind;
use crate::document::{CollectionName, Value, ValueModel};
use crate::error::Result;

/// The text of a time is shorter.
const MAX_TIME_BYTES: usize = 64;

/// One operand, ready to be evaluated on the documents of its collection. A constant ignores the document.
#[derive(Clone)]
struct Side<'q> {
    comparison: &'q Comparison,
    position: usize,
    /// `None` for a field or a constant.
    expression: Option<Rc<Expression>>,
    model: ValueModel,
}

impl Comparison {
    /// Its finding, if both operands have values, and these cannot be compared.
    pub(in crate::dialect::checks) fn check<'q>(&'q self, evidence: &mut Evidence<'q>) -> Result<Option<Finding>> {
        let model = evidence.model();
        let sides = [0, 1].map(|position| Side::new(self, position, model));

        let mut documents = [Bytes::new(), Bytes::new()];
        let mut kinds = [Kinds::default(); 2];
        for (position, side) in sides.iter().enumerate() {
            let Some(document) = side.first_document(evidence)? else { return Ok(None) };
            kinds[position] = side.kinds(&document);
            documents[position] = document;
        }
        if kinds.iter().any(|kinds| kinds.is_empty()) {
            return Ok(None);
        }

        // Each document adds a type, so the loop ends.
        for reach in [Reach::Sample, Reach::All] {
            for (position, side) in sides.iter().enumerate() {
                while !kinds[0].is_comparable(kinds[1])
                    && let Some(document) = side.find_other_than(kinds[position], reach, evidence)?
                {
                    kinds[position] = kinds[position].and(side.kinds(&document));
                    documents[position] = document;
                }
            }
        }

        let text = match self.demand {
            _ if !kinds[0].is_comparable(kinds[1]) => Some(self.mismatch(kinds, model)),
            Demand::Relation(relation) => {
                misordered_times(sides, &documents, relation, evidence)?.map(|times| self.misorder(&times, model))
            }
            _ => None,
        };
        let needs_selection = self.site == Site::Set;
        Ok(text.map(|text| Finding { needs_selection, ..Finding::new(self.subject(model), text) }))
    }
}

/// Two times whose text has another order. `documents` has one with a value for each side.
fn misordered_times<'q>(
    sides: [Side<'q>; 2],
    documents: &[Bytes; 2],
    relation: Relation,
    evidence: &mut Evidence<'q>,
) -> Result<Option<[String; 2]>> {
    let Some(other) = sides[1].text(&documents[1]).filter(|text| time_text::is_time(text)) else { return Ok(None) };
    let comparison = sides[0].comparison;

    // The statement may pair any two documents, so only the forms of these are evidence.
    if !comparison.reads_one_row() {
        let Some(one) = sides[0].text(&documents[0]) else { return Ok(None) };
        // Equal times without a full date, such as `9:30`, have one spelling even if their layouts vary.
        let depends_on_layout = !is_equality(relation) || (time_text::is_date(&one) && time_text::is_date(&other));
        let is_risky = time_text::risk(&one, relation, &other) == Risk::Any
            && time_text::is_misordered(&one, relation, &other).is_some();
        return Ok((depends_on_layout && is_risky).then_some([one, other]));
    }

    let collections = sides[0].collections();
    let [first, second] = comparison.operands.each_ref().map(|operand| operand.scalar.redacted(&[]));
    let form = time_text::form(&other);
    let times = move |document: &Bytes| Some([sides[0].text(document)?, sides[1].text(document)?]);

    // Whether some form is risky does not depend on the constant's digits, so that answer serves the next statements too.
    let read = times.clone();
    let is_risky = move |document: &Bytes| {
        read(document).is_some_and(|[one, other]| {
            time_text::risk(&one, relation, &other) != Risk::None && time_text::is_time(&one)
        })
    };
    let question = format!("{first} {relation:?} {second} {form}");
    if evidence.find(collections, format_args!("risk {question}"), Reach::Sample, is_risky)?.is_none() {
        return Ok(None);
    }

    let read = times.clone();
    let is_misordered = move |document: &Bytes| {
        read(document).is_some_and(|[one, other]| time_text::is_misordered(&one, relation, &other) == Some(true))
    };
    let found = evidence.find(collections, format_args!("order {question}"), Reach::Glance, is_misordered)?;
    Ok(found.and_then(|document| times(&document)))
}

impl<'q> Side<'q> {
    fn new(comparison: &'q Comparison, position: usize, model: ValueModel) -> Self {
        let scalar = comparison.operands[position].unconverted();
        let is_computed = !matches!(scalar, Scalar::Field { .. } | Scalar::Literal(_));
        Side { comparison, position, expression: is_computed.then(|| Rc::new(scalar.lower(model))), model }
    }

    fn operand(&self) -> &'q Operand {
        &self.comparison.operands[self.position]
    }

    /// Its collection, unless it is a constant.
    fn collections(&self) -> &'q [CollectionName] {
        self.operand().source.as_ref().map_or(&[][..], |source| std::slice::from_ref(&source.collection))
    }

    /// A document for which it has a value. `None` is mere absence, so a sample suffices.
    fn first_document(&self, evidence: &mut Evidence<'q>) -> Result<Option<Bytes>> {
        let operand = self.operand();
        let Some(path) = operand.first_field() else { return Ok(Some(Bytes::new())) };

        if self.expression.is_some() {
            if operand.scalar.has(&|part| matches!(part, Scalar::Test(..) | Scalar::Call(Function::Named(_), _))) {
                evidence.budget.require_thread()?;
            }
            // The constants of an expression vary, so the cache would not know that its field is absent.
            let model = self.model;
            let has_value = move |document: &Bytes| path.value(model.value(document)).is_some_and(is_present);
            if evidence.find(self.collections(), format_args!("value {path}"), Reach::Sample, has_value)?.is_none() {
                return Ok(None);
            }
        }
        self.find_other_than(Kinds::default(), Reach::Sample, evidence)
    }

    /// A document whose value has a type that is not among the `known` ones.
    fn find_other_than(&self, known: Kinds, reach: Reach, evidence: &mut Evidence<'q>) -> Result<Option<Bytes>> {
        let Operand { scalar, is_array, .. } = self.operand();
        let demand = self.comparison.demand;
        let reading = self.comparison.reading(self.position);

        let side = self.clone();
        let is_other = move |document: &Bytes| known.and(side.kinds(document)) != known;
        evidence.find(
            self.collections(),
            format_args!("kinds {known:?} {demand:?} {reading:?} {is_array} {scalar:?}"),
            reach,
            is_other,
        )
    }

    fn value<'d>(&'d self, document: &'d Bytes) -> Result<Evaluated<'d>> {
        let value = match (&self.expression, self.operand().unconverted()) {
            (Some(expression), _) => return expression.evaluate_row(std::slice::from_ref(document)),
            (None, Scalar::Field { path, .. }) => path.value(self.model.value(document)),
            (None, constant) => constant.constant(self.model),
        };
        Ok(value.filter(|value| is_present(*value)).map(|value| Cow::Borrowed(value.bytes())))
    }

    fn kinds(&self, document: &Bytes) -> Kinds {
        // The statement reports an error itself, if it reaches the document.
        let Ok(json) = self.value(document) else { return Kinds::default() };
        let operand = self.operand();
        let reading = self.comparison.reading(self.position);

        match (self.comparison.demand, json.as_deref().map(|json| self.model.value(json))) {
            (Demand::Path | Demand::Readable, Some(_)) => Kinds::stored(Kind::True),
            (Demand::Path, None) => path_kinds(operand, self.model.value(document)),
            (Demand::Assignment, Some(value)) if value.kind() != Kind::Date => Kinds::stored(Kind::String),
            (_, Some(array)) if operand.is_array => {
                array.elements().map(|element| Kinds::of(element, reading)).fold(Kinds::default(), Kinds::and)
            }
            (_, Some(value)) => Kinds::of(value, reading),
            (_, None) if is_unreadable(&operand.scalar, self.model.value(document)) => Kinds::UNREADABLE,
            (_, None) => Kinds::default(),
        }
    }

    /// Its value, if that may be the text of a time.
    fn text(&self, document: &Bytes) -> Option<String> {
        let json = self.value(document).ok()??;
        let value = self.model.value(&json);
        (value.kind() == Kind::String && value.len() <= MAX_TIME_BYTES).then(|| value.text().into_owned())
    }
}

fn is_present(value: Value<'_>) -> bool {
    !matches!(value.kind(), Kind::Null | Kind::Undefined)
}

/// The evidence of a document in which a path is NULL: it may have a null there, or the path inside an array.
fn path_kinds(operand: &Operand, document: Value<'_>) -> Kinds {
    match operand.field() {
        Some(path) if path.value(document).is_some() => Kinds::stored(Kind::True),
        Some(path) if path.any(document, &mut |_| true) => Kinds::UNREADABLE,
        _ => Kinds::default(),
    }
}

/// Whether an expression that is NULL has been given values, and has no means to choose NULL.
fn is_unreadable(scalar: &Scalar, document: Value<'_>) -> bool {
    !scalar.has(&|part| match part {
        Scalar::Field { path, .. } => !path.value(document).is_some_and(is_present),
        Scalar::Literal(None) | Scalar::Call(Function::Case | Function::Switch, _) => true,
        Scalar::Call(Function::Cast { is_lenient, .. }, _) => *is_lenient,
        Scalar::Call(Function::Named(entry), _) => matches!(entry.name, "NULLIF" | "IIF" | "ARRAY_LENGTH"),
        _ => false,
    })
}
