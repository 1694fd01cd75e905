//! `FROM` and `JOIN`: which collections are read, and how they belong together.

use sqlparser::ast::{Expr, Join as JoinClause, JoinConstraint, JoinOperator, TableAlias, TableFactor, TableWithJoins};

use super::binder::{Binder, Clause, Named};
use super::syntax::Way;
use crate::dialect::scalar::{Function, Relation, Scalar, Test};
use crate::dialect::select::{Join, Source};
use crate::document::filter::Filter;
use crate::error::Result;

/// Collections in one statement.
const COLLECTIONS: usize = 16;

/// Whether all rows before a join stay, and what stands behind its `ON`.
type Constraint<'e> = (bool, &'e Expr);

impl Binder<'_> {
    /// Takes the collections.
    pub fn from<'e>(&mut self, from: &'e [TableWithJoins], way: Way) -> Result<Vec<Constraint<'e>>> {
        let TableWithJoins { relation, joins } = match from {
            [one] => one,
            [] => return Ok(Vec::new()),
            _ => return Err(self.unsupported("FROM with a comma", "use JOIN … ON")),
        };
        self.source(relation)?;
        self.refuse(&[(way == Way::Find && !joins.is_empty(), "JOIN in FIND", "use SELECT")])?;
        if joins.len() >= COLLECTIONS {
            return Err(self.error(format!("a statement can read at most {COLLECTIONS} collections")));
        }
        joins.iter().map(|join| self.joined(join)).collect()
    }

    /// Takes a collection and its name in the statement.
    pub fn source(&mut self, factor: &TableFactor) -> Result<()> {
        let TableFactor::Table {
            name,
            alias,
            args,
            with_hints,
            version,
            with_ordinality,
            partitions,
            json_path,
            sample,
            index_directives,
            inheritance,
        } = factor
        else {
            return Err(match factor {
                TableFactor::Derived { subquery, .. } => self.misplaced_subquery(subquery),
                TableFactor::UNNEST { .. } => self.unsupported("UNNEST", "AGGREGATE IN c PIPELINE has $unwind"),
                _ => self.unsupported("this form of FROM", "name a collection"),
            });
        };
        let collection = self.collection(name)?;
        self.refuse(&[
            (args.is_some(), "a function in FROM", "name a collection"),
            (!with_hints.is_empty() || !index_directives.is_empty(), "a hint", "EXPLAIN shows which index is used"),
            (version.is_some(), "a version in FROM", ""),
            (*with_ordinality, "WITH ORDINALITY", ""),
            (!partitions.is_empty(), "PARTITION", ""),
            (json_path.is_some(), "a path in FROM", ""),
            (sample.is_some(), "TABLESAMPLE", "AGGREGATE IN c PIPELINE has $sample"),
            (inheritance.is_some(), "ONLY", ""),
        ])?;
        let name = match alias {
            None => collection.as_str().to_owned(),
            Some(TableAlias { explicit: _, name, columns, at }) => {
                self.refuse(&[(!columns.is_empty() || at.is_some(), "a column list after a collection name", "")])?;
                self.at(name);
                name.value.clone()
            }
        };
        if self.sources.iter().any(|source| source.name == name) {
            return Err(self.error(format!("two collections are called {name}: give one another name with AS")));
        }
        self.sources.push(Named { name, collection });
        self.record.references.is_search = true;
        Ok(())
    }

    /// Takes a joined collection.
    fn joined<'e>(&mut self, join: &'e JoinClause) -> Result<Constraint<'e>> {
        let JoinClause { relation, global, join_operator } = join;
        self.refuse(&[(*global, "GLOBAL", "")])?;
        self.source(relation)?;
        let (keeps_all, constraint) = match join_operator {
            JoinOperator::Join(constraint) | JoinOperator::Inner(constraint) => (false, constraint),
            JoinOperator::Left(constraint) | JoinOperator::LeftOuter(constraint) => (true, constraint),
            JoinOperator::Right(_) | JoinOperator::RightOuter(_) => {
                return Err(self.unsupported("RIGHT JOIN", "use LEFT JOIN the other way round"));
            }
            JoinOperator::FullOuter(_) => return Err(self.unsupported("FULL JOIN", "use LEFT JOIN")),
            JoinOperator::CrossJoin(_) => return Err(self.unsupported("CROSS JOIN", "use JOIN … ON a.x = b.y")),
            _ => return Err(self.unsupported("this form of JOIN", "use JOIN or LEFT JOIN")),
        };
        match constraint {
            JoinConstraint::On(on) => Ok((keeps_all, on)),
            JoinConstraint::Using(_) | JoinConstraint::UsingAlias(..) => {
                Err(self.unsupported("USING", "use ON a.x = b.x"))
            }
            JoinConstraint::Natural => Err(self.unsupported("NATURAL JOIN", "use ON a.x = b.x")),
            JoinConstraint::None => Err(self.error("JOIN takes a condition: JOIN b ON a.x = b.y")),
        }
    }

    /// What is behind the `ON` of the collection at `place`: an equality of one of its fields with what was there
    /// before, and whatever else.
    pub fn on(&mut self, place: usize, keeps_all: bool, on: &Expr) -> Result<Join> {
        let condition = self.within(Clause::On, |binder| binder.scalar(on))?;
        let at = |part: &Scalar, is_it: fn(usize, usize) -> bool| {
            part.has(&|part| matches!(part, Scalar::Field { place: at, .. } if is_it(*at, place)))
        };
        if at(&condition, |at, place| at > place) {
            return Err(self.error("ON names a collection that is joined only later: change their order"));
        }
        let is_before = |part: &Scalar| at(part, |at, place| at < place) && !at(part, |at, place| at == place);
        let parts = match &condition {
            Scalar::Test(Test::And, parts) => &parts[..],
            one => std::slice::from_ref(one),
        };
        let equality = parts.iter().find_map(|part| {
            let Scalar::Test(Test::Compare(Relation::Equal), sides) = part else { return None };
            let (Some(a), Some(b)) = (sides.first(), sides.last()) else { return None };
            [(a, b), (b, a)].into_iter().find_map(|(field, value)| match field {
                Scalar::Field { place: at, path } if *at == place && is_before(value) => {
                    Some((path.clone(), value.clone(), false))
                }
                Scalar::Call(Function::AsId, operands) if is_before(value) => match &operands[..] {
                    [Scalar::Field { place: at, path }] if *at == place => Some((path.clone(), value.clone(), true)),
                    _ => None,
                },
                _ => None,
            })
        });
        let Some((field, value, is_value_id)) = equality else {
            return Err(self.error("JOIN takes an equality between both collections: ON a.x = b.y"));
        };
        Ok(Join { keeps_all, field, value, is_value_id, condition })
    }

    /// The collections with their joins. Their filters are derived later.
    pub fn sources(&self, on: Vec<Join>) -> Vec<Source> {
        let joins = std::iter::once(None).chain(on.into_iter().map(Some));
        let source = |(source, join): (&Named, _)| Source {
            collection: source.collection.clone(),
            filter: Filter::all(self.model),
            join,
        };
        self.sources.iter().zip(joins).map(source).collect()
    }
}
