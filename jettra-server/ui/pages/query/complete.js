// What may stand at the caret: names of fields and collections, operators, words of SQL.
//
//   complete(text, caret, known)    { from, to, typed, items: [{ text, label, kind }] } or null; `text` replaces from … to
//       known: { kind, collections: [name], fields: (name of a collection, or null for the one that is chosen) → [path] }

import { BEFORE, collectionsOf } from "./language.js";

const MOST = 60;
const list = (words) => words.split(" ");
const CONDITIONS = list("$eq $ne $gt $gte $lt $lte $in $nin $exists $type $regex $options $all $size $elemMatch $mod $not $geoWithin $geoIntersects $near $nearSphere");
const LOGIC = list("$and $or $nor $expr");
const STAGES = list("$match $project $addFields $set $unset $group $sort $limit $skip $unwind $lookup $count $sortByCount $facet $sample $replaceRoot $replaceWith $bucket $bucketAuto $setWindowFields $densify $fill $documents $vectorSearch $geoNear $unionWith");
const ACCUMULATORS = list("$sum $avg $min $max $count $first $last $push $addToSet $stdDevPop $stdDevSamp $median $percentile");
const EXPRESSIONS = list("$add $subtract $multiply $divide $mod $eq $ne $gt $gte $lt $lte $and $or $not $cond $ifNull $switch $literal $getField $concat $toLower $toUpper $substrCP $strLenCP $split $trim $regexMatch $size $arrayElemAt $in $filter $map $reduce $slice $concatArrays $type $toString $toInt $toDouble $dateTrunc $dateToString $year $month $dayOfMonth");
const UPDATES = list("$set $unset $inc $mul $min $max $rename $push $pull $pullAll $addToSet $pop $currentDate $setOnInsert $bit");
const METHODS = list("find findOne countDocuments estimatedDocumentCount distinct aggregate insertOne insertMany updateOne updateMany replaceOne deleteOne deleteMany findOneAndUpdate findOneAndReplace findOneAndDelete bulkWrite createIndex createIndexes getIndexes dropIndex dropIndexes createSearchIndex getSearchIndexes updateSearchIndex dropSearchIndex findAndModify stats validate");
const ARGUMENTS = new Map([
  ["$vectorSearch", "index path queryVector limit filter"],
  ["$setWindowFields", "partitionBy sortBy output"],
  ["$geoWithin", "$geometry $centerSphere $box $polygon $center"],
  ["$geoIntersects", "$geometry"],
  ["$near", "$geometry $minDistance $maxDistance"],
  ["$nearSphere", "$geometry $minDistance $maxDistance"],
  ["$geometry", "type coordinates"],
]);
const BEHIND = list("sort skip limit explain");
const SQL = ["SELECT", "FROM", "WHERE", "AND", "OR", "NOT", "IN", "BETWEEN", "LIKE", "ILIKE", "IS NULL", "IS NOT NULL", "ORDER BY", "ASC", "DESC", "GROUP BY", "HAVING", "LIMIT", "OFFSET",
  "JOIN", "LEFT JOIN", "ON", "AS", "DISTINCT", "COUNT(*)", "COUNT(", "SUM(", "AVG(", "MIN(", "MAX(", "CASE", "WHEN", "THEN", "ELSE", "END", "COALESCE(", "LOWER(", "UPPER(", "LENGTH(", "ROUND(",
  "WITH", "RECURSIVE", "UNION", "UNION ALL", "INTERSECT", "EXCEPT", "EXISTS (", "CROSS JOIN", "RIGHT JOIN", "FULL JOIN", "USING (", "UNNEST(",
  "INTERVAL", "DATE_TRUNC(", "EXTRACT(", "TO_CHAR(", "CARDINALITY(", "ARRAY_AGG(", "STRING_AGG(", "MEDIAN(", "STDDEV(",
  "OVER (", "PARTITION BY", "QUALIFY", "ROW_NUMBER()", "RANK()", "LAG(", "LEAD(", "COSINE_DISTANCE(", "L2_DISTANCE(", "INNER_PRODUCT(",
  "EXPLAIN", "INSERT INTO", "VALUES", "UPDATE", "SET", "DELETE FROM", "CREATE INDEX", "CREATE UNIQUE INDEX", "DROP INDEX", "TRUE", "FALSE", "NULL", "FIND IN", "AGGREGATE IN", "PIPELINE", "DOC"];

