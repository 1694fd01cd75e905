//! `$graphLookup`: a breadth-first search with one scan for each depth. The results are ordered by depth and then by `_id`.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;

use super::context::Executor;
use super::row::{Row, Rows};
use crate::document::filter::{Condition, Operand, Test, sorted};
use crate::document::number::numeric::Numeric;
use crate::document::parsing::numeric_id;
use crate::document::value::Kind;
use crate::document::value::compose::ArrayWriter;
use crate::document::{Filter, Value};
use crate::error::Result;
use crate::query::logical::{GraphLookup, Scan};
use crate::query::memory::{Reservation, RowMemory};

/// The memory of a value in a set, in a filter and in the plan of its scan, beyond its bytes.
const VALUE_BYTES: usize = 192;

pub(super) fn run(graph: Arc<GraphLookup>, input: Rows, executor: Executor, memory: Reservation) -> Rows {
    let held = RowMemory::new(memory.budget());
    Box::new(input.map(move |row| {
        let search = Search { graph: &graph, frontier: Vec::new(), followed: HashSet::new(), memory: memory.sibling() };
        search.run(row?.document(), &executor, &held).map(Row::Document)
    }))
}

/// The search for one input document.
struct Search<'a> {
    graph: &'a GraphLookup,
    /// The values to look up at the next depth.
    frontier: Vec<Operand>,
    /// The keys of all values that have entered the frontier.
    followed: HashSet<Vec<u8>>,
    memory: Reservation,
}

impl Search<'_> {
    fn run(mut self, document: &[u8], executor: &Executor, held: &RowMemory) -> Result<Bytes> {
        let (graph, model) = (self.graph, self.graph.start.model());
        if let Some(start) = graph.start.evaluate(document)? {
            self.follow(model.value(&start), graph.start.as_path().is_some_and(|path| path.is_id()))?;
        }
        let (mut out, mut visited) = (Vec::new(), HashSet::new());
        let mut results = ArrayWriter::new(&mut out);
        for depth in 0..=graph.max_depth {
            let Some(filter) = self.next_filter() else { break };
            let depth = Numeric::long(depth, model).to_json();
            for found in executor.scan(&Scan::new(&graph.from, filter))? {
                let body = found?.body;
                let node = model.value(&body);
                // The rows of a view may lack an id.
                if !visited.insert(blake3::hash(&node.member("_id").unwrap_or(node))) {
                    continue;
                }
                let result = match &graph.depth {
                    Some(shape) => shape.apply(&body, Some(&depth), self.memory.consumer().name())?,
                    None => body.clone(),
                };
                self.memory.grow(result.len() + 2 * blake3::OUT_LEN)?;
                results.push(&result);
                for value in graph.connect_from.values(node) {
                    self.follow(value, graph.connect_from.is_id())?;
                }
            }
        }
        results.end();
        held.hold(document.len() + out.len())?;
        graph.into.apply(document, Some(&out), self.memory.consumer().name())
    }

    /// Adds a value, or the elements of an array, to the frontier. In a `json` database an id equals the number that it spells.
    fn follow(&mut self, whole: Value<'_>, is_id: bool) -> Result<()> {
        for value in whole.elements().chain((whole.kind() != Kind::Array).then_some(whole)) {
            if !self.followed.insert(value.order_key()) {
                continue;
            }
            self.memory.grow(2 * value.len() + VALUE_BYTES)?;
            if self.graph.connect_to.is_id() {
                self.frontier.push(Operand::new(value.model().value(&numeric_id::of(value))));
            } else {
                let number = numeric_id::number(value).filter(|_| is_id);
                self.frontier.extend(number.into_iter().chain([value]).map(Operand::new));
            }
        }
        Ok(())
    }

    /// Takes the frontier, unless it is empty. As in MongoDB, null does not connect to a missing field.
    fn next_filter(&mut self) -> Option<Filter> {
        let values = Some(sorted(std::mem::take(&mut self.frontier))).filter(|values| !values.is_empty())?;
        let exists = values.iter().any(Operand::is_null).then_some(Condition::Exists(true));
        let condition = Condition::All([Condition::In(values.into())].into_iter().chain(exists).collect());
        let GraphLookup { connect_to, restriction, .. } = self.graph;
        Some(Filter::new(Test::At(connect_to.clone(), condition), restriction.model()).and(restriction.clone()))
    }
}
