//! Requests in the wire format.

use bson::Document;

pub const OP_REPLY: i32 = 1;
pub const OP_QUERY: i32 = 2004;
pub const OP_MSG: i32 = 2013;

pub const HEADER_BYTES: usize = 16;

pub(super) const CHECKSUM_PRESENT: u32 = 1;
const MORE_TO_COME: u32 = 2;

/// An OP_MSG request.
#[derive(Clone)]
pub struct Message {
    flags: u32,
    sections: Vec<u8>,
}

impl Message {
    pub fn new(db: &str, mut command: Document) -> Self {
        command.insert("$db", db);
        Self::with_body(&command.to_vec().unwrap())
    }

    /// A message whose body section is `body`, which need not be valid BSON.
    pub fn with_body(body: &[u8]) -> Self {
        Message { flags: 0, sections: Vec::new() }.section(0, body)
    }

    /// Appends a section of any kind.
    pub fn section(mut self, kind: u8, content: &[u8]) -> Self {
        self.sections.push(kind);
        self.sections.extend(content);
        self
    }

    /// Appends a document sequence; `documents` are the encoded documents, one after the other.
    pub fn sequence(self, name: &str, documents: &[u8]) -> Self {
        let length = i32::try_from(4 + name.len() + 1 + documents.len()).unwrap();
        self.section(1, &[&length.to_le_bytes()[..], name.as_bytes(), &[0], documents].concat())
    }

    pub fn flag(mut self, bits: u32) -> Self {
        self.flags |= bits;
        self
    }

    pub fn checksummed(self) -> Self {
        self.flag(CHECKSUM_PRESENT)
    }

    /// Tells the node not to reply.
    pub fn more_to_come(self) -> Self {
        self.flag(MORE_TO_COME)
    }

    pub fn encode(&self, request_id: i32) -> Vec<u8> {
        let checksum_bytes = if self.flags & CHECKSUM_PRESENT == 0 { 0 } else { 4 };
        let length = i32::try_from(HEADER_BYTES + 4 + self.sections.len() + checksum_bytes).unwrap();
        let mut bytes = header(length, request_id, OP_MSG);
        bytes.extend(self.flags.to_le_bytes());
        bytes.extend(&self.sections);
        if checksum_bytes > 0 {
            let checksum = crc_fast::crc32_iscsi(&bytes);
            bytes.extend(checksum.to_le_bytes());
        }
        bytes
    }
}

/// A message header that announces `length` bytes, including its own.
pub fn header(length: i32, request_id: i32, opcode: i32) -> Vec<u8> {
    [length, request_id, 0, opcode].map(i32::to_le_bytes).concat()
}

/// A complete message with any opcode and payload.
pub fn frame(opcode: i32, payload: &[u8]) -> Vec<u8> {
    let mut bytes = header(i32::try_from(HEADER_BYTES + payload.len()).unwrap(), 1, opcode);
    bytes.extend(payload);
    bytes
}

/// A command as an OP_QUERY message, the form in which drivers send their first `isMaster`.
pub fn query(db: &str, command: &Document) -> Vec<u8> {
    let (flags, skip, limit) = (0_i32.to_le_bytes(), 0_i32.to_le_bytes(), (-1_i32).to_le_bytes());
    let namespace = format!("{db}.$cmd\0");
    frame(OP_QUERY, &[&flags[..], namespace.as_bytes(), &skip, &limit, &command.to_vec().unwrap()].concat())
}
