//! Finds out whether the data in a stopped member's directory may become a new cluster's.

use bytes::Bytes;
use clap::Args;

use crate::state::{Command, MemberDoc, Op};

/// The only way to take data from a quarantined member.
#[derive(Debug, Clone, Copy, Args)]
pub struct Override {
    /// Use a member's data even if it is in quarantine because it differs from that of the majority
    #[arg(long)]
    pub accept_quarantined: bool,
}

/// The advice if only a quarantined directory was given or chosen.
pub const ADVICE: &str = "use the directory of another member, or pass --accept-quarantined if none is left";

/// The `members` of a checkpoint, with the quarantines that the later `commands` of a log begin and end.
pub fn members_after<'a>(mut members: Vec<MemberDoc>, commands: impl Iterator<Item = &'a Bytes>) -> Vec<MemberDoc> {
    for command in commands {
        let Ok((Command { op: Op::ClusterUpdateNode { nodes }, .. }, _)) = Command::decode(command) else { continue };
        for change in nodes {
            let doc = members.iter_mut().find(|doc| doc.id == change.id.as_str());
            if let (Some(doc), Some(quarantine)) = (doc, change.quarantine) {
                doc.quarantine = quarantine;
            }
        }
    }
    members
}
