//! `docs/reference/metrics.md`.

use std::collections::{BTreeMap, BTreeSet};

use metrics_exporter_prometheus::PrometheusBuilder;
use regex::Regex;

use super::{check_region, source_of, table};
use crate::service::admin::metric_table::{self, METRICS, Metric};

/// The label names of each metric that the source emits, by name and type.
fn emitted() -> BTreeMap<(String, String), Vec<String>> {
    let text = source_of(".");
    let call = Regex::new(r#"\b(counter|gauge|histogram)!\(\s*"(\w+)"([^;]*)"#).unwrap();
    let label = Regex::new(r#""(\w+)" =>"#).unwrap();
    let calls = call.captures_iter(&text).map(|call| {
        let labels = label.captures_iter(&call[3]).map(|label| format!("`{}`", &label[1]));
        ((call[2].to_owned(), call[1].to_owned()), labels.collect())
    });
    calls.collect()
}

fn name_and_type(metric: &Metric) -> (String, String) {
    (metric.name.to_owned(), format!("{:?}", metric.kind).to_lowercase())
}

#[test]
fn the_table_and_the_page_list_exactly_the_metrics_that_the_source_emits() {
    let emitted = emitted();
    let listed: BTreeSet<_> = METRICS.iter().map(name_and_type).collect();
    let found: BTreeSet<_> = emitted.keys().cloned().collect();
    let different: Vec<_> = listed.symmetric_difference(&found).collect();
    assert!(different.is_empty(), "only in METRICS or only in the source: {different:?}");

    let rows = METRICS.iter().map(|metric| {
        let key = name_and_type(metric);
        let labels = emitted[&key].join(", ");
        [format!("`{}`", key.0), key.1, labels, metric.help.to_owned()]
    });
    check_region("metrics.md", "metrics", &table(["Metric", "Type", "Labels", "Description"], rows));
}

#[test]
fn a_described_metric_has_a_help_line() {
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, || {
        metric_table::describe();
        metrics::gauge!("jettra_raft_term").set(1.0);
    });
    let text = recorder.handle().render();
    assert!(text.contains("# HELP jettra_raft_term Current Raft term.\n"), "{text}");
}
