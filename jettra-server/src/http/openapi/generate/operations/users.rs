//! Logins and users.

use jettra_client::wire::{Login, LoginAnswer, StatusAnswer};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{flag, integer, text};
use crate::http::openapi::generate::requests::{CreateUserRequest, UpdateUserRequest};
use crate::http::openapi::generate::responses::{User, WhoAmI};
use crate::http::request_bodies::{ChangePasswordRequest, LoginRequest, LogoutRequest};

const NOW_MS: u64 = 1_767_225_600_000;

pub fn login() -> Operation {
    operation("POST /api/login", "login", "Exchange a user name and password for a token")
        .describe("A token is valid on every node. It expires after 15 idle minutes, and after 12 hours at the latest.")
        .body::<LoginRequest>(json!({"username": "admin", "password": "correct horse"}))
        .returns::<LoginAnswer>(json!({"token": "Bearer eyJ1…", "role": "admin", "expires": NOW_MS + 900_000}))
        .statuses(&[409])
}

pub fn operations() -> Vec<Operation> {
    let user_name = || text("id", "eva", "The user name.");
    vec![
        login(),
        operation("POST /api/logout", "logout", "Revoke the request's token")
            .optional_body::<LogoutRequest>(json!({"everywhere": false}))
            .returns::<StatusAnswer>(json!({"status": "Logged out"}))
            .idempotency_key(true),
        operation("GET /api/whoami", "whoAmI", "Get the authenticated user")
            .returns::<WhoAmI>(json!({"username": "admin", "role": "admin", "allowed_dbs": ["*"], "mode": "password"})),
        operation("POST /api/change-password", "changePassword", "Set a password")
            .describe("Setting the first password of `admin` ends protected mode.")
            .parameter(flag(
                "retain_old_password",
                true,
                "Keep the current password and its logins valid in addition to the new one.",
            ))
            .parameter(integer("retain_for_ms", 86_400_000, "Retain the old password for this many milliseconds."))
            .parameter(flag("discard_old_password", false, "End the retained password and its logins."))
            .body::<ChangePasswordRequest>(json!({"newPassword": "correct horse"}))
            .returns::<StatusAnswer>(json!({"status": "Password updated"}))
            .idempotency_key(true)
            .statuses(&[404]),
        operation("GET /api/tokens", "listTokens", "List the active logins, newest first")
            .parameter(integer("limit", 20, "The maximum number of logins. The default and the maximum is 10,000."))
            .returns::<Vec<Login>>(json!([{
                "id": "5f1c9a7e", "user": "admin", "role": "admin", "issued": NOW_MS, "expires": NOW_MS + 900_000,
                "ends": NOW_MS + 43_200_000,
            }])),
        operation("DELETE /api/tokens", "revokeToken", "Revoke a token")
            .parameter(text(
                "id",
                "5f1c9a7e",
                "The id of a login, or `all` to revoke every token and replace the signing key.",
            ))
            .returns::<StatusAnswer>(json!({"status": "Logged out"}))
            .statuses(&[404, 409]),
        operation("GET /api/users", "listUsers", "List the users").returns::<Vec<User>>(
            json!([{"_id": "eva", "username": "eva", "role": "reader", "allowed_dbs": ["shop"]}]),
        ),
        operation("POST /api/users", "createUser", "Create a user")
            .body::<CreateUserRequest>(
                json!({"username": "eva", "password": "battery staple", "allowed_dbs": ["shop"]}),
            )
            .returns::<StatusAnswer>(json!({"status": "User created"})),
        operation("PUT /api/users", "updateUser", "Change a user")
            .describe("The last administrator cannot be demoted.")
            .parameter(user_name())
            .body::<UpdateUserRequest>(json!({"role": "writereader"}))
            .returns::<StatusAnswer>(json!({"status": "User updated"}))
            .statuses(&[404]),
        operation("DELETE /api/users", "deleteUser", "Delete a user")
            .describe("Revokes the user's tokens and closes their streams. The last administrator cannot be deleted.")
            .parameter(user_name())
            .returns::<StatusAnswer>(json!({"status": "User deleted"}))
            .statuses(&[404]),
    ]
}
