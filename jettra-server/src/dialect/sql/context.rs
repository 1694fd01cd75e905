//! The state that all queries of one statement share.

use super::counters::{Counters, QuerySize};
use super::input::Input;
use super::names::Resolver;
use crate::error::Result;

pub(super) struct Context<'a> {
    pub input: &'a Input<'a>,
    pub counters: Counters<'a>,
    pub names: Resolver<'a>,
}

impl Context<'_> {
    /// Counts queries that reach `levels` below the current one.
    pub fn add_queries(&mut self, selects: usize, levels: usize) -> Result<()> {
        self.counters.add_queries(QuerySize { selects, levels: self.names.level() + levels })
    }
}
