//! Lists the comparisons of a statement, at every depth and in every construct that compares values.

use std::collections::{BTreeMap, BTreeSet};

use super::comparison::{Comparison, Demand, Operand, Site, Source, is_equality};
use super::decision;
use super::origin::{Frame, Origins, Rows, Tracer, alternatives, example};
use super::time_text::is_time_text;
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Conversion, Function, Relation, Scalar, Test};
use crate::dialect::select::{self, Block, Combination, Derived, Query, SetOperator, Subqueries};
use crate::document::expression::sql::compare::typed_text;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::{CollectionName, ValueModel};
use crate::query::exec::with_stack;

/// The comparisons that are checked for one statement.
const MAX_COMPARISONS: usize = 1_024;
/// The constants of one type that stand for the others of their list.
const LISTED_PER_TYPE: usize = 2;

/// An assignment of `SET` that may have something to check.
#[derive(Debug)]
pub(in crate::dialect) struct Assignment {
    path: Path,
    value: Scalar,
    /// Whether the value may be text that spells a time, in a `bson` database.
    is_time_text: bool,
}

impl Assignment {
    /// `None` if there is nothing to check.
    pub fn new(path: &Path, value: &Scalar, data_type: &DataType, model: ValueModel) -> Option<Assignment> {
        // A default for a missing value replaces no date.
        let is_default =
            matches!(value, Scalar::Call(Function::Named(entry), _) if matches!(entry.name, "COALESCE" | "IFNULL"));
        let spells_time =
            || !is_default && alternatives(value).iter().filter_map(|one| one.constant(model)).any(is_time_text);
        let is_time_text = model.is_bson() && (*data_type == DataType::TimeText || spells_time());

        (is_time_text || value.reads_row()).then(|| Assignment {
            path: path.clone(),
            value: value.clone(),
            is_time_text,
        })
    }
}

pub(super) struct Collector {
    tracer: Tracer,
    /// By their places in traced expressions.
    collections: Vec<CollectionName>,
    working_tables: BTreeMap<usize, Rows>,
    site: Site,
    /// The tests that are not checked.
    twins: Vec<Scalar>,
    comparisons: Vec<Comparison>,
}

/// An operand before its alternatives are taken apart.
#[derive(Clone)]
struct Side {
    origins: Origins,
    converts_text: bool,
    is_array: bool,
}

impl Side {
    fn constant(scalar: Scalar) -> Side {
        Side { origins: vec![scalar], converts_text: true, is_array: false }
    }

    fn stored(origins: Origins) -> Side {
        Side { origins, converts_text: false, is_array: false }
    }
}

impl Collector {
    fn new(model: ValueModel) -> Collector {
        Collector {
            tracer: Tracer::new(model),
            collections: Vec::new(),
            working_tables: BTreeMap::new(),
            site: Site::Query,
            twins: Vec::new(),
            comparisons: Vec::new(),
        }
    }

    /// `guessed` are the unqualified fields of its joins.
    pub fn of_query(query: &Query, guessed: BTreeSet<String>, model: ValueModel) -> Vec<Comparison> {
        let mut collector = Collector::new(model);
        collector.tracer.guessed = guessed;
        collector.query(query);
        collector.comparisons
    }

