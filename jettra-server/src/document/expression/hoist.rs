//! Finds the parts of a loop body that have the same value for every element.

use super::arguments::Takes;
use super::invariant::Invariant;
use super::path::Start;
use super::{Call, Node, Prepared};

/// A shorter constant array is searched faster than it is indexed.
const MIN_ARRAY_BYTES: usize = 256;

/// A loop around the current node. Variables are numbered from the outermost one.
struct Loop {
    first_variable: usize,
    slots: usize,
    /// False inside an invariant of this loop or of an outer one, which is evaluated only once anyway.
    repeats: bool,
}

/// Replaces the invariants of all loops in `node`, which sees this many variables.
pub(super) fn rewrite(node: &mut Node, variables: usize) {
    visit(node, variables, &mut Vec::new());
}

fn visit(node: &mut Node, variables: usize, loops: &mut Vec<Loop>) {
    let is_worthwhile = match node {
        Node::Literal(json) => json.len() >= MIN_ARRAY_BYTES && json.starts_with(b"["),
        Node::Date(_) | Node::Missing => false,
        _ => true,
    };
    let is_invariant = |outer: &Loop| outer.repeats && !varies(node, 0, variables - outer.first_variable);
    let Some(owner) = loops.iter().position(is_invariant).filter(|_| is_worthwhile) else {
        return visit_children(node, variables, loops);
    };

    let repeated: Vec<_> = loops[owner..].iter_mut().map(|inner| std::mem::take(&mut inner.repeats)).collect();
    visit_children(node, variables, loops);
    loops[owner..].iter_mut().zip(repeated).for_each(|(inner, repeats)| inner.repeats = repeats);

    let Loop { first_variable, slots, .. } = &mut loops[owner];
    let inner = std::mem::replace(node, Node::Missing);
    *node =
        Node::Invariant(Box::new(Invariant { node: inner, variable: variables - 1 - *first_variable, slot: *slots }));
    *slots += 1;
}

fn visit_children(node: &mut Node, variables: usize, loops: &mut Vec<Loop>) {
    match node {
        Node::Object(members, _) => members.iter_mut().for_each(|(_, node)| visit(node, variables, loops)),
        Node::Array(nodes) => nodes.iter_mut().for_each(|node| visit(node, variables, loops)),
        Node::Call(call) => {
            for n in 0..call.arguments.len() {
                let bound = bound_variables(call, n);
                let Some(argument) = &mut call.arguments[n] else { continue };
                if bound > 0 && matches!(call.operator.takes, Takes::Loop(..)) {
                    loops.push(Loop { first_variable: variables, slots: 0, repeats: true });
                    visit(argument, variables + bound, loops);
                    call.prepared = Prepared::Slots(loops.pop().map_or(0, |own| own.slots));
                } else {
                    visit(argument, variables + bound, loops);
                }
            }
        }
        _ => {}
    }
}

/// The number of variables that a call defines for its argument `n`.
fn bound_variables(call: &Call, n: usize) -> usize {
    match call.operator.takes {
        Takes::Loop(names, _, variables) if matches!(names[n], "cond" | "in") => variables.len(),
        Takes::Variables if n + 1 == call.arguments.len() => n,
        _ => 0,
    }
}

/// Whether a node is random, or reads one of the `count` variables that precede the `own` innermost ones.
fn varies(node: &Node, own: usize, count: usize) -> bool {
    match node {
        Node::Path(path) => matches!(path.from, Start::Variable(later) if (own..own + count).contains(&later)),
        Node::Object(members, _) => members.iter().any(|(_, node)| varies(node, own, count)),
        Node::Array(nodes) => nodes.iter().any(|node| varies(node, own, count)),
        Node::Call(call) if matches!(call.prepared, Prepared::Random(_)) => true,
        Node::Call(call) | Node::Sql(call) => call.arguments.iter().enumerate().any(|(n, argument)| {
            argument.as_ref().is_some_and(|node| varies(node, own + bound_variables(call, n), count))
        }),
        Node::Invariant(invariant) => varies(&invariant.node, own, count),
        Node::Literal(_) | Node::Date(_) | Node::Missing | Node::Meta(_) | Node::Column(_) | Node::Field(..) => false,
    }
}
