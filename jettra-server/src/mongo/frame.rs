//! The messages of the protocol: OP_MSG, and OP_QUERY for the first `isMaster` of a connection.

use bson::RawDocument;
use crc_fast::{CrcAlgorithm, Digest};

use crate::error::{Error, Result};

pub const HEADER_BYTES: usize = 16;
/// The documents of one message, which clients learn as `maxWriteBatchSize`.
pub const MAX_DOCUMENTS: usize = 100_000;
const MAX_SEQUENCES: usize = 8;

const OP_REPLY: i32 = 1;
const OP_QUERY: i32 = 2004;
const OP_MSG: i32 = 2013;

const CHECKSUM_PRESENT: u32 = 1;
const MORE_TO_COME: u32 = 2;
const EXHAUST_ALLOWED: u32 = 1 << 16;
/// A receiver must understand each of these flags that is set.
const REQUIRED_FLAGS: u32 = 0xffff;

fn malformed(what: &str) -> Error {
    Error::bad_request(format!("malformed message: {what}"))
}

/// The start of every message.
pub struct Header {
    bytes: [u8; HEADER_BYTES],
    /// The bytes that follow.
    pub body_bytes: usize,
    request_id: i32,
    is_legacy: bool,
}

/// A command.
pub struct Message<'a> {
    pub body: &'a RawDocument,
    /// Arguments that were sent as document sequences, by name.
    pub sequences: Vec<(&'a str, Vec<&'a RawDocument>)>,
    pub wants_reply: bool,
    /// Whether the client accepts several replies.
    pub allows_stream: bool,
    /// Whether it came as OP_QUERY.
    pub is_legacy: bool,
}

impl Header {
    pub fn parse(bytes: &[u8; HEADER_BYTES]) -> Result<Header> {
        let [length, request_id, _, opcode] =
            std::array::from_fn(|n| i32::from_le_bytes(std::array::from_fn(|m| bytes[4 * n + m])));
        let body_bytes = usize::try_from(length)
            .ok()
            .and_then(|length| length.checked_sub(HEADER_BYTES))
            .ok_or_else(|| malformed("its length is too small"))?;
        if opcode != OP_MSG && opcode != OP_QUERY {
            return Err(malformed("the opcode is neither OP_MSG nor OP_QUERY"));
        }
        Ok(Header { bytes: *bytes, body_bytes, request_id, is_legacy: opcode == OP_QUERY })
    }

    /// The message that answers this one with a document.
    pub fn reply(&self, document: &[u8]) -> Vec<u8> {
        self.reply_start(document, document.len())
    }

    /// The reply with a document of `document_bytes`, up to the end of `start`, with which the document begins.
    pub fn reply_start(&self, start: &[u8], document_bytes: usize) -> Vec<u8> {
        // OP_REPLY has flags, a cursor id, an offset and a count; OP_MSG has flags and the kind of its section.
        let (opcode, prefix): (_, &[u8]) = match self.is_legacy {
            true => (OP_REPLY, &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0]),
            false => (OP_MSG, &[0; 5]),
        };
        let length = (HEADER_BYTES + prefix.len() + document_bytes) as i32;
        [[length, self.request_id, self.request_id, opcode].map(i32::to_le_bytes).as_flattened(), prefix, start]
            .concat()
    }

    /// An OP_MSG reply that announces another. The next one responds to this reply's id, which is that of the request.
    pub fn streamed_reply(&self, document: &[u8]) -> Vec<u8> {
        let mut frame = self.reply(document);
        frame[HEADER_BYTES..HEADER_BYTES + 4].copy_from_slice(&MORE_TO_COME.to_le_bytes());
        frame
    }
}

fn take<'a>(rest: &mut &'a [u8], count: usize) -> Result<&'a [u8]> {
    rest.split_off(..count).ok_or_else(|| malformed("it ends too early"))
}

fn peek_u32(bytes: &[u8]) -> Result<u32> {
    bytes.first_chunk().map(|bytes| u32::from_le_bytes(*bytes)).ok_or_else(|| malformed("it ends too early"))
}

fn take_name<'a>(rest: &mut &'a [u8]) -> Result<&'a str> {
    let length = rest.iter().position(|byte| *byte == 0).ok_or_else(|| malformed("a name has no end"))?;
    std::str::from_utf8(&take(rest, length + 1)?[..length]).map_err(|_| malformed("a name is not UTF-8"))
}

fn take_document<'a>(rest: &mut &'a [u8]) -> Result<&'a RawDocument> {
    let length = peek_u32(rest)? as usize;
    RawDocument::from_bytes(take(rest, length)?).map_err(|_| malformed("a document has a wrong length"))
}

impl<'a> Message<'a> {
    /// Splits a message into its documents. Their contents are validated when they are read.
    pub fn parse(header: &Header, body: &'a [u8]) -> Result<Message<'a>> {
        let mut rest = body;
        let flags = peek_u32(take(&mut rest, 4)?)?;
        if header.is_legacy {
            return Message::of_query(rest);
        }
        if flags & REQUIRED_FLAGS & !(CHECKSUM_PRESENT | MORE_TO_COME) != 0 {
            return Err(malformed("a required flag is unknown"));
        }
        if flags & CHECKSUM_PRESENT != 0 {
            let (sections, checksum) = rest.split_last_chunk().ok_or_else(|| malformed("the checksum is missing"))?;
            let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
            digest.update(&header.bytes);
            digest.update(&body[..body.len() - checksum.len()]);
            if digest.finalize() != u64::from(u32::from_le_bytes(*checksum)) {
                return Err(malformed("the checksum is wrong"));
            }
            rest = sections;
        }
        let (mut command, mut sequences, mut count) = (None, Vec::new(), 0);
        while !rest.is_empty() {
            match take(&mut rest, 1)? {
                [0] if command.is_none() => command = Some(take_document(&mut rest)?),
                [1] if sequences.len() < MAX_SEQUENCES => {
                    let length = peek_u32(rest)? as usize;
                    let mut section = take(&mut rest, length)?;
                    take(&mut section, 4)?;
                    let (name, mut documents) = (take_name(&mut section)?, Vec::new());
                    while !section.is_empty() {
                        count += 1;
                        if count > MAX_DOCUMENTS {
                            return Err(malformed("it has more documents than maxWriteBatchSize"));
                        }
                        documents.push(take_document(&mut section)?);
                    }
                    sequences.push((name, documents));
                }
                _ => return Err(malformed("a section is unknown or repeated")),
            }
        }
        let body = command.ok_or_else(|| malformed("it has no command"))?;
        Ok(Message {
            body,
            sequences,
            wants_reply: flags & MORE_TO_COME == 0,
            allows_stream: flags & EXHAUST_ALLOWED != 0,
            is_legacy: false,
        })
    }

    fn of_query(mut rest: &'a [u8]) -> Result<Message<'a>> {
        take_name(&mut rest)?;
        // The offset and the count.
        take(&mut rest, 8)?;
        let query = take_document(&mut rest)?;
        Ok(Message {
            body: query.get_document("$query").unwrap_or(query),
            sequences: Vec::new(),
            wants_reply: true,
            allows_stream: false,
            is_legacy: true,
        })
    }
}

/// Whether the first bytes of a message's body show that its sender waits for a reply.
pub fn wants_reply(start: &[u8]) -> bool {
    start.first_chunk().is_some_and(|flags| u32::from_le_bytes(*flags) & MORE_TO_COME == 0)
}
