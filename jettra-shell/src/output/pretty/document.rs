//! Indented documents. A nested value stays on one line if it fits.

use super::value::{Value, quoted};
use crate::text;

/// Longer lines are hard to scan, even in a wide terminal.
const MAX_LINE: usize = 100;

/// A value on one line. The names of fields have quotes only where mongosh needs them if `is_typed`, and always otherwise.
pub fn inline(value: &Value, is_typed: bool) -> String {
    match value {
        Value::Scalar { literal, .. } => literal.clone(),
        Value::Array(elements) => {
            let elements: Vec<String> = elements.iter().map(|element| inline(element, is_typed)).collect();
            format!("[{}]", elements.join(", "))
        }
        Value::Object(members) => {
            let member = |(name, value): &(String, Value)| label(name, is_typed) + &inline(value, is_typed);
            format!("{{{}}}", members.iter().map(member).collect::<Vec<_>>().join(", "))
        }
    }
}

/// A value on lines of up to `width` columns. No scalar is broken, so that it can be copied.
pub fn indented(value: &Value, is_typed: bool, width: usize) -> String {
    let mut printer = Printer { lines: Vec::new(), is_typed, width: width.min(MAX_LINE) };
    printer.print("", "", value, "");
    printer.lines.join("\n")
}

fn label(name: &str, is_typed: bool) -> String {
    // In JavaScript, `__proto__` is not an ordinary key.
    let is_bare = is_typed && text::is_identifier(name.trim_start_matches('$')) && name != "__proto__";
    if is_bare { format!("{name}: ") } else { format!("{}: ", quoted(name)) }
}

struct Printer {
    lines: Vec<String>,
    is_typed: bool,
    width: usize,
}

impl Printer {
    fn print(&mut self, indent: &str, prefix: &str, value: &Value, suffix: &str) {
        let line = format!("{indent}{prefix}{}{suffix}", inline(value, self.is_typed));
        let fits = text::width(&line) <= self.width;
        let inner = format!("{indent}  ");
        let comma = |position: usize, count: usize| if position + 1 < count { "," } else { "" };

        match value {
            Value::Object(members) if !fits => {
                self.lines.push(format!("{indent}{prefix}{{"));
                for (position, (name, member)) in members.iter().enumerate() {
                    self.print(&inner, &label(name, self.is_typed), member, comma(position, members.len()));
                }
                self.lines.push(format!("{indent}}}{suffix}"));
            }
            Value::Array(elements) if !fits => {
                let is_flat = elements.iter().all(|element| matches!(element, Value::Scalar { .. }));
                self.lines.push(format!("{indent}{prefix}["));
                for (position, element) in elements.iter().enumerate() {
                    self.print(&inner, "", element, comma(position, elements.len()));
                    if is_flat && position > 0 {
                        self.join_last_lines();
                    }
                }
                self.lines.push(format!("{indent}]{suffix}"));
            }
            _ => self.lines.push(line),
        }
    }

    /// Moves the last line to the end of the previous one, if it fits there.
    fn join_last_lines(&mut self) {
        if let [.., previous, last] = &mut self.lines[..]
            && text::width(previous) + 1 + text::width(last.trim_start()) <= self.width
        {
            previous.extend([" ", last.trim_start()]);
            self.lines.pop();
        }
    }
}
