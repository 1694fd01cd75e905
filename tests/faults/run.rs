//! Drives one run: starts a cluster and its clients, injects faults chosen from a seed, and runs the final checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use jettra_server::planted::Bug;
use serde_json::json;
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::archive::{Archive, Policy};
use crate::availability::Outages;
use crate::clients::{self, backups, prepare_updates};
use crate::common::{LIMIT, Node, eventually, free_ports};
use crate::digests;
use crate::environment::{Environment, fsync_delays};
use crate::faults::{self, Aim, Fault};
use crate::liveness;
use crate::machines::{Machines, has_mongo_listener};
use crate::network::Network;
use crate::places::Places;
use crate::report::Verdict;
use crate::resources::{self, Usage};
use crate::timeline::{Entry, Timeline};
use crate::workload;
use crate::workload::checks::{self, check};
use crate::workload::clients::indexed;
use crate::workload::ending::Final;
use crate::workload::seed::Seed;
use crate::world::{Claim, World};

/// The parameters of a run.
#[derive(Debug, Clone)]
pub struct Options {
    pub environment: Environment,
    pub seed: u64,
    pub nodes: usize,
    /// How long faults are injected. Setup and the final checks take additional time.
    pub length: Duration,
    /// Whether to print progress, and to include the faults that do not suit short runs.
    pub long: bool,
    /// The names of the allowed kinds of faults. If this is empty, all are allowed.
    pub only: Vec<String>,
    /// The nodes' longest election time-out in `local`; other environments use the server's default.
    pub election: Duration,
    /// The bug to inject into the nodes.
    pub bug: Option<Bug>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            environment: Environment::Local,
            seed: 1,
            nodes: 3,
            length: Duration::from_secs(25),
            long: false,
            only: Vec::new(),
            election: Duration::from_millis(400),
            bug: None,
        }
    }
}

/// The fault-free period at the start, in which the leader must not change.
const QUIET: Duration = Duration::from_secs(4);

/// How long faults may take to undo themselves, for example by restarting nodes or adding members again.
const HEAL_TIMEOUT: Duration = Duration::from_secs(180);

/// What makes snapshots large: bytes of a document, and how many. Paced runs have fewer, because every backup,
/// scrub and digest reads them.
const LARGE: usize = 512 << 10;
const LARGE_COUNT: usize = 8;
const LARGE_COUNT_PACED: usize = 2;

struct Run {
    world: Arc<World>,
    timeline: Timeline,
    kinds: Vec<Box<dyn Fault>>,
    seed: Seed,
    /// The tasks of the active faults.
    deeds: JoinSet<Ended>,
    names: BTreeMap<usize, &'static str>,
    verdict: Verdict,
    clients: Option<workload::Running>,
    /// Tasks that watch availability and log sizes.
    monitors: JoinSet<()>,
    rounds: usize,
    long: bool,
}

/// The result of a finished fault, and the claims to release.
struct Ended {
    number: usize,
    claimed: Vec<Claim>,
    outcome: Result<(), String>,
}

/// Performs a complete run. Violations are reported in the verdict, so a panic means that the harness itself failed.
pub async fn run(options: &Options) -> Verdict {
    let dir = tempfile::Builder::new().prefix("jettra-faults-").tempdir().unwrap();
    let mut run = Run::begin(options, &dir).await;
    run.go(options.length).await;
    let mut verdict = run.end().await;
    if !verdict.holds() || std::env::var_os("FAULTS_KEEP").is_some() {
        std::fs::write(dir.path().join("timeline"), &verdict.timeline).unwrap();
        verdict.kept = Some(dir.keep());
    }
    verdict
}

