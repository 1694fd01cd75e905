//! Plans `FROM` and `WHERE`: a first source, a join for each other one, and each condition as early as possible.

use std::sync::Arc;

use bytes::Bytes;

use super::conjuncts::{self, Equality, OUTER, Places, can_fail, has_subquery};
use super::join_order::{self, unreachable_source};
use super::layout::{Layout, Slot, Stream};
use super::planner::Planner;
use super::sides::Sides;
use super::tree::{Block, Item, Member, Source, Subqueries};
use crate::dialect::scalar::superset::superset;
use crate::dialect::scalar::{Scalar, Test};
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::{CollectionName, Sort};
use crate::error::Result;
use crate::query::exec::with_stack;
use crate::query::logical::{
    Computed, Foreign, ForeignCollection, Join, JoinKey, JoinKind, JoinMode, JoinSearch, Operator, Plan, Scan,
};

/// The keys of one join. Further equalities are only evaluated for each candidate.
const MAX_KEYS: usize = 8;

/// Plans the sources of one `SELECT`.
pub(super) struct Joiner<'p, 'a, 's> {
    pub planner: &'p mut Planner<'a>,
    pub block: &'p Block,
    pub subqueries: &'s Subqueries,
    /// The fields that the statement reads from each source.
    pub fields: Vec<FieldSet>,
    pub has_written_order: bool,
    /// Set if the scan has satisfied `ORDER BY`.
    pub is_ordered: bool,
}

/// The conditions on a list of items that no operator applies yet, each with the sources that it waits for.
struct Pending(Vec<(Scalar, Places)>);

impl Pending {
    /// Removes the conditions that can be applied once `new` has joined. Subqueries wait for all joins, which usually
    /// leave fewer rows, unless one computes a key.
    fn take(&mut self, joined: Places, new: Places) -> Vec<Scalar> {
        let is_due = |(part, needs): &mut (Scalar, Places)| {
            *needs & !joined == 0 && (!has_subquery(part) || Equality::of(part, new).is_some())
        };
        self.0.extract_if(.., is_due).map(|(part, _)| part).collect()
    }
}

impl<'s> Joiner<'_, '_, 's> {
    /// Joins `items`, and applies `condition` to the result.
    pub fn items(&mut self, items: &[Item], condition: Option<&Scalar>) -> Result<Stream<'s>> {
        let mut pending = self.conditions(items, condition);
        let whole = conjuncts::all(pending.0.iter().map(|(part, _)| part.clone()).collect());
        let is_fixed =
            self.has_written_order || items.len() <= 1 || items.iter().any(|item| item.kind == JoinKind::Full);
        let order = if is_fixed {
            (0..items.len()).collect()
        } else {
            join_order::choose(items, &whole, self.block, &self.planner.executor)?
        };

        let mut stream = None;
        let mut joined = OUTER;
        for item in order.into_iter().map(|position| &items[position]) {
            joined |= item.member.places();
            let due = pending.take(joined, item.member.places());
            match &mut stream {
                None => stream = Some(self.first(item, due, &whole)?),
                Some(stream) if item.kind == JoinKind::Inner => self.join(stream, item, due, &whole)?,
                Some(stream) => {
                    // `WHERE` must also see the rows that an outer join adds.
                    let on: Vec<Scalar> = item.on.iter().flat_map(conjuncts::factored).cloned().collect();
                    let required = conjuncts::all(if item.kind == JoinKind::Full { Vec::new() } else { on.clone() });
                    self.join(stream, item, on, &required)?;
                    stream.filter("WHERE", due, self.planner)?;
                }
            }
        }

