//! Converts one data directory into that of a new single-member cluster.
//!
//! **Preserved.** Every entry of the directory's log is applied, even if it is not known to be committed: a lost node may
//! have acknowledged it to a client, and no other leader can overwrite it any more. Users, settings, previous versions and
//! the stored outcomes of idempotent requests remain. The only exception is an entry that kills `apply`, if the operator
//! names it.
//!
//! **Replaced.** The cluster id changes, so a lost node that returns is rejected. The token key and the generated cluster
//! secret change, so the credentials on the old members give no access to the new cluster. The membership changes too.
//!
//! **Revisions.** The new log starts `GAP` entries after the end of the old one, in a higher term. A revision thus remains
//! a log index, and no ETag, version, watch position, collection id or Raft id of the old cluster is reused. That includes
//! those that lost nodes assigned: to cross the gap, they would have to write 50,000 entries a second for eight months
//! after their last contact with this node. Watchers must restart.

use std::path::Path;
use std::sync::Arc;

use super::plan::{Candidate, best, check_quarantine, read_all};
use super::witnesses::{Witness, check_unacknowledged, check_unapplied};
use super::{CloneArgs, RecoverArgs, switch};
use crate::cluster::addresses::{self, Address, Addresses};
use crate::cluster::identity::{Identity, Membership};
use crate::offline::data_dir::DataDir;
use crate::offline::replay::{Replay, Replayed, SkipArgs};
use crate::peers::Secret;
use crate::raft::offline::{self, Beginning};
use crate::raft::{Member, Position, point_state_to, state_engine};
use crate::state::{Halt, Importer, State};
use crate::storage::{Options, Store};
use crate::sys::environment::{Environment, SystemDisk};
use crate::sys::{checksummed, fatal};

/// The number of log indexes that are skipped between the old log and the new one.
const GAP: u64 = 1 << 40;
/// The exclusive limit on the first revision of a new log. A collection id is a revision followed by 16 more bits.
const MAX_FIRST_INDEX: u64 = 1 << 47;
/// The cache size of each store that is opened, in bytes.
const CACHE_BYTES: usize = 64 << 20;

/// Whether the new cluster succeeds the old one or runs beside it.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    /// It must keep the writes that these members may have acknowledged.
    Recovery(&'a [Witness]),
    Clone,
}

/// Makes a copied directory an independent cluster.
pub(super) fn run_clone(args: &CloneArgs) -> Result<(), String> {
    let dir = args.dir.as_path();

    // The interrupted command may have been a recovery, which keeps the schedule, so its result is cloned too.
    if super::unfinished(dir, &SystemDisk).is_some() {
        switch::finish(&DataDir::take(dir)?).map_err(|e| format!("failed to finish an interrupted run: {e}"))?;
    }

    let copy = read_all(&[dir.to_owned()], args.quarantine)?.swap_remove(0);
    check_quarantine(&copy, &[])?;
    crate::sys::permissions::directory(copy.dir.path())?;
    if let Some(damage) = copy.damage() {
        return Err(format!(
            "{} is corrupt: {damage}: copy the directory of a stopped node, or use an atomic disk snapshot",
            dir.display()
        ));
    }

    convert(copy, Purpose::Clone, &args.skip)?;
    crate::sys::stdio::say!(
        "The new cluster has no backup schedule and no archive. Give it its own AdvertiseUrl, Peers, BackupDir and \
         ClusterSecret, if the configuration sets them."
    );
    Ok(())
}

