//! A member whose data differs from the majority's, although its log has the same ids.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::{REQUEST_TIMEOUT, write};
use crate::faults::injection::Injection;
use crate::liveness::MAX_RECOVERY;
use crate::operator;
use crate::world::Machine;

const DOCUMENT: &str = "/api/doc?db=finale&col=prices&id=1";
const RIGHT: &str = "right value";
const WRONG: &str = "wrong value";
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const FETCH_PAUSE: Duration = Duration::from_secs(5 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// One member applies another value than the others. Once it is in quarantine, sound members need a state while it is
/// the nearest source. Its value must reach no client and no other member, and a repair must cure it: its
/// own, or one that an operator starts before that.
pub async fn differing_data(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    operator::voters(world).await.filter(|voters| voters.len() >= 3)?;
    operator::disable_autopilot(world).await;

    let leader = operator::leader(world).await?;
    let mut sound = world.members();
    cx.rng.shuffle(&mut sound);
    let victim = sound.remove(sound.iter().position(|machine| machine.id() != leader.id())?);
    let repairs_itself = cx.rng.percent(50);
    victim.fetch_after(if repairs_itself { cx.rng.millis(0..=10_000) } else { DAY });
    make_differ(cx, &victim, &sound).await?;
    cx.announce(victim.name());

    // A snapshot may cure it first.
    let is_noticed = async || read(cx, &victim, "linearizable").await.filter(|body| has_any(body, &["differs", RIGHT]));
    world.until("the difference is noticed", MAX_RECOVERY, is_noticed).await;

    let disturb = async {
        for _ in 0..2 {
            let member = cx.rng.pick(&sound);
            if cx.rng.percent(50) {
                repair(member).await
            } else {
                leave_behind(cx, member, &sound).await
            }
            join_all(sound.iter().map(|machine| wait_for_right_value(cx, machine))).await;
        }
        if !repairs_itself {
            repair(&victim).await;
        }
        // A fetch that finds its source down is repeated only after minutes.
        let serves = async || read(cx, &victim, "linearizable").await.filter(|body| body.contains(RIGHT));
        world.until("the victim serves the right value", MAX_RECOVERY + FETCH_PAUSE, serves).await;
    };
    tokio::select! {
        biased;
        () = disturb => {}
        () = forbid_wrong_value(cx, &victim, &sound) => {}
    }
    Some(())
}

/// Alters a command in the victim's log before it is applied, and restores it afterwards, so that only the state differs.
async fn make_differ(cx: &Injection, victim: &Machine, sound: &[Machine]) -> Option<()> {
    let world = &cx.world;
    victim.disk().set_slow_commands(RIGHT, MAX_RECOVERY);
    let request = world.http().request("PUT", format!("{}{DOCUMENT}", sound[0].url())).json(&json!({ "value": RIGHT }));
    request.timeout(REQUEST_TIMEOUT).send().await.ok().filter(|response| response.status < 300)?;
    join_all(sound.iter().map(|machine| wait_for_right_value(cx, machine))).await;

    victim.kill().await;
    victim.disk().set_slow_commands(RIGHT, Duration::ZERO);
    victim.disk().alter_commands(RIGHT, WRONG);
    victim.start().await;
    let has_applied = async || read(cx, victim, "local").await.filter(|body| has_any(body, &[RIGHT, WRONG]));
    let body = world.until("the victim applies the command", MAX_RECOVERY, has_applied).await;

    // A clean stop writes a checkpoint, so the command is not applied again.
    victim.stop().await;
    victim.disk().alter_commands(WRONG, RIGHT);
    victim.start().await;
    body.contains(WRONG).then_some(())
}

async fn repair(machine: &Machine) {
    machine.kill().await;
    machine.disk().mark_state_corrupt().unwrap();
    machine.start().await;
}

/// Makes `member` miss some entries, and return while the other sound members are down. Only the victim can then lead.
async fn leave_behind(cx: &Injection, member: &Machine, sound: &[Machine]) {
    let others: Vec<&Machine> = sound.iter().filter(|machine| machine.id() != member.id()).collect();
    member.kill().await;
    for number in 0..12 {
        write(cx, others[0], &format!("missed-{number}")).await;
    }
    // The log is purged after the next checkpoint.
    sleep(cx.rng.millis(0..=2_000)).await;

    join_all(others.iter().map(|machine| machine.kill())).await;
    member.start().await;
    sleep(cx.rng.millis(2_000..=5_000)).await;
    join_all(others.iter().map(|machine| machine.start())).await;
}

async fn wait_for_right_value(cx: &Injection, machine: &Machine) {
    let serves = async || read(cx, machine, "linearizable").await.filter(|body| body.contains(RIGHT));
    cx.world.until(&format!("{} serves the right value", machine.name()), MAX_RECOVERY, serves).await;
}

/// Never completes. Only local reads of the victim may return its value.
async fn forbid_wrong_value(cx: &Injection, victim: &Machine, sound: &[Machine]) {
    let observe = async |(machine, consistency): (&Machine, &str)| {
        loop {
            if read(cx, machine, consistency).await.is_some_and(|body| body.contains(WRONG)) {
                let message = format!("{} serves the data of {}", machine.name(), victim.name());
                cx.world.fail("quarantined data stays on its member", message);
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let readers = sound.iter().map(|machine| (machine, "local")).chain([(victim, "linearizable")]);
    join_all(readers.map(observe)).await;
}

/// The body of the response, which may be an error.
async fn read(cx: &Injection, machine: &Machine, consistency: &str) -> Option<String> {
    let url = format!("{}{DOCUMENT}&consistency={consistency}", machine.url());
    Some(cx.world.http().request("GET", url).timeout(REQUEST_TIMEOUT).send().await.ok()?.text())
}

fn has_any(body: &str, texts: &[&str]) -> bool {
    texts.iter().any(|text| body.contains(text))
}
