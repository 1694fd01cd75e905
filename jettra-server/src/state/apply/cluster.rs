//! The cluster's identity and its replicated settings.

use std::sync::Arc;

use base64::Engine as _;
use serde_json::{Map, Value};

use super::{history, journal, json, rule_changes, users, view_levels};
use crate::error::Error;
use crate::feature;
use crate::replay;
use crate::state::model::{
    ApplyError, CLUSTER_DOC, ClusterDoc, ClusterIdentity, CommandResult, FEATURE_DOC, FeatureDoc, Halt, SETTINGS_DOC,
    Settings, SettingsDoc, system,
};
use crate::state::stage::Stage;

pub(super) fn initialize(
    stage: &mut Stage<'_>,
    cluster_id: &str,
    token_key: &[u8],
    settings: &Settings,
    feature_level: u64,
) -> Result<CommandResult, ApplyError> {
    if let Some(cluster) = &stage.core.cluster {
        if cluster.cluster_id == cluster_id {
            return Ok(CommandResult::Done { changed: false });
        }
        let message = format!("the cluster has the id {} already; nothing is to be done", cluster.cluster_id);
        return Err(Error::conflict(message).into());
    }
    write_identity(stage, cluster_id, token_key)?;
    journal::created(stage, cluster_id)?;
    write_settings(stage, settings)?;
    set_feature_level(stage, feature_level)?;
    Ok(CommandResult::Done { changed: true })
}

pub(super) fn rotate_token_key(stage: &mut Stage<'_>, token_key: &[u8]) -> Result<CommandResult, ApplyError> {
    let cluster = stage.core.cluster.clone();
    let cluster = cluster.ok_or_else(|| Error::conflict("the cluster is being set up: try again in a moment"))?;
    write_identity(stage, &cluster.cluster_id, token_key)?;
    users::rewrite_all(stage)?;
    Ok(CommandResult::Done { changed: true })
}

fn write_identity(stage: &mut Stage<'_>, cluster_id: &str, token_key: &[u8]) -> Result<(), ApplyError> {
    let doc = ClusterDoc {
        id: CLUSTER_DOC.to_owned(),
        cluster_id: cluster_id.to_owned(),
        token_key: base64::engine::general_purpose::STANDARD.encode(token_key),
    };
    stage.save(system::SETTINGS, CLUSTER_DOC, json(&doc)?)?;
    let identity = ClusterIdentity { cluster_id: cluster_id.to_owned(), token_key: token_key.to_vec() };
    stage.core.cluster = Some(Arc::new(identity));
    Ok(())
}

pub(in crate::state) fn change_settings(
    stage: &mut Stage<'_>,
    changes: &Map<String, Value>,
) -> Result<CommandResult, ApplyError> {
    let settings = stage.core.settings.with(changes)?;
    set_settings(stage, &settings)
}

/// Removes the backup schedule from a restored state. It records no event, since the new cluster never had one.
pub(in crate::state) fn clear_backup_schedule(stage: &mut Stage<'_>) -> Result<(), ApplyError> {
    let settings = Settings {
        backup_every_ms: 0,
        backup_keep: 0,
        backup_to: String::new(),
        backup_continuous: 0,
        backup_remove_uploaded: 0,
        ..Settings::clone(&stage.core.settings)
    };
    write_settings(stage, &settings)
}

pub(in crate::state) fn raise_feature_level(stage: &mut Stage<'_>, level: u64) -> Result<CommandResult, ApplyError> {
    let is_old_directory = stage.core.feature_level < feature::OLDEST_SERVED && level > feature::OLDEST_SERVED;
    let changed = set_feature_level(stage, level)?;
    if is_old_directory {
        super::membership::begin_upgrade(stage)?;
    }
    if changed {
        journal::upgraded(stage, level)?;
    }
    Ok(CommandResult::Done { changed })
}

/// Raises the level and returns whether it changed. A version that does not support the level halts.
fn set_feature_level(stage: &mut Stage<'_>, level: u64) -> Result<bool, ApplyError> {
    feature::check(level, "the cluster").map_err(|what| Halt::Level { what })?;
    if level <= stage.core.feature_level {
        return Ok(false);
    }
    let doc = FeatureDoc { id: FEATURE_DOC.to_owned(), level };
    stage.save(system::SETTINGS, FEATURE_DOC, json(&doc)?)?;
    let before = std::mem::replace(&mut stage.core.feature_level, level);
    if !replay::RULES.is_on(before) && replay::RULES.is_on(level) {
        rule_changes::load_existing(stage)?;
    }
    if !replay::RULE_INDEXES.is_on(before) && replay::RULE_INDEXES.is_on(level) {
        rule_changes::create_missing_indexes(stage)?;
    }
    if !replay::HISTORY.is_on(before) && replay::INHERITED_HISTORY.is_on(level) {
        history::inherit(stage)?;
    }
    if level >= feature::VIEW_LEVELS {
        view_levels::carry_over(stage, before)?;
    }
    Ok(true)
}

fn set_settings(stage: &mut Stage<'_>, settings: &Settings) -> Result<CommandResult, ApplyError> {
    let written = stage.live(system::SETTINGS, SETTINGS_DOC)?.is_some();
    if written && *stage.core.settings == *settings {
        return Ok(CommandResult::Done { changed: false });
    }
    let before = stage.core.settings.clone();
    history::prepare_for_settings(stage, settings)?;
    write_settings(stage, settings)?;
    journal::settings(stage, &before, settings)?;
    Ok(CommandResult::Done { changed: true })
}

fn write_settings(stage: &mut Stage<'_>, settings: &Settings) -> Result<(), ApplyError> {
    let doc = SettingsDoc { id: SETTINGS_DOC.to_owned(), settings: settings.clone() };
    stage.save(system::SETTINGS, SETTINGS_DOC, json(&doc)?)?;
    stage.core.settings = Arc::new(settings.clone());
    Ok(())
}
