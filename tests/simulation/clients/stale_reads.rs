//! Writes on one node, and at once reads on the victim of the latest fault, which is the most likely to be behind.

use crate::workload::clients::{Desk, plain};
use crate::workload::history::Op;
use crate::world::{World, machine_name};

pub async fn step(world: &World, desk: &mut Desk) {
    let victim = machine_name(world.trace().last("fault").unwrap_or(0));
    let Some(reader) = desk.work.directory.find(&victim) else { return };
    let Some(writer) = desk.node_after(&victim) else { return };
    let key = desk.hot(1);

    let write = Op::Save { tag: desk.work.tag() };
    plain::call(desk, &writer, key, write).await;

    let read = desk.read();
    plain::call(desk, &reader, key, read).await;
}
