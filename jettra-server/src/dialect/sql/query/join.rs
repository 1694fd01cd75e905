//! The joins in `FROM`. They become one list as far as outer joins allow, so that the planner can reorder them.

use sqlparser::ast::{Join, JoinConstraint, JoinOperator, ObjectName, TableFactor, TableWithJoins};

use super::builder::Builder;
use crate::dialect::scalar::{Function, Relation, Scalar, Test};
use crate::dialect::select::{Item, Member};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::names::Merged;
use crate::dialect::sql::syntax::Grammar;
use crate::dialect::sql::term::{Kind, Term};
use crate::error::Result;
use crate::query::logical::JoinKind;

/// The side of a join whose rows are kept without a match.
#[derive(Clone, Copy, PartialEq)]
enum Preserved {
    Neither,
    Left,
    Right,
    Both,
}

impl Builder<'_, '_> {
    pub(super) fn from(&mut self, from: &[TableWithJoins], way: Grammar) -> Result<Vec<Item>> {
        for join in from.iter().flat_map(|table| &table.joins) {
            if let TableFactor::Table { name, alias, args: None, .. } = &join.relation {
                self.context
                    .names
                    .scope_mut()
                    .announced
                    .push(alias.as_ref().map_or_else(|| name.to_string(), |alias| alias.name.value.clone()));
            }
        }

        let mut items = Vec::new();
        for table in from {
            self.input.reject(&[(
                way == Grammar::Find && (from.len() > 1 || !table.joins.is_empty()),
                "JOIN in FIND",
                "use SELECT",
            )])?;
            items.extend(self.joined(table)?);
        }
        self.context.names.scope_mut().announced.clear();
        Ok(items)
    }

    fn joined(&mut self, TableWithJoins { relation, joins }: &TableWithJoins) -> Result<Vec<Item>> {
        let start = self.scope().sources.len();
        let mut left = self.factor(relation)?;

        for Join { relation, global, join_operator } in joins {
            self.input.reject(&[(*global, "GLOBAL", "")])?;
            let middle = self.scope().sources.len();
            let right = self.factor(relation)?;

            let (preserved, constraint) = match join_operator {
                JoinOperator::Join(on) | JoinOperator::Inner(on) | JoinOperator::CrossJoin(on) => {
                    (Preserved::Neither, on)
                }
                JoinOperator::Left(on) | JoinOperator::LeftOuter(on) => (Preserved::Left, on),
                JoinOperator::Right(on) | JoinOperator::RightOuter(on) => (Preserved::Right, on),
                JoinOperator::FullOuter(on) => (Preserved::Both, on),
                _ => {
                    return Err(self
                        .input
                        .unsupported("this form of JOIN", "use an inner, LEFT, RIGHT, FULL or CROSS JOIN"));
                }
            };
            let on = match constraint {
                JoinConstraint::On(on) => {
                    Some(self.with_visible(start..usize::MAX, |builder| builder.expression(on, Clause::On))?.scalar)
                }
                JoinConstraint::Using(columns) => Some(self.using(columns, start, middle, preserved)?),
                JoinConstraint::None if matches!(join_operator, JoinOperator::CrossJoin(_)) => None,
                JoinConstraint::None => {
                    return Err(self.input.error("JOIN takes a condition: JOIN b ON a.x = b.y, or write CROSS JOIN"));
                }
                JoinConstraint::UsingAlias(..) => return Err(self.input.unsupported("USING with an alias", "")),
                JoinConstraint::Natural => {
                    return Err(self.input.unsupported("NATURAL JOIN", "name the fields with USING"));
                }
            };

            // Such a join nests the plan, as a subquery does.
            self.context.add_queries(
                usize::from(matches!(preserved, Preserved::Right | Preserved::Both) || right.len() > 1),
                0,
            )?;
            left = combine(left, right, preserved, on);
        }
        Ok(left)
    }

    /// Recursion is limited by the depth of brackets, which the parser checks.
    fn factor(&mut self, factor: &TableFactor) -> Result<Vec<Item>> {
        if let TableFactor::NestedJoin { table_with_joins, alias: None } = factor {
            return self.joined(table_with_joins);
        }
        self.source(factor)?;
        Ok(vec![Item::inner(Member::Source(self.scope().sources.len() - 1))])
    }

    /// The condition of `USING`. The left side begins at the place `start`, and the right side at `middle`.
    fn using(&mut self, columns: &[ObjectName], start: usize, middle: usize, preserved: Preserved) -> Result<Scalar> {
        self.input.check_length("fields in USING", columns.len())?;
        let end = self.scope().sources.len();
        let mut equalities = Vec::new();
        for column in columns {
            let names = self.input.parts(column)?;
            let [name] = &names[..] else {
                return Err(self.input.error("USING takes names without dots: use ON for a path"));
            };
            if self.scope().merged.iter().any(|merged| merged.name == name.value && merged.places == (start..end)) {
                return Err(self.input.error(format!("USING lists {} twice", name.value)));
            }

            let left = self.with_visible(start..middle, |builder| builder.context.names.using_column(name))?;
            let right = self.with_visible(middle..end, |builder| builder.context.names.using_column(name))?;
            self.context.counters.add_copy(left.scalar.size() + right.scalar.size())?;

            let place = self.input.place();
            let sides = vec![Term::value(left.clone(), place), Term::value(right.clone(), place)];
            let mut of_sides = |kind| self.finish(Term::operation(kind, sides.clone(), place));
            equalities.push(of_sides(Kind::Test(Test::Compare(Relation::Equal)))?.scalar);
            let value = match preserved {
                Preserved::Neither | Preserved::Left => left,
                Preserved::Right => right,
                Preserved::Both => of_sides(Kind::Call(Function::named("COALESCE")?))?,
            };

            let merged = &mut self.context.names.scope_mut().merged;
            merged.retain(|merged| merged.name != name.value || merged.places.start < start);
            merged.push(Merged { name: name.value.clone(), places: start..end, value });
        }
        Ok(Scalar::Test(Test::And, equalities))
    }
}

/// Each list begins with an inner item.
fn combine(mut left: Vec<Item>, mut right: Vec<Item>, preserved: Preserved, on: Option<Scalar>) -> Vec<Item> {
    debug_assert!(left[0].kind == JoinKind::Inner && right[0].kind == JoinKind::Inner);
    match preserved {
        Preserved::Neither => {
            // The condition of an inner item applies to its whole list, so any of them can carry this one.
            debug_assert!(right[0].on.is_none());
            right[0].on = on;
            left.extend(right);
            left
        }
        Preserved::Left => {
            left.push(Item { member: as_member(right), kind: JoinKind::Left, on });
            left
        }
        Preserved::Right => combine(right, left, Preserved::Left, on),
        Preserved::Both => {
            let sides = vec![Item::inner(as_member(left)), Item { member: as_member(right), kind: JoinKind::Full, on }];
            vec![Item::inner(Member::Nested(sides))]
        }
    }
}

fn as_member(mut items: Vec<Item>) -> Member {
    if items.len() == 1 { items.remove(0).member } else { Member::Nested(items) }
}
