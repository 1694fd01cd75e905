//! Lists the source's users with the commands that recreate them. Their passwords cannot be read.

use mongodb::bson::{Document, bson, doc};
use serde_json::json;

use crate::migrate::context::Context;
use crate::migrate::document::documents_in;
use crate::migrate::endpoint::Product;
use crate::migrate::error::Result;
use crate::migrate::scope::Scope;

const BUILT_IN_ROLES: [&str; 17] = [
    "read",
    "readWrite",
    "dbAdmin",
    "dbOwner",
    "userAdmin",
    "enableSharding",
    "root",
    "readAnyDatabase",
    "readWriteAnyDatabase",
    "dbAdminAnyDatabase",
    "userAdminAnyDatabase",
    "clusterMonitor",
    "clusterManager",
    "hostManager",
    "clusterAdmin",
    "backup",
    "restore",
];

pub async fn list(context: &Context<'_>) -> Result<()> {
    let product = context.source.product;
    let selector = if product == Product::JettraDb { bson!(1) } else { bson!({ "forAllDBs": true }) };
    let Some(reply) = context.source.try_run("admin", doc! { "usersInfo": selector }).await? else {
        context.screen.say("users", "users do not move, and this account of the source cannot list them");
        return Ok(());
    };

    let existing = context.target.run("admin", doc! { "usersInfo": 1 }).await?;
    let mut taken: Vec<&str> = documents_in(&existing, "users").map(|user| text(user, "user")).collect();
    let users: Vec<_> = documents_in(&reply, "users").filter(|user| is_relevant(user, &context.scope)).collect();
    if !users.is_empty() {
        context.screen.say("users", "users do not move; before the cutover, run in mongosh on the target:");
    }
    for user in users {
        let detailed = with_restrictions(context, user).await?;
        script(&detailed, product, &taken).iter().for_each(|line| context.screen.say("", line));
        taken.push(text(user, "user"));
    }
    Ok(())
}

/// MongoDB shows the restrictions only of a user who is requested by name.
async fn with_restrictions(context: &Context<'_>, user: &Document) -> Result<Document> {
    if context.source.product == Product::JettraDb {
        return Ok(user.clone());
    }

    let name = doc! { "user": text(user, "user"), "db": text(user, "db") };
    let command = doc! { "usersInfo": name, "showAuthenticationRestrictions": true };
    let Some(reply) = context.source.try_run("admin", command).await? else {
        context.screen.say("", format!("// {} may have authenticationRestrictions", json!(text(user, "user"))));
        return Ok(user.clone());
    };
    Ok(documents_in(&reply, "users").next().unwrap_or(user).clone())
}

fn text<'a>(document: &'a Document, name: &str) -> &'a str {
    document.get_str(name).unwrap_or_default()
}

fn is_relevant(user: &Document, scope: &Scope) -> bool {
    let mut databases = documents_in(user, "roles").map(|role| text(role, "db"));
    scope.databases.is_empty() || databases.any(|db| db == "admin" || scope.has_database(db))
}

/// The command for one user, after comments on everything that it cannot express.
fn script(user: &Document, source: Product, taken: &[&str]) -> Vec<String> {
    let name = json!(text(user, "user"));
    let mut lines = Vec::new();
    if taken.contains(&text(user, "user")) {
        lines.push(format!("// {name} is already taken: a user name is unique in the whole cluster"));
    }
    if text(user, "db") == "$external" {
        lines.push(format!("// {name} needs a password: external authentication is not supported"));
    }
    for field in ["authenticationRestrictions", "inheritedAuthenticationRestrictions"] {
        if let Some(limits) = user.get(field).filter(|limits| limits.as_array().is_some_and(|list| !list.is_empty())) {
            lines.push(format!("// {name} loses the {field} {limits}: limit the addresses with a firewall"));
        }
    }
    if user.get_document("customData").is_ok_and(|data| !data.is_empty()) {
        lines.push(format!("// {name} loses the customData, which is not supported"));
    }

    let mut roles = Vec::new();
    for grant in documents_in(user, "roles") {
        let role = text(grant, "role");
        // A custom role of MongoDB may have the name of one of JettraDB's own, such as `admin`.
        if source == Product::JettraDb || BUILT_IN_ROLES.contains(&role) {
            roles.push(format!("{{role: {}, db: {}}}", json!(role), json!(text(grant, "db"))));
        } else {
            lines.push(format!("// {name} has the custom role {}: grant a built-in role instead", json!(role)));
        }
    }

    lines.push(format!("db.createUser({{user: {name}, pwd: passwordPrompt(), roles: [{}]}})", roles.join(", ")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_custom_role_is_reported_and_never_granted() {
        let roles = [doc! { "role": "admin", "db": "shop" }, doc! { "role": "read", "db": "shop" }];
        let user = doc! { "user": "e\"va", "db": "shop", "roles": roles.to_vec() };

        let expected = [
            r#"// "e\"va" has the custom role "admin": grant a built-in role instead"#,
            r#"db.createUser({user: "e\"va", pwd: passwordPrompt(), roles: [{role: "read", db: "shop"}]})"#,
        ];
        assert_eq!(script(&user, Product::MongoDb, &[]), expected);
    }
}
