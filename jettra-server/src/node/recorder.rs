//! The metrics recorder, which all nodes of a process share. No decision of a node depends on it.

use std::time::Duration;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};

const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Installs the recorder, unless an earlier node has done so.
pub(super) fn install() -> Result<PrometheusHandle, String> {
    static HANDLE: parking_lot::Mutex<Option<PrometheusHandle>> = parking_lot::Mutex::new(None);
    let mut shared = HANDLE.lock();
    if let Some(handle) = &*shared {
        return Ok(handle.clone());
    }

    let seconds = [0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0];
    let builder = PrometheusBuilder::new().set_buckets(&seconds).map_err(|e| e.to_string())?;
    let recorder = builder.build_recorder();
    let handle = recorder.handle();
    if metrics::set_global_recorder(recorder).is_err() {
        tracing::info!("the embedding program has its own metrics recorder, which receives this node's metrics");
    }
    crate::service::admin::metric_table::describe();
    Ok(shared.insert(handle).clone())
}

/// Moves histogram samples into their buckets. They would otherwise accumulate until a request for `/metrics`.
pub(super) async fn maintain(handle: PrometheusHandle) {
    let mut tick = tokio::time::interval(UPKEEP_INTERVAL);
    loop {
        tick.tick().await;
        handle.run_upkeep();
    }
}
