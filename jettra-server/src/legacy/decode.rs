//! Decodes JettraDBVM's document files to JSON, preserving the order of fields. A file contains either CBOR (RFC 8949) or
//! JettraDBVM's own binary format, which may be compressed with gzip.

use std::io::Read;

use flate2::read::GzDecoder;

use crate::document::json::push_string;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};

/// The maximum nesting depth of a value.
const MAX_DEPTH: usize = 100;
/// The maximum size of a decompressed document, in bytes.
const MAX_DOCUMENT_BYTES: u64 = 64 << 20;

type Result<T> = std::result::Result<T, String>;

/// Decodes the contents of a file to JSON.
///
/// # Errors
/// Fails if the data is corrupt, truncated or of an unknown type. The decoder never guesses.
pub fn json(bytes: &[u8]) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(bytes.len() * 2);
    match bytes {
        [] => return Err("the file is empty".to_owned()),
        [0, 0, payload @ ..] => whole(payload, &mut out, |input, out| engine(input, out, MAX_DEPTH))?,
        [0x1f, 0x8b, ..] => {
            let mut payload = Vec::new();
            GzDecoder::new(bytes)
                .take(MAX_DOCUMENT_BYTES)
                .read_to_end(&mut payload)
                .map_err(|e| format!("gzip: {e}"))?;
            whole(&payload, &mut out, |input, out| engine(input, out, MAX_DEPTH))?;
        }
        _ => whole(bytes, &mut out, |input, out| cbor(input, out, MAX_DEPTH))?,
    }
    Ok(out)
}

fn whole(mut input: &[u8], out: &mut Vec<u8>, read: impl Fn(&mut &[u8], &mut Vec<u8>) -> Result<()>) -> Result<()> {
    read(&mut input, out)?;
    if input.is_empty() { Ok(()) } else { Err(format!("{} unexpected bytes after the value", input.len())) }
}

fn take<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a [u8]> {
    let (taken, rest) = input.split_at_checked(length).ok_or_else(|| "the data is truncated".to_owned())?;
    *input = rest;
    Ok(taken)
}

fn array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N]> {
    take(input, N)?.try_into().map_err(|_| "the data is truncated".to_owned())
}

fn text<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a str> {
    std::str::from_utf8(take(input, length)?).map_err(|_| "a string is not UTF-8".to_owned())
}

fn push(out: &mut Vec<u8>, number: impl std::fmt::Display) {
    out.extend_from_slice(number.to_string().as_bytes());
}

/// Appends a float, given as the shortest decimal that round-trips. JSON cannot represent NaN or infinity.
fn push_float(out: &mut Vec<u8>, is_finite: bool, shortest: String) -> Result<()> {
    if !is_finite {
        return Err(format!("{shortest} cannot be represented as a JSON number"));
    }
    out.extend_from_slice(shortest.as_bytes());
    Ok(())
}

