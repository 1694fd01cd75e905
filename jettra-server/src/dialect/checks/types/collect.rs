//! Lists the comparisons of a statement, at every depth and in every construct that compares values.

use std::collections::BTreeMap;

use super::comparison::{Demand, Site};
use super::constants::{find_twins, may_be_placeholder, representatives};
use super::origin::{Frame, Origins, Rows, Tracer, alternatives, example};
use super::pairing::{Pairing, Side};
use super::time_text::is_time_text;
use super::{Comparisons, reads_only_numbers};
use crate::dialect::scalar::{Conversion, Function, Relation, Scalar, SubqueryForm, Test};
use crate::dialect::select::{self, Aggregate, Analytic, Block, Combination, Derived, Query, SetOperator, Subqueries};
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::{CollectionName, ValueModel};
use crate::query::exec::with_stack;

struct Collector<'s> {
    tracer: Tracer,
    pairing: Pairing<'s>,
    working_tables: BTreeMap<usize, Rows>,
    /// The tests that are not checked.
    twins: Vec<Scalar>,
}

impl Comparisons {
    pub(in crate::dialect::checks) fn of_query(query: &Query, model: ValueModel) -> Comparisons {
        let mut collector = Collector::new(&[], model);
        collector.query(query);
        Comparisons { all: collector.pairing.comparisons, is_harmed_by_mismatch: false }
    }

    /// The comparisons of an `UPDATE` or a `DELETE`.
    pub(in crate::dialect::checks) fn of_write(
        collection: &CollectionName,
        condition: &Scalar,
        subqueries: &Subqueries,
        assignments: &[(Path, Scalar)],
        model: ValueModel,
    ) -> Comparisons {
        let mut collector = Collector::new(assignments, model);
        let mut frame = Frame { sources: vec![collector.pairing.stored(collection)], ..Frame::default() };
        let mut is_harmed_by_mismatch = false;

        find_twins(condition, model, &mut collector.twins);
        let mut pending = vec![(condition, false)];
        while let Some((test, is_negated)) = pending.pop() {
            if let Scalar::Test(connective @ (Test::And | Test::Or | Test::Not), operands) = test {
                let is_negated = is_negated != (*connective == Test::Not);
                pending.extend(operands.iter().rev().map(|operand| (operand, is_negated)));
                continue;
            }

            let before = collector.pairing.comparisons.len();
            collector.pairing.is_negated = is_negated;
            collector.scalar(test, subqueries, &mut frame);
            collector.condition(test, !std::ptr::eq(test, condition), &frame);
            is_harmed_by_mismatch |= (is_negated || !rejects_mismatch(test)) && collector.has_compared_since(before);
        }

        let before = collector.pairing.comparisons.len();
        collector.pairing.site = Site::Set;
        collector.pairing.is_negated = false;
        for (path, value) in assignments {
            find_twins(value, model, &mut collector.twins);
            collector.scalar(value, subqueries, &mut frame);
            if model.is_bson() && may_be_time_text(value, model) {
                let field = Side::stored(vec![Scalar::Field { place: 0, path: path.clone() }]);
                collector.pairing.add(Demand::Assignment, &field, &Side::constant(Scalar::text("")));
            }
        }
        is_harmed_by_mismatch |= collector.has_compared_since(before);
        Comparisons { all: collector.pairing.comparisons, is_harmed_by_mismatch }
    }
}

/// Whether a test is never true for a value that it cannot compare.
fn rejects_mismatch(test: &Scalar) -> bool {
    match test {
        Scalar::Test(Test::Compare(relation) | Test::AnyOf(relation), _) => *relation != Relation::NotEqual,
        Scalar::Test(Test::Between | Test::Like(_) | Test::In(_), _) | Scalar::Field { .. } => true,
        _ => false,
    }
}

/// Whether an assigned value may be text that spells a time. A default for a missing value replaces no date.
fn may_be_time_text(value: &Scalar, model: ValueModel) -> bool {
    let calls = |scalar: &Scalar, names: [&str; 2]| matches!(scalar, Scalar::Call(Function::Named(entry), _) if names.contains(&entry.name));
    let is_text = |one: &Scalar| calls(one, ["DATE", "DATETIME"]) || one.constant(model).is_some_and(is_time_text);
    !calls(value, ["COALESCE", "IFNULL"]) && alternatives(value).iter().any(is_text)
}

impl<'s> Collector<'s> {
    fn new(assignments: &'s [(Path, Scalar)], model: ValueModel) -> Self {
        Collector {
            tracer: Tracer::new(model),
            pairing: Pairing::new(assignments, model),
            working_tables: BTreeMap::new(),
            twins: Vec::new(),
        }
    }

