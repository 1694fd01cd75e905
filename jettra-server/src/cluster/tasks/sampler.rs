//! The leader takes a sample every two seconds and the other members fetch it, so the history survives a change of leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::membership::leadership::transfer_if_skewed;
use crate::cluster::status::samples::Sample;
use crate::cluster::status::traffic::{NodeTraffic, Percentiles, ProcessUsage, per_second};
use crate::cluster::status::view::lag;
use crate::raft::{Consensus, Envelope, RaftStatus};

/// The interval between samples.
const INTERVAL: Duration = Duration::from_secs(2);
/// The time limit for fetching the leader's samples.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Takes samples on the leader. On other nodes, fetches them from the leader.
pub(super) struct Sampler {
    /// The end of the previous sampling interval.
    last: Instant,
    /// The CPU time of the process at that moment.
    cpu_time: Duration,
}

impl Default for Sampler {
    fn default() -> Self {
        Sampler { last: Instant::now(), cpu_time: Duration::ZERO }
    }
}

impl Sampler {
    /// The usage during the `period` since the previous call.
    fn take_usage(&mut self, cx: &TaskContext, period: Duration) -> ProcessUsage {
        let host = &cx.local.environment.host;
        let cpu_time = cx.blocking().process_cpu_time();
        let previous = std::mem::replace(&mut self.cpu_time, cpu_time);

        // The first period does not include the start of the process.
        let used_ms = if previous.is_zero() { 0 } else { cpu_time.saturating_sub(previous).as_millis() as u64 };
        ProcessUsage {
            used_cores: per_second(used_ms, period).round() / 1e3,
            cores: host.cores(),
            used_bytes: host.anonymous_bytes().or_else(|| host.resident_bytes()),
            total_bytes: cx.local.options().memory.total,
        }
    }
}

impl PeriodicTask for Sampler {
    const NAME: &'static str = "the sampler";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let taken = consensus.commits().take();
        let passed = std::mem::replace(&mut self.last, Instant::now()).elapsed();
        let traffic = cx.samples.traffic.take(passed, self.take_usage(cx, passed));
        let raft_status = consensus.raft_status();
        // A leader without a majority takes no samples, so the charts show the outage as a gap.
        if raft_status.live_leader == Some(raft_status.id) {
            transfer_if_skewed(&cx.clock, &cx.local, consensus, &raft_status).await;

            cx.samples.traffic.report(raft_status.id, traffic);
            let members = consensus.state().members().into_iter();
            let sample = Sample {
                time: cx.clock.time_ms().max(cx.samples.newest() + 1),
                writes_per_second: per_second(taken.count, passed),
                commit_ms: Percentiles::of(taken),
                lag: lags(consensus, &raft_status),
                nodes: members.filter_map(|doc| Some((doc.id, cx.samples.traffic.of(doc.raft_id)?))).collect(),
            };
            cx.samples.keep(vec![sample]);
            return;
        }
        cx.clock.refresh(&raft_status);
        if let Some(fresh) = fetch_samples(cx, consensus, &raft_status, traffic).await {
            cx.samples.keep(fresh);
        }
    }
}

fn lags(consensus: &Consensus, raft_status: &RaftStatus) -> BTreeMap<String, u64> {
    let others = consensus.state().members().into_iter().filter(|doc| doc.raft_id != raft_status.id);
    others.filter_map(|doc| Some((doc.id, lag(raft_status, doc.raft_id)?))).collect()
}

/// The leader's response to `samples`.
#[derive(Debug, Serialize, Deserialize)]
pub struct SamplesResponse<S> {
    samples: Vec<S>,
    /// The leader's wall clock, in milliseconds since 1970.
    clock: u64,
    /// The leader's estimates of the other members' clocks, by Raft id.
    clocks: BTreeMap<u64, u64>,
}

/// Fetches the samples that this node lacks from the leader, and exchanges clock readings with it.
async fn fetch_samples(
    cx: &TaskContext,
    consensus: &Consensus,
    raft_status: &RaftStatus,
    traffic: NodeTraffic,
) -> Option<Vec<Sample>> {
    let leader = raft_status.live_leader.filter(|id| *id != raft_status.id)?;
    let peer = cx.local.peers.member(leader, &raft_status.member(leader)?.url);
    let call = Envelope {
        cluster: consensus.cluster().to_owned(),
        from: consensus.id(),
        to: leader,
        body: json!({"after": cx.samples.newest(), "clock": cx.local.environment.clock.now_ms(), "traffic": traffic}),
    };

    let sent = Instant::now();
    let response = peer.call_json::<SamplesResponse<Sample>>("/raft/rpc/samples", &call, PEER_TIMEOUT).await;
    let response =
        response.inspect_err(|error| tracing::debug!(%error, "failed to fetch samples from the leader")).ok()?;

    // The leader read the clocks at about the middle of the round trip.
    let read_at = sent + sent.elapsed() / 2;
    let clocks = &cx.local.peers.clocks;
    clocks.note(leader, response.clock, read_at);
    for (member, clock) in response.clocks {
        if member != leader && member != consensus.id() {
            clocks.note(member, clock, read_at);
        }
    }
    Some(response.samples)
}

/// Records the clock of member `from`, and returns the samples newer than `after` and all known clocks.
pub fn samples_for_peer(cx: &TaskContext, from: u64, after: u64, clock: u64) -> SamplesResponse<Arc<Sample>> {
    cx.local.peers.clocks.note(from, clock, Instant::now());
    SamplesResponse {
        samples: cx.samples.after(after),
        clock: cx.local.environment.clock.now_ms(),
        clocks: cx.local.peers.clocks.now(),
    }
}
