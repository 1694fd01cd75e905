//! The audit log.

use jettra_client::wire::AuditPage;
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{choice, integer, text};

pub fn operations() -> Vec<Operation> {
    let id = "000000000000032c00000000";
    vec![
        operation("GET /api/audit", "getAuditLog", "Read the audit log")
            .parameter(choice("kind", &["change", "denial", "login", "export"], "A failed login is a `denial`."))
            .parameter(text("user", "admin", "Only entries of this user."))
            .parameter(text("action", "set_user", "Only entries with this action."))
            .parameter(text("target", "eva", "Only entries whose target contains this text."))
            .parameter(text("outcome", "ok", "`ok`, `started`, an error code, or `failed` for any error."))
            .parameter(text("since", "10m", "The earliest time: RFC 3339, an age, or milliseconds since 1970."))
            .parameter(text("until", "1m", "The latest time, in the forms of `since`."))
            .parameter(text("after", id, "The `next` of the previous page.").pattern("^[0-9a-f]{24}$"))
            .parameter(choice("order", &["desc", "asc"], "By default, the newest entry comes first."))
            .parameter(integer("limit", 20, "The maximum number of entries, from 1 to 1,000. The default is 100."))
            .returns::<AuditPage>(json!({
                "entries": [{
                    "id": id, "kind": "change", "time": 1_767_225_600_000_u64, "user": "admin", "address": "192.0.2.7",
                    "node": "node1", "action": "set_user", "target": "eva", "outcome": "ok", "count": 1,
                    "changes": [{"field": "roles", "from": "reader@shop", "to": "owner@shop"}],
                }],
                "next": id,
            })),
    ]
}
