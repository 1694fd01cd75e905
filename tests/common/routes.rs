//! The routes of this source tree.
//!
//! A check that a test covers every route uses this list instead of a node's. It then also passes against a later
//! server, which has more routes. A unit test keeps the list equal to the route table.

use serde_json::Value;

const DESCRIPTION: &str = include_str!("../../jettra-server/src/http/openapi/description.json");

pub struct Route {
    /// In upper case.
    pub method: String,
    /// With placeholders such as `{db}`.
    pub path: String,
    pub operation_id: String,
}

pub fn declared_routes() -> Vec<Route> {
    let description: Value = serde_json::from_str(DESCRIPTION).unwrap();

    let mut routes = Vec::new();
    for (path, operations) in description["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let operation_id = operation["operationId"].as_str().unwrap().to_owned();
            routes.push(Route { method: method.to_uppercase(), path: path.clone(), operation_id });
        }
    }
    assert!(routes.len() > 30, "only {} routes are described", routes.len());
    routes
}
