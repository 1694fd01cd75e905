//! The options of a collection, under MongoDB's names. `apply` parses them, so this is replicated logic.

use super::budget::steps::StepBudget;
use super::collation::Collation;
use super::model::ValueModel;
use super::names::{CollectionName, quote_truncated};
use super::parsing::context::quoted;
use super::parsing::semantics::Semantics;
use super::sort::NaturalOrder;
use super::validation::validator::Validator;
use super::value::compose::ObjectWriter;
use super::value::size::BsonSize;
use super::value::{Kind, Value};
use crate::document::budget::combining_marks::charge_combining_marks;
use crate::error::{CollectionFault, Error, Result, ValueFault};
use crate::feature;
use crate::replay;

/// The size of the options of one collection as JSON.
pub const MAX_OPTION_BYTES: usize = 256 << 10;
/// The largest `size` of a capped collection.
pub const MAX_CAPPED_BYTES: u64 = 1 << 50;

/// The options of a new collection, in the order in which they are stored.
pub const NAMES: [&str; 11] = [
    "capped",
    "size",
    "max",
    PRE_IMAGES,
    "validator",
    LEVEL,
    ACTION,
    "viewOn",
    "pipeline",
    "collation",
    INSERTION_ORDER,
];
/// The options that can be changed later. `cappedSize` and `cappedMax` change `size` and `max`.
pub const CHANGES: [&str; 8] =
    ["cappedSize", "cappedMax", PRE_IMAGES, "validator", LEVEL, ACTION, "viewOn", "pipeline"];

/// The name of the option, and of its default in a database and in the cluster settings.
pub const INSERTION_ORDER: &str = "insertionOrder";
const PRE_IMAGES: &str = "changeStreamPreAndPostImages";
const LEVEL: &str = "validationLevel";
const ACTION: &str = "validationAction";

/// The limits of a capped collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cap {
    /// The size of all documents: as BSON in a `bson` database, otherwise as JSON.
    pub bytes: u64,
    pub documents: Option<u64>,
}

impl Cap {
    /// The bytes that a document counts for. This is replicated logic.
    pub(crate) fn size_of(document: Value<'_>) -> u64 {
        let model = document.model();
        (if model.is_bson() { BsonSize::of(&document, model).bytes } else { document.len() }) as u64
    }

    /// Whether the oldest of `count` documents must be evicted. The newest one always stays. This is replicated logic.
    pub(crate) fn is_exceeded(self, count: u64, bytes: u64) -> bool {
        count > 1 && (bytes > self.bytes || self.documents.is_some_and(|max| count > max))
    }
}

/// The query that a view stands for.
#[derive(Debug, Clone)]
pub struct ViewDefinition {
    pub source: CollectionName,
    /// The stages as JSON. Only queries parse them.
    pub pipeline: Box<[u8]>,
    /// Those of this release, unless the view is [outdated](ViewDefinition::is_outdated).
    pub(crate) semantics: Semantics,
}

impl ViewDefinition {
    /// Whether the views of a state at `level` would return other rows with the semantics of this release. For example,
    /// `"$a.0"` was the first element of an array. Later levels have only corrected wrong results.
    pub(crate) fn is_outdated(level: u64) -> bool {
        level >= replay::FIRST_EXPRESSIONS && !replay::NUMERIC_FIELD_NAMES.is_on(level)
    }
}

/// Which writes are validated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Level {
    Off,
    /// All except changes of documents that are already invalid.
    Moderate,
    #[default]
    Strict,
}

/// Parsed options.
#[derive(Debug)]
pub struct CollectionOptions {
    pub model: ValueModel,
    pub cap: Option<Cap>,
    /// The requested `insertionOrder`; `None` takes the default. Only `true` is stored.
    pub insertion_order: Option<bool>,
    /// The default for queries and new indexes.
    pub collation: Collation,
    pub view: Option<ViewDefinition>,
    /// Whether change events refer to the previous version of their document.
    pub has_pre_images: bool,
    pub validator: Option<Validator>,
    level: Level,
    only_warns: bool,
    json: String,
}

fn invalid(message: impl Into<String>) -> Error {
    CollectionFault::InvalidOptions.error(message)
}

fn wrong_type(name: &str, wanted: &str, found: Value<'_>) -> Error {
    Error::bad_request(format!("{name} takes {wanted}, not {}", quoted(found)))
        .with_fault_id(ValueFault::TypeMismatch.id())
}

fn check_names(options: Value<'_>, known: &[&str]) -> Result<()> {
    if !options.is_object() {
        return Err(wrong_type("options", "an object", options));
    }
    if options.len() > MAX_OPTION_BYTES {
        return Err(Error::too_large(format!(
            "the options have {} bytes; the limit is {MAX_OPTION_BYTES}",
            options.len()
        )));
    }
    match options.members().find(|(name, _)| !known.contains(&&**name)) {
        Some((name, _)) => {
            Err(invalid(format!("the option {} is not one of {}", quote_truncated(&name), known.join(", "))))
        }
        None => Ok(()),
    }
}

