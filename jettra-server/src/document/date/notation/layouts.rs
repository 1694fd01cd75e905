//! The notations for a part of a date string.
//!
//! | Code | Matches |
//! |---|---|
//! | `Y`, `y`, `x` | A year of four digits, of one to four, or of two. Short years are from 1970 to 2069 |
//! | `M`, `D`, `H`, `I`, `S` | A month, day, hour, minute or second of two digits |
//! | `m`, `d`, `h`, `i`, `s` | The same with one or two digits. The day may have a suffix such as `th` |
//! | `f`, `p`, `n` | A fraction of a second; `AM` or `PM`; `noon` or `midnight` |
//! | `b`, `a`, `z` | The name of a month; that of a weekday; a zone |
//! | `V`, `u` | An ISO week; a day of that week |
//! | `1` | Nothing: the day is the first of the month |
//! | `;`, `!` | A colon or a dot; a dash or a dot |
//! | `~`, `_` | Any spaces; any spaces, dots and dashes |
//! | `,` | At least one space, dot or comma, or the end |
//! | `t` | An optional `T` |
//!
//! Other characters stand for themselves.

/// Of two equally long matches, the earlier one counts.
#[rustfmt::skip]
pub static LAYOUTS: &[&str] = &[
    // Times
    "h~p", "h;I~p", "h;i;S~p", "h:I:S;fp", "Th", "th;i", "th;i;s", "th;i;s.f", "HI", "THI", "tHIS", "n",
    // Dates in digits
    "m/d", "m/d/y", "Y/m/d", "Y/M/D/", "Y-m1", "y-m-d", "+Y-M-D", "d!m!Y", "d.m.x", "YMD",
    "YWV", "Y-WV", "YWVu", "Y-WVu", "YWV-u", "Y-WV-u",
    // Dates with the name of a month
    "d_b_y", "b_Y1", "Y_b1", "b_d,y", "b_d,", "d_b", "b-D-y", "y-b-D",
    // Dates that only the following time identifies
    "Y:M:D H:I:S", "d/b/Y:H:I:S", "b_d,h;i", "b_d,h;i;s", "b_d,h;I~p", "b_d,h;i;S~p",
    // Single fields
    "Y", "a", "z",
];
