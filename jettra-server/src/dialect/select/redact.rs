//! A `SELECT` with `?` in place of each value.

use std::sync::Arc;

use super::terms::Order;
use super::tree::{Block, Column, Combination, Derived, Item, Member, Output, Query, Source};
use super::window::{Analytic, WindowCall, WindowKeys};
use crate::dialect::scalar::Scalar;
use crate::query::logical::{FrameBound, JoinKind};

impl Query {
    /// The query after the word `SELECT`. `shown` has the tables that have appeared, which are not repeated.
    pub(super) fn redacted(&self, shown: &mut Vec<Arc<Derived>>) -> String {
        let (first, others) = match self {
            Query::Block(block) => return block.redacted(shown),
            Query::Compound(first, others) => (first, &others[..]),
            Query::Recursive(_, anchor, step) => (anchor, std::slice::from_ref(&**step)),
        };

        let mut parts = vec![first.redacted(shown)];
        for Combination { operator, is_distinct, query, .. } in others {
            let quantifier = if *is_distinct { "" } else { " ALL" };
            parts.push(format!("{}{quantifier} SELECT {}", operator.name(), query.redacted(shown)));
        }
        // The number of rows in `VALUES` does not change the shape.
        parts.dedup();
        parts.join(" ")
    }
}

impl Block {
    fn redacted_items(&self, items: &[Item], shown: &mut Vec<Arc<Derived>>) -> String {
        let mut text = String::new();
        for Item { member, kind, on } in items {
            text += match kind {
                _ if text.is_empty() => "",
                JoinKind::Inner if on.is_none() => ", ",
                JoinKind::Inner => " JOIN ",
                JoinKind::Left => " LEFT JOIN ",
                JoinKind::Full => " FULL JOIN ",
            };
            text += &match member {
                Member::Nested(inside) => format!("({})", self.redacted_items(inside, shown)),
                Member::Source(place) => source(&self.sources[*place], shown),
            };
            text.extend(on.iter().map(|on| format!(" ON {}", on.redacted(&[]))));
        }
        text
    }

    /// Column names are left out, because a default name can contain a value.
    fn redacted(&self, shown: &mut Vec<Arc<Derived>>) -> String {
        let plain = |scalar: &Scalar| scalar.redacted(&[]);
        let keys: Vec<_> = self.groups.iter().flat_map(|groups| &groups.keys).map(plain).collect();
        let aggregates = self
            .groups
            .iter()
            .flat_map(|groups| &groups.aggregates)
            .map(|aggregate| format!("{}({})", aggregate.summary.name(), plain(&aggregate.of)));
        let mut groups: Vec<_> = aggregates.chain(keys.clone()).collect();

        groups.resize(self.width_before_windows(), "*".to_owned());
        for window in &self.windows {
            for call in &window.calls {
                groups.push(window_call(call, &window.keys, &groups));
            }
        }

        let grouped = |scalar: &Scalar| scalar.redacted(&groups);
        let column = |column: &Column| if let Column::Named(_, scalar) = column { grouped(scalar) } else { "*".into() };

        let mut text = String::new();
        let mut clause = |keyword: &str, parts: Vec<String>| {
            if !parts.is_empty() {
                text.extend([keyword, &parts.join(", ")]);
            }
        };
        let columns = if let Output::Columns(columns) = &self.output {
            columns.iter().map(column).collect()
        } else {
            vec!["*".into()]
        };
        clause(if self.is_distinct { "DISTINCT " } else { "" }, columns);
        if !self.from.is_empty() {
            clause(" FROM ", vec![self.redacted_items(&self.from, shown)]);
        }
        clause(" WHERE ", self.condition.iter().map(plain).collect());
        clause(" GROUP BY ", keys);
        clause(" HAVING ", self.having.iter().map(grouped).collect());
        clause(" QUALIFY ", self.qualify.iter().map(grouped).collect());
        clause(" ORDER BY ", order_terms(&self.order, &groups));
        text.extend(self.limit.map(|_| " LIMIT ?"));
        text.extend((self.offset > 0).then_some(" OFFSET ?"));
        text
    }
}

fn source(source: &Source, shown: &mut Vec<Arc<Derived>>) -> String {
    match source {
        Source::Stored(name) => name.to_string(),
        Source::Elements(array) => format!("UNNEST({})", array.redacted(&[])),
        Source::Derived(table, _) if !shown.iter().any(|known| Arc::ptr_eq(known, table)) => {
            shown.push(table.clone());
            format!("(SELECT {})", table.query.redacted(shown))
        }
        Source::Derived(..) | Source::WorkingTable(_) => "(SELECT …)".to_owned(),
    }
}

fn order_terms(order: &[Order], columns: &[String]) -> Vec<String> {
    order.iter().map(|term| term.by.redacted(columns) + if term.is_descending { " DESC" } else { "" }).collect()
}

fn window_call(call: &WindowCall, keys: &WindowKeys, columns: &[String]) -> String {
    let argument = match &call.function {
        Analytic::Shift { value, .. } | Analytic::Nth(value, _) | Analytic::Last(value) => value.redacted(columns),
        Analytic::Aggregate(aggregate) => aggregate.of.redacted(columns),
        Analytic::Ntile(_) => "?".to_owned(),
        _ => String::new(),
    };

    let mut clauses = Vec::new();
    if !keys.partition.is_empty() {
        let partition: Vec<_> = keys.partition.iter().map(|key| key.redacted(columns)).collect();
        clauses.push(format!("PARTITION BY {}", partition.join(", ")));
    }
    if !keys.order.is_empty() {
        clauses.push(format!("ORDER BY {}", order_terms(&keys.order, columns).join(", ")));
    }
    match (call.frame.start, call.frame.end) {
        (FrameBound::Unbounded, FrameBound::Unbounded | FrameBound::Groups(0)) => {}
        (FrameBound::Rows(_), _) | (_, FrameBound::Rows(_)) => clauses.push("ROWS ?".to_owned()),
        (FrameBound::Range(_), _) | (_, FrameBound::Range(_)) => clauses.push("RANGE ?".to_owned()),
        _ => clauses.push("GROUPS ?".to_owned()),
    }

    format!("{}({argument}) OVER ({})", call.name, clauses.join(" "))
}
