//! Joins the route table with the descriptions, and fails if they disagree.

use std::collections::BTreeSet;

use jettra_client::wire::{ChangeData, CompactedData, ErrorBody, ErrorCode, ProgressData};
use serde_json::{Map, Value, json};

use super::operation::{Content, Operation};
use super::parameters::{self, Parameter};
use super::schemas::Schemas;
use super::{headers, operations};
use crate::http::openapi::path_template;
use crate::http::route::{Kind, Route};
use crate::http::{Access, routes};

/// The OpenAPI document without the version and the access rules.
pub fn description() -> Value {
    let mut undescribed: Vec<&Route> = routes::all().collect();
    let (mut schemas, mut paths, mut tags, mut ids) = (Schemas::new(), json!({}), Vec::new(), BTreeSet::new());
    for (tag, about, operations) in operations::by_area() {
        tags.push(json!({"name": tag, "description": about}));
        for operation in operations {
            assert!(ids.insert(operation.id), "two operations have the id {}", operation.id);
            let position = undescribed.iter().position(|route| name_of(route) == operation.route);
            let position =
                position.unwrap_or_else(|| panic!("{} is not a route, or is described twice", operation.route));
            let route = undescribed.remove(position);
            paths[path_template(route)][route.method.as_str().to_lowercase()] =
                operation_object(route, &operation, tag, &mut schemas);
        }
    }
    let undescribed: Vec<String> = undescribed.into_iter().map(name_of).collect();
    assert!(undescribed.is_empty(), "describe these routes in openapi/generate/operations/: {undescribed:?}");
    for shared in parameters::shared() {
        let is_used = routes::all().flat_map(Route::parameters).any(|name| name.trim_end_matches('?') == shared.name);
        assert!(is_used, "no route takes the shared parameter {}", shared.name);
    }
    schemas.add::<ChangeData>();
    schemas.add::<ProgressData>();
    schemas.add::<CompactedData>();
    let errors = error_responses(&mut schemas);
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "JettraDB",
            "description": "The HTTP API of JettraDB, a replicated JSON document database. Any node accepts any request.",
            "license": {"name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE")},
        },
        "security": [{"basic": []}, {"bearer": []}],
        "tags": tags,
        "paths": paths,
        "components": {
            "securitySchemes": {
                "basic": {"type": "http", "scheme": "basic", "description": "A user name and password."},
                "bearer": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "A token from `POST /api/login`, whose response already includes the `Bearer ` prefix.",
                },
            },
            "headers": headers::components(),
            "responses": errors,
            "schemas": schemas.finish(),
        },
    })
}

fn name_of(route: &Route) -> String {
    format!("{} {}", route.method, path_template(route))
}

fn operation_object(route: &Route, operation: &Operation, tag: &str, schemas: &mut Schemas) -> Value {
    assert!(!operation.response.is_empty(), "{} has no response body", operation.route);
    let mut object = json!({"operationId": operation.id, "tags": [tag], "summary": operation.summary});
    if !operation.description.is_empty() {
        object["description"] = operation.description.as_str().into();
    }
    if let Some(original) = operation.alias_of {
        object["x-jettra-alias-of"] = original.into();
    }
    object["parameters"] = parameter_objects(route, operation).into();
    if !operation.request.is_empty() {
        object["requestBody"] =
            json!({"required": !operation.is_body_optional, "content": schemas.request(&operation.request)});
    }
    let success = json!({
        "description": "Success.",
        "headers": headers::references(headers::COMMON.iter().chain(operation.headers).copied()),
        "content": schemas.response(&operation.response),
    });
    let mut responses = json!({"200": success});
    for status in statuses(route, operation) {
        responses[status.to_string()] = match status {
            206 => json!({
                "description": "The requested range.",
                "headers": headers::references(["Content-Range"]),
                "content": success["content"],
            }),
            304 => json!({"description": "The file has the `ETag` given in `If-None-Match`."}),
            _ => json!({"$ref": format!("#/components/responses/Error{status}")}),
        };
    }
    object["responses"] = responses;
    object
}

