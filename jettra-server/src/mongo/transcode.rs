//! The inner loop of the conversion from JSON to BSON, for the frequent kinds of members.
//!
//! It reads and writes each member through windows of a fixed size. One bounds check then covers the member, and names
//! and short strings are copied as whole vectors, whose excess the next member overwrites. `encode` writes the rest.

use bson::spec::ElementType;
use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x32};

use crate::document::ValueModel;
use crate::document::extended::{Common, SURROUNDING_BYTES, read_double, read_listed_double};
use crate::document::json::string_end;

/// Names and strings up to this length take one vector.
const VECTOR_BYTES: usize = 32;
const VALUE_BYTES: usize = 64;
/// Holds a name, its punctuation and a value.
const WINDOW_BYTES: usize = 104;
/// The output is zeroed before it is written, in steps that double between these sizes.
const MIN_ROOM_BYTES: usize = 1 << 10;
const MAX_ROOM_BYTES: usize = 8 << 10;
/// Deeper containers get a transcoder of their own.
const MAX_DEPTH: usize = 8;

/// The name of an array element: up to seven digits, the first in the lowest byte.
#[derive(Clone, Copy, Default)]
struct Position {
    number: u32,
    length: u32,
    digits: u64,
}

impl Position {
    const FIRST: Position = Position { number: 0, length: 1, digits: b'0' as u64 };
    const MAX_LENGTH: u32 = 7;

    /// Writes the name after the type of an element, unless it is too long, and moves on to the next element.
    #[inline(always)]
    fn write(&mut self, output: &mut [u8; WINDOW_BYTES]) -> Option<Lengths> {
        self.number += 1;
        if !(1..=Position::MAX_LENGTH).contains(&self.length) {
            return None;
        }
        put(&mut output[1..], self.digits.to_le_bytes());
        let name = Lengths { read: ",".len(), written: self.length as usize + 2 };
        self.advance();
        Some(name)
    }

    #[inline(always)]
    fn advance(&mut self) {
        for place in (0..self.length).rev() {
            if (self.digits >> (8 * place)) as u8 != b'9' {
                self.digits += 1 << (8 * place);
                return;
            }
            self.digits -= 9 << (8 * place);
        }
        self.digits = self.digits << 8 | u64::from(b'1');
        self.length += 1;
    }
}

/// An open document or array.
#[derive(Clone, Copy, Default)]
struct Container {
    /// The position of its length in the output.
    start: usize,
    /// The next element. It has no digits in a document.
    position: Position,
}

impl Container {
    #[inline(always)]
    fn new(start: usize, is_array: bool) -> Container {
        Container { start, position: if is_array { Position::FIRST } else { Position::default() } }
    }

    #[inline(always)]
    fn is_array(self) -> bool {
        self.position.length > 0
    }
}

/// Why a [`Transcoder`] has stopped.
pub enum Stop {
    End,
    /// The caller must convert the next field.
    Field,
    /// The caller must convert the next element, which has this position.
    Element(u32),
}

/// Lengths in the input and in the output.
#[derive(Clone, Copy)]
struct Lengths {
    read: usize,
    written: usize,
}

impl std::ops::AddAssign for Lengths {
    #[inline(always)]
    fn add_assign(&mut self, more: Lengths) {
        self.read += more.read;
        self.written += more.written;
    }
}

/// Converts the members of one object or array, at any depth.
pub struct Transcoder {
    model: ValueModel,
    /// The innermost one is at `depth`.
    open: [Container; MAX_DEPTH],
    depth: usize,
}

impl Transcoder {
    pub fn new(is_array: bool, model: ValueModel) -> Transcoder {
        let mut open = [Container::default(); MAX_DEPTH];
        open[0] = Container::new(0, is_array);
        Transcoder { model, open, depth: 0 }
    }