        let mut stream = stream.unwrap_or_else(|| self.single_row());
        stream.filter("WHERE", pending.0.into_iter().map(|(part, _)| part).collect(), self.planner)?;
        Ok(stream)
    }

    fn conditions(&self, items: &[Item], condition: Option<&Scalar>) -> Pending {
        let everything = items.iter().fold(0, |all, item| all | item.member.places());
        let inner = items.iter().filter(|item| item.kind == JoinKind::Inner);
        let clauses = inner.filter_map(|item| Some((item.on.as_ref()?, item.member.places())));

        let mut pending = Vec::new();
        for (clause, position) in clauses.chain(condition.map(|condition| (condition, everything))) {
            let parts = if self.has_written_order { conjuncts::split(clause) } else { conjuncts::factored(clause) };
            for part in parts {
                // In a written order, a statement may rely on its joins to remove the rows for which a condition fails.
                let barrier = if self.has_written_order && can_fail(part) { position } else { 0 };
                pending.push((part.clone(), conjuncts::places(part) | barrier));
            }
        }

        if !self.has_written_order {
            for equality in conjuncts::transitive(pending.iter().map(|(part, _)| part)) {
                let needs = conjuncts::places(&equality);
                pending.push((equality, needs));
            }
        }
        Pending(pending)
    }

    fn single_row(&self) -> Stream<'s> {
        let plan = self.planner.computed(Computed::Constant([Bytes::new()].into()));
        let mut stream = Stream::new(plan, Slot::Unnamed, self.subqueries);
        if self.block.is_correlated {
            stream.layout.parameters();
        }
        stream
    }

    /// The rows of the first item that pass `conditions`. All rows of the result satisfy `required`.
    fn first(&mut self, item: &Item, conditions: Vec<Scalar>, required: &Scalar) -> Result<Stream<'s>> {
        let block = self.block;
        let source = if let Member::Source(place) = item.member { Some((place, &block.sources[place])) } else { None };
        let is_invariant = item.member.dependencies(&block.sources) == 0;

        // A correlated query joins its source to the enclosing row, and so gets an index or a lasting hash table.
        if (block.is_correlated && is_invariant) || matches!(source, Some((_, Source::Elements(_)))) {
            let mut stream = self.single_row();
            self.join(&mut stream, item, conditions, required)?;
            return Ok(stream);
        }
        match source {
            Some((place, Source::Stored(name))) => self.scan(place, name, conditions, required),
            _ => self.computed(&item.member, conditions),
        }
    }

    fn scan(
        &mut self,
        place: usize,
        name: &CollectionName,
        mut conditions: Vec<Scalar>,
        required: &Scalar,
    ) -> Result<Stream<'s>> {
        let block = self.block;
        let executor = &self.planner.executor;
        let mut scan = Scan::new(name.as_str(), superset(required, place, block.model));
        scan.collation = Some(executor.collation().clone());

        // Below an outer join that may add rows, the order of the scan is not that of the result.
        let is_leading = place == 0 && matches!(block.from.first(), Some(Item { member: Member::Source(0), .. }));
        let sort = Sort::new(block.index_order().filter(|_| is_leading).unwrap_or_default(), block.model);
        // With one path, only rows with equal keys could change places.
        let mut has_null_runs = false;
        if !sort.parts.is_empty() && executor.access(&scan.collection, &scan.filter, &sort)?.is_ordered {
            self.is_ordered = true;
            has_null_runs = sort.parts.len() > 1;
            scan.sort = sort;
        }
        if !block.order.is_empty() {
            // Ties have the same order with and without an index.
            scan.sort = scan.sort.like_ties();
        }

        let is_scalar = |path: &Path| executor.collections.is_scalar(name.as_str(), path);
        let is_filtered = block.sources.len() == 1 && required.is_filter(&is_scalar, block.model);
        if is_filtered {
            // A `WHERE` stage would keep the limit and the counts from the scan.
            conditions.clear();
        }
        if is_leading {
            block.narrow_to_nearest(&mut scan, is_filtered, executor)?;
        }

        let mut stream = Stream::new(Plan::scan(scan), Slot::Place(place), self.subqueries);
        stream.filter("WHERE", conditions, self.planner)?;
        if has_null_runs {
            let keys = block.order.iter().map(|term| term.lower(block.model)).collect();
            stream.push("ORDER BY", Operator::SortNullRuns { keys, limit: None });
        }
        if block.sources.len() > 1 && self.is_exhaustive() {
            stream.push("FROM", Operator::Narrow(self.fields[place].clone()));
        }
        Ok(stream)
    }

    /// The rows of a nested join, a derived table or a working table that pass `conditions`.
    fn computed(&mut self, member: &Member, conditions: Vec<Scalar>) -> Result<Stream<'s>> {
        if member.dependencies(&self.block.sources) & !OUTER != 0 {
            return Err(unreachable_source());
        }

        let mut stream = match member {
            Member::Nested(items) => with_stack(|| self.items(items, None))?,
            Member::Source(place) => {
                let plan = match &self.block.sources[*place] {
                    Source::Derived(table, _) => {
                        let own: Vec<Scalar> = conditions.iter().filter(|part| is_own(part, member)).cloned().collect();
                        self.planner.table(table, &own)?
                    }
                    Source::WorkingTable(number) => self.planner.computed(Computed::WorkingTable(*number)),
                    Source::Stored(_) | Source::Elements(_) => {
                        return self.items(&[Item::inner(member.clone())], Some(&conjuncts::all(conditions)));
                    }
                };
                Stream::new(plan, Slot::Place(*place), self.subqueries)
            }
        };
        stream.filter("WHERE", conditions, self.planner)?;
        stream.flush();
        Ok(stream)
    }

    /// Whether all rows of the joins are likely to be read before the first result is needed.
    fn is_exhaustive(&self) -> bool {
        let block = self.block;
        let sorts = !block.order.is_empty() && !self.is_ordered;
        sorts || block.groups.is_some() || (!self.has_written_order && block.limit.is_none())
    }

    /// Appends a join on `conditions`. A foreign row that cannot satisfy `required` may be left out.
    fn join(
        &mut self,
        stream: &mut Stream<'s>,
        item: &Item,
        mut conditions: Vec<Scalar>,
        required: &Scalar,
    ) -> Result<()> {
        let (mut foreign, slots) = self.foreign(&mut stream.layout, item, &mut conditions, required)?;
        let mut keys = Vec::new();
        let mut searches = Vec::new();
        if matches!(foreign, Foreign::Collection(_) | Foreign::Plan(_)) {
            let mut sides = Sides { local: &mut stream.layout, foreign: Layout::new(slots.clone(), self.subqueries) };
            keys = self.keys(&mut sides, item, &conditions)?;
            if keys.is_empty() {
                searches = sides.searches(&conditions, item.member.places(), self.planner)?;
            }
        }

        if let Foreign::Collection(collection) = &mut foreign {
            collection.order = self.search_order(collection, &searches)?;
            self.is_ordered |= collection.order.is_some();
        }

        stream.flush();
        let input_width = stream.layout.slots.len();
        let foreign_width = slots.len();
        // An outer join makes whole rows NULL, which is correct for documents only.
        let only_places = |slot: Slot| if matches!(slot, Slot::Place(_)) { slot } else { Slot::Unnamed };
        stream.layout.slots.extend(slots.into_iter().map(only_places));

        let mut pair = stream.layout.clone();
        let condition = pair.lower(ordered_conjunction(conditions), self.planner)?;
        if item.kind == JoinKind::Full {
            stream.layout.slots = stream.layout.slots.drain(..).map(only_places).collect();
        }

        let mode = match self.block.is_correlated {
            true if item.member.dependencies(&self.block.sources) == 0 => JoinMode::Repeated(Arc::default()),
            false if self.is_exhaustive() => JoinMode::Exhaustive,
            _ => JoinMode::Streaming,
        };
        let join = Join {
            foreign,
            kind: item.kind,
            keys,
            searches,
            extensions: pair.pending,
            condition,
            input_width,
            foreign_width,
            mode,
        };
        stream.push("JOIN", Operator::Join(Arc::new(join)));
        Ok(())
    }

    /// The `ORDER BY` of a correlated query that needs the first rows of a range, if an index has them in that order.
    fn search_order(&self, collection: &ForeignCollection, searches: &[JoinSearch]) -> Result<Option<Sort>> {
        let block = self.block;
        let executor = &self.planner.executor;
        let name = collection.name.as_str();
        let is_top = block.is_correlated && block.sources.len() == 1 && block.limit.is_some();

        // A transaction would record each lookup.
        let ([JoinSearch::Ranges(ranges)], true) = (searches, is_top && !executor.collections.is_observed(name)) else {
            return Ok(None);
        };
        let parts = block.index_order().unwrap_or_default();
        if !matches!((&ranges[..], &parts[..]), ([range], [part]) if range.field.as_ref() == Some(&part.path)) {
            return Ok(None);
        }

        let sort = Sort::new(parts, block.model);
        Ok(executor.access(name, &collection.filter, &sort)?.is_ordered.then_some(sort))
    }

    /// The foreign side and its columns. Removes the conditions that it applies by itself.
    fn foreign(
        &mut self,
        input: &mut Layout<'s>,
        item: &Item,
        conditions: &mut Vec<Scalar>,
        required: &Scalar,
    ) -> Result<(Foreign<Plan>, Vec<Slot>)> {
        let block = self.block;
        let is_full = item.kind == JoinKind::Full;
        let is_lateral = !is_full && item.member.dependencies(&block.sources) & !OUTER != 0;
        let mut take_own =
            || -> Vec<Scalar> { conditions.extract_if(.., |part| !is_full && is_own(part, &item.member)).collect() };

        if let Member::Source(place) = item.member {
            let slots = vec![Slot::Place(place)];
            match &block.sources[place] {
                Source::Stored(name) => {
                    let collection = ForeignCollection {
                        name: name.clone(),
                        filter: superset(required, place, block.model),
                        condition: Layout::new(slots.clone(), self.subqueries)
                            .lower(conjuncts::all(take_own()), self.planner)?,
                        fields: self.fields[place].clone(),
                        order: None,
                    };
                    return Ok((Foreign::Collection(Box::new(collection)), slots));
                }
                // A constant array is hashed like any other table, unless it is the first source.
                Source::Elements(array)
                    if is_lateral || (!is_full && !input.slots.iter().any(|slot| matches!(slot, Slot::Place(_)))) =>
                {
                    return Ok((Foreign::Elements(Box::new(input.lower(array.clone(), self.planner)?)), slots));
                }
                Source::Derived(table, arguments) if is_lateral => {
                    let mut arguments = arguments.clone();
                    arguments.iter_mut().try_for_each(|argument| input.assign(argument, self.planner))?;
                    let plan = self.planner.table(table, &[])?;
                    return Ok((
                        Foreign::Lateral(self.planner.invocation(plan, &table.parameters, &arguments)?),
                        slots,
                    ));
                }
                _ => {}
            }
        }

        let Stream { plan, layout } = self.computed(&item.member, take_own())?;
        Ok((Foreign::Plan(Arc::new(plan)), layout.slots))
    }

    fn keys(&mut self, sides: &mut Sides<'_, 's>, item: &Item, conditions: &[Scalar]) -> Result<Vec<JoinKey>> {
        let mut equalities: Vec<_> =
            conditions.iter().filter_map(|part| Equality::of(part, item.member.places())).collect();
        // A key is evaluated for rows that another condition may exclude, so a computed one serves only if it must.
        if let (true, Member::Source(place), Some(on)) = (self.has_written_order, &item.member, &item.on) {
            let written = Equality::with_earlier(on, *place);
            equalities.retain(|equality| equality.is_plain() || Some(*equality) == written);
        }

        let mut keys = Vec::new();
        for (position, equality) in equalities.iter().enumerate().take(MAX_KEYS) {
            if equalities[..position].iter().any(|earlier| earlier.foreign == equality.foreign) {
                continue;
            }
            keys.push(sides.key(*equality, self.planner)?);
        }
        Ok(keys)
    }
}

/// Whether a condition can be applied to the rows of `member` before they are joined.
fn is_own(condition: &Scalar, member: &Member) -> bool {
    conjuncts::places(condition) == member.places() && !can_fail(condition)
}

/// A conjunction that stops at an unknown part too, as separate filters would. `WHERE` must not fail for a pair that `ON`
/// has rejected.
fn ordered_conjunction(conditions: Vec<Scalar>) -> Scalar {
    if !conditions.iter().skip(1).any(can_fail) {
        return conjuncts::all(conditions);
    }
    conjuncts::all(conditions.into_iter().map(|part| Scalar::Test(Test::Is(Some(true)), vec![part])).collect())
}
