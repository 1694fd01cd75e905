//! Faults of continuous backup: the link to the bucket, the settings, and members that missed a change of them.

use reqwest::Method;
use serde_json::{Value, json};

use super::{Aim, Fault, FaultTask, Which, membership, seconds, start};
use crate::archive::{Policy, SCHEDULE, request};
use crate::network::Quality;
use crate::world::{Claim, Need, World};

/// The ledger alone fills this backlog in a few seconds.
const SMALL_BACKLOG_BYTES: u64 = 100_000;
const DEFAULT_BACKLOG_BYTES: u64 = 1 << 30;

struct BucketFault {
    name: &'static str,
    aim: fn(&mut Aim) -> Option<FaultTask>,
}

pub fn all() -> Vec<Box<dyn Fault>> {
    vec![
        Box::new(BucketFault { name: "bucket outage", aim: outage }),
        Box::new(BucketFault { name: "slow bucket", aim: slow_link }),
        Box::new(BucketFault { name: "archive gap", aim: gap }),
        Box::new(BucketFault { name: "backup settings", aim: settings }),
        Box::new(BucketFault { name: "returning member", aim: returning_member }),
    ]
}

impl Fault for BucketFault {
    fn name(&self) -> &'static str {
        self.name
    }

    fn weight(&self) -> usize {
        12
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::Archive]
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        (self.aim)(aim)
    }
}

/// The bucket executes the requests of one node or of all, but its responses do not arrive.
fn outage(aim: &mut Aim) -> Option<FaultTask> {
    aim.take(Claim::Bucket)?;
    let world = aim.world.clone();
    let time = aim.seed.between(seconds(3), seconds(20));
    let mut downlinks: Vec<_> = world.archive().gateway.uplinks().into_iter().map(|(from, to)| (to, from)).collect();
    if aim.seed.chance(40) {
        downlinks = vec![*aim.seed.pick(&downlinks)];
    }

    aim.entry.note(format!("{downlinks:?} for {time:.1?}"));
    Some(Box::pin(async move {
        let _cut = world.archive().gateway.links.cut(&downlinks);
        world.rest(time).await;
        Ok(())
    }))
}

fn slow_link(aim: &mut Aim) -> Option<FaultTask> {
    aim.take(Claim::Bucket)?;
    let world = aim.world.clone();
    let time = aim.seed.between(seconds(5), seconds(20));
    let rate = *aim.seed.pick(&[15_000, 60_000, 250_000]);

    aim.entry.note(format!("{rate} bytes per second for {time:.1?}"));
    Some(Box::pin(async move {
        let gateway = &world.archive().gateway;
        let _throttled = gateway.links.impair(&gateway.uplinks(), Quality { rate: Some(rate), ..Quality::default() });
        world.rest(time).await;
        Ok(())
    }))
}

/// The bucket closes all connections for longer than the backlog lasts.
fn gap(aim: &mut Aim) -> Option<FaultTask> {
    aim.take(Claim::Bucket)?;
    let world = aim.world.clone();

    aim.entry.note("the bucket is down and the backlog is small");
    Some(Box::pin(async move {
        let gateway = &world.archive().gateway;
        let _disconnected = gateway.links.expel(gateway.server_place());
        set_backlog(&world, SMALL_BACKLOG_BYTES).await?;
        world.rest(seconds(12)).await;
        set_backlog(&world, DEFAULT_BACKLOG_BYTES).await
    }))
}

async fn set_backlog(world: &World, bytes: u64) -> Result<(), String> {
    let settings = json!({ "backupBacklogBytes": bytes });
    request(&world.machines, Method::PUT, "/api/cluster/settings", &settings).await.map(drop)
}

fn settings(aim: &mut Aim) -> Option<FaultTask> {
    aim.take(Claim::Schedule)?;
    let world = aim.world.clone();
    let policy = Policy { every_seconds: *aim.seed.pick(&[10, 20, 30]), keep: *aim.seed.pick(&[3, 6, 12]) };

    aim.entry.note(format!("{policy:?}"));
    Some(Box::pin(async move { world.archive().set_policy(&world.machines, policy).await }))
}

/// The node that makes the backups is down while they expire and `keep` is raised. It returns with its old files and
/// settings, as a member or after it was removed.
fn returning_member(aim: &mut Aim) -> Option<FaultTask> {
    aim.take(Claim::Schedule)?;
    aim.take(Claim::Membership)?;
    let followers = [aim.machine(Which::Follower)?, aim.machine(Which::Follower)?];
    let world = aim.world.clone();
    let entry = aim.entry.clone();
    let is_removed = aim.seed.chance(50);
    let mut seed = aim.seed.clone();

    Some(Box::pin(async move {
        world.archive().set_policy(&world.machines, Policy::SHORTEST).await?;
        world.rest(seconds(2)).await;
        let schedule = request(&world.machines, Method::GET, SCHEDULE, &Value::Null).await?;
        let maker = followers.iter().find(|machine| schedule["last"]["node"] == machine.name.as_str());
        let machine = maker.unwrap_or(&followers[0]);

        machine.node.lock().await.kill();
        entry.note(format!("{} is down{}", machine.name, if is_removed { " and removed" } else { "" }));
        if is_removed {
            membership::remove(&world, machine, &mut seed).await?;
        }
        world.rest(seconds(40)).await;
        world.archive().set_policy(&world.machines, Policy { keep: 20, ..Policy::SHORTEST }).await?;
        world.rest(seconds(25)).await;

        start(machine, &entry).await;
        if is_removed {
            world.rest(seconds(6)).await;
            membership::add(&world, machine, false, &mut seed, &entry).await?;
        }
        Ok(())
    }))
}
