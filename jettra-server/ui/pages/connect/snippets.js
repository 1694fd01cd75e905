// Programs that list the collections of a database. They read the password from the environment.

import { quoted, shellWord } from "../../terminal.js";

/**
 * @typedef {object} Target
 * @property {string[]} urls
 * @property {boolean} isIndirect Whether a proxy or a mapped port hides the members' own URLs.
 * @property {string} db
 * @property {string | null} user Null in protected mode.
 * @property {string} ca The file of a private certificate authority, or "".
 * @typedef {{hosts: string[], replicaSet?: string}} Drivers
 */

/**
 * A string in Rust and Python, which differ only in the escapes of control characters.
 * @type {(text: string) => string}
 */
const literal = (text) => `"${text.replace(/["\\]/g, "\\$&").replace(/[\n\r]/g, (end) => (end === "\n" ? "\\n" : "\\r"))}"`;

/** @type {(separator: string, parts: unknown[]) => string} */
const join = (separator, parts) => parts.filter((part) => typeof part === "string").join(separator);

/** @type {(target: Target) => string} */
export const shell = ({ urls, isIndirect, db, user, ca }) => join(" ", [
  "jettra-shell", quoted(urls.join(",")), isIndirect && "--no-discovery", user && `--user=${quoted(user)}`,
  ca !== "" && `--cacert=${quoted(ca)}`, "-c", quoted(`use ${shellWord(db)}; show collections`)]);

/** @type {(target: Target) => string} */
export const curl = ({ urls, db, user, ca }) => join(" ", [
  "curl --fail-with-body", user && `-u ${quoted(`${user}:`)}"$JETTRA_PASSWORD"`, ca !== "" && `--cacert ${quoted(ca)}`,
  quoted(`${urls[0]}/api/dbs/${encodeURIComponent(db)}/cols`)]);

/** @type {(target: Target) => string} */
export const rust = ({ urls, isIndirect, db, user, ca }) => join("\n", [
  "#[tokio::main]",
  "async fn main() -> Result<(), Box<dyn std::error::Error>> {",
  "    let client = jettra_client::JettraClient::builder()",
  `        .urls([${urls.map(literal).join(", ")}])`,
  isIndirect && "        .configured_urls_only(true)",
  user && `        .credentials(${literal(user)}, std::env::var("JETTRA_PASSWORD")?)`,
  ca !== "" && `        .tls(jettra_client::Tls::default().authority(&std::fs::read(${literal(ca)})?)?)`,
  "        .build()?;",
  `    println!("{:?}", client.database(${literal(db)}).collection_names().await?);`,
  "    Ok(())",
  "}"]);

/** @type {(target: Target, drivers: Drivers) => string} */
export function connectionString({ urls, ca }, { hosts, replicaSet }) {
  const options = join("&", [replicaSet && `replicaSet=${encodeURIComponent(replicaSet)}`,
    urls[0].startsWith("https:") && "tls=true", ca !== "" && `tlsCAFile=${encodeURIComponent(ca)}`]);
  return `mongodb://${hosts.join(",")}/${options && `?${options}`}`;
}

/** @type {(target: Target, drivers: Drivers) => string} */
export const python = (target, drivers) => join("\n", [
  target.user && "import os",
  "from pymongo import MongoClient",
  "",
  "client = MongoClient(",
  `    ${literal(connectionString(target, drivers))},`,
  target.user && `    username=${literal(target.user)},\n    password=os.environ["JETTRA_PASSWORD"],`,
  ")",
  `print(client[${literal(target.db)}].list_collection_names())`]);