/// An object with the options for which `value_of` returns a value.
fn object_of<T: AsRef<[u8]>>(mut value_of: impl FnMut(&str) -> Result<Option<T>>) -> Result<String> {
    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    for name in NAMES {
        value_of(name)?.into_iter().for_each(|value| object.key(name).extend_from_slice(value.as_ref()));
    }
    object.end();
    Ok(String::from_utf8_lossy(&json).into_owned())
}

impl CollectionOptions {
    fn empty(model: ValueModel) -> CollectionOptions {
        CollectionOptions {
            model,
            cap: None,
            insertion_order: None,
            collation: Collation::default(),
            view: None,
            has_pre_images: false,
            validator: None,
            level: Level::default(),
            only_warns: false,
            json: "{}".to_owned(),
        }
    }

    /// Parses an object of options. Null stands for the default. A validator gets the semantics of `feature_level`.
    pub fn parse(json: Value<'_>, feature_level: u64) -> Result<CollectionOptions> {
        check_names(json, &NAMES)?;
        let mut options = CollectionOptions::empty(json.model());
        // The validator needs it.
        options.collation = json
            .member("collation")
            .filter(|value| value.is_object())
            .map_or(Ok(None), Collation::parse)?
            .unwrap_or_default();
        options.json = object_of(|name| match json.member(name).filter(|value| !value.is_null()) {
            Some(value) => options.set(name, value, feature_level),
            None => Ok((name == "pipeline" && options.view.is_some()).then(|| b"[]".to_vec())),
        })?;
        if options.cap.is_some_and(|cap| cap.bytes == 0) {
            return Err(invalid("a capped collection needs a size in bytes"));
        }
        let for_collections =
            options.value().members().find(|(name, _)| !matches!(&**name, "viewOn" | "pipeline" | "collation"));
        if let Some((name, _)) = for_collections.filter(|_| options.view.is_some()) {
            return Err(invalid(format!("a view cannot have the option {name}")));
        }
        options.check_length()?;
        Ok(options)
    }

    /// Parses the [`Self::json`] and the [`Self::stored_level`] of a command or of the catalog.
    pub fn parse_stored(json: Value<'_>, level: Option<u64>) -> Result<CollectionOptions> {
        let mut options = Self::parse(json, level.unwrap_or(replay::FIRST_EXPRESSIONS))?;
        if let (Some(view), Some(level)) = (&mut options.view, level)
            && ViewDefinition::is_outdated(level)
        {
            view.semantics = Semantics::Level(level);
        }
        Ok(options)
    }

    /// The feature level of the validator or view, which every copy of the options must carry. `None` for a view with the
    /// semantics of this release, and for a validator below [`replay::VALIDATOR_LEVELS`], where the formats have no such
    /// field.
    pub fn stored_level(&self) -> Option<u64> {
        if let Some(ViewDefinition { semantics: Semantics::Level(level), .. }) = self.view {
            return Some(level);
        }
        self.validator.as_ref().map(|validator| validator.level).filter(|level| replay::VALIDATOR_LEVELS.is_on(*level))
    }

    /// The level that a cluster needs to store these options with their [`Self::stored_level`]. Below it, an older member
    /// would give them another meaning.
    pub fn required_level(&self) -> Option<u64> {
        let level = self.stored_level()?;
        Some(if self.view.is_some() { feature::VIEW_LEVELS } else { level })
    }

    /// The form that keeps the meaning of options from a state at `level`; `None` if they keep it as they are.
    pub fn carried_over(&self, level: u64) -> Result<Option<CollectionOptions>> {
        if self.view.is_none() || !ViewDefinition::is_outdated(level) {
            return Ok(None);
        }
        Self::parse_stored(self.value(), Some(level)).map(Some)
    }

