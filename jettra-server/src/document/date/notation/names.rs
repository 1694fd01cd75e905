//! The English names of months and weekdays, and the abbreviations of time zones.

use crate::document::date::MINUTE;

pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const ROMAN_MONTHS: [&str; 12] = ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];
pub const WEEKDAYS: [&str; 7] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/// Minutes ahead of UTC. An ambiguous abbreviation has the meaning that MongoDB 7.0 gives it.
const ZONES: &[(i64, &[&str])] = &[
    (-720, &["Y"]),
    (-660, &["X", "SST"]),
    (-600, &["W", "HST"]),
    (-570, &["HDT"]),
    (-540, &["V", "AKST"]),
    (-480, &["U", "PST", "AKDT"]),
    (-420, &["T", "MST", "PDT"]),
    (-360, &["S", "CST", "MDT"]),
    (-300, &["R", "CDT", "EST"]),
    (-240, &["Q", "AST", "EDT"]),
    (-210, &["NST"]),
    (-180, &["P", "ADT"]),
    (-120, &["O"]),
    (-60, &["N"]),
    (0, &["Z", "GMT", "UCT", "UTC", "WET"]),
    (60, &["A", "BST", "CET", "MET", "WAT", "WEST"]),
    (120, &["B", "CAT", "EET", "IST", "CEST", "MEST", "SAST", "WAST"]),
    (180, &["C", "EAT", "IDT", "MSK", "EEST"]),
    (240, &["D", "MSD"]),
    (300, &["E", "PKT"]),
    (360, &["F", "PKST"]),
    (420, &["G", "WIB"]),
    (480, &["H", "HKT", "AWST", "WITA"]),
    (510, &["KST"]),
    (540, &["I", "JST", "WIT", "AWDT", "HKST"]),
    (570, &["ACST"]),
    (600, &["K", "GST", "JDT", "KDT", "AEST", "CHST"]),
    (630, &["ACDT"]),
    (660, &["L", "AEDT"]),
    (720, &["M", "NZST"]),
    (780, &["NZDT"]),
];

/// Whether a word is the name or its first three letters.
fn stands_for(word: &str, name: &str) -> bool {
    word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(&name[..3])
}

/// The month, from 1, with this name or these first three letters.
pub fn regular_month(word: &str) -> Option<i64> {
    MONTHS.iter().position(|name| stands_for(word, name)).map(|index| index as i64 + 1)
}

/// Like [`regular_month`], and also for `Sept` and Roman numerals.
pub fn month(word: &str) -> Option<i64> {
    if word.eq_ignore_ascii_case("sept") {
        return Some(9);
    }
    regular_month(word).or_else(|| ROMAN_MONTHS.iter().position(|name| *name == word).map(|index| index as i64 + 1))
}

/// Parses the name of a weekday into a number from 0 (Sunday) to 6 (Saturday).
pub(super) fn weekday(word: &str) -> Option<i64> {
    let is_irregular = ["tues", "wednes", "thur", "thurs"].iter().any(|short| word.eq_ignore_ascii_case(short));
    let word = if is_irregular { &word[..3] } else { word };

    WEEKDAYS.iter().position(|name| stands_for(word, name)).map(|index| index as i64)
}

/// Milliseconds ahead of UTC.
pub(super) fn zone(word: &str) -> Option<i64> {
    let (minutes, _) = ZONES.iter().find(|(_, names)| names.iter().any(|name| word.eq_ignore_ascii_case(name)))?;
    Some(minutes * MINUTE)
}