    /// The comparisons of an `UPDATE` or a `DELETE`. `is_checked` selects the tests of its condition.
    pub fn of_write(
        collection: &CollectionName,
        condition: &Scalar,
        subqueries: &Subqueries,
        assignments: &[Assignment],
        is_checked: impl Fn(&decision::Leaf<'_>) -> bool,
        model: ValueModel,
    ) -> Vec<Comparison> {
        let mut collector = Collector::new(model);
        let mut frame = Frame { sources: vec![collector.stored(collection)], ..Frame::default() };

        collector.find_twins(condition);
        for (number, leaf) in decision::leaves(condition).iter().enumerate().filter(|(_, leaf)| is_checked(leaf)) {
            collector.site = Site::Where(number);
            collector.scalar(leaf.test, subqueries, &mut frame);
            collector.condition(leaf.test, !std::ptr::eq(leaf.test, condition), &frame);
        }

        collector.site = Site::Set;
        for Assignment { path, value, is_time_text } in assignments {
            collector.find_twins(value);
            collector.scalar(value, subqueries, &mut frame);
            if *is_time_text {
                let field = Side::stored(vec![Scalar::Field { place: 0, path: path.clone() }]);
                collector.add(Demand::Assignment, &field, &Side::constant(Scalar::text("")));
            }
        }
        collector.comparisons
    }

    /// Notes the tests that allow for a second type, as in `a = 1 OR a = '1'`. Recursion is limited as in `scalar`.
    fn find_twins(&mut self, scalar: &Scalar) {
        scalar.operands().iter().for_each(|operand| self.find_twins(operand));
        let (wanted, tests) = match scalar {
            Scalar::Test(Test::Or, tests) => (Test::Compare(Relation::Equal), tests),
            Scalar::Test(Test::And, tests) => (Test::Compare(Relation::NotEqual), tests),
            _ => return,
        };

        let mut spellings: BTreeMap<String, Vec<(&Scalar, Kind)>> = BTreeMap::new();
        for test in tests.iter().filter(|test| matches!(test, Scalar::Test(own, _) if *own == wanted)) {
            let Some(constant) = test.operands()[1].constant(self.tracer.model) else { continue };
            spellings.entry(spelling(constant)).or_default().push((test, type_of(constant)));
        }

        for alike in spellings.values() {
            let has_twin = |(test, kind): &&(&Scalar, Kind)| {
                alike.iter().any(|(other, other_kind)| other_kind != kind && other.operands()[0] == test.operands()[0])
            };
            self.twins.extend(alike.iter().filter(has_twin).map(|(test, _)| (*test).clone()));
        }
    }

    fn stored(&mut self, collection: &CollectionName) -> Rows {
        self.collections.push(collection.clone());
        Rows::Stored(self.collections.len() - 1)
    }

    /// The binder limits the depth and the size of the query, counting a table of `WITH` at each use.
    fn query(&mut self, query: &Query) -> Rows {
        with_stack(|| match query {
            Query::Block(block) => self.block(block),
            Query::Compound(first, others) => {
                let mut all = vec![self.query(first)];
                for other in others {
                    let rows = self.query(&other.query);
                    match other.operator {
                        SetOperator::Union => all.push(rows),
                        _ => self.set_operation(&Rows::Union(all.clone()), other, &rows),
                    }
                }
                Rows::Union(all)
            }
            Query::Recursive(number, anchor, step) => {
                let anchor = self.query(anchor);
                self.working_tables.insert(*number, anchor.clone());
                Rows::Union(vec![anchor, self.query(&step.query)])
            }
        })
    }

    /// `EXCEPT` and `INTERSECT` compare the columns at the same positions.
    fn set_operation(&mut self, left: &Rows, operation: &Combination, right: &Rows) {
        let width = operation.query.blocks().first().map_or(0, |block| block.output.values().count());
        for position in 0..width {
            let side = |rows: &Rows| {
                let conversion = operation.key.conversion(position);
                Side::stored(rows.column(position).into_iter().map(|origin| origin.converted(conversion)).collect())
            };
            self.add(Demand::Relation(Relation::Equal), &side(left), &side(right));
        }
    }

    fn table(&mut self, table: &Derived, arguments: &[Scalar], frame: &Frame) -> Rows {
        self.pass(&table.parameters, arguments, frame);
        self.query(&table.query)
    }

    fn pass(&mut self, parameters: &[usize], arguments: &[Scalar], frame: &Frame) {
        for (number, argument) in parameters.iter().zip(arguments) {
            let origins = self.tracer.trace(argument, frame);
            self.tracer.parameters.insert(*number, origins);
        }
    }

    fn block(&mut self, block: &Block) -> Rows {
        let mut frame = Frame::default();
        for source in &block.sources {
            let rows = match source {
                select::Source::Stored(collection) => self.stored(collection),
                select::Source::Derived(table, arguments) => self.table(table, arguments, &frame),
                select::Source::Elements(array) => Rows::Elements(self.tracer.trace(array, &frame)),
                select::Source::WorkingTable(number) => self.working_tables.get(number).cloned().unwrap_or_default(),
            };
            frame.sources.push(rows);
        }

        // The lists of its expressions are mutable.
        let mut copy = block.clone();
        for scalar in copy.early_scalars() {
            self.find_twins(scalar);
            self.scalar(scalar, &block.subqueries, &mut frame);
        }

        self.tracer.add_groups(block, &mut frame);
        for call in block.windows.iter().flat_map(|window| &window.calls) {
            self.tracer.add_window_call(&call.function, &mut frame);
        }
        if let Some(array) = &block.expansion {
            frame.expansion = Rows::Elements(self.tracer.trace(array, &frame));
        }
        for scalar in copy.late_scalars() {
            self.find_twins(scalar);
            self.scalar(scalar, &block.subqueries, &mut frame);
        }

        let joins = block.from.iter().filter_map(|item| item.on.as_ref());
        for condition in joins.chain(&block.condition).chain(&block.having).chain(&block.qualify) {
            self.condition(condition, false, &frame);
        }

        if block.groups.is_some() {
            // A `*` then reads an aggregate.
            frame.sources.clear();
        }
        self.tracer.output(&block.output, &frame)
    }

    /// Recursion is limited by the depth of expressions, which the binder checks.
    fn scalar(&mut self, scalar: &Scalar, subqueries: &Subqueries, frame: &mut Frame) {
        scalar.operands().iter().for_each(|operand| self.scalar(operand, subqueries, frame));

        match scalar {
            Scalar::Field { path, .. } if path.names().len() > 1 => {
                let mut field = self.side(scalar, frame);
                field.origins.retain(|origin| origin.field_name().is_some_and(|name| name.contains('.')));
                self.add(Demand::Path, &field, &Side::constant(example("true")));
            }
            Scalar::Test(Test::Subquery(number, _), operands) => {
                let value = self.subquery(&subqueries.0[*number], operands, frame);
                frame.subqueries.insert(*number, value);
            }
            Scalar::Test(test, operands) if !self.twins.contains(scalar) => self.test(test, operands, frame),
            Scalar::Call(function, operands) => self.call(function, operands, frame),
            _ => {}
        }
    }

    /// Returns the values of its first column.
    fn subquery(&mut self, subquery: &select::Subquery, operands: &[Scalar], frame: &Frame) -> Origins {
        let compared = subquery.quantified.as_ref().map_or(&[][..], |any| &any.operands);
        let (values, arguments) = operands.split_at(compared.len());
        let rows = self.table(&subquery.table, arguments, frame);
        let first = rows.column(0);

        if let Some(any) = &subquery.quantified {
            self.pass(compared, values, frame);
            let mut inner = Frame { sources: vec![rows], ..Frame::default() };
            self.scalar(&any.condition, &Subqueries::default(), &mut inner);
        }
        first
    }

    fn test(&mut self, test: &Test, operands: &[Scalar], frame: &Frame) {
        match (test, operands) {
            (Test::And | Test::Or | Test::Not, _) => operands.iter().for_each(|one| self.condition(one, true, frame)),
            (Test::Is(Some(_)), [one]) => self.condition(one, false, frame),
            (Test::Compare(relation), [one, other]) => self.compare(one, *relation, other, frame),
            (Test::IsDistinct, [one, other]) => self.compare(one, Relation::NotEqual, other, frame),
            (Test::Between, [one, low, high]) => {
                self.compare(one, Relation::GreaterOrEqual, low, frame);
                self.compare(one, Relation::LessOrEqual, high, frame);
            }
            (Test::In(constants), [one, others @ ..]) => {
                let model = self.tracer.model;
                self.list(one, Relation::Equal, constants.values.iter().map(|json| model.value(json)), frame);
                others.iter().for_each(|other| self.compare(one, Relation::Equal, other, frame));
            }
            (Test::AnyOf(relation), [one, array]) => {
                let elements = Side { is_array: true, ..self.side(array, frame) };
                self.add(Demand::Array, &Side::stored(elements.origins.clone()), &Side::constant(example("[]")));

                if let Some(constant) = array.constant(self.tracer.model) {
                    return self.list(one, *relation, constant.elements(), frame);
                }
                let one = self.side(one, frame);
                self.add(Demand::Relation(*relation), &one, &elements);
            }
            (Test::Like(_), _) => {
                for operand in operands {
                    let operand = self.side(operand, frame);
                    self.add(Demand::Pattern, &operand, &Side::constant(Scalar::text("")));
                }
            }
            _ => {}
        }
    }

    fn call(&mut self, function: &Function, operands: &[Scalar], frame: &Frame) {
        let name = if let Function::Named(entry) = function { entry.name } else { "" };
        match (function, name, operands) {
            (Function::Case, _, [branches @ .., _]) | (_, "IIF", [branches @ .., _]) => {
                branches.iter().step_by(2).for_each(|condition| self.condition(condition, false, frame));
            }
            (Function::Switch, _, [branches @ .., _, subject]) => {
                branches.iter().step_by(2).for_each(|value| self.compare(subject, Relation::Equal, value, frame));
            }
            (_, "NULLIF", [one, other]) if !other.constant(self.tracer.model).is_some_and(is_placeholder) => {
                self.compare(one, Relation::Equal, other, frame);
            }
            (_, "GREATEST" | "LEAST", [first, others @ ..]) => {
                others.iter().for_each(|other| self.compare(first, Relation::Less, other, frame));
            }
            _ => {}
        }
    }

    /// The binder has warned about a known type in `AND`, `OR` or `NOT`, which `is_connected` indicates.
    fn condition(&mut self, condition: &Scalar, is_connected: bool, frame: &Frame) {
        if matches!(condition, Scalar::Test(..)) {
            return;
        }
        let mut origins: Origins = self.tracer.trace(condition, frame).iter().flat_map(alternatives).collect();
        origins.retain(|origin| !is_connected || origin.field_name().is_some());
        self.add(Demand::Condition, &Side::stored(origins), &Side::constant(example("true")));
    }

    fn compare(&mut self, one: &Scalar, relation: Relation, other: &Scalar, frame: &Frame) {
        let one = self.side(one, frame);
        let other = self.side(other, frame);
        self.add(Demand::Relation(relation), &one, &other);
    }

    /// Compares a value with some constants of each type. One that the list also has in another type is left out.
    fn list<'v>(&mut self, one: &Scalar, relation: Relation, list: impl Iterator<Item = Value<'v>>, frame: &Frame) {
        let mut types: BTreeMap<Kind, Vec<Value<'v>>> = BTreeMap::new();
        list.filter(|value| !value.is_null()).for_each(|value| types.entry(type_of(value)).or_default().push(value));

        // The binder adds the date or the ObjectId that text spells.
        let derived: BTreeSet<Vec<u8>> = match types.get(&Kind::String) {
            Some(texts) if types.len() > 1 => texts.iter().copied().filter_map(typed_text).collect(),
            _ => BTreeSet::new(),
        };
        types.values_mut().for_each(|values| values.retain(|value| !derived.contains(value.bytes())));

        let mut spellings: BTreeMap<String, BTreeSet<Kind>> = BTreeMap::new();
        for value in types.values().filter(|_| types.len() > 1).flatten() {
            spellings.entry(spelling(*value)).or_default().insert(type_of(*value));
        }
        let is_alone = |value: &&Value<'_>| spellings.get(&spelling(**value)).is_none_or(|kinds| kinds.len() == 1);

        let one = self.side(one, frame);
        for value in types.values().flat_map(|values| values.iter().filter(is_alone).take(LISTED_PER_TYPE)) {
            self.add(Demand::Relation(relation), &one, &Side::constant(Scalar::literal(value.to_vec())));
        }
    }

