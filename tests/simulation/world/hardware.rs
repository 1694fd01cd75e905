//! The parts of the world that a machine's devices use.

use super::ledger::Ledger;
use super::rng::Rng;
use super::time::Time;
use super::trace::{MachineId, Trace};

#[derive(Debug, Clone)]
pub struct Hardware {
    pub id: MachineId,
    pub name: String,
    pub rng: Rng,
    pub time: Time,
    pub trace: Trace,
    pub ledger: Ledger,
}
