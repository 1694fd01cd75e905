//! Renders the OpenAPI document as the reference page.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::headers;

const INTRODUCTION: &str = include_str!("introduction.md");

/// The query parameters that follow from a route's kind. The page describes them once.
const COMMON: [&str; 6] = ["consistency", "min_index", "max_lag", "timeout", "forward", "tx"];

/// Any other parameter is described once if this many routes give it the same type and description.
const MIN_SHARING_ROUTES: usize = 3;

/// The schemas whose fields or values another generated page lists.
const DESCRIBED_ELSEWHERE: [(&str, &str); 2] = [
    (
        "ClusterSettings",
        "the [settings](configuration.md#cluster-settings), which are integers unless marked as strings",
    ),
    ("ErrorCode", "the [codes](errors.md)"),
];

/// The tags whose responses are mostly reports for operators. The page leaves their fields to the OpenAPI document.
const REPORT_TAGS: [&str; 5] = ["Activity", "Backups", "Cluster", "Federated", "Node"];
/// The further schemas to which other pages link.
const LINKED_SCHEMAS: [&str; 7] =
    ["ChangeData", "CompactedData", "EventKind", "NodeFault", "ProgressData", "TtlReport", "WriteUsage"];

pub fn page(document: &Value) -> String {
    let recurring = recurring_parameters(document);
    let mut page = vec![INTRODUCTION.trim_end().to_owned(), common_parameters(&recurring), response_headers(document)];

    for tag in items(&document["tags"]) {
        page.push(format!("## {}\n\n{}", text(&tag["name"]), text(&tag["description"])));
        let (aliases, own): (Vec<_>, Vec<_>) = operations(document)
            .filter(|(_, operation)| operation["tags"][0] == tag["name"])
            .partition(|(_, operation)| operation["x-jettra-alias-of"].is_string());
        page.extend(own.iter().map(|(route, operation)| operation_section(route, operation, &recurring)));
        if !aliases.is_empty() {
            let row = |(route, operation): &(String, &Value)| {
                let original = text(&operation["x-jettra-alias-of"]);
                vec![format!("`{route}`"), link(original), format!("`{}`", text(&operation["operationId"]))]
            };
            page.push(format!(
                "### Aliases\n\n{}",
                table(&["Route", "Same as", "Operation id"], aliases.iter().map(row))
            ));
        }
    }
    page.push(
        "## Schemas\n\nA field marked with `?` may be absent. Later releases may add fields to responses. The schemas that \
         have no link above are described in `/api/openapi.json`."
            .to_owned(),
    );

    let shown = shown_schemas(document);
    let (described, omitted): (Vec<_>, Vec<_>) =
        members(&document["components"]["schemas"]).partition(|(name, _)| shown.contains(name.as_str()));
    page.extend(described.into_iter().map(|(name, schema)| schema_section(name, schema)));
    omitted
        .into_iter()
        .fold(page.join("\n\n") + "\n", |page, (name, _)| page.replace(&link(name), &format!("`{name}`")))
}

/// The names of the schemas that requests and applications need, with those that they refer to.
fn shown_schemas(document: &Value) -> BTreeSet<&str> {
    let schemas = &document["components"]["schemas"];
    let mut names = BTreeSet::from(LINKED_SCHEMAS);
    let mut pending: Vec<&Value> = LINKED_SCHEMAS.iter().map(|name| &schemas[name]).collect();
    for (_, operation) in operations(document) {
        pending.push(&operation["requestBody"]);
        if !REPORT_TAGS.contains(&text(&operation["tags"][0])) {
            pending.push(&operation["responses"]);
        }
    }

    while let Some(value) = pending.pop() {
        let name = value["$ref"].as_str().and_then(|path| path.strip_prefix("#/components/schemas/"));
        if let Some(name) = name.filter(|name| names.insert(name)) {
            pending.push(&schemas[name]);
        }
        pending.extend(members(value).map(|(_, member)| member).chain(items(value)));
    }
    names
}

fn operations(document: &Value) -> impl Iterator<Item = (String, &Value)> {
    members(&document["paths"]).flat_map(|(path, methods)| {
        members(methods).map(move |(method, operation)| (format!("{} {path}", method.to_uppercase()), operation))
    })
}

