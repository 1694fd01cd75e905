//! Plans with `?` in place of each value.

use super::order::SortKey;
use super::plan::{Input, Operator, Pipeline, Scan, Stage};
use super::window::WindowOrder;
use crate::document::Sort;
use crate::document::projection::metadata::Meta;

impl Scan {
    /// The filter, the sort and the kind of paging.
    pub fn redacted(&self) -> String {
        let mut text = self.filter.redacted();
        if !self.sort.is_by_id() {
            text += &format!(" sort {}", keys(&self.sort));
        }
        let options =
            [(self.offset > 0, " skip ?"), (self.limit.is_some(), " limit ?"), (self.hint.is_some(), " hint ?")];
        text.extend(options.into_iter().filter_map(|(is_set, option)| is_set.then_some(option)));
        text
    }
}

impl Pipeline {
    /// The names of the stages, with the operands that decide which documents are read and how they are grouped.
    pub fn redacted(&self) -> String {
        format!("[{}]", self.stages.iter().map(stage).collect::<Vec<_>>().join(", "))
    }
}

fn keys(sort: &Sort) -> String {
    let keys = sort.parts.iter().map(|part| {
        format!(
            "{}: {}",
            Meta::of_sort(part).map_or(part.path.text(), |meta| meta.name()),
            if part.is_descending { -1 } else { 1 }
        )
    });
    format!("{{{}}}", keys.collect::<Vec<_>>().join(", "))
}

fn stage(stage: &Stage) -> String {
    let name = stage.label.name().rsplit('.').next().unwrap_or_default();
    let nested = |pipeline: &Pipeline| (!pipeline.stages.is_empty()).then(|| pipeline.redacted());
    let mut words = vec![name.to_owned()];
    match &stage.operator {
        Operator::Match(filter) => words.push(filter.redacted()),
        Operator::Sort { key: SortKey::Paths(sort), .. } => words.push(keys(sort)),
        Operator::Group(group) => words.extend(group.keys.iter().map(|key| format!("by {}", key.redacted()))),
        Operator::Window(window) => {
            words.extend(window.partition.iter().map(|key| format!("by {}", key.redacted())));
            if let WindowOrder::Paths(sort) = &window.order {
                words.push(keys(sort));
            }
        }
        Operator::Lookup(lookup) => {
            words.extend(lookup.operands.from.as_deref().map(str::to_owned));
            words.extend(lookup.operands.on.iter().map(|on| format!("on {}", on.foreign.text())));
            words.extend(nested(&lookup.pipeline));
        }
        Operator::GraphLookup(graph) => words.push(format!("{} on {}", graph.from, graph.connect_to)),
        Operator::Densify(densify) => words.push(densify.field.to_string()),
        Operator::Facet(facets) => words.extend(facets.iter().map(|(_, pipeline)| pipeline.redacted())),
        Operator::Union(plan) => {
            if let Input::Scan(scan) = &plan.input {
                words.push(scan.collection.to_string());
            }
            words.extend(nested(&plan.pipeline));
        }
        _ => {}
    }
    words.join(" ")
}