/// Recovers the cluster from the directory `chosen`, or finishes an interrupted recovery.
pub(super) fn run(chosen: &Path, args: &RecoverArgs) -> Result<(), String> {
    if super::unfinished(chosen, &SystemDisk).is_some() {
        let dir = DataDir::take(chosen)?;
        return finish_switch(&dir);
    }
    let mut dirs = vec![chosen.to_owned()];
    let real = |dir: &Path| dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    dirs.extend(args.dirs.iter().filter(|dir| real(dir) != real(chosen)).cloned());
    let mut candidates = read_all(&dirs, args.quarantine)?;
    check_quarantine(&candidates[0], &candidates)?;
    if let Some(best) = best(&candidates)
        && best.last() > candidates.first().and_then(Candidate::last)
        && !args.though_not_the_best
    {
        check_quarantine(best, &candidates)?;
        return Err(format!(
            "{} is not the best candidate: the log of {} ends at {}; use that directory, or pass \
             --though-not-the-best to discard its newer entries",
            chosen.display(),
            best.dir.path().display(),
            best.last().map_or_else(String::new, |at| at.to_string())
        ));
    }
    let witnesses: Vec<Witness> = candidates.iter().map(Witness::of).collect();
    args.skip.skip_entry.iter().try_for_each(|index| check_unapplied(&witnesses, *index))?;

    let chosen = candidates.swap_remove(0);
    drop(candidates);
    crate::sys::permissions::directory(chosen.dir.path())?;
    if let Some(damage) = chosen.damage() {
        let only_log = chosen.log_damage.is_some() && (chosen.state.is_ok() || chosen.has_entire_log());
        if !only_log {
            return Err(unrecoverable(&chosen, &damage));
        }
        if !args.accept_loss {
            return Err(format!(
                "{} is corrupt: {damage}: run {}, or pass --accept-loss to continue with the readable part",
                chosen.dir.path().display(),
                fatal::repair_command(chosen.dir.path())
            ));
        }
    }
    convert(chosen, Purpose::Recovery(&witnesses), &args.skip)
}

/// Builds the new cluster and puts it in place of the old content.
fn convert(chosen: Candidate, purpose: Purpose<'_>, consent: &SkipArgs) -> Result<(), String> {
    make(&chosen, purpose, consent)?;
    let Candidate { dir, state, .. } = chosen;
    drop(state);
    switch::begin(&dir).map_err(|e| format!("failed to start the switch to the recovered data: {e}"))?;
    finish_switch(&dir)
}

/// The message for a directory whose state is damaged and cannot be built from its log.
fn unrecoverable(chosen: &Candidate, damage: &str) -> String {
    format!(
        "{} is corrupt: {damage}: the state cannot be rebuilt from the log alone, so it cannot be recovered: use \
         another member's directory, or {}, or {}",
        chosen.dir.path().display(),
        super::RESTORE_ADVICE,
        fatal::salvage_advice(chosen.dir.path())
    )
}

/// Finishes the switch to the recovered data, and prints the operator's next steps.
fn finish_switch(dir: &DataDir) -> Result<(), String> {
    let aside = switch::finish(dir)
        .map_err(|e| format!("failed to finish the switch to the recovered data: {e}: run the same command again"))?;
    let aside = aside.map_or_else(String::new, |aside| format!("; its previous content is in {}", aside.display()));
    crate::sys::stdio::say!(
        "{} now contains a new cluster with one member{aside}\nnext: start the node; start other nodes on empty \
         data directories and register each:\n  curl -X POST http://<this node>/api/cluster/register -d \
         '{{\"url\":\"http://<other node>\"}}'\nExisting tokens are no longer valid; passwords are unchanged. The \
         new cluster rejects nodes that start on the old data directories.",
        dir.path().display()
    );
    Ok(())
}

/// Builds the new contents of the directory in its staging directory.
fn make(chosen: &Candidate, purpose: Purpose<'_>, consent: &SkipArgs) -> Result<(), String> {
    let workshop = switch::workshop(chosen.dir.path());
    let failed = |e: std::io::Error| format!("{}: {e}", workshop.display());
    if workshop.exists() {
        std::fs::remove_dir_all(&workshop).map_err(failed)?;
    }
    std::fs::create_dir_all(&workshop).map_err(failed)?;

    let path = workshop.join("state/1");
    let mut options = Options { cache_bytes: CACHE_BYTES, ..Options::default() };
    options.engine = state_engine(&chosen.dir.join("state")).unwrap_or(options.engine);
    let fresh = || Store::open(&path, &options).map(Arc::new).map_err(|e| e.to_string());
    let copy = match &chosen.state {
        Ok(store) => match copied(&store.state(), fresh()?) {
            Ok(state) => Some(state),
            // Tables are verified only when they are read.
            Err(e) if e.is_damage() && chosen.has_entire_log() => {
                std::fs::remove_dir_all(&path).map_err(failed)?;
                None
            }
            Err(e) if e.is_damage() => return Err(unrecoverable(chosen, &e.to_string())),
            Err(e) => return Err(e.fault().with_hint(chosen.dir.path())),
        },
        Err(_) => None,
    };
    let is_copy = copy.is_some();
    let mut state = match copy {
        Some(state) => state,
        None => State::open(fresh()?).map_err(|e| e.to_string())?,
    };
    if !(is_copy && chosen.contradicts) {
        let replay = Replay { workshop: &workshop, options, log: &chosen.dir.join("log"), consent };
        let replayed = replay.run(state, |index| match purpose {
            Purpose::Recovery(witnesses) => check_unacknowledged(witnesses, index),
            Purpose::Clone => Ok(()),
        });
        state = match replayed? {
            Replayed { problem: Some(problem), .. } => return Err(problem),
            Replayed { state, problem: None, .. } => state,
        };
    }

    let doc = state.members().into_iter().find(|doc| doc.raft_id == chosen.membership.raft_id);
    let url = doc.map(|doc| doc.url).unwrap_or_default();
    let identity = chosen.identity.clone();
    if matches!(purpose, Purpose::Clone) {
        state.clear_backup_schedule().map_err(|e| e.to_string())?;
    }

    let at = beginning(&state, chosen)?;
    let raft_id = chosen.membership.raft_id;
    let has_secret = chosen.dir.join("secret").exists();
    begin_in(&workshop, state, NewCluster { identity, raft_id, url, at, has_secret })
}