    /// Moves members from `json` to the end of `out`. The text starts at the comma or bracket before a member, or at a
    /// closing bracket. Afterwards it starts with the member that the caller must convert.
    pub fn run(&mut self, json: &mut &[u8], out: &mut Vec<u8>) -> Stop {
        let mut written = out.len();
        let mut room = MIN_ROOM_BYTES;
        loop {
            // The brackets end even a truncated text.
            let mut padded;
            let input = if json.len() <= WINDOW_BYTES {
                padded = [b'}'; 2 * WINDOW_BYTES];
                padded[..json.len()].copy_from_slice(json);
                &padded[..]
            } else {
                *json
            };
            if out.len() < written + WINDOW_BYTES {
                out.resize(written + WINDOW_BYTES + json.len().min(room), 0);
                room = MAX_ROOM_BYTES.min(2 * room);
            }

            let (done, stop) = dispatch!(Level::new(), simd => self.convert(simd, input, out, written));
            *json = json.get(done.read..).unwrap_or_default();
            written = done.written;
            if let Some(stop) = stop {
                *json = json.get(",".len()..).unwrap_or_default();
                out.truncate(written);
                return stop;
            }
        }
    }

    /// Converts members while the input and the output have a window left.
    #[inline(always)]
    fn convert<S: Simd>(&mut self, simd: S, json: &[u8], out: &mut [u8], written: usize) -> (Lengths, Option<Stop>) {
        let mut at = Lengths { read: 0, written };
        let mut is_array = self.innermost().is_array();

        while let Some(input) = json[at.read..].first_chunk::<WINDOW_BYTES>()
            && let Some(output) = out[at.written..].first_chunk_mut::<WINDOW_BYTES>()
        {
            if matches!(input[0], b'}' | b']') {
                if self.depth == 0 {
                    return (at, Some(Stop::End));
                }
                output[0] = 0;
                at += Lengths { read: 1, written: 1 };
                let start = self.innermost().start;
                put(&mut out[start..], ((at.written - start) as i32).to_le_bytes());
                self.depth -= 1;
                is_array = self.innermost().is_array();
                continue;
            }

            let name = if is_array { self.innermost().position.write(output) } else { field_name(simd, input, output) };
            let Some(name) = name else { return (at, Some(self.declined())) };
            let value = &input[name.read..];
            let is_wrapped = || value[0] == b'{' && value[2] == b'$' && self.model.is_bson();

            if matches!(value[0], b'{' | b'[') && !is_wrapped() && self.depth + 1 < MAX_DEPTH {
                is_array = value[0] == b'[';
                output[0] = if is_array { ElementType::Array } else { ElementType::EmbeddedDocument } as u8;
                at += name;
                self.depth += 1;
                *self.innermost() = Container::new(at.written, is_array);
                // The opening bracket serves as the delimiter of the first member, if there is one.
                at += Lengths { read: usize::from(matches!(value[1], b'}' | b']')), written: size_of::<i32>() };
                continue;
            }

            let Some((element_type, value)) = scalar(simd, value, &mut output[name.written..], self.model) else {
                output[0] = ElementType::String as u8;
                let string = long_string(&json[at.read + name.read..], &mut out[at.written + name.written..]);
                let Some(string) = string else { return (at, Some(self.declined())) };
                at += name;
                at += string;
                continue;
            };
            output[0] = element_type as u8;
            at += name;
            at += value;
            if is_array && element_type == ElementType::Double && self.model.is_bson() {
                at = doubles(&mut self.innermost().position, json, out, at);
            }
        }
        (at, None)
    }

    #[inline(always)]
    fn innermost(&mut self) -> &mut Container {
        &mut self.open[self.depth % MAX_DEPTH]
    }

    #[cold]
    fn declined(&mut self) -> Stop {
        let container = self.innermost();
        if container.is_array() { Stop::Element(container.position.number - 1) } else { Stop::Field }
    }
}

