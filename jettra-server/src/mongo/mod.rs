//! MongoDB's wire protocol: parses a command, calls the service, and renders the reply.
//!
//! Each node presents itself as a router, since it forwards writes and serves linearizable reads, or as a member of a
//! replica set (`topology`).
//!
//! - `listener`, `connection`: accepting connections, and the messages of one; `memory`: their budgets
//! - `server`, `client`, `stream_state`: the state of the node, of a connection and of a change stream; `counters`: statistics
//! - `frame`: OP_MSG and OP_QUERY; `cluster_time`: log indexes as times
//! - `decode`, `encode`, `transcode`: from BSON to the JSON of a value model, and back; `batch`: the rows of a reply
//! - `dispatch`: from a command to the service's context; `fields`, `request`: its arguments; `commands`: the table of commands
//! - `first_write`: identifies the write that begins a transaction; `transaction_tag`: its session in change events
//! - `sessions`: retryable writes and transactions; `failure`, `expression_codes`, `duplicate_key`: error codes and labels
//! - `recent_sessions`: the sessions in use; `listing_state`: a cursor over collections or indexes
//! - `statement`: commands that arrive as mongosh text
//! - `advice`: the remedies in error messages; `audit`: denials and exports

mod advice;
mod audit;
mod batch;
mod client;
mod cluster_time;
mod commands;
mod connection;
mod counters;
mod decode;
mod dispatch;
mod duplicate_key;
mod encode;
mod expression_codes;
mod failure;
mod fields;
mod first_write;
mod frame;
mod listener;
mod listing_state;
mod memory;
mod recent_sessions;
mod request;
mod server;
mod sessions;
mod statement;
mod stream_state;
mod tail_state;
#[cfg(test)]
mod tests;
mod topology;
mod transaction_tag;
mod transcode;

#[cfg(test)]
pub(crate) use commands::reference;
pub use listener::serve;
pub use server::Server;
pub use statement::run_statement;

/// Parses a message and converts its documents to JSON and back, as a fuzz target.
///
/// # Panics
/// If a document does not survive the round trip.
#[cfg(any(test, feature = "fuzzing"))]
#[allow(clippy::expect_used)]
pub fn round_trip(bytes: &[u8]) {
    use crate::document::{ValueModel, json};

    let Some((head, body)) = bytes.split_first_chunk() else { return };
    let Ok(message) = frame::Header::parse(head).and_then(|header| frame::Message::parse(&header, body)) else {
        return;
    };
    let to_json = |document| decode::to_json(bson::RawBsonRef::Document(document), decode::Target::Bson);
    for document in message.sequences.iter().flat_map(|(_, documents)| documents).chain([&message.body]) {
        // Compaction rejects duplicate field names.
        let Some(text) = to_json(document).ok().filter(|text| json::compact_plain(text).is_ok()) else { continue };
        assert_eq!(
            json::compact_data(&text, ValueModel::Bson, crate::document::parsing::semantics::Semantics::Latest)
                .expect("valid Extended JSON"),
            text,
            "the text is in its stored form"
        );
        let mut writer = encode::Writer::new();
        writer.members(&text, ValueModel::Bson).expect("a stored document can be encoded");
        let encoded = writer.finish();
        assert_eq!(crate::document::value::size::BsonSize::of(&text, ValueModel::Bson).bytes, encoded.len());
        let decoded = bson::RawDocument::from_bytes(&encoded).expect("valid BSON");
        assert_eq!(decode::to_json(bson::RawBsonRef::Document(decoded), decode::Target::Bson).ok(), Some(text));
    }
}