/// The parameters of a new single-member cluster.
pub struct NewCluster {
    /// The identity of the only member.
    pub identity: Identity,
    /// The member's Raft id.
    pub raft_id: u64,
    /// The member's previous URL. The node announces its current URL when it starts.
    pub url: String,
    /// Where its log begins.
    pub at: Position,
    /// Whether to generate a new cluster secret.
    pub has_secret: bool,
}

/// Makes `dir` the data directory of a new cluster. `state` must be the store in `dir/state/1`.
pub fn begin_in(dir: &Path, state: State, new: NewCluster) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    let NewCluster { identity, raft_id, url, at, has_secret } = new;
    let member = Member { name: identity.name.clone(), url: url.clone(), incarnation: identity.incarnation.clone() };
    let membership = Membership { cluster_id: crate::cluster::cluster_id::generate(&Environment::system()), raft_id };
    let beginning = Beginning {
        at,
        cluster_id: membership.cluster_id.clone(),
        token_key: crate::sys::random::bytes::<32>().to_vec(),
        raft_id: membership.raft_id,
        member,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|e| format!("cannot start threads: {e}: raise the process limit (ulimit -u)"))?;
    runtime.block_on(offline::bootstrap_recovered(&state, &dir.join("log"), &beginning))?;
    let feature_level = state.feature_level();
    drop(state);
    point_state_to(&dir.join("state"), 1, &SystemDisk).map_err(|e| e.to_string())?;

    if has_secret {
        Secret::random().store(&dir.join("secret")).map_err(failed)?;
    }
    let only = Address { raft_id: membership.raft_id, name: identity.name.clone(), url };
    let known = checksummed::json(&Addresses { members: vec![only] }).map_err(failed)?;
    crate::sys::files::write(&addresses::path(dir), &known).map_err(failed)?;
    let identity = Identity { membership: Some(membership), feature_level, ..identity };
    identity.store(dir, &SystemDisk).map_err(failed)
}

/// The first position of the new log, which follows every index and term that the old cluster can have used.
fn beginning(state: &State, chosen: &Candidate) -> Result<Position, String> {
    let last = chosen.last().unwrap_or_default();
    let index = behind(state.applied().index.unwrap_or(0).max(last.index))?;
    Ok(Position { term: chosen.survey.vote_term().max(last.term) + 1, index })
}

/// The first index of a new cluster's log, if the last known index of the old cluster is `last`.
///
/// # Errors
/// Fails if the revision numbers are exhausted.
pub fn behind(last: u64) -> Result<u64, String> {
    Some(last + GAP).filter(|index| *index < MAX_FIRST_INDEX).ok_or_else(|| {
        "this cluster has been recovered so often that its revision numbers are exhausted: export its data instead"
            .to_owned()
    })
}

/// Copies `state` into the empty `store`, and opens the copy.
fn copied(state: &State, store: Arc<Store>) -> Result<State, Halt> {
    let mut importer = Importer::new(store.clone())?;
    let pin = state.pin();
    for record in state.export(&pin) {
        let (key, value) = record?;
        importer.put(key, value)?;
    }
    importer.finish()?;
    State::open(store)
}
