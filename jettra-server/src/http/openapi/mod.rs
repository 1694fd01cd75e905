//! The OpenAPI document.
//!
//! `description.json` holds the operations and schemas. A test in `generate` writes it, and `docs/reference/http-api.md`,
//! from the route table, the wire types and the descriptions in `generate/operations/`, so the server does not link a
//! schema generator. After changing a route or a wire type, run:
//!
//! ```text
//! JETTRA_WRITE_EXPECTED=1 cargo test --workspace --lib openapi
//! ```

#[cfg(test)]
pub(super) mod generate;

use serde_json::{Value, json};

use super::route::Route;
use super::{Access, Database};

const DESCRIPTION: &str = include_str!("description.json");

/// The document that `GET /api/openapi.json` returns.
pub(super) fn document(routes: impl Iterator<Item = &'static Route>) -> Value {
    // A test checks that the file equals the generator's output, so it is valid JSON.
    complete(serde_json::from_str(DESCRIPTION).unwrap_or_default(), routes)
}

/// Adds the server's version and each route's access rules to the generated description.
fn complete(mut document: Value, routes: impl Iterator<Item = &'static Route>) -> Value {
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    for route in routes {
        let operation = &mut document["paths"][path_template(route)][route.method.as_str().to_lowercase()];
        match route.access {
            Access::Public => operation["security"] = json!([]),
            Access::Machine => {
                operation["security"] = json!([{}, {"basic": []}, {"bearer": []}]);
                operation["x-jettra-loopback-without-credentials"] = true.into();
            }
            Access::Role(permission) => {
                let roles = crate::auth::roles_with(permission);
                operation["x-jettra-role"] = roles[0].into();
                if let ["admin", other] = roles[..] {
                    operation["x-jettra-other-role"] = other.into();
                }
            }
        }
        let (location, name) = match route.database() {
            Database::None => continue,
            Database::Path => ("path", "db"),
            Database::Query(name) => ("query", name),
            Database::Body(name) => ("body", name),
        };
        operation["x-jettra-database"] = json!({"in": location, "name": name});
    }
    document
}

/// The route's path in OpenAPI syntax, which has no wildcard segments.
fn path_template(route: &Route) -> String {
    route.path.replace("{*", "{")
}