    /// Whether it has added a comparison of values to the first `count` ones.
    fn has_compared_since(&self, count: usize) -> bool {
        self.pairing.comparisons.iter().skip(count).any(|comparison| comparison.demand != Demand::Path)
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
            self.pairing.add(Demand::Relation(Relation::Equal), &side(left), &side(right));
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
                select::Source::Stored(collection) => self.pairing.stored(collection),
                select::Source::Derived(table, arguments) => self.table(table, arguments, &frame),
                select::Source::Elements(array) => Rows::Elements(self.tracer.trace(array, &frame)),
                select::Source::WorkingTable(number) => self.working_tables.get(number).cloned().unwrap_or_default(),
            };
            frame.sources.push(rows);
        }

        // The lists of its expressions are mutable.
        let mut copy = block.clone();
        for scalar in copy.early_scalars() {
            find_twins(scalar, self.tracer.model, &mut self.twins);
            self.scalar(scalar, &block.subqueries, &mut frame);
        }

        for aggregate in block.groups.iter().flat_map(|groups| &groups.aggregates) {
            self.aggregate(aggregate, &frame);
        }
        self.tracer.add_groups(block, &mut frame);
        for call in block.windows.iter().flat_map(|window| &window.calls) {
            if let Analytic::Aggregate(aggregate) = &call.function {
                self.aggregate(aggregate, &frame);
            }
            self.tracer.add_window_call(&call.function, &mut frame);
        }
        if let Some(array) = &block.expansion {
            frame.expansion = Rows::Elements(self.tracer.trace(array, &frame));
        }
        for scalar in copy.late_scalars() {
            find_twins(scalar, self.tracer.model, &mut self.twins);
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

    /// `SUM` and its relatives skip a stored value that is not a number.
    fn aggregate(&mut self, aggregate: &Aggregate, frame: &Frame) {
        if !reads_only_numbers(aggregate.summary) || aggregate.counts_truth {
            return;
        }

        let mut origins: Origins = self.tracer.trace(&aggregate.of, frame).iter().flat_map(alternatives).collect();
        origins.retain(|origin| origin.field_name().is_some());
        self.pairing.add(Demand::Number, &Side::stored(origins), &Side::constant(example("1")));
    }

    /// Recursion is limited by the depth of expressions, which the binder checks.
    fn scalar(&mut self, scalar: &Scalar, subqueries: &Subqueries, frame: &mut Frame) {
        scalar.operands().iter().for_each(|operand| self.scalar(operand, subqueries, frame));

        match scalar {
            Scalar::Field { path, .. } if path.names().len() > 1 => {
                let mut field = self.side(scalar, frame);
                field.origins.retain(|origin| origin.field_name().is_some_and(|name| name.contains('.')));
                self.pairing.add(Demand::Path, &field, &Side::constant(example("true")));
            }
            Scalar::Test(Test::Subquery(number, _), operands) => {
                let value = self.subquery(&subqueries.0[*number], operands, frame);
                frame.subqueries.insert(*number, value);
            }
            Scalar::Test(test, operands) if !self.twins.contains(scalar) => self.test(test, operands, frame),
            Scalar::Call(function, _) if function.lenient_name().is_some() && scalar.reads_row() => {
                let call = self.side(scalar, frame);
                self.pairing.add(Demand::Readable, &call, &Side::constant(example("true")));
            }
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
                let side = self.side(one, frame);
                self.list(&side, Relation::Equal, constants.values.iter().map(|json| model.value(json)));
                others.iter().for_each(|other| self.compare(one, Relation::Equal, other, frame));
            }
            (Test::AnyOf(relation), [one, array]) => {
                let elements = Side { is_array: true, ..self.side(array, frame) };
                self.pairing.add(
                    Demand::Array,
                    &Side::stored(elements.origins.clone()),
                    &Side::constant(example("[]")),
                );

                let one = self.side(one, frame);
                if let Some(constant) = array.constant(self.tracer.model) {
                    return self.list(&one, *relation, constant.elements());
                }
                self.pairing.add(Demand::Relation(*relation), &one, &elements);
            }
            (Test::Like(_), _) => {
                for operand in operands {
                    let operand = self.side(operand, frame);
                    self.pairing.add(Demand::Pattern, &operand, &Side::constant(Scalar::text("")));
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
            (_, "NULLIF", [one, other]) if !other.constant(self.tracer.model).is_some_and(may_be_placeholder) => {
                self.compare(one, Relation::Equal, other, frame);
            }
            (_, "GREATEST" | "LEAST", [first, others @ ..]) => {
                others.iter().for_each(|other| self.compare(first, Relation::Less, other, frame));
            }
            _ => {}
        }
    }

    /// The binder has reported a known type in `AND`, `OR` or `NOT`, which `is_connected` indicates.
    fn condition(&mut self, condition: &Scalar, is_connected: bool, frame: &Frame) {
        let is_value = matches!(condition, Scalar::Test(Test::Subquery(_, SubqueryForm::Value), _));
        if matches!(condition, Scalar::Test(..)) && !is_value {
            return;
        }
        let mut origins: Origins = self.tracer.trace(condition, frame).iter().flat_map(alternatives).collect();
        origins.retain(|origin| !is_connected || origin.field_name().is_some());
        self.pairing.add(Demand::Condition, &Side::stored(origins), &Side::constant(example("true")));
    }

    fn compare(&mut self, one: &Scalar, relation: Relation, other: &Scalar, frame: &Frame) {
        let sides = [self.side(one, frame), self.side(other, frame)];
        self.pairing.add(Demand::Relation(relation), &sides[0], &sides[1]);

        // Two arrays are compared element by element.
        let model = self.tracer.model;
        for (side, constant, relation) in [(&sides[0], other, relation), (&sides[1], one, relation.commuted())] {
            let Some(array) = constant.constant(model).filter(|value| value.kind() == Kind::Array) else { continue };
            if side.origins.iter().any(Scalar::reads_row) {
                self.list(&Side { is_array: true, ..side.clone() }, relation, array.elements());
            }
        }
    }

    fn list<'v>(&mut self, one: &Side, relation: Relation, list: impl Iterator<Item = Value<'v>>) {
        for value in representatives(list) {
            self.pairing.add(Demand::Relation(relation), one, &Side::constant(Scalar::literal(value.to_vec())));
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
}
