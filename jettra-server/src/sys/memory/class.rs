//! The consumers of a node's shared memory.

const MAX_MEDIUM_BYTES: usize = 1 << 20;
/// The decoded form of a write of 1,000 ordinary documents.
pub const MAX_MEDIUM_DECODED_BYTES: usize = 4 << 20;

/// What a charge pays for.
///
/// A request takes its charges in the order of this list, and at most one of each class. A class that serves started
/// work admits its first charge even if memory is short, so requests cannot wait for each other in a cycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The body of a request without credentials.
    Login,
    /// The body of a call between nodes that carries no client's work, such as a vote.
    Control,
    /// The body of a read.
    ReadRequest,
    /// The body of any other request.
    Request,
    /// A small write, or one that waits. The write queue limits these, so they never wait for memory.
    SmallWrite,
    /// The body of a request that another node has admitted.
    Forwarded,
    /// The decoded form of a message, as far as the charge of its body does not cover it.
    Decoded,
    /// Parsed filters, pipelines and patterns.
    Parsed,
    /// The values that a statement computes while it is parsed.
    Constants,
    /// The documents that a query, an update or a commit works on.
    Work,
    /// A response that is collected for another node.
    Relayed,
    Response,
    /// The large events of watchers.
    Events,
    /// The read buffers of a query that has run for long.
    LongQuery,
    /// The operators of queries, and cursors.
    Queries,
    Transactions,
    /// Connections and the vector cache, which are measured instead of admitted.
    Measured,
    /// The reservation for a large log entry.
    Entry,
}

impl Class {
    pub const ALL: [Class; 18] = [
        Class::Login,
        Class::Control,
        Class::ReadRequest,
        Class::Request,
        Class::SmallWrite,
        Class::Forwarded,
        Class::Decoded,
        Class::Parsed,
        Class::Constants,
        Class::Work,
        Class::Relayed,
        Class::Response,
        Class::Events,
        Class::LongQuery,
        Class::Queries,
        Class::Transactions,
        Class::Measured,
        Class::Entry,
    ];

    /// The memory that one byte stands for. A written document is also held as JSON, as a command and as a log entry.
    pub(super) fn weight(self) -> usize {
        match self {
            Class::ReadRequest => 2,
            Class::Request | Class::Forwarded => 4,
            _ => 1,
        }
    }

    /// Charges up to this size may use the class's own reserve.
    pub(super) fn max_small_bytes(self) -> usize {
        match self {
            Class::Login | Class::Control | Class::ReadRequest | Class::Request | Class::Forwarded => 16 << 10,
            Class::Response => 256 << 10,
            _ => 0,
        }
    }

    /// Charges up to this cost may use the memory that large ones leave.
    pub(super) fn max_medium_bytes(self) -> usize {
        if self == Class::Decoded { MAX_MEDIUM_DECODED_BYTES } else { MAX_MEDIUM_BYTES }
    }

    /// Whether it serves a request that has already been admitted.
    pub(super) fn is_started(self) -> bool {
        (Class::Forwarded..=Class::Events).contains(&self)
    }

    /// The label in metrics.
    pub fn holder(self) -> &'static str {
        match self {
            Class::Login | Class::Control | Class::ReadRequest | Class::Request | Class::Forwarded => "requests",
            Class::SmallWrite | Class::Decoded | Class::Parsed | Class::Constants | Class::Work => "requests",
            Class::Relayed | Class::Response | Class::Events => "responses",
            Class::LongQuery | Class::Queries => "queries",
            Class::Transactions => "transactions",
            Class::Measured => "connections_and_vectors",
            Class::Entry => "large_write",
        }
    }
}
