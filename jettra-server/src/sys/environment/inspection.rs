//! Lets the simulator look inside a running node.

use std::collections::BTreeMap;

/// Amounts by their description. Zero means that there is none.
pub type Amounts = BTreeMap<String, u64>;

/// Reads the bookkeeping of a node, and changes nothing. No task of the node may run during a call.
pub trait Inspect: Send + Sync {
    /// The first difference between the state in memory and the same store, opened again and recounted.
    fn discrepancy(&self) -> Option<String>;

    /// The work that the periodic tasks of the cluster have yet to do at the time `now_ms`.
    fn unfinished_work(&self, now_ms: u64) -> Amounts;

    /// Everything that the node holds for requests. All of it must be released after they have ended.
    fn held_resources(&self) -> Amounts;

    /// The ids of the open transactions.
    fn open_transactions(&self) -> Vec<String>;
}