    /// Applies one option, in the order of [`NAMES`]. Returns its stored form, unless it has no effect.
    fn set(&mut self, name: &str, value: Value<'_>, feature_level: u64) -> Result<Option<Vec<u8>>> {
        let one_of = |choices: &str| Error::bad_request(format!("{name} takes {choices}, not {}", quoted(value)));
        match (name, value.kind()) {
            ("capped", Kind::True | Kind::False | Kind::Number) => {
                self.cap =
                    (value != b"false" && value.integer() != Some(0)).then_some(Cap { bytes: 0, documents: None });
                return Ok(self.cap.map(|_| b"true".to_vec()));
            }
            // A capped collection has an order of its own.
            (INSERTION_ORDER, Kind::True) if self.cap.is_some() => return Ok(None),
            (INSERTION_ORDER, Kind::False) if self.cap.is_some() => {
                return Err(invalid("a capped collection always keeps insertion order: omit insertionOrder"));
            }
            (INSERTION_ORDER, Kind::True) => self.insertion_order = Some(true),
            (INSERTION_ORDER, Kind::False) => {
                self.insertion_order = Some(false);
                return Ok(None);
            }
            ("capped" | INSERTION_ORDER, _) => return Err(wrong_type(name, "true or false", value)),
            ("size" | "max", _) => return Ok(self.set_limit(name, value)?.map(|limit| limit.to_string().into_bytes())),
            (PRE_IMAGES, _) => match value.bytes() {
                br#"{"enabled":true}"# => self.has_pre_images = true,
                br#"{"enabled":false}"# => return Ok(None),
                _ => return Err(wrong_type(name, r#"{"enabled":true or false}"#, value)),
            },
            ("validator", _) if value == b"{}" => return Ok(None),
            ("validator", Kind::Object) => {
                self.validator = Some(Validator::parse(value, &self.collation, feature_level)?)
            }
            (LEVEL, Kind::String) => match &*value.text() {
                "off" => self.level = Level::Off,
                "moderate" => self.level = Level::Moderate,
                "strict" => self.level = Level::Strict,
                _ => return Err(one_of("off, moderate or strict")),
            },
            (ACTION, Kind::String) => match &*value.text() {
                action @ ("error" | "warn") => self.only_warns = action == "warn",
                _ => return Err(one_of("error or warn")),
            },
            ("viewOn", Kind::String) => {
                let source = CollectionName::parse(&value.text())?;
                self.view = Some(ViewDefinition { source, pipeline: (*b"[]").into(), semantics: Semantics::Latest });
            }
            ("pipeline", Kind::Array) => {
                self.view.as_mut().ok_or_else(|| invalid("pipeline requires viewOn"))?.pipeline = value.into();
            }
            ("pipeline", _) => return Err(wrong_type(name, "a list of stages", value)),
            ("collation", Kind::Object) => {
                return Ok((!self.collation.is_simple()).then(|| self.collation.json().into()));
            }
            ("validator" | "collation", _) => return Err(wrong_type(name, "an object", value)),
            _ => return Err(wrong_type(name, "a string", value)),
        }
        Ok(Some(value.to_vec()))
    }

    fn set_limit(&mut self, name: &str, value: Value<'_>) -> Result<Option<u64>> {
        let limit = value.integer().ok_or_else(|| wrong_type(name, "an integer", value))?;
        let limit = u64::try_from(limit).ok().filter(|limit| *limit > 0);
        let cap = self.cap.as_mut().ok_or_else(|| invalid(format!("{name} applies only to a capped collection")))?;
        if name == "max" {
            cap.documents = limit;
        } else {
            cap.bytes = limit.filter(|bytes| *bytes <= MAX_CAPPED_BYTES).ok_or_else(|| {
                CollectionFault::CappedSize
                    .error(format!("size takes 1 to {MAX_CAPPED_BYTES} bytes, not {}", quoted(value)))
            })?;
        }
        Ok(limit)
    }

    /// The options that result from an object of [`CHANGES`]. `current` is `None` for a collection without options.
    /// Only a validator among the changes gets the semantics of `feature_level`.
    pub fn changed(
        current: Option<&CollectionOptions>,
        changes: Value<'_>,
        feature_level: u64,
    ) -> Result<CollectionOptions> {
        check_names(changes, &CHANGES)?;
        let model = changes.model();
        let change = |name: &str| changes.member(change_name(name)).filter(|value| !value.is_null());
        if change("viewOn").is_some() && current.is_none_or(|current| current.view.is_none()) {
            return Err(invalid("viewOn applies only to a view: drop the collection and create a view"));
        }
        // MongoDB lists both settings once the validation has been changed.
        let lists_defaults = ["validator", LEVEL, ACTION].into_iter().any(|name| change(name).is_some());
        let default = |name: &str| match name {
            LEVEL if lists_defaults => Some(model.value(br#""strict""#)),
            ACTION if lists_defaults => Some(model.value(br#""error""#)),
            _ => None,
        };
        let json =
            object_of(|name| Ok(change(name).or_else(|| current?.value().member(name)).or_else(|| default(name))))?;

        let retained = current.and_then(|current| current.validator.as_ref()).filter(|_| change("validator").is_none());
        let level = retained.map_or(feature_level, |validator| validator.level);
        let mut options = CollectionOptions::parse(model.value(json.as_bytes()), level)?;

        // Programs define their views again at every start, which must not change the rows.
        if let (Some(new), Some(old)) = (&mut options.view, current.and_then(|current| current.view.as_ref()))
            && new.pipeline == old.pipeline
        {
            new.semantics = old.semantics;
        }
        Ok(options)
    }

    /// For a capped collection: these options without its limits, and the change that sets the limits again.
    pub fn without_limits(&self) -> Result<Option<(CollectionOptions, String)>> {
        let Some(cap) = self.cap else { return Ok(None) };
        let change = |bytes: u64, documents: u64| format!(r#"{{"cappedSize":{bytes},"cappedMax":{documents}}}"#);
        let unlimited =
            Self::changed(Some(self), self.model.value(change(MAX_CAPPED_BYTES, 0).as_bytes()), feature::LEVEL)?;
        Ok(Some((unlimited, change(cap.bytes, cap.documents.unwrap_or(0)))))
    }

    pub fn natural_order(&self) -> NaturalOrder {
        match self.insertion_order {
            Some(true) => NaturalOrder::ByInsertion,
            _ if self.cap.is_some() => NaturalOrder::Capped,
            _ => NaturalOrder::ById,
        }
    }

    /// The options of a collection that only keeps insertion order.
    pub fn in_insertion_order(model: ValueModel) -> CollectionOptions {
        CollectionOptions::empty(model).or_insertion_order()
    }

    /// Turns insertion order on, unless the options decide the order themselves.
    #[must_use]
    pub fn or_insertion_order(mut self) -> CollectionOptions {
        if self.insertion_order.is_none() && self.cap.is_none() && self.view.is_none() {
            self.json = self.json_with_order(true);
            self.insertion_order = Some(true);
        }
        self
    }

    /// The options in a `create` command, where `insertionOrder: false` overrides the default.
    pub fn json_to_create(&self) -> String {
        if self.insertion_order == Some(false) {
            return self.json_with_order(false);
        }
        self.json.clone()
    }

    /// Takes the text of an equal collation from an existing collection, so that their options compare equal.
    pub fn adopt_collation(&mut self, existing: &Collation) -> Result<()> {
        if existing.is_simple() || self.collation != *existing {
            return Ok(());
        }

        self.json = object_of(|name| match name {
            "collation" => Ok(Some(existing.json().as_bytes().to_vec())),
            _ => Ok(self.value().member(name).map(|value| value.to_vec())),
        })?;
        self.collation = existing.clone();
        self.check_length()
    }

    fn json_with_order(&self, is_on: bool) -> String {
        debug_assert!(NAMES.ends_with(&[INSERTION_ORDER]) && self.insertion_order != Some(true));
        let others = &self.json[..self.json.len() - 1];
        let comma = if self.is_empty() { "" } else { "," };
        format!(r#"{others}{comma}"{INSERTION_ORDER}":{is_on}}}"#)
    }

    /// Checks that the stored form, which may be longer than the input, can be parsed again at every start.
    pub fn check_length(&self) -> Result<()> {
        check_names(self.value(), &NAMES)
    }

    /// The options as a JSON object. Equal options are written alike.
    pub fn json(&self) -> &str {
        &self.json
    }

    fn value(&self) -> Value<'_> {
        self.model.value(self.json.as_bytes())
    }

    /// Whether these are the options of an ordinary collection.
    pub fn is_empty(&self) -> bool {
        self.json == "{}"
    }

    /// The estimated memory of the parsed options.
    pub fn memory_bytes(&self) -> u64 {
        256 + 32 * self.json.len() as u64 + self.validator.as_ref().map_or(0, |validator| validator.pattern_bytes)
    }

    /// Rejects an operation that needs stored documents if `name` is a view.
    pub fn check_stored(&self, name: &str) -> Result<()> {
        let Some(ViewDefinition { source, .. }) = &self.view else { return Ok(()) };
        Err(CollectionFault::IsView.error(format!("{name} is a view, not a collection: use its source {source}")))
    }

    /// Validates a new document, or the next version of `old`. Returns whether the write deserves a warning.
    /// `now_ms` is the time of the write.
    ///
    /// # Errors
    /// `validation_failed`, or `too_large` if the budget is exceeded.
    pub fn validate(&self, old: Option<&[u8]>, new: &[u8], now_ms: u64, budget: &StepBudget) -> Result<bool> {
        let Some(validator) = self.validator.as_ref().filter(|_| self.level != Level::Off) else { return Ok(false) };
        let accepts = |document| {
            if !self.collation.is_simple() {
                charge_combining_marks(document, budget)?;
                charge_combining_marks(self.json.as_bytes(), budget)?;
            }
            validator.accepts(self.model.value(document), now_ms, budget)
        };
        if accepts(new)? || !old.filter(|_| self.level == Level::Moderate).map_or(Ok(true), accepts)? {
            return Ok(false);
        }
        if self.only_warns { Ok(true) } else { Err(validator.rejection(self.model.value(new), now_ms, budget)) }
    }
}

fn change_name(option: &str) -> &str {
    match option {
        "size" => "cappedSize",
        "max" => "cappedMax",
        other => other,
    }
}