export const WORDS = new Set(SQL.flatMap((words) => words.match(/\w+/g)));

export function complete(text, caret, known) {
  const before = text.slice(0, caret);
  const isData = known.kind === "filter" || known.kind === "pipeline";
  const found = isData || (known.kind === "shell" && /\(/.test(before)) || /\b(?:PIPELINE|DOC)\b/i.test(before)
    ? ofData(before, text, known) : known.kind === "shell" ? ofShell(before, known) : ofWords(before, text, known);
  if (!found) return null;
  const typed = found.typed.toLowerCase();
  const rank = ({ label }) => {
    const name = label.toLowerCase();
    return name.startsWith(typed) ? 0 : name.replace(/^\$/, "").startsWith(typed) || name.includes(`.${typed}`) ? 1 : name.includes(typed) ? 2 : 3;
  };
  const items = found.items.map((item) => ({ ...item, rank: rank(item) })).filter((item) => item.rank < 3)
    .sort((a, b) => a.rank - b.rank).slice(0, MOST);
  // What is there already needs no list.
  if (items.length === 0 || (items.length === 1 && items[0].label === found.typed)) return null;
  return { from: caret - found.length, to: found.to ?? caret, typed: found.typed, items };
}

const named = (names, kind) => names.map((name) => ({ text: name, label: name, kind }));

// The brackets that are open at the end of a text, and the quote that is.
function openAt(text) {
  const open = [];
  let quote = -1;
  for (let at = 0; at < text.length; at += 1) {
    const c = text[at];
    if (quote >= 0) {
      if (c === "\\") at += 1;
      else if (c === text[quote]) quote = -1;
    } else if (c === "\"" || c === "'") quote = at;
    else if ("{[(".includes(c)) open.push(at);
    else if ("}])".includes(c)) open.pop();
  }
  return { open, quote };
}

// The name of the member whose value holds the innermost bracket; lists between them do not count.
function ownerOf(before, open) {
  const at = before[open.at(-2)] === "[" ? open.at(-2) : open.at(-1);
  return /["']?([\p{L}\p{N}_$.]+)["']?\s*:\s*$/u.exec(before.slice(0, at))?.[1] ?? "";
}

// JSON, as it is written or as the shell reads it: the name of a member, or a text that names a path or a collection.
function ofData(before, text, { kind, collections, fields }) {
  const { open, quote } = openAt(before);
  const word = quote >= 0 ? before.slice(quote) : /[\w$.]*$/.exec(before)[0];
  const around = before.slice(0, before.length - word.length).trimEnd();
  const bracket = open.at(-1);
  if (bracket === undefined) return kind === "shell" ? behind(before) : null;
  const isChosen = kind === "filter" || kind === "pipeline";
  const paths = fields(isChosen ? null : [...collectionsOf(text).values()][0] ?? null);
  const put = (items, follow = "") => quoted(word, text.slice(before.length), before.length, items, follow);
  if (before[bracket] !== "{" || !/[{,]$/.test(around)) {
    if (/\bdistinct\s*\($/.test(around)) return put(named(paths, "field"));
    if (/\bfrom["']?\s*:$/.test(around)) return put(named(collections, "collection"));
    return quote >= 0 && word[1] === "$" ? put(named(paths.map((path) => `$${path}`), "field")) : null;
  }
  return put(namesIn(before, open, kind, named(paths, "field")), ": ");
}

// What an object's members may be called, by where it stands.
function namesIn(before, open, kind, paths) {
  const owner = ownerOf(before, open);
  const operators = (...names) => named(names.flat(), "operator");
  const isPipeline = kind === "pipeline" || /\baggregate\s*\(|\bPIPELINE\b/i.test(before);
  if (isPipeline && open.length === (kind === "shell" ? 3 : 2)) return named(STAGES, "stage");
  if (/\.(?:update\w*|findOneAndUpdate)\s*\(/.test(before) && open.length === 2 && /,\s*$/.test(before.slice(open[0], open[1]))) return operators(UPDATES);
  if (["", "$match", "$and", "$or", "$nor", "$elemMatch"].includes(owner)) return [...paths, ...operators(LOGIC)];
  if (ARGUMENTS.has(owner)) return operators(list(ARGUMENTS.get(owner)));
  if (owner === "$not") return operators(CONDITIONS);
  if (owner === "$expr") return operators(EXPRESSIONS);
  if (owner[0] === "$") return paths;
  const stage = [...before.matchAll(/(\$\w+)["']?\s*:/g)].findLast(([, name]) => STAGES.includes(name))?.[1];
  return isPipeline && stage !== "$match" ? operators(ACCUMULATORS, EXPRESSIONS) : operators(CONDITIONS);
}

const behind = (before) => (/\)\s*\.\s*\w*$/.test(before) ? ofWord(/\w*$/.exec(before)[0], BEHIND.map((name) => ({ text: `${name}(`, label: name, kind: "method" }))) : null);

// Names in quotes, with what follows them; a quote that stands behind the caret already is replaced.
function quoted(word, rest, caret, items, follow) {
  const mark = word[0] === "'" ? "'" : "\"";
  const closes = Number(/^["']/.test(word) && rest[0] === mark);
  const end = /^\s*:/.test(rest.slice(closes)) ? "" : follow;
  return { typed: word.replace(/^["']/, ""), length: word.length, to: caret + closes, items: items.map((item) => ({ ...item, text: `${mark}${item.text}${mark}${end}` })) };
}

const ofWord = (typed, items) => ({ typed, length: typed.length, items });

function ofShell(before, { collections }) {
  const [, name] = /^\s*db\s*\.\s*([\w-]*)$/i.exec(before) ?? [];
  if (name !== undefined) return ofWord(name, collections.filter((col) => /^[\w-]+$/.test(col)).map((col) => ({ text: `${col}.`, label: col, kind: "collection" })));
  const [, method] = /^\s*db\s*\.\s*[\w-]+\s*\.\s*(\w*)$/i.exec(before) ?? [];
  return method === undefined ? null : ofWord(method, METHODS.map((one) => ({ text: `${one}(`, label: one, kind: "method" })));
}

function ofWords(before, text, { collections, fields }) {
  if (openAt(before).quote >= 0) return null;
  const [typed] = /[\p{L}\p{N}_.]*$/u.exec(before);
  const around = before.slice(0, before.length - typed.length);
  if (new RegExp(`${BEFORE}$`, "i").test(around)) {
    return ofWord(typed, collections.map((name) => ({ text: `${/^\w+$/.test(name) ? name : `"${name}"`} `, label: name, kind: "collection" })));
  }
  if (/^\d/.test(typed)) return null;
  const words = SQL.map((word) => ({ text: word.endsWith("(") || word.endsWith(")") ? word : `${word} `, label: word, kind: "word" }));
  // Behind a collection's name there may stand another one for it, which is nobody's to guess.
  if (new RegExp(`${BEFORE}[^\\s,;()]+\\s+$`, "i").test(around)) return typed.length < 2 ? null : ofWord(typed, words);
  const called = collectionsOf(text);
  const [alias, ...more] = typed.split(".");
  const owned = more.length && called.has(alias) ? fields(called.get(alias)).map((path) => `${alias}.${path}`) : [...new Set([...called.values()].flatMap((name) => fields(name)))];
  return ofWord(typed, [...named(owned, "field"), ...(typed.includes(".") ? [] : words)]);
}
