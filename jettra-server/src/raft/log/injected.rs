//! The log's injected bugs: see [`crate::planted`].
#![allow(clippy::unnecessary_wraps, reason = "each stands in for a write that can fail")]

use std::io;

use super::group::{self, Waiting};
use super::{LogStore, Vote};

impl LogStore {
    pub(super) fn keep_vote_in_memory(&self, vote: Vote) -> io::Result<()> {
        self.shared.summary.lock().vote = Some(vote);
        Ok(())
    }

    pub(super) fn acknowledge_at_once(&self, waiting: Waiting) -> io::Result<()> {
        group::complete_appends(vec![waiting], &self.shared, &Ok(()));
        Ok(())
    }
}