/// The parameters and headers that operation sections only name.
fn common() -> Vec<Value> {
    let in_query = super::parameters::shared().into_iter().filter(|parameter| COMMON.contains(&parameter.name));
    let in_headers = [headers::conditions(), headers::idempotency(), headers::general()].concat();
    let in_headers = in_headers.iter().map(|header| header.to_json("header", false));
    in_query.map(|parameter| parameter.to_json("query", false)).chain(in_headers).collect()
}

/// The parameters that several routes define alike. Of two definitions with one name, the more frequent is chosen.
fn recurring_parameters(document: &Value) -> Vec<&Value> {
    let common = common();
    let mut uses: Vec<&Value> = operations(document)
        .filter(|(_, operation)| operation["x-jettra-alias-of"].is_null())
        .flat_map(|(_, operation)| items(&operation["parameters"]))
        .filter(|parameter| !common.contains(parameter))
        .collect();
    uses.sort_by_key(|parameter| text(&parameter["name"]).to_lowercase());

    let mut recurring = Vec::new();
    for namesakes in uses.chunk_by(|a, b| a["name"] == b["name"]) {
        let count = |parameter: &Value| namesakes.iter().filter(|other| **other == parameter).count();
        let most_frequent = namesakes.iter().copied().max_by_key(|parameter| count(parameter)).unwrap();
        if count(most_frequent) >= MIN_SHARING_ROUTES {
            recurring.push(most_frequent);
        }
    }
    recurring
}

fn common_parameters(recurring: &[&Value]) -> String {
    format!(
        "## Common parameters\n\nEvery route except the probes and the web UI accepts `timeout`, `forward`, `X-Request-Id` and \
         `X-Jettra-Forward`. Each route lists the others that it takes, and has a table of its own parameters. \
         A name marked with `?` is optional, and so are these groups:\n\n\
         - *Read options* are `consistency`, `min_index` and `max_lag`.\n\
         - *Conditions* are `If-Match` and `If-None-Match`.\n\
         - *Retry headers* are `Idempotency-Key` and `Jettra-Session`.\n\n{}",
        parameter_table(recurring.iter().copied().chain(&common()))
    )
}

/// The line that names the common parameters of a route, unless it has only those of every route.
fn common_parameter_line(parameters: &[&Value]) -> Option<String> {
    let names: Vec<String> = parameters
        .iter()
        .filter(|parameter| {
            !["timeout", "forward", "X-Request-Id", "X-Jettra-Forward"].contains(&text(&parameter["name"]))
        })
        .map(|parameter| field_name(text(&parameter["name"]), parameter["required"] == true))
        .collect();
    if names.is_empty() {
        return None;
    }

    let names = names
        .join(", ")
        .replace("`consistency`?, `min_index`?, `max_lag`?", "read options")
        .replace("`If-Match`?, `If-None-Match`?", "conditions")
        .replace("`Idempotency-Key`?, `Jettra-Session`?", "retry headers");
    Some(format!("- [Takes](#common-parameters): {names}."))
}

fn response_headers(document: &Value) -> String {
    let row = |(name, header): (&String, &Value)| vec![format!("`{name}`"), text(&header["description"]).to_owned()];
    let rows = members(&document["components"]["headers"]).map(row);
    format!(
        "## Response headers\n\nUnauthenticated clients do not get the `X-Jettra-*` headers, except as noted.\n\n{}",
        table(&["Header", "Value"], rows)
    )
}

fn operation_section(route: &str, operation: &Value, recurring: &[&Value]) -> String {
    let about = format!("{}. {}", text(&operation["summary"]), operation["description"].as_str().unwrap_or_default());
    let mut section = vec![format!("### {route}"), about.trim_end().to_owned()];
    let common = common();
    let (shared, own): (Vec<_>, Vec<_>) =
        items(&operation["parameters"]).partition(|one| common.contains(one) || recurring.contains(one));

    let access = match operation["x-jettra-role"].as_str() {
        Some(role) => match operation["x-jettra-other-role"].as_str() {
            Some(other) => format!("`{role}` or `{other}`"),
            None => format!("`{role}`"),
        },
        None if operation["security"] == json!([]) => "none".to_owned(),
        None => "`admin` or `clusterMonitor`, or none for the node's own OS user on its host".to_owned(),
    };
    let mut facts = vec![format!("- Role: {access}. Operation id: `{}`.", text(&operation["operationId"]))];
    facts.extend(common_parameter_line(&shared));
    let label = if operation["requestBody"]["required"] == true { "Body" } else { "Optional body" };
    facts.extend(bodies(label, &operation["requestBody"]["content"]));
    facts.extend(bodies("Response", &operation["responses"]["200"]["content"]));
    let names = members(&operation["responses"]["200"]["headers"]).map(|(name, _)| name.as_str());
    let names: Vec<_> = names.filter(|name| !headers::COMMON.contains(name)).map(|name| format!("`{name}`")).collect();
    if !names.is_empty() {
        facts.push(format!("- Response headers: {}.", names.join(", ")));
    }
    section.push(facts.join("\n"));

    if !own.is_empty() {
        section.push(parameter_table(own.into_iter()));
    }
    section.join("\n\n")
}