    fn side(&mut self, scalar: &Scalar, frame: &Frame) -> Side {
        let read = match scalar {
            Scalar::Call(Function::Convert(Conversion::Id), operands) => &operands[0],
            other => other,
        };
        let converts_text = !matches!(read, Scalar::Field { .. } | Scalar::Outer { .. });
        Side { origins: self.tracer.trace(scalar, frame), converts_text, is_array: false }
    }

    /// Adds a comparison for each two alternatives.
    fn add(&mut self, demand: Demand, one: &Side, other: &Side) {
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
                let has_room = self.comparisons.len() < MAX_COMPARISONS;
                if has_room && !self.is_harmless(&comparison) && !self.comparisons.contains(&comparison) {
                    self.comparisons.push(comparison);
                }
            }
        }
    }

    /// Whether it is the comparison of two constants that have one type, or of which one is a placeholder.
    fn is_harmless(&self, comparison: &Comparison) -> bool {
        let [Some(one), Some(other)] = comparison.operands.each_ref().map(|one| one.constant(self.tracer.model)) else {
            return false;
        };
        let is_equality = matches!(comparison.demand, Demand::Relation(relation) if is_equality(relation));
        type_of(one) == type_of(other) || (is_equality && (is_placeholder(one) || is_placeholder(other)))
    }

    fn operands(&self, side: &Side) -> Vec<Operand> {
        let model = self.tracer.model;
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

fn type_of(value: Value<'_>) -> Kind {
    if value.kind() == Kind::False { Kind::True } else { value.kind() }
}

/// The text that the forms of one value in several types share: `TRUE`, `'true'`, `'1'` and `1`, for example.
fn spelling(value: Value<'_>) -> String {
    let typed = typed_text(value);
    let text = String::from_utf8_lossy(typed.as_deref().unwrap_or(value.bytes())).trim_matches('"').to_lowercase();
    match &*text {
        "true" => "1".to_owned(),
        "false" => "0".to_owned(),
        _ => text,
    }
}

/// Whether it is text such as `''` or `'none'`, which stands for the absence of a value of any type.
fn is_placeholder(value: Value<'_>) -> bool {
    value.kind() == Kind::String && !spelling(value).contains(|c: char| c.is_ascii_digit())
}