impl Run {
    async fn begin(options: &Options, dir: &TempDir) -> Run {
        let seed = Seed::new(options.seed);
        let (environment, timeline) = (options.environment, Timeline::new());
        let network = Network::of_packets(options.nodes, &seed);
        let settings = environment.settings(options.election);
        let mut places = Places::choose(environment, options.nodes, options.length, &seed);
        let updates = has_mongo_listener();
        let archive = match environment {
            Environment::Bucket => Some(Archive::start(options.nodes, &seed).await),
            _ => None,
        };
        let prepare = |place, node: &mut Node| {
            if let Some(archive) = &archive {
                archive.admit(place, node);
            }
            places.prepare(place, node);
            if updates {
                node.configure("MongoPort", free_ports(1));
            }
            if let Some(bug) = options.bug {
                node.set_env("JETTRA_PLANTED_BUG", bug.name());
            }
        };
        let machines = Machines::start(dir.path(), options.nodes, Some(&network), settings, prepare).await;
        load(&machines, if environment.is_paced() { LARGE_COUNT_PACED } else { LARGE_COUNT }).await;
        indexed::make(&machines.directory).await;
        if updates {
            prepare_updates(&machines.directory).await;
        }
        let mut world = World::new(environment, machines, network, places, timeline.entry(0, "outage"));
        world.archive = archive;
        let world = Arc::new(world);

        let mut monitors = JoinSet::new();
        if let Some(archive) = &world.archive {
            archive.set_policy(&world.machines, Policy::SHORTEST).await.unwrap();
            let world = world.clone();
            monitors.spawn(async move { world.archive().monitor(&world.machines).await });
        }
        monitors.spawn(world.availability.clone().watch());
        monitors.spawn(resources::watch_logs(world.clone()));
        let wanted = |kind: &dyn Fault| match options.only.is_empty() {
            true => options.long || kind.suits_short_runs(),
            false => options.only.iter().any(|only| only == kind.name()),
        };
        let possible = |kind: &dyn Fault| wanted(kind) && kind.needs().iter().all(|need| world.has(*need));
        let kinds: Vec<_> = faults::all().into_iter().filter(|kind| possible(&**kind)).collect();
        assert!(!kinds.is_empty(), "none of these faults is possible here: {:?}", options.only);
        let workload = workload::Options { updates, ..environment.workload() };
        let clients =
            workload::Running::start(&world.machines.directory, &seed.fork("workload"), workload, clients::start);
        let verdict = Verdict {
            environment,
            seed: options.seed,
            nodes: options.nodes,
            length: options.length,
            failures: Vec::new(),
            faults: BTreeMap::new(),
            only: options.only.clone(),
            report: None,
            archive: None,
            failovers: Vec::new(),
            healings: Vec::new(),
            outages: Outages::default(),
            write_bound: world.availability.bound(),
            largest_log: 0,
            beginning: Usage::default(),
            most: Usage::default(),
            end: Usage::default(),
            timeline: String::new(),
            kept: None,
        };
        Run {
            world,
            timeline,
            kinds,
            seed: seed.fork("faults"),
            deeds: JoinSet::new(),
            names: BTreeMap::new(),
            verdict,
            clients: Some(clients),
            monitors,
            rounds: 0,
            long: options.long,
        }
    }

    /// Runs a quiet period and then rounds of faults. After each round, all faults are undone and the cluster must recover.
    async fn go(&mut self, length: Duration) {
        if let Err(failure) = liveness::leader_stays(&self.world, QUIET).await {
            self.verdict.failures.push(failure);
        }
        self.verdict.beginning = resources::most(&self.world).await;
        let end = Instant::now() + length;
        for name in self.world.environment.opening_faults() {
            if Instant::now() < end && self.verdict.holds() && self.kinds.iter().any(|kind| kind.name() == *name) {
                self.begin_round(true);
                self.alone(name).await;
                self.put_right().await;
            }
        }
        while Instant::now() < end && self.verdict.holds() {
            // In the other rounds, faults also hit a cluster that is in the middle of an election.
            let is_patient = self.seed.chance(if self.world.environment == Environment::Local { 35 } else { 70 });
            self.begin_round(is_patient);
            let round = self.seed.between(Duration::from_secs(8), Duration::from_secs(25));
            // Vary the intensity: some rounds let the cluster work between faults, and others hardly do.
            let (at_once, pause) = *self.seed.pick(&[(1, 2_500), (1, 800), (2, 2_500), (2, 1_200), (3, 1_200)]);
            self.faults_until(end.min(Instant::now() + round), at_once, Duration::from_millis(pause)).await;
            self.put_right().await;
        }
        if self.verdict.holds() && self.verdict.fault_count() == 0 {
            self.verdict.failures.push("no fault could be started".to_owned());
        }
    }

    fn begin_round(&mut self, is_patient: bool) {
        self.world.heal(false);
        self.world.is_patient.store(is_patient, Ordering::Relaxed);
        if self.world.environment == Environment::SlowDisks {
            let delays = fsync_delays(self.rounds, self.world.size(), &mut self.seed);
            self.world.delay_fsync(&delays);
            self.timeline.entry(0, "all").note(format!("fsync takes {delays:?} ms"));
        }
        self.rounds += 1;
    }

