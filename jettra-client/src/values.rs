//! Dates and ids for documents in a `json` database. In a `bson` database, use the types of the `bson` crate.
//!
//! ```
//! use std::time::SystemTime;
//! use jettra_client::values::{self, Date};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Invoice {
//!     #[serde(rename = "_id", with = "values::string_id")]
//!     number: u64,
//!     /// Also chrono's `DateTime<Utc>`, and other types that convert from and to `SystemTime`.
//!     #[serde(with = "values::date")]
//!     issued: SystemTime,
//!     paid: Option<Date>,
//! }
//!
//! let invoice = Invoice { number: 7, issued: SystemTime::UNIX_EPOCH, paid: None };
//! let json = r#"{"_id":"7","issued":"1970-01-01T00:00:00.000000000Z","paid":null}"#;
//! assert_eq!(serde_json::to_string(&invoice).unwrap(), json);
//!
//! let filter = serde_json::json!({"issued": {"$lt": Date::now()}});
//! ```

use std::time::SystemTime;

use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Generates a unique `_id`. The ids of one process sort in the order of their creation.
pub fn new_id() -> String {
    uuid::Uuid::now_v7().to_string()
}

/// A point in time that sorts correctly in a `json` database.
///
/// It is stored as RFC 3339 text in UTC with nine decimals, so the order of the texts is that of the times. Any RFC 3339
/// text can be read. Serialization fails outside the years 0 to 9999.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Date(pub SystemTime);

impl Date {
    /// The time of this machine's clock.
    pub fn now() -> Date {
        Date(SystemTime::now())
    }
}

impl Serialize for Date {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = jiff::Timestamp::try_from(self.0).map(|timestamp| format!("{timestamp:.9}"));
        match text {
            Ok(text) if !text.starts_with('-') => serializer.serialize_str(&text),
            _ => Err(S::Error::custom("a date must be in the years 0 to 9999")),
        }
    }
}

impl<'de> Deserialize<'de> for Date {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Date, D::Error> {
        let timestamp: jiff::Timestamp = String::deserialize(deserializer)?.parse().map_err(D::Error::custom)?;
        timestamp.try_into().map(Date).map_err(D::Error::custom)
    }
}

/// For `#[serde(with = "…")]`: stores a field as a [`Date`].
pub mod date {
    use std::time::SystemTime;

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use super::Date;

    /// # Errors
    /// The time is outside the years 0 to 9999.
    pub fn serialize<T: Clone + Into<SystemTime>, S: Serializer>(time: &T, serializer: S) -> Result<S::Ok, S::Error> {
        Date(time.clone().into()).serialize(serializer)
    }

    /// # Errors
    /// The value is not RFC 3339 text.
    pub fn deserialize<'de, T: From<SystemTime>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        Date::deserialize(deserializer).map(|date| date.0.into())
    }
}

/// For `#[serde(rename = "_id", with = "…")]`: stores a number or another type with `Display` and `FromStr` as the
/// string that `_id` must be. Such ids sort as text, so `10` precedes `9`.
pub mod string_id {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    /// # Errors
    /// Those of the serializer.
    pub fn serialize<T: Display, S: Serializer>(id: &T, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    /// # Errors
    /// The value is not a string that `T` can parse.
    pub fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}
