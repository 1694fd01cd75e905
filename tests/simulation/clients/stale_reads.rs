//! Writes on one node, and at once reads on another that may be behind.

use std::time::Duration;

use tokio::time::sleep;

use crate::workload::clients::{ClientContext, plain, wire};
use crate::workload::directory::Target;
use crate::workload::history::Op;
use crate::world::{World, machine_name};

/// A node that may be behind. The victim of the latest fault is the most likely one.
pub fn lagging_node(world: &World, desk: &mut ClientContext) -> Option<Target> {
    if desk.seed.chance(60) { node_of_last(world, desk, "fault") } else { desk.node() }
}

pub fn recent_leader(world: &World, desk: &ClientContext) -> Option<Target> {
    node_of_last(world, desk, "election")
}

fn node_of_last(world: &World, desk: &ClientContext, event: &str) -> Option<Target> {
    desk.work.directory.find(&machine_name(world.trace().last(event)?))
}

pub async fn step(world: &World, desk: &mut ClientContext) {
    let directory = desk.work.directory.clone();
    let Some(reader) = lagging_node(world, desk) else { return };

    // The leader acknowledges a write first.
    let leader = recent_leader(world, desk).filter(|leader| *leader != reader);
    let Some(writer) = leader.or_else(|| desk.node_after(&reader.name)) else { return };

    // A read that starts before the write commits makes the node ask for an index, which the later read must not use.
    let key = desk.hot(1);
    let read = desk.read();
    let database = &desk.work.options.database;
    let early_read = wire::request(&desk.http, &directory, &reader.url, database, &desk.work.name(key), &read);
    tokio::task::spawn_local(wire::send(early_read));

    let max_lead = Duration::from_millis(*desk.seed.pick(&[10, 30, 100]));
    sleep(desk.seed.between(Duration::ZERO, max_lead)).await;

    let write = Op::Save { tag: desk.work.tag() };
    plain::call(desk, &writer, key, write).await;
    plain::call(desk, &reader, key, read).await;
}
