//! The state of a tailable cursor between commands.

use crate::dialect::Find;
use crate::service::Namespace;
use crate::service::watch::tail::{Tail, TailPosition};

pub struct TailableCursor {
    pub namespace: Namespace,
    pub tail: Tail,
    /// Its offset and limit count down.
    pub find: Find,
    /// `None` before the first batch.
    pub position: Option<TailPosition>,
    /// Whether `getMore` waits for a document.
    pub awaits_data: bool,
}
