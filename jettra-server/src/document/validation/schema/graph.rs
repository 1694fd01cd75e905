//! The subschemas that the library compiles, and what that costs. This is replicated logic.
//!
//! The library compiles the target of a reference once for each spelling of its pointer and for each sequence of `$id`s that
//! leads to it, so a short schema can need exponential time and memory. It cannot be interrupted. This module therefore
//! follows the references first, with the library's own resolver, and stops at a limit.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use referencing::{Draft, List, Registry, Resolver, Retrieve, Uri};
use serde_json::Value;

use super::keywords::{has_subschemas, subschemas};
use super::memory;

/// The maximum memory of a schema while it is compiled.
pub(super) const MAX_BYTES: u64 = 128 << 20;
/// The maximum number of compiled subschemas that may form one cycle, through which the validator recurses.
pub(super) const MAX_CYCLE_LINKS: u64 = 8_192;
/// The memory of a compiled subschema, and of each of its keywords, without their positions.
const SUBSCHEMA_BYTES: u64 = 256;
const KEYWORD_BYTES: u64 = 128;
/// The memory of a name in a set, without its text.
const NAME_BYTES: u64 = 64;
/// The base URI that the library gives a schema without an absolute `$id`.
const DEFAULT_BASE: &str = "json-schema:///";

pub(super) const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];
/// The other keywords that apply subschemas to the same value.
const IN_PLACE: [&str; 9] =
    ["allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependentSchemas", "dependencies"];
pub(super) const UNEVALUATED: [&str; 2] = ["unevaluatedProperties", "unevaluatedItems"];

/// The cost of a compiled schema.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Footprint {
    /// An upper bound on its memory. Counting stops beyond [`MAX_BYTES`].
    pub bytes: u64,
    /// The number of compiled subschemas.
    pub copies: u64,
    /// If a subschema can apply itself to the same value, the number of compiled subschemas that may take part.
    pub cycle_links: u64,
    /// The most `patternProperties` that one `unevaluatedProperties` consults, counting repeats.
    pub merged_patterns: u64,
}

impl Footprint {
    pub fn is_within_limits(self) -> bool {
        self.bytes <= MAX_BYTES && self.cycle_links <= MAX_CYCLE_LINKS
    }
}

/// A subschema in the draft in which it is read.
pub(super) struct Node<'a> {
    pub schema: &'a Value,
    pub draft: Draft,
    /// The nodes that apply to the same value, each with its keyword.
    pub links: BTreeSet<(&'a str, usize)>,
    copies: u64,
}

/// The subschemas that the root can reach, which may lie in data such as `const`, or in a built-in meta-schema.
#[derive(Default)]
pub(super) struct Graph<'a> {
    pub nodes: Vec<Node<'a>>,
    pub footprint: Footprint,
    /// The first in sort order of the documents that the schema refers to and does not contain.
    pub missing: Option<String>,
    /// The length of the JSON pointer of each value in the schema.
    pointers: HashMap<*const Value, u64>,
    numbers: HashMap<(*const Value, Draft), usize>,
    /// The targets through which the current path has entered its resources. A reference back to one is not followed.
    open: Vec<Visit<'a>>,
    /// The targets whose cost is counted and does not depend on `open`.
    finished: HashSet<Identity<'a>>,
}

/// One compilation of a subschema.
#[derive(Clone)]
struct Visit<'a> {
    schema: &'a Value,
    draft: Draft,
    resolver: Resolver<'a>,
    /// The fragment of the last reference on the path.
    fragment: &'a str,
}

/// The library reuses a compiled target only if all of this is equal.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Identity<'a> {
    schema: *const Value,
    fragment: &'a str,
    base: Arc<Uri<String>>,
    scope: List<Uri<String>>,
}

impl<'a> Visit<'a> {
    fn identity(&self) -> Identity<'a> {
        Identity {
            schema: self.schema,
            fragment: self.fragment,
            base: self.resolver.base_uri(),
            scope: self.resolver.dynamic_scope(),
        }
    }

    fn child(&self, schema: &'a Value) -> Option<Visit<'a>> {
        let draft = self.resolver.detect_draft(self.draft, schema);
        let resolver = self.resolver.descend_into(draft.create_resource_ref(schema)).ok()?;
        Some(Visit { schema, draft, resolver, fragment: self.fragment })
    }

    /// The target of a reference. The library reports one that cannot be resolved.
    fn target(&self, keyword: &str) -> Option<Visit<'a>> {
        let reference = self.schema.get(keyword)?.as_str()?;
        let resolved = match keyword {
            "$recursiveRef" if self.draft == Draft::Draft201909 => self.resolver.lookup_recursive_ref(),
            "$recursiveRef" => return None,
            "$dynamicRef" => self.resolver.lookup_dynamic_ref(reference),
            _ => self.resolver.lookup(reference),
        };
        let (schema, resolver, draft) = resolved.ok()?.into_inner();
        let fragment = reference.split_once('#').map_or("", |(_, fragment)| fragment);
        Some(Visit { schema, draft, resolver, fragment })
    }
}

