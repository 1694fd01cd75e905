//! Probes, metrics, configuration and the web UI.

use jettra_client::wire::{LogLevel, MachineMetrics, NodeReport};
use serde_json::{Value, json};

use crate::http::openapi::generate::operation::{Content, Operation, operation};
use crate::http::openapi::generate::parameters::text;
use crate::http::openapi::generate::responses::NodeConfig;
use crate::http::openapi::generate::schemas::JsonObject;
use crate::http::request_bodies::LogLevelRequest;

pub fn host_metrics() -> Value {
    const GIB: u64 = 1 << 30;
    json!({
        "cpuUsage": 3.5, "ramTotal": 8 * GIB, "ramUsed": 2 * GIB, "ramFree": 6 * GIB, "ramUsage": 25.0,
        "diskTotal": 100 * GIB, "diskUsed": 10 * GIB, "diskFree": 90 * GIB, "diskUsage": 10.0,
        "ramTotalStr": "8.0 GB", "ramUsedStr": "2.0 GB", "ramFreeStr": "6.0 GB",
        "diskTotalStr": "100.0 GB", "diskUsedStr": "10.0 GB", "diskFreeStr": "90.0 GB",
        "availableProcessors": 4, "osName": "Linux", "osVersion": "6.1", "latency": 0.0,
    })
}

pub fn operations() -> Vec<Operation> {
    let cached = || text("If-None-Match", "\"3f9a\"", "Return 304 if the file still has this `ETag`.").in_header();
    let member =
        || text("node", "node2", "The id or URL of a member. The default is the node that receives the request.");
    let log_level = |level: &str| json!({"node": "node1", "level": level, "configured": "info"});
    vec![
        operation("GET /livez", "checkLiveness", "Check that the process is serving")
            .produces(Content::text("text/plain", "ok\n")),
        operation("GET /readyz", "checkReadiness", "Check that the node can serve requests")
            .describe("Returns one line per check. If a required check fails, the status is 503.")
            .produces(Content::text("text/plain", "[+] member\n[+] disk\n[+] raft\n[+] leader\n[+] state\n")),
        operation("GET /leaderz", "checkLeadership", "Check that the node is the leader")
            .describe(
                "The status is 503 unless the node is ready and leads a majority. A standalone node is its own leader.",
            )
            .produces(Content::text("text/plain", "ok\n")),
        operation("GET /metrics", "getPrometheusMetrics", "Get the metrics in Prometheus format")
            .produces(Content::text("text/plain", "# TYPE jettra_raft_term gauge\njettra_raft_term 2\n")),
        operation("GET /api/metrics", "getHostMetrics", "Get the resource usage of the node's host")
            .returns::<MachineMetrics>(host_metrics()),
        operation("GET /api/config", "getConfig", "Get the node's effective configuration")
            .returns::<NodeConfig>(json!({"Port": 8080, "limits": {"pageStreams": 64}})),
        operation("GET /api/cluster/report", "getNodeReport", "Collect a node's diagnostics for a bug report")
            .describe("Needs no leader. A section that fails or takes over 5 s is listed in `errors`, with status 200.")
            .parameter(member())
            .statuses(&[404])
            .returns::<NodeReport>(json!({
                "node": "node1", "url": "http://node1:8080", "errors": {}, "sections": {"config": {"Port": 8080}},
            })),
        operation("GET /api/log-level", "getLogLevel", "Get the node's log level")
            .parameter(member())
            .statuses(&[404])
            .returns::<LogLevel>(log_level("info")),
        operation("PUT /api/log-level", "setLogLevel", "Change the node's log level")
            .describe("Applies to one node, until it restarts or reloads its configuration.")
            .body::<LogLevelRequest>(json!({"level": "debug"}))
            .parameter(member())
            .statuses(&[404])
            .returns::<LogLevel>(log_level("debug")),
        operation("DELETE /api/log-level", "resetLogLevel", "Return to the node's configured log level")
            .parameter(member())
            .statuses(&[404])
            .returns::<LogLevel>(log_level("info")),
        operation("GET /api/openapi.json", "getOpenApi", "Get the OpenAPI document")
            .returns::<JsonObject>(json!({"openapi": "3.1.0", "paths": {}})),
        operation("GET /", "getWebUi", "Get the web UI")
            .parameter(cached())
            .produces(Content::text("text/html", "<!doctype html>"))
            .headers(&["ETag"])
            .statuses(&[304]),
        operation("GET /ui/{file}", "getWebUiFile", "Get a file of the web UI")
            .parameter(text("file", "app.js", "The path of the file, which may contain slashes."))
            .parameter(cached())
            .produces(Content::text("text/javascript", "export {};"))
            .produces(Content::text("text/css", "body { margin: 0 }"))
            .produces(Content::text("image/svg+xml", "<svg/>"))
            .headers(&["ETag"])
            .statuses(&[304, 404]),
    ]
}
