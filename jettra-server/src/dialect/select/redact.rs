//! A `SELECT` with `?` in place of each value.

use super::{Column, Output, Select, Summary};
use crate::dialect::scalar::Scalar;

impl Select {
    /// The statement after the word `SELECT`. Column names are left out, because a default name can contain a value.
    pub fn redacted(&self) -> String {
        let plain = |scalar: &Scalar| scalar.redacted(&[]);
        let keys: Vec<_> = self.groups.iter().flat_map(|groups| &groups.keys).map(plain).collect();
        let aggregates = self
            .groups
            .iter()
            .flat_map(|groups| &groups.aggregates)
            .map(|aggregate| format!("{}({})", name(aggregate.summary), plain(&aggregate.of)));
        let groups: Vec<_> = aggregates.chain(keys.clone()).collect();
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
        let order = self.order.iter().map(|term| grouped(&term.by) + if term.is_descending { " DESC" } else { "" });
        clause(" ORDER BY ", order.collect());
        text.extend(self.limit.map(|_| " LIMIT ?"));
        text.extend((self.offset > 0).then_some(" OFFSET ?"));
        text
    }
}

fn name(summary: Summary) -> &'static str {
    match summary {
        Summary::Count => "COUNT",
        Summary::Sum | Summary::ExactSum => "SUM",
        Summary::Average | Summary::ExactAverage => "AVG",
        Summary::Least => "MIN",
        Summary::Greatest => "MAX",
    }
}