/// Notes the documents that are requested. The library requests them in random order, and reports the first failure.
#[derive(Clone, Default)]
struct MissingDocuments(Arc<Mutex<BTreeSet<String>>>);

impl Retrieve for MissingDocuments {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        self.0.lock().insert(uri.as_str().trim_start_matches(DEFAULT_BASE).to_owned());
        Ok(Value::Bool(true))
    }
}

/// Passes the graph of a schema to `inspect`. It is empty if the schema has an invalid URI, which the library reports.
pub(super) fn with_graph<T>(schema: &Value, inspect: impl FnOnce(&Graph<'_>) -> T) -> T {
    let draft = Draft::Draft202012;
    let root = draft.create_resource_ref(schema);
    let missing = MissingDocuments::default();
    let prepare = || {
        let absolute_id = root.id().filter(|id| !referencing::uri::is_relative(id));
        let base = referencing::uri::from_str(absolute_id.unwrap_or(DEFAULT_BASE))?;
        let builder = Registry::new().add(base.as_str(), root)?.retriever(missing.clone()).draft(draft);
        let registry = builder.retrieve_known_draft_meta_schemas(false).skip_ignored_conditionals().prepare()?;
        Ok::<_, referencing::Error>((registry, base))
    };
    let prepared = prepare();

    let mut graph = Graph { missing: missing.0.lock().pop_first(), ..Graph::default() };
    graph.measure_pointers(schema, 0);
    if let Ok((registry, base)) = &prepared
        && let Ok(resolver) = registry.resolver(base.clone()).in_subresource(root)
    {
        graph.enter(Visit { schema, draft, resolver: resolver.in_dynamic_scope(), fragment: "" });
        graph.count_unevaluated();
        graph.count_cycle_links();
    }
    inspect(&graph)
}

/// Runs one level of a recursion whose depth follows the references.
fn deeper<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(256 << 10, 2 << 20, work)
}

impl<'a> Graph<'a> {
    /// Whether a value is part of the schema, and not of a meta-schema.
    pub fn contains(&self, value: &Value) -> bool {
        self.pointers.contains_key(&std::ptr::from_ref(value))
    }

    fn is_full(&self) -> bool {
        self.footprint.bytes > MAX_BYTES
    }

    fn measure_pointers(&mut self, value: &Value, length: u64) {
        self.pointers.insert(value, length);
        memory::children(value).for_each(|(segment, child)| self.measure_pointers(child, length + segment));
    }

    fn number(&mut self, visit: &Visit<'a>) -> usize {
        *self.numbers.entry((visit.schema, visit.draft)).or_insert_with(|| {
            self.nodes.push(Node { schema: visit.schema, draft: visit.draft, links: BTreeSet::new(), copies: 0 });
            self.nodes.len() - 1
        })
    }

    fn link(&mut self, from: usize, keyword: &'a str, to: &Visit<'a>) {
        let to = self.number(to);
        // The library ignores a reference to the subschema that contains it.
        if from != to {
            self.nodes[from].links.insert((keyword, to));
        }
    }

    /// Counts a target in another resource and everything that it reaches. Returns whether that depended on `open`.
    fn enter(&mut self, entry: Visit<'a>) -> bool {
        let identity = entry.identity();
        if self.finished.contains(&identity) {
            return false;
        }
        self.open.push(entry.clone());

        let mut followed = HashSet::from([identity.clone()]);
        let mut pending = vec![entry];
        let mut leads_back = false;
        while let Some(visit) = pending.pop().filter(|_| !self.is_full()) {
            let node = self.count(&visit);

            for (keyword, schema) in subschemas(visit.schema) {
                let is_compiled = !matches!(keyword, "$defs" | "definitions" | "contentSchema");
                if is_compiled && let Some(child) = visit.child(schema) {
                    if IN_PLACE.contains(&keyword) {
                        self.link(node, keyword, &child);
                    }
                    pending.push(child);
                }
            }

            for keyword in REFERENCES {
                let Some(target) = visit.target(keyword) else { continue };
                self.link(node, keyword, &target);
                if !followed.insert(target.identity()) {
                    continue;
                }
                if target.resolver == visit.resolver
                    && target.resolver.dynamic_scope() == visit.resolver.dynamic_scope()
                {
                    pending.push(target);
                } else {
                    leads_back |= self.is_open(&target) || deeper(|| self.enter(target));
                }
            }
        }

        self.open.pop();
        if !leads_back {
            self.finished.insert(identity);
        }
        leads_back
    }

