//! Every metric that a node emits, for the `# HELP` lines of `/metrics` and for the manual.

/// A Prometheus metric type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A count that only grows.
    Counter,
    /// A current value.
    Gauge,
    /// A distribution of samples.
    Histogram,
}

/// The description of a metric.
#[derive(Debug)]
pub struct Metric {
    /// The name under which it is emitted.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// The text of its `# HELP` line.
    pub help: &'static str,
}

/// All metrics, grouped by subject.
#[rustfmt::skip]
pub const METRICS: &[Metric] = &[
    Metric { name: "jettra_requests_total", kind: Kind::Counter,
        help: "HTTP requests, by route and response status." },
    Metric { name: "jettra_request_seconds", kind: Kind::Histogram,
        help: "Time to handle an HTTP request, by route." },
    Metric { name: "jettra_mongo_commands_total", kind: Kind::Counter,
        help: "Commands of the MongoDB protocol, by command and result." },
    Metric { name: "jettra_mongo_command_seconds", kind: Kind::Histogram,
        help: "Time to handle a command of the MongoDB protocol, by command." },
    Metric { name: "jettra_connections", kind: Kind::Gauge,
        help: "Open connections." },
    Metric { name: "jettra_connections_cut_total", kind: Kind::Counter,
        help: "Connections closed to admit others at the connection limit." },
    Metric { name: "jettra_transactions", kind: Kind::Gauge,
        help: "Open transactions on this node." },
    Metric { name: "jettra_queries", kind: Kind::Gauge,
        help: "Running queries and downloads on this node." },
    Metric { name: "jettra_cursors", kind: Kind::Gauge,
        help: "Open cursors on this node." },
    Metric { name: "jettra_slow_queries_total", kind: Kind::Counter,
        help: "Operations that reached SlowQueryMs, timed out or were killed, by outcome." },
    Metric { name: "jettra_query_memory_bytes", kind: Kind::Gauge,
        help: "The part of QueryMemoryBytes in use, by holder: running queries or cursors." },
    Metric { name: "jettra_query_spill_bytes", kind: Kind::Gauge,
        help: "Temporary disk space that queries and cursors use." },
    Metric { name: "jettra_query_spilled_bytes_total", kind: Kind::Counter,
        help: "Bytes that queries have written to temporary disk space." },
    Metric { name: "jettra_watchers", kind: Kind::Gauge,
        help: "Open change streams on this node." },
    Metric { name: "jettra_logins_total", kind: Kind::Counter,
        help: "Password checks: right, wrong, slowed (rejected by the rate limit) or busy (no capacity to check)." },
    Metric { name: "jettra_rpc_refused_total", kind: Kind::Counter,
        help: "Rejected calls between nodes, such as bad_proof (wrong cluster secret), url (the URL is not this node's) and pace (rate limit)." },
    Metric { name: "jettra_raft_state", kind: Kind::Gauge,
        help: "1 for this node's Raft state (leader, follower, candidate or learner), 0 for the others." },
    Metric { name: "jettra_raft_term", kind: Kind::Gauge,
        help: "Current Raft term." },
    Metric { name: "jettra_raft_last_index", kind: Kind::Gauge,
        help: "Index of the last entry in this node's Raft log." },
    Metric { name: "jettra_raft_committed_index", kind: Kind::Gauge,
        help: "Highest log index that this node knows to be committed." },
    Metric { name: "jettra_raft_applied_index", kind: Kind::Gauge,
        help: "Highest log index that this node has applied." },
    Metric { name: "jettra_raft_durable_index", kind: Kind::Gauge,
        help: "Log index of this node's last checkpoint." },
    Metric { name: "jettra_raft_lag_entries", kind: Kind::Gauge,
        help: "On the leader, the number of log entries that a member lacks." },
    Metric { name: "jettra_apply_seconds", kind: Kind::Histogram,
        help: "Time to apply a batch of committed log entries." },
    Metric { name: "jettra_log_first_index", kind: Kind::Gauge,
        help: "Index of the oldest retained Raft log entry." },
    Metric { name: "jettra_log_disk_bytes", kind: Kind::Gauge,
        help: "Size of the Raft log on disk." },
    Metric { name: "jettra_log_append_seconds", kind: Kind::Histogram,
        help: "Time from an append to the Raft log until it is durable." },
    Metric { name: "jettra_log_fsync_seconds", kind: Kind::Histogram,
        help: "Time to write and sync a group of appends to the Raft log." },
    Metric { name: "jettra_log_group_appends", kind: Kind::Histogram,
        help: "Appends that share one fsync of the Raft log." },
    Metric { name: "jettra_data_bytes", kind: Kind::Gauge,
        help: "Disk space used by the documents (state) and the Raft log (log)." },
    Metric { name: "jettra_store_write_seconds", kind: Kind::Histogram,
        help: "Time to write the write buffer to the storage engine at a checkpoint." },
    Metric { name: "jettra_store_written_bytes_total", kind: Kind::Counter,
        help: "Bytes of write buffer written to the storage engine." },
    Metric { name: "jettra_store_unmerged_runs", kind: Kind::Gauge,
        help: "Sorted runs that await compaction (fjall only)." },
    Metric { name: "jettra_store_reopen_seconds", kind: Kind::Histogram,
        help: "Time to close and to open the store when it is reopened (sled only)." },
    Metric { name: "jettra_backup_interval_seconds", kind: Kind::Gauge,
        help: "Interval between scheduled backups; 0 without a schedule." },
    Metric { name: "jettra_backup_age_seconds", kind: Kind::Gauge,
        help: "Age of the newest scheduled backup, or the time spent waiting for the first; 0 without a schedule." },
    Metric { name: "jettra_backup_copy_age_seconds", kind: Kind::Gauge,
        help: "Age of the newest scheduled backup in the bucket; 0 without a bucket." },
    Metric { name: "jettra_backup_archive_age_seconds", kind: Kind::Gauge,
        help: "Age of the end of the continuous backup, as this node last saw it; 0 if it is off." },
    Metric { name: "jettra_backup_turned_off", kind: Kind::Gauge,
        help: "Parts of the backup schedule that were turned off or reset in the last 7 days, unless acknowledged." },
    Metric { name: "jettra_backup_backlog_bytes", kind: Kind::Gauge,
        help: "Changes that this node holds until they are archived." },
    Metric { name: "jettra_digest_checks_total", kind: Kind::Counter,
        help: "On the leader, comparisons of the members' data: same or different." },
    Metric { name: "jettra_digest_check_index", kind: Kind::Gauge,
        help: "Log index of the last comparison." },
    Metric { name: "jettra_digest_compared_nodes", kind: Kind::Gauge,
        help: "Members that took part in the last comparison." },
    Metric { name: "jettra_digest_mismatch", kind: Kind::Gauge,
        help: "On the leader, 1 while a member's copy of a collection differs from the others." },
    Metric { name: "jettra_corruption_timestamp_seconds", kind: Kind::Gauge,
        help: "When this node found the corruption that its last start repaired, in seconds since 1970." },
    Metric { name: "jettra_scrub_keys_total", kind: Kind::Counter,
        help: "Keys verified by the scrub." },
    Metric { name: "jettra_scrub_bytes_total", kind: Kind::Counter,
        help: "Bytes of files whose checksums the scrub has verified." },
    Metric { name: "jettra_scrub_passes_total", kind: Kind::Counter,
        help: "Completed scrub passes." },
    Metric { name: "jettra_scrub_progress", kind: Kind::Gauge,
        help: "Progress of the current scrub pass, from 0 to 1." },
    Metric { name: "jettra_scrub_last_pass_seconds", kind: Kind::Gauge,
        help: "Duration of the last completed scrub pass." },
    Metric { name: "jettra_doctor_findings", kind: Kind::Gauge,
        help: "On the leader, the number of problems that the doctor reports." },
    Metric { name: "jettra_tls_expiry_timestamp_seconds", kind: Kind::Gauge,
        help: "With TLS, the earliest expiry of this node's certificate, its intermediates and its CA, in seconds since 1970." },
    Metric { name: "jettra_clock_ahead_seconds", kind: Kind::Gauge,
        help: "Offset of this node's clock from the median of the voters' clocks; negative if it is behind." },
    Metric { name: "jettra_log_lines_dropped_total", kind: Kind::Counter,
        help: "Log lines dropped because standard error was not read fast enough." },
    Metric { name: "process_resident_memory_bytes", kind: Kind::Gauge,
        help: "Resident memory of the process." },
];

/// Gives the help texts to the installed metrics recorder.
pub fn describe() {
    for &Metric { name, kind, help } in METRICS {
        match kind {
            Kind::Counter => metrics::describe_counter!(name, help),
            Kind::Gauge => metrics::describe_gauge!(name, help),
            Kind::Histogram => metrics::describe_histogram!(name, help),
        }
    }
}
