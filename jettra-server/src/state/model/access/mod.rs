//! Users, their permissions, and the record of their actions.
//!
//! - `permission`, `role`, `grants`: permissions, the roles that combine them, and the roles of a user
//! - `user`: users and tokens; `authorization`: the permissions on which a running request relies
//! - `passwords`: a user's retained password, and the logins and SCRAM keys of each password
//! - [`audit`]: the audit log

pub mod audit;
pub(super) mod authorization;
pub(super) mod grants;
pub(super) mod passwords;
pub(super) mod permission;
pub(super) mod role;
pub(super) mod user;