    /// Does one fault of this kind, with no other at the same time.
    async fn alone(&mut self, name: &str) {
        let limit = Instant::now() + HEAL_TIMEOUT;
        while self.deeds.is_empty() && Instant::now() < limit {
            self.begin_one(Some(name)).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        if self.deeds.is_empty() {
            self.verdict.failures.push(format!("{name} could not be started in {HEAL_TIMEOUT:?}"));
        }
        if let Ok(Some(ended)) = tokio::time::timeout(HEAL_TIMEOUT, self.deeds.join_next()).await {
            self.ended(ended);
        }
    }

    /// Injects faults until `end`. At most `at_once` overlap, and attempts to start one are at most `pause` apart.
    async fn faults_until(&mut self, end: Instant, at_once: usize, pause: Duration) {
        let mut told = Instant::now();
        while Instant::now() < end && self.verdict.holds() && self.world.availability.failure().is_none() {
            if self.world.is_patient.load(Ordering::Relaxed) {
                self.world.availability.writes_resume().await;
            }
            if self.deeds.len() < at_once {
                self.begin_one(None).await;
            }
            let pause = self.seed.between(Duration::from_millis(50), pause);
            let until = end.min(Instant::now() + pause);
            while let Ok(Some(ended)) = tokio::time::timeout_at(until.into(), self.deeds.join_next()).await {
                self.ended(ended);
            }
            tokio::time::sleep_until(until.into()).await;
            self.verdict.most = self.verdict.most.max(resources::most(&self.world).await);
            self.all_run().await;
            if self.long && told.elapsed() > Duration::from_secs(5) {
                told = Instant::now();
                self.tell();
            }
        }
    }

    /// Reports any node that has exited although no fault has claimed it. This cannot race with a new fault,
    /// because only this task starts faults.
    async fn all_run(&mut self) {
        for machine in &self.world.machines.all {
            if self.world.is_free(Claim::Machine(machine.place))
                && let Ok(mut node) = machine.node.try_lock()
                && node.has_ended()
            {
                self.verdict.failures.push(format!("{} has ended by itself\n{}", machine.name, node.log_tail(10)));
            }
        }
    }

    /// Begins a fault that is possible now, if there is one: of the kind `named`, or of any.
    async fn begin_one(&mut self, named: Option<&str>) {
        let leader = self.world.leader().await;
        // If other faults hold the claims that this one needs, draw again.
        for _ in 0..5 {
            let chosen = self.kinds.iter().find(|kind| Some(kind.name()) == named);
            let kind = chosen.map_or_else(|| drawn(&self.kinds, &mut self.seed), |kind| &**kind);
            let number = self.verdict.fault_count() + 1;
            let entry = self.timeline.entry(number, kind.name());
            let mut aim = Aim::new(self.world.clone(), leader.clone(), self.seed.fork(&number.to_string()), entry);
            let deed = kind.aim(&mut aim);
            let claimed = aim.claimed();
            let Some(deed) = deed else {
                self.world.give_back(&claimed);
                continue;
            };
            let name = kind.name();
            *self.verdict.faults.entry(name).or_default() += 1;
            self.names.insert(number, name);
            self.deeds.spawn(async move {
                let outcome = std::panic::AssertUnwindSafe(deed).catch_unwind().await;
                let outcome = outcome.unwrap_or_else(|panic| Err(said(&*panic)));
                Ended { number, claimed, outcome: outcome.map_err(|error| format!("{name}: {error}")) }
            });
            return;
        }
    }

    fn ended(&mut self, ended: Result<Ended, tokio::task::JoinError>) {
        let ended = ended.expect("a panic of a fault was caught");
        self.names.remove(&ended.number);
        self.world.give_back(&ended.claimed);
        self.verdict.failures.extend(ended.outcome.err());
    }

    /// Ends all active faults, then checks availability, log sizes and recovery.
    async fn put_right(&mut self) {
        let entry = self.timeline.entry(0, "all");
        self.end_faults(&entry).await;
        self.verdict.failures.extend(self.world.availability.failure());
        self.verdict.failures.extend(resources::logs_are_bounded(&self.world).err());
        if !self.verdict.holds() {
            return;
        }
        entry.note("was put right");
        match liveness::check(&self.world, &entry).await {
            Ok(took) => {
                entry.note(format!("works again, after {} ms", took.as_millis()));
                self.verdict.healings.push(took);
            }
            Err(failure) => self.verdict.failures.push(failure),
        }
        self.verdict.failures.extend(self.world.availability.failure());
    }

    async fn end_faults(&mut self, entry: &Entry) {
        self.world.heal(true);
        entry.note("is put right");
        if !self.verdict.holds() {
            // After a failure, a fault might wait forever for a dead node, so abort the tasks.
            self.deeds.shutdown().await;
            return;
        }
        let transfers = 4 * self.world.environment.transfer_time();
        let limit = Instant::now() + HEAL_TIMEOUT.mul_f64(self.world.starvation.factor()) + transfers;
        while !self.deeds.is_empty() {
            let Ok(Some(ended)) = tokio::time::timeout_at(limit.into(), self.deeds.join_next()).await else {
                let names: Vec<&str> = self.names.values().copied().collect();
                self.verdict.failures.push(format!("not put right in time: {}", names.join(", ")));
                self.deeds.shutdown().await;
                return;
            };
            self.ended(ended);
        }
    }

    fn tell(&self) {
        let operations = self.clients.as_ref().map_or(0, |clients| clients.counts().operations);
        let names: Vec<&str> = self.names.values().copied().collect();
        println!(
            "{:>5} s  {operations:>8} operations  {:>5} faults  now: {}",
            self.timeline.elapsed().as_secs(),
            self.verdict.fault_count(),
            names.join(", ")
        );
    }

    /// Restarts or resumes all nodes. The history is worth checking even after a failure, and that needs running nodes.
    async fn start_again(&mut self) {
        for machine in &self.world.machines.all {
            let starts = async {
                let mut node = machine.node.lock().await;
                if node.has_ended() {
                    node.start().await;
                }
                node.resume();
            };
            if let Err(panic) = std::panic::AssertUnwindSafe(starts).catch_unwind().await {
                self.verdict.failures.push(said(&*panic));
            }
        }
    }

    /// Stops the clients, collects the final state and checks the history.
    async fn found(&self, clients: workload::Running) -> checks::Report {
        let history = clients.stop().await;
        let mut end = Final::gather(&self.world.machines.directory, &history).await;
        end.digests = digests::compare(&self.world.machines.directory).await;
        check(&history, &end)
    }

    fn judge(&mut self, report: checks::Report) {
        for (name, verdict) in &report.checks {
            match verdict {
                checks::Verdict::True => {}
                checks::Verdict::False(_) => self.verdict.failures.push(format!("{name}: see above")),
                checks::Verdict::Unknown(why) => self.verdict.failures.push(format!("{name}: nobody can say: {why}")),
            }
        }
        // After another failure, scenarios may have had no chance.
        if self.verdict.holds() {
            let unplayed = report.scenarios.iter().filter(|(_, played)| *played == 0);
            self.verdict.failures.extend(unplayed.map(|(kind, _)| format!("no {kind:?} scenario reached its end")));
            self.verdict.failures.extend(report.idle_workloads().map(|name| format!("no {name} were acknowledged")));
        }
        self.verdict.report = Some(report);
    }

    async fn check_archive(&mut self) {
        let Some(archive) = &self.world.archive else { return };
        let program = self.world.newest_program();
        let check = std::panic::AssertUnwindSafe(archive.check(&self.world.machines, &program, &mut self.seed));
        match check.catch_unwind().await.unwrap_or_else(|panic| Err(said(&*panic))) {
            Ok(summary) => self.verdict.archive = Some(summary),
            Err(failure) => self.verdict.failures.push(format!("continuous backup: {failure}")),
        }
    }

    async fn end(mut self) -> Verdict {
        self.monitors.shutdown().await;
        self.verdict.outages = self.world.availability.outages();
        self.verdict.largest_log = self.world.largest_log.load(Ordering::Relaxed);
        if self.verdict.holds() {
            let (workload, allowance) = (self.world.environment.workload(), self.world.starvation.allowance());
            self.verdict.failures.extend(backups::are_current(self.world.machine(0), &workload, allowance).await.err());
            self.check_archive().await;
        } else {
            self.world.lift_environment();
        }
        self.start_again().await;
        if let Some(clients) = self.clients.take() {
            let found = std::panic::AssertUnwindSafe(self.found(clients)).catch_unwind().await;
            match found {
                Ok(report) => self.judge(report),
                Err(panic) => self.verdict.failures.push(said(&*panic)),
            }
        }
        if self.verdict.holds() {
            match resources::are_back(&self.world, self.verdict.beginning).await {
                Ok(end) => self.verdict.end = end,
                Err(failure) => self.verdict.failures.push(failure),
            }
        }
        self.verdict.failures.extend(self.world.machines.panics());
        self.verdict.failovers = std::mem::take(&mut self.world.failovers.lock().unwrap());
        self.verdict.timeline = self.timeline.all();
        self.verdict
    }
}

/// Writes large documents, so that snapshot transfers last long enough to be interrupted.
async fn load(machines: &Machines, count: usize) {
    let text = "x".repeat(LARGE);
    for n in 0..count {
        eventually(LIMIT, "a large document is written", async || {
            let body = json!({ "_id": format!("large-{n}"), "text": text });
            machines.all[0].post("/api/doc?db=harness&col=large", body, LIMIT).await?.success()
        })
        .await;
    }
}

/// Picks a random kind of fault, by weight.
fn drawn<'a>(kinds: &'a [Box<dyn Fault>], seed: &mut Seed) -> &'a dyn Fault {
    let all: usize = kinds.iter().map(|kind| kind.weight()).sum();
    let mut at = seed.below(all);
    for kind in kinds {
        match at.checked_sub(kind.weight()) {
            None => return &**kind,
            Some(rest) => at = rest,
        }
    }
    unreachable!("a number below the sum of weights")
}

/// Returns the message of a panic.
fn said(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic").to_owned()
}