fn cbor(input: &mut &[u8], out: &mut Vec<u8>, depth: usize) -> Result<()> {
    let depth = depth.checked_sub(1).ok_or_else(|| format!("the value is nested deeper than {MAX_DEPTH} levels"))?;
    let [first] = array(input)?;
    let (major, short) = (first >> 5, first & 0x1f);
    if major == 7 {
        match short {
            20 => out.extend_from_slice(b"false"),
            21 => out.extend_from_slice(b"true"),
            22 | 23 => out.extend_from_slice(b"null"),
            26 => {
                let number = f32::from_be_bytes(array(input)?);
                push_float(out, number.is_finite(), format!("{number:?}"))?;
            }
            27 => {
                let number = f64::from_be_bytes(array(input)?);
                push_float(out, number.is_finite(), format!("{number:?}"))?;
            }
            _ => return Err(format!("unsupported CBOR type {first:#04x}")),
        }
        return Ok(());
    }
    // Strings, arrays and maps may have an indefinite length, which the break byte `0xff` ends.
    let is_open = short == 31 && (3..=5).contains(&major);
    let number = match short {
        31 if is_open => 0,
        0..=23 => u64::from(short),
        24 => u64::from(array::<1>(input)?[0]),
        25 => u64::from(u16::from_be_bytes(array(input)?)),
        26 => u64::from(u32::from_be_bytes(array(input)?)),
        27 => u64::from_be_bytes(array(input)?),
        _ => return Err(format!("unsupported CBOR type {first:#04x}")),
    };
    let length = usize::try_from(number).map_err(|_| "a length exceeds the remaining data".to_owned())?;
    let ends = |input: &mut &[u8], read: usize| -> Result<bool> {
        if !is_open {
            return Ok(read == length);
        }
        let ends = input.first().ok_or_else(|| "the data is truncated".to_owned())? == &0xff;
        if ends {
            take(input, 1)?;
        }
        Ok(ends)
    };
    match major {
        0 => push(out, number),
        1 => push(out, -1 - i128::from(number)),
        3 => push_string(out, &cbor_text(input, is_open, length)?),
        4 => {
            let mut list = ArrayWriter::new(out);
            let mut read = 0;
            while !ends(input, read)? {
                cbor(input, list.element(), depth)?;
                read += 1;
            }
            list.end();
        }
        5 => {
            let mut object = ObjectWriter::new(out);
            let mut read = 0;
            while !ends(input, read)? {
                let [first] = array(input)?;
                if first >> 5 != 3 {
                    return Err("a key is not a string".to_owned());
                }
                let length = match first & 0x1f {
                    short @ 0..=23 => usize::from(short),
                    24 => usize::from(array::<1>(input)?[0]),
                    25 => usize::from(u16::from_be_bytes(array(input)?)),
                    26 => u32::from_be_bytes(array(input)?) as usize,
                    _ => return Err("a key has an unsupported length encoding".to_owned()),
                };
                let key = text(input, length)?;
                cbor(input, object.key(key), depth)?;
                read += 1;
            }
            object.end();
        }
        _ => return Err(format!("unsupported CBOR type {first:#04x}")),
    }
    Ok(())
}

fn cbor_text(input: &mut &[u8], is_open: bool, length: usize) -> Result<String> {
    if !is_open {
        return text(input, length).map(str::to_owned);
    }
    let mut whole = String::new();
    loop {
        let [first] = array(input)?;
        match first {
            0xff => return Ok(whole),
            0x60..=0x77 => whole.push_str(text(input, usize::from(first & 0x1f))?),
            0x78 => {
                let [length] = array(input)?;
                whole.push_str(text(input, usize::from(length))?);
            }
            0x79 => {
                let length = u16::from_be_bytes(array(input)?);
                whole.push_str(text(input, usize::from(length))?);
            }
            _ => return Err("a chunk of a string is invalid".to_owned()),
        }
    }
}

/// Reads an unsigned LEB128 integer: 7 bits per byte, least significant first, with the high bit as continuation flag.
fn varint(input: &mut &[u8]) -> Result<u32> {
    let mut value = 0u64;
    for place in 0..5 {
        let [byte] = array(input)?;
        value |= u64::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            return Ok(value as u32);
        }
    }
    Err("a variable-length integer exceeds five bytes".to_owned())
}

/// Reads an element count. Each element takes at least one byte, so the count cannot exceed the remaining input.
fn count(input: &mut &[u8]) -> Result<usize> {
    let count = varint(input)? as usize;
    if count > input.len() { Err("a length exceeds the remaining data".to_owned()) } else { Ok(count) }
}

