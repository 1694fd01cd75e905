//! Turns a restored or recovered state into that of a new cluster.

use std::sync::Arc;

use base64::Engine as _;
use bytes::Bytes;
use serde_json::{Map, Value};

use crate::state::apply;
use crate::state::machine::State;
use crate::state::model::{
    ApplyError, BackupUser, CLUSTER_DOC, Chain, ClusterDoc, ClusterIdentity, Halt, MemberInfo, UserRole, system,
};
use crate::state::stage::Stage;

impl State {
    /// Imports the users of a backup, replacing those with the same names. Returns whether they include an
    /// administrator.
    ///
    /// # Errors
    /// As [`State::apply_within`], or `users` is invalid.
    pub fn take_users(&self, users: &[u8]) -> Result<bool, Halt> {
        let users: Vec<BackupUser> = system::parse(users, "the users of a backup")?;
        let has_admin = users.iter().any(|saved| saved.user.role == UserRole::Admin);
        self.staged(|stage| {
            let (index, position) = (stage.meta.index.map_or(1, |applied| applied + 1), stage.meta.position.clone());
            stage.begin(index, &position)?;
            apply::take_users(stage, users)?;
            stage.commit();
            Ok(())
        })?;
        Ok(has_admin)
    }

    /// Removes the backup schedule, so that the new cluster writes nothing to the original's bucket.
    ///
    /// # Errors
    /// As [`State::apply_within`].
    pub fn clear_backup_schedule(&self) -> Result<(), Halt> {
        self.edit_restored(apply::clear_backup_schedule)
    }

    /// Changes settings of a restored state, and records that in the new cluster's event log.
    ///
    /// # Errors
    /// As [`State::apply_within`].
    pub fn change_restored_settings(&self, changes: &Map<String, Value>) -> Result<(), Halt> {
        self.edit_restored(|stage| apply::change_settings(stage, changes).map(drop))
    }

    /// Runs `edit` as the next revision.
    fn edit_restored(&self, edit: impl Fn(&mut Stage<'_>) -> Result<(), ApplyError>) -> Result<(), Halt> {
        self.staged(|stage| {
            let index = stage.meta.index.map_or(1, |applied| applied + 1);
            let position = stage.meta.position.clone();
            stage.begin(index, &position)?;

            edit(stage).map_err(halt_on)?;
            stage.commit();
            Ok(())
        })
    }

    /// Replaces the cluster's id, token key and members in an entry at `index`, which may be far ahead of the applied
    /// one. Users, settings, documents, versions and stored outcomes remain. Tokens and stream positions become
    /// invalid. No older member is left, so the feature level is raised.
    ///
    /// # Errors
    /// As [`State::apply_within`]; an `index` that was applied already.
    pub fn begin_anew(
        &self,
        index: u64,
        position: &[u8],
        members: &[MemberInfo],
        membership: &[u8],
        cluster_id: &str,
        token_key: &[u8],
    ) -> Result<(), Halt> {
        self.staged(|stage| {
            if stage.meta.index.is_some_and(|applied| applied >= index) {
                return Err(Halt::Misuse { what: format!("index {index} was applied already") });
            }
            stage.meta.index = index.checked_sub(1);
            stage.begin(index, position)?;
            // A backup has no change records, and a recovery may have lost writes: no stream may resume across this entry.
            stage.meta.changes_floor = stage.rev;
            stage.meta.chain = Chain::default();
            apply::only_members(stage, members)?;
            apply::leaderships::retain_last(stage, 0)?;
            stage.meta.membership = Some(Bytes::copy_from_slice(membership));
            let doc = ClusterDoc {
                id: CLUSTER_DOC.to_owned(),
                cluster_id: cluster_id.to_owned(),
                token_key: base64::engine::general_purpose::STANDARD.encode(token_key),
            };
            let body = serde_json::to_vec(&doc).map_err(|e| Halt::Misuse { what: e.to_string() })?;
            stage.save(system::SETTINGS, CLUSTER_DOC, body.into())?;
            let identity = ClusterIdentity { cluster_id: cluster_id.to_owned(), token_key: token_key.to_vec() };
            stage.core.cluster = Some(Arc::new(identity));
            apply::raise_feature_level(stage, crate::feature::LEVEL).map_err(halt_on)?;
            stage.commit();
            Ok(())
        })
    }
}

fn halt_on(error: ApplyError) -> Halt {
    match error {
        ApplyError::Answer(error) => Halt::Misuse { what: error.to_string() },
        ApplyError::Halt(halt) => halt,
    }
}