    /// Whether the library is already compiling a target. It knows more such targets, so the count is an upper bound.
    fn is_open(&mut self, target: &Visit<'a>) -> bool {
        let is_same = |open: &&Visit<'a>| std::ptr::eq(open.schema, target.schema) && open.fragment == target.fragment;
        self.open.iter().rev().filter(is_same).any(|open| {
            // This compares each resource of one scope with each of the other.
            self.footprint.bytes += 16 * (target.resolver.dynamic_scope().iter().count() as u64).pow(2);
            target.resolver.binds_dynamic_anchors_like(&open.resolver.dynamic_scope())
        })
    }

    /// Counts one compilation of a subschema without its children, and returns its node.
    fn count(&mut self, visit: &Visit<'a>) -> usize {
        let pointer = self.pointers.get(&std::ptr::from_ref(visit.schema)).copied().unwrap_or(0);
        let position = pointer + (visit.fragment.len() + visit.resolver.base_uri().as_str().len()) as u64;
        let scope: u64 = visit.resolver.dynamic_scope().iter().map(|uri| 16 + uri.as_str().len() as u64).sum();

        let keyword_bytes = |(keyword, operand): (&String, &Value)| {
            let is_copied = !has_subschemas(keyword)
                || !visit.draft.is_known_keyword(keyword)
                || matches!(keyword.as_str(), "not" | "contentSchema");
            KEYWORD_BYTES + position + if is_copied { memory::copy_bytes(operand) } else { 0 }
        };
        let contents = match visit.schema.as_object() {
            Some(members) => members.iter().map(keyword_bytes).sum(),
            None => memory::copy_bytes(visit.schema),
        };

        self.footprint.bytes += SUBSCHEMA_BYTES + position + scope + contents;
        self.footprint.copies += 1;
        let node = self.number(visit);
        self.nodes[node].copies += 1;
        node
    }

    /// For each `unevaluated` keyword, the library merges the names and patterns along every path of links.
    fn count_unevaluated(&mut self) {
        let mut is_on_path = vec![false; self.nodes.len()];
        for node in 0..self.nodes.len() {
            if UNEVALUATED.iter().any(|keyword| self.nodes[node].schema.get(keyword).is_some()) {
                let copies = self.nodes[node].copies;
                let patterns = self.merge(node, copies, copies, &mut is_on_path);
                self.footprint.merged_patterns = self.footprint.merged_patterns.max(patterns);
            }
        }
    }

    /// Counts the names of a node `times` times, and `copies` times more at each further link, where they are copied
    /// again. Returns the number of `patternProperties` on all paths.
    fn merge(&mut self, node: usize, times: u64, copies: u64, is_on_path: &mut [bool]) -> u64 {
        self.footprint.bytes += times;
        if is_on_path[node] || self.is_full() {
            return 0;
        }
        let schema = self.nodes[node].schema;
        let maps = ["properties", "patternProperties"].into_iter().filter_map(|name| schema.get(name)?.as_object());
        let names: u64 = maps.flat_map(|map| map.keys()).map(|name| NAME_BYTES + name.len() as u64).sum();
        self.footprint.bytes += times * (NAME_BYTES + names);

        is_on_path[node] = true;
        let mut patterns = u64::from(schema.get("patternProperties").is_some());
        for next in Vec::from_iter(self.nodes[node].links.iter().map(|(_, next)| *next)) {
            patterns += deeper(|| self.merge(next, times + copies, copies, is_on_path));
        }
        is_on_path[node] = false;
        patterns
    }

    /// Looks for a cycle by removing the nodes that nothing links to (Kahn, 1962).
    fn count_cycle_links(&mut self) {
        let mut incoming = vec![0_usize; self.nodes.len()];
        self.nodes.iter().flat_map(|node| &node.links).for_each(|(_, to)| incoming[*to] += 1);

        let mut free = Vec::from_iter((0..incoming.len()).filter(|node| incoming[*node] == 0));
        while let Some(node) = free.pop() {
            for &(_, to) in &self.nodes[node].links {
                incoming[to] -= 1;
                if incoming[to] == 0 {
                    free.push(to);
                }
            }
        }

        let remaining = self.nodes.iter().zip(incoming).filter(|(node, count)| *count > 0 && !node.links.is_empty());
        self.footprint.cycle_links = remaining.map(|(node, _)| node.copies).sum();
    }
}