fn engine(input: &mut &[u8], out: &mut Vec<u8>, depth: usize) -> Result<()> {
    let depth = depth.checked_sub(1).ok_or_else(|| format!("the value is nested deeper than {MAX_DEPTH} levels"))?;
    let [kind] = array(input)?;
    let double = |input: &mut &[u8], out: &mut Vec<u8>| {
        let number = f64::from_be_bytes(array(input)?);
        push_float(out, number.is_finite(), format!("{number:?}"))
    };
    match kind {
        0 => out.extend_from_slice(b"null"),
        1 => out.extend_from_slice(b"true"),
        2 => out.extend_from_slice(b"false"),
        3 => push(out, varint(input)? as i32),
        4 => push(out, i64::from_be_bytes(array(input)?)),
        5 => double(input, out)?,
        6 => {
            let length = count(input)?;
            push_string(out, text(input, length)?);
        }
        7 | 9 | 10 | 11 => {
            let count = count(input)?;
            let mut list = ArrayWriter::new(out);
            for _ in 0..count {
                let element = list.element();
                match kind {
                    7 => engine(input, element, depth)?,
                    9 => push(element, varint(input)? as i32),
                    10 => push(element, i64::from_be_bytes(array(input)?)),
                    _ => double(input, element)?,
                }
            }
            list.end();
        }
        8 => {
            let count = count(input)?;
            let mut object = ObjectWriter::new(out);
            for _ in 0..count {
                let length = self::count(input)?;
                let key = text(input, length)?;
                engine(input, object.key(key), depth)?;
            }
            object.end();
        }
        other => return Err(format!("unsupported value type {other}")),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    fn shown(bytes: &[u8]) -> String {
        json(bytes).map_or_else(|e| format!("! {e}"), |json| String::from_utf8(json).unwrap())
    }

    #[test]
    fn a_file_of_the_basic_store_is_cbor() {
        let mut file = vec![0xa5, 0x63, b'_', b'i', b'd', 0x61, b'x', 0x61, b'a', 0x39, 0x01, 0x00];
        file.extend([
            0x61, b'f', 0xfa, 0x3d, 0xcc, 0xcc, 0xcd, 0x61, b'd', 0xfb, 0x3f, 0xb9, 0x99, 0x99, 0x99, 0x99, 0x99, 0x9a,
        ]);
        file.extend([0x61, b'l', 0x9f, 0xf5, 0xf6, 0x7f, 0x61, b'o', 0x61, b'k', 0xff, 0xff]);
        assert_eq!(shown(&file), r#"{"_id":"x","a":-257,"f":0.1,"d":0.1,"l":[true,null,"ok"]}"#);
        for length in 0..file.len() {
            assert!(shown(&file[..length]).starts_with('!'), "{length} bytes");
        }
        assert!(shown(&[0xa1, 0x61, b'n', 0xfb, 0x7f, 0xf8, 0, 0, 0, 0, 0, 0]).contains("NaN"));
        assert!(shown(&[0x81; 200]).contains("deeper"));
        assert!(shown(&[0xa0, 0]).contains("after the value"));
    }

    #[test]
    fn a_file_of_the_other_store_may_be_packed() {
        let mut payload = vec![8, 5, 1, b'i', 3, 0xff, 0xff, 0xff, 0xff, 0x0f, 1, b'l', 4, 0, 0, 0, 0, 0, 0, 0, 9];
        payload.extend([
            1, b't', 6, 2, 0xc3, 0xa4, 1, b'n', 9, 2, 1, 0xac, 0x02, 1, b'd', 11, 1, 0x3f, 0xf8, 0, 0, 0, 0, 0, 0,
        ]);
        let want = r#"{"i":-1,"l":9,"t":"ä","n":[1,300],"d":[1.5]}"#;
        assert_eq!(shown(&[&[0, 0], &payload[..]].concat()), want);
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&payload).unwrap();
        assert_eq!(shown(&packed.finish().unwrap()), want);
        assert!(shown(&[0, 0, 6, 0xff, 0xff, 0xff, 0xff, 0x0f]).contains("exceeds the remaining data"));
        assert!(shown(&[0, 0, 3, 0xff, 0xff, 0xff, 0xff, 0xff, 1]).contains("five bytes"));
        assert!(shown(&[0, 0, 12]).contains("type 12"));
    }
}