fn bodies<'a>(label: &'a str, content: &'a Value) -> impl Iterator<Item = String> + 'a {
    members(content).map(move |(media_type, body)| match (&body["example"], media_type.as_str()) {
        (example, super::operation::JSON) => format!("- {label}: {}, such as `{example}`", type_name(&body["schema"])),
        (Value::Null, _) => format!("- {label}: `{media_type}`"),
        (example, _) => format!("- {label}: `{media_type}`, such as `{}`", text(example).replace('\n', "\\n")),
    })
}

fn parameter_table<'a>(parameters: impl Iterator<Item = &'a Value>) -> String {
    let row = |parameter: &Value| {
        let name = field_name(text(&parameter["name"]), parameter["required"] == true);
        let name = if parameter["in"] == "query" { name } else { format!("{name} ({})", text(&parameter["in"])) };
        vec![name, type_name(&parameter["schema"]), text(&parameter["description"]).to_owned()]
    };
    table(&["Parameter", "Type", "Description"], parameters.map(row))
}

fn schema_section(name: &str, schema: &Value) -> String {
    if let Some((_, reference)) = DESCRIBED_ELSEWHERE.iter().find(|(described, _)| *described == name) {
        let summary = text(&schema["description"]).lines().next().unwrap();
        return format!("### {name}\n\n{summary} See {reference}.");
    }

    let head = format!("### {name}\n\n{}", text(&schema["description"]));
    if schema["anyOf"].is_array() {
        return format!("{head}\n\nType: {}.", type_name(schema));
    }
    if !schema["properties"].is_object() {
        return head;
    }
    let row = |(field, property): (&String, &Value)| {
        let is_required = items(&schema["required"]).any(|required| required == field);
        vec![field_name(field, is_required), type_name(property), text(&property["description"]).to_owned()]
    };
    format!("{head}\n\n{}", table(&["Field", "Type", "Description"], members(&schema["properties"]).map(row)))
}

fn field_name(name: &str, is_required: bool) -> String {
    format!("`{name}`{}", if is_required { "" } else { "?" })
}

fn type_name(schema: &Value) -> String {
    let join = |names: &mut dyn Iterator<Item = String>, separator| names.collect::<Vec<_>>().join(separator);
    match &schema["type"] {
        _ if schema["$ref"].is_string() => link(text(&schema["$ref"]).rsplit('/').next().unwrap()),
        _ if schema["anyOf"].is_array() => join(&mut items(&schema["anyOf"]).map(type_name), " or "),
        _ if schema["enum"].is_array() => join(&mut items(&schema["enum"]).map(|one| format!("`{}`", text(one))), ", "),
        _ if schema["prefixItems"].is_array() => {
            format!("({})", join(&mut items(&schema["prefixItems"]).map(type_name), ", "))
        }
        _ if schema["items"]["anyOf"].is_array() => format!("array of ({})", type_name(&schema["items"])),
        _ if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_name(&schema["additionalProperties"]))
        }
        Value::String(kind) if kind == "array" => format!("array of {}", type_name(&schema["items"])),
        Value::String(kind) => kind.clone(),
        Value::Array(kinds) => join(&mut kinds.iter().map(|kind| text(kind).to_owned()), " or "),
        _ => "any".to_owned(),
    }
}

/// A link to the heading with this text.
fn link(heading: &str) -> String {
    let anchor = heading.to_lowercase().replace(' ', "-").replace(['/', '{', '}', '.'], "");
    format!("[{heading}](#{anchor})")
}

fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut table = format!("| {} |\n|{}", head.join(" | "), "---|".repeat(head.len()));
    for row in rows {
        table += &format!("\n| {} |", row.iter().map(|cell| cell.replace('|', "\\|")).collect::<Vec<_>>().join(" | "));
    }
    table
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("expected a string, got {value}"))
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}
