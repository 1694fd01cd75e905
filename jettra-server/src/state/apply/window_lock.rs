//! The setting `recoveryWindowLocked`: rejects the commands with which users other than administrators could erase history.

use jettra_client::wire::Retention;

use super::users;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::state::model::{Permission, staging_name};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

fn check(stage: &Stage<'_>, action: &str, erases: impl FnOnce() -> bool) -> Result<()> {
    if stage.core.settings.is_window_locked() && stage.caller.is_some() && erases() {
        return Err(Error::forbidden(format!("the recovery window is locked: ask an administrator to {action}")));
    }
    Ok(())
}

pub(super) fn check_retention(stage: &Stage<'_>, collection: CollectionId, new: Retention) -> Result<()> {
    let policy = stage.core.policies.of(collection);
    check(stage, "change this retention", || !policy.is_extended_by(new, &stage.core.settings))
}

/// A collection with a staging name is not retained when it is dropped.
pub(super) fn check_rename(stage: &Stage<'_>, to: &CollectionName) -> Result<()> {
    check(stage, "use the name of a staging area", || staging_name(to.as_str()).is_some())
}

/// `$out` drops its target with the versions in it, although it requires only the permission to write.
pub(super) fn check_replacement(stage: &Stage<'_>, db: &DatabaseName, name: &CollectionName) -> Result<()> {
    check(stage, "replace this collection, or use $merge", || {
        stage.core.catalog.collection(db.as_str(), name.as_str()).is_some()
            && !users::is_allowed(stage, Permission::ChangeSchema, db.as_str())
    })
}

/// Beyond the limit on retained drops, each drop releases the oldest.
pub(super) fn check_drop(stage: &Stage<'_>) -> Result<()> {
    check(stage, "drop more collections than it can retain", || stage.core.policies.is_at_drop_limit())
}
