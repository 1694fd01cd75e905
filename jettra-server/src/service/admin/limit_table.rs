//! The fixed limits that a node reports with its configuration.

use crate::limits;

/// Name and value of each limit.
pub const TABLE: &[(&str, u64)] = &[
    ("bulkDocuments", limits::BULK_DOCUMENTS as u64),
    ("documentDepth", crate::document::json::MAX_DEPTH as u64),
    ("documentIdBytes", crate::document::names::MAX_DOCUMENT_ID as u64),
    ("headSeconds", limits::HEAD.as_secs()),
    ("bodySeconds", limits::BODY.as_secs()),
    ("requestSeconds", limits::TIMEOUT.as_secs()),
    ("http2Streams", limits::STREAMS as u64),
    ("queries", limits::SCANS as u64),
    ("queriesOfOneUser", limits::SCANS_PER_USER as u64),
    ("querySeconds", limits::QUERY.as_secs()),
    ("queryMemoryBytes", crate::query::memory::MAX_REQUIRED_BYTES as u64),
    ("imports", limits::IMPORTS as u64),
    ("backups", 1),
    ("indexBuilds", limits::INDEX_BUILDS as u64),
    ("schemaBytes", crate::document::validation::schema::MAX_SCHEMA_BYTES as u64),
    ("transactions", crate::transaction::MAX_TRANSACTIONS as u64),
    ("transactionIdleSeconds", crate::transaction::IDLE.as_secs()),
    ("transactionSeconds", crate::transaction::MAX_LIFETIME.as_secs()),
    ("transactionWrites", crate::transaction::WRITES as u64),
    ("transactionBytes", crate::transaction::WRITE_BYTES as u64),
    ("transactionReads", crate::transaction::READS as u64),
    ("watchers", limits::WATCHERS as u64),
    ("pageStreams", limits::UI_STREAMS as u64),
    ("tokenSeconds", limits::TOKEN_MS / 1000),
];
