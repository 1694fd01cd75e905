//! A `SELECT` with `?` in place of each value.

use super::{Analytic, Column, Order, Output, Select, WindowCall, WindowKeys};
use crate::dialect::scalar::Scalar;
use crate::query::logical::FrameBound;

impl Select {
    /// The statement after the word `SELECT`. Column names are left out, because a default name can contain a value.
    pub fn redacted(&self) -> String {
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
        for source in &self.sources {
            let keyword =
                source.join.as_ref().map_or(" FROM ", |join| if join.keeps_all { " LEFT JOIN " } else { " JOIN " });
            clause(keyword, vec![source.collection.to_string()]);
            clause(" ON ", source.join.iter().map(|join| plain(&join.condition)).collect());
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