#[inline(always)]
fn field_name<S: Simd>(simd: S, input: &[u8; WINDOW_BYTES], output: &mut [u8; WINDOW_BYTES]) -> Option<Lengths> {
    let length = short_text(simd, &input[r#",""#.len()..], &mut output[1..])?;
    Some(Lengths { read: length + r#","":"#.len(), written: length + 2 })
}

#[inline(always)]
fn scalar<S: Simd>(simd: S, json: &[u8], out: &mut [u8], model: ValueModel) -> Option<(ElementType, Lengths)> {
    let json: &[u8; VALUE_BYTES] = json.first_chunk()?;
    let out: &mut [u8; VALUE_BYTES] = out.first_chunk_mut()?;
    if json[0] == b'"' {
        let length = short_text(simd, &json[1..], &mut out[size_of::<i32>()..])?;
        let written = put(out, (length as i32 + 1).to_le_bytes()) + length + 1;
        return Some((ElementType::String, Lengths { read: length + 2, written }));
    }

    Some(match json {
        [digit @ b'0'..=b'9', b',' | b'}', ..] => common(Common::Int((digit - b'0').into()), 1, out),
        [b'{', ..] if model.is_bson() => {
            let (value, read) = Common::of_wrapper(json)?;
            common(value, read, out)
        }
        [b'n', ..] => (ElementType::Null, Lengths { read: "null".len(), written: 0 }),
        [b't', ..] => (ElementType::Boolean, Lengths { read: "true".len(), written: put(out, [1]) }),
        [b'f', ..] => (ElementType::Boolean, Lengths { read: "false".len(), written: put(out, [0]) }),
        _ => {
            let (value, read) = number(json, model)?;
            common(value, read, out)
        }
    })
}

/// A separate function leaves the registers to the loop.
#[inline(never)]
fn number(json: &[u8; VALUE_BYTES], model: ValueModel) -> Option<(Common, usize)> {
    match read_double(json) {
        Some((value, read)) if model.is_bson() => Some((Common::Double(value), read)),
        _ => Common::of_leading_number(json),
    }
}

/// Converts a string that has no escape and fits into `out`.
#[inline(never)]
fn long_string(json: &[u8], out: &mut [u8]) -> Option<Lengths> {
    let (prefix, out) = out.split_first_chunk_mut()?;
    let (read, false) = string_end(&json[..json.len().min(out.len())], 0)? else { return None };
    let text = &json[1..read - 1];

    *prefix = (text.len() as i32 + 1).to_le_bytes();
    out[..text.len()].copy_from_slice(text);
    out[text.len()] = 0;
    Some(Lengths { read, written: prefix.len() + text.len() + 1 })
}

/// Converts further doubles of an array, such as an embedding, except for its last element.
#[inline(never)]
fn doubles(next: &mut Position, json: &[u8], out: &mut [u8], start: Lengths) -> Lengths {
    const BEFORE_COMMA: usize = SURROUNDING_BYTES / 2 - 1;
    if start.read < BEFORE_COMMA || json.get(start.read) != Some(&b',') {
        return start;
    }

    dispatch!(Level::new(), simd => {
        let mut at = start;
        let mut position = *next;
        while position.length <= Position::MAX_LENGTH
            && let Some(input) = json[at.read - BEFORE_COMMA..].first_chunk()
            && let Some(output) = out[at.written..].first_chunk_mut()
            && let Some((value, read)) = read_listed_double(simd, input)
            && let Some(name) = position.write(output)
        {
            output[0] = ElementType::Double as u8;
            at += name;
            at += Lengths { read, written: put(&mut output[name.written..], value.to_le_bytes()) };
        }
        *next = position;
        at
    })
}

/// Copies the text up to a quote and adds a zero, if the text is short and has no escape. Returns its length.
#[inline(always)]
fn short_text<S: Simd>(simd: S, text: &[u8], out: &mut [u8]) -> Option<usize> {
    let text: &[u8; VECTOR_BYTES] = text.first_chunk()?;
    let vector = u8x32::from_slice(simd, text);
    let length = vector.simd_eq(b'"').to_bitmask().trailing_zeros() as usize;
    if length >= (vector.simd_eq(b'\\').to_bitmask() as u32).trailing_zeros() as usize {
        return None;
    }

    // The remainder changes nothing, but lets the compiler omit bounds checks.
    let length = length % VECTOR_BYTES;
    put(out, *text);
    out[length] = 0;
    Some(length)
}

#[inline(always)]
fn common(value: Common, read: usize, out: &mut [u8]) -> (ElementType, Lengths) {
    let (element_type, written) = match value {
        Common::Int(value) => (ElementType::Int32, put(out, value.to_le_bytes())),
        Common::Long(value) => (ElementType::Int64, put(out, value.to_le_bytes())),
        Common::Double(value) => (ElementType::Double, put(out, value.to_le_bytes())),
        Common::Decimal(value) => (ElementType::Decimal128, put(out, value.bytes())),
        Common::ObjectId(id) => (ElementType::ObjectId, put(out, id.bytes())),
        Common::Date(ms) => (ElementType::DateTime, put(out, ms.to_le_bytes())),
    };
    (element_type, Lengths { read, written })
}

#[inline(always)]
fn put<const N: usize>(out: &mut [u8], bytes: [u8; N]) -> usize {
    out[..N].copy_from_slice(&bytes);
    N
}