fn parameter_objects(route: &Route, operation: &Operation) -> Vec<Value> {
    let in_path = route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let in_path = in_path.map(|name| (name.trim_start_matches('*'), "path", true));
    let in_query = route.parameters().map(|name| (name.trim_end_matches('?'), "query", !name.ends_with('?')));
    let taken: Vec<_> = in_path.chain(in_query).collect();
    let (mut in_headers, own): (Vec<Parameter>, Vec<Parameter>) =
        operation.parameters.iter().cloned().partition(|parameter| parameter.is_header);
    for parameter in &own {
        let is_taken = taken.iter().any(|(name, ..)| *name == parameter.name);
        assert!(is_taken, "{} does not take the described parameter {}", operation.route, parameter.name);
    }
    let described = [own, parameters::shared()].concat();
    let from_table = taken.iter().map(|(name, location, is_required)| {
        let parameter = described.iter().find(|parameter| parameter.name == *name);
        let parameter = parameter.unwrap_or_else(|| panic!("describe the parameter {name} of {}", operation.route));
        parameter.to_json(location, *is_required)
    });
    if route.kind == Kind::WriteOne {
        in_headers.extend(headers::conditions());
    }
    if takes_idempotency_key(route, operation) {
        in_headers.extend(headers::idempotency());
    }
    if route.kind != Kind::Page {
        in_headers.extend(headers::general());
    }
    from_table.chain(in_headers.iter().map(|header| header.to_json("header", false))).collect()
}

fn takes_idempotency_key(route: &Route, operation: &Operation) -> bool {
    operation.takes_idempotency_key.unwrap_or(matches!(route.kind, Kind::Write | Kind::WriteOne | Kind::Membership))
}

/// The statuses other than 200 that the operation can return.
fn statuses(route: &Route, operation: &Operation) -> BTreeSet<u16> {
    let takes = |name: &str| route.parameters().any(|parameter| parameter.trim_end_matches('?') == name);
    let is_public_read = route.access == Access::Public && route.method == "GET";
    let implied: [(bool, &[u16]); 8] = [
        (true, &[400, 403, 429, 500, 503]),
        (!is_public_read, &[401, 421, 504]),
        (route.method != "GET", &[413]),
        (takes("tx"), &[404, 410, 413]),
        (takes("at") && route.kind == Kind::Read, &[410]),
        // A key that was used for a different request is a conflict.
        (takes_idempotency_key(route, operation), &[409, 507]),
        (route.kind == Kind::Upload, &[409, 507]),
        (route.kind == Kind::Membership, &[404, 409]),
    ];
    let implied = implied.into_iter().filter(|(applies, _)| *applies).flat_map(|(_, statuses)| statuses);
    implied.chain(operation.statuses).copied().collect()
}

/// Each error status with the code and message of its example.
const ERRORS: [(u16, ErrorCode, &str); 15] = [
    (400, ErrorCode::BadRequest, "the parameter db is missing"),
    (401, ErrorCode::Unauthorized, "wrong user name or password"),
    (403, ErrorCode::Forbidden, "this request needs the role admin"),
    (404, ErrorCode::NotFound, "there is no document \"ada\" in shop/users"),
    (409, ErrorCode::Conflict, "the document has revision 815, not 812"),
    (410, ErrorCode::Compacted, "revision 812 is no longer available"),
    (413, ErrorCode::TooLarge, "the body exceeds the size limit"),
    (416, ErrorCode::BadRequest, "the range starts after the end of the file"),
    (421, ErrorCode::NotLeader, "this node is not the leader"),
    (422, ErrorCode::ValidationFailed, "the field sum must not be negative"),
    (429, ErrorCode::Busy, "too many imports are in progress"),
    (500, ErrorCode::Internal, "internal error; see the node's log"),
    (503, ErrorCode::NoLeader, "the cluster has no leader"),
    (504, ErrorCode::Timeout, "the write may or may not have been applied"),
    (507, ErrorCode::StorageFull, "the disk is full"),
];

/// The value of `components.responses`.
fn error_responses(schemas: &mut Schemas) -> Map<String, Value> {
    for code in ErrorCode::ALL {
        assert!(ERRORS.iter().any(|(status, ..)| *status == code.status()), "add the status of {code} to ERRORS");
    }
    let response = |(status, example, message): (u16, ErrorCode, &str)| {
        let codes = ErrorCode::ALL.iter().filter(|code| code.status() == status || **code == example);
        let codes: Vec<String> = codes.map(|code| format!("`{code}`")).collect();
        let body = Content::json::<ErrorBody>(json!({"error": {"code": example, "message": message}}));
        let mut response = json!({
            "description": format!("An error with the code {}.", codes.join(" or ")),
            "content": schemas.response(&[body]),
        });
        match status {
            401 => response["headers"] = headers::references(["WWW-Authenticate"]).into(),
            416 => response["headers"] = headers::references(["Content-Range"]).into(),
            421 => response["headers"] = headers::references(["X-Jettra-Leader"]).into(),
            429 | 503 => response["headers"] = headers::references(["Retry-After"]).into(),
            _ => {}
        }
        (format!("Error{status}"), response)
    };
    ERRORS.into_iter().map(response).collect()
}
