//! Properties of an operation that decide whether it may be proposed: its effect on disk space and on restores.

use super::op::Op;
use super::write::{Action, Write};

impl Op {
    /// The writes by id that it consists of, if any.
    pub fn writes(&self) -> &[Write] {
        match self {
            Op::Write(write) => std::slice::from_ref(write),
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. }
            | Op::Commit { writes, .. } => writes,
            _ => &[],
        }
    }

    /// Whether the operation adds data, and so is rejected while a disk is nearly full. The others free space, or are
    /// small and needed to administer the cluster.
    pub fn brings_in(&self) -> bool {
        match self {
            Op::Write(write) => write.brings_in(),
            Op::Modify(modify) => modify.update.is_some(),
            Op::Sequence { commands, .. } => commands.iter().any(|command| command.op.brings_in()),
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. }
            | Op::Commit { writes, .. } => writes.iter().any(Write::brings_in),
            Op::Load { .. }
            | Op::CreateDatabase { .. }
            | Op::RenameDatabase { .. }
            | Op::FinishRestore { .. }
            | Op::CreateCollection { .. }
            | Op::Collection { .. }
            | Op::RenameCollection { .. }
            | Op::CreateIndex { .. }
            | Op::BuildIndex { .. }
            | Op::BuildIndexUpTo { .. } => true,
            Op::DeleteDatabase { .. }
            | Op::AlterDatabase { .. }
            | Op::DeleteCollection { .. }
            | Op::DeleteIndex { .. }
            | Op::Expire
            | Op::ExpireUpTo { .. }
            | Op::History(_)
            | Op::ClusterInit { .. }
            | Op::ClusterRegister { .. }
            | Op::ClusterDeregister { .. }
            | Op::ClusterStop { .. }
            | Op::ClusterUpdateNode { .. }
            | Op::SetUser { .. }
            | Op::SetVerifier { .. }
            | Op::NotePasswordUse { .. }
            | Op::DeleteUser { .. }
            | Op::TokenIssue { .. }
            | Op::TokenRenew { .. }
            | Op::TokenEnd { .. }
            | Op::RotateTokenKey { .. }
            | Op::Audit(_)
            | Op::AuditEvents(_)
            | Op::ClusterEvent(_)
            | Op::DigestCheck
            | Op::SetSettings(_)
            | Op::RaiseFeatureLevel { .. } => false,
        }
    }

    /// Whether it contains ids or values in the value model of a database, or creates a database implicitly.
    pub fn depends_on_model(&self) -> bool {
        matches!(
            self,
            Op::Write(_)
                | Op::Batch(_)
                | Op::UnorderedBatch(_)
                | Op::InsertSlice { .. }
                | Op::Amend { .. }
                | Op::Modify(_)
                | Op::Sequence { .. }
                | Op::Commit { .. }
                | Op::Load { .. }
                | Op::CreateCollection { .. }
                | Op::Collection { .. }
                | Op::CreateIndex { .. }
        )
    }
}

impl Write {
    /// Whether it can only add a document.
    pub fn is_insert(&self) -> bool {
        matches!((&self.action, self.condition), (Action::Save(_), Some(super::Condition::Absent)))
    }

    fn brings_in(&self) -> bool {
        !matches!(self.action, Action::Delete { .. } | Action::Check { .. })
    }
}
