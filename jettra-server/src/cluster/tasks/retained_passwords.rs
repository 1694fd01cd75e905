//! Discards the retained passwords that have expired.
//!
//! Each node rejects such a password by its own clock. The command also ends its transactions and streams.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::indexes::propose;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::raft::Consensus;
use crate::state::{NewUser, OldPassword, Op};

const INTERVAL: Duration = Duration::from_secs(1);
const MAX_PER_RUN: usize = 100;

pub(super) struct PasswordExpiry;

impl PeriodicTask for PasswordExpiry {
    const NAME: &'static str = "the expiry of retained passwords";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let users = consensus.state().users();
        let now_ms = cx.clock.time_ms();

        let mut discards = Vec::new();
        for (name, known) in users.iter() {
            if known.retained.as_ref().is_some_and(|old| old.has_expired(now_ms)) && discards.len() < MAX_PER_RUN {
                let unchanged = NewUser::new(name.clone(), known.roles.clone(), known.password_hash.clone());
                let user = NewUser { old_password: OldPassword::Discard, ..unchanged };
                discards.push(Op::SetUser { user, only_if_no_admin: false, expected: Some(known.changed) });
            }
        }

        if discards.is_empty() {
            cx.local.failures.clear(&Task::PASSWORD_EXPIRY);
        }
        for discard in discards {
            if cx.local.failures.track(&Task::PASSWORD_EXPIRY, propose(cx, discard).await).is_err() {
                return;
            }
        }
    }
}
