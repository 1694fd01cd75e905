// Usage: declare-exports.mjs FOLDER MODULE.js...
// Writes FOLDER/MODULE.d.ts for each module, declaring every export as a value and a type of `any`.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parse } from "acorn";

/**
 * @param {import("acorn").Node & { name?: string }} node
 * @returns {string}
 */
function nameOf(node) {
  if (node.name === undefined) throw new Error(`unsupported export of a ${node.type}; export plain names`);
  return node.name;
}

/**
 * @param {import("acorn").Program["body"][number]} statement
 * @returns {string[]}
 */
function exportedNames(statement) {
  if (statement.type === "ExportDefaultDeclaration") return ["default"];
  if (statement.type !== "ExportNamedDeclaration") return [];
  const { declaration, specifiers } = statement;
  if (!declaration) return specifiers.map(({ exported }) => nameOf(exported));
  if (declaration.type === "VariableDeclaration") return declaration.declarations.map(({ id }) => nameOf(id));
  return [nameOf(declaration.id)];
}

const [folder, ...modules] = process.argv.slice(2);
for (const path of modules) {
  const program = parse(readFileSync(path, "utf8"), { ecmaVersion: "latest", sourceType: "module" });
  const names = program.body.flatMap(exportedNames).map((name) => `untyped as ${name}`);
  const target = join(folder, path.replace(/\.js$/, ".d.ts"));
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, `declare const untyped: any;\ntype untyped = any;\nexport { ${names.join(", ")} };\n`);
}
