//! The server's log and its encoding of appends, at the module paths that they expect.

#[path = "../../src/raft/batch_limit.rs"]
mod batch_limit;
#[path = "../../src/raft/network/commit_notices.rs"]
pub mod commit_notices;
#[path = "../../src/raft/deferred.rs"]
mod deferred;
#[path = "../../src/raft/log/mod.rs"]
pub mod log;
#[path = "../../src/raft/log_storage.rs"]
pub mod log_storage;
#[path = "../../src/raft/messages.rs"]
pub mod messages;
#[path = "../../src/raft/wire.rs"]
pub mod wire;

pub mod types {
    use super::log::{LeaderId, Member, Proposal};

    openraft::declare_raft_types!(
        pub TypeConfig:
            D = Proposal,
            R = (),
            NodeId = u64,
            Node = Member,
            LeaderId = LeaderId,
            AsyncRuntime = openraft_rt_tokio::TokioRuntime,
    );

    pub fn proposal(bytes: bytes::Bytes) -> Proposal {
        Proposal(bytes)
    }
}
