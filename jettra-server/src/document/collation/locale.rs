//! The locales of collations. ICU4X falls back silently for a locale that it lacks, so they are listed here.

use icu_locale_core::Locale;

const LANGUAGES: &str = "af am ar as az be bg bn bo br bs ca ceb chr cs cy da de dsb dz ee el en eo es et fa ff fi fil fo \
    fr fy ga gl gu ha haw he hi hr hsb hu hy id ig is it ja ka kk kl km kn ko kok ku ky lb lkt ln lo lt lv mk ml mn mr ms \
    mt my nb ne nl nn no om or pa pl ps pt ro ru sa se si sk sl smn sq sr sv sw ta te th tk to tr ug uk ur uz vi wae wo xh \
    yi yo zh zu";

/// Each variant with its BCP 47 name and its languages.
const VARIANTS: [(&str, &str, &str); 10] = [
    ("standard", "standard", LANGUAGES),
    ("compat", "compat", "ar"),
    ("dictionary", "dict", "si"),
    ("phonebook", "phonebk", "de"),
    ("phonetic", "phonetic", "ln"),
    ("pinyin", "pinyin", "zh"),
    ("stroke", "stroke", "zh"),
    ("traditional", "trad", "bn es fi kn sv vi"),
    ("unihan", "unihan", "ja ko zh"),
    ("zhuyin", "zhuyin", "zh"),
];

/// The languages that have the order of French, unless a variant is chosen.
const UNTAILORED: &str = "de en en_US fr fr_CA id it ms nl pt";

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

/// Parses an ICU locale id such as `fr_CA` or `de@collation=phonebook`.
pub(super) fn parse(name: &str) -> Option<Locale> {
    let (base, variant) = name.split_once("@collation=").map_or((name, None), |(base, variant)| (base, Some(variant)));
    let language = base.split('_').next().filter(|language| lists(LANGUAGES, language))?;
    let mut tag = base.replace('_', "-");
    if let Some(variant) = variant {
        let (_, short, _) =
            VARIANTS.iter().find(|(long, _, languages)| *long == variant && lists(languages, language))?;
        tag = format!("{tag}-u-co-{short}");
    }
    // Options must not hide in extensions.
    let is_plain = !base.contains('-') && base.split('_').all(|part| part.len() > 1) && base.len() <= 16;
    Locale::try_from_str(&tag).ok().filter(|_| is_plain)
}

/// Whether a locale compares accents from the end of a string.
pub(super) fn is_backwards(name: &str) -> bool {
    name.starts_with("fr_CA")
}

/// The locale that differs from `name` only in the direction of accents, for which ICU4X has no option.
pub(super) fn with_other_direction(name: &str) -> Option<Locale> {
    parse(if is_backwards(name) { "fr" } else { "fr_CA" }).filter(|_| lists(UNTAILORED, name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{Collation, ValueModel};

    /// A library update that changes this digest needs another [`super::super::VERSION`], and stored indexes need the old keys.
    #[test]
    fn every_locale_has_the_keys_of_stored_indexes() {
        // The letters that most locales tailor, a sample of the other scripts, and common contractions.
        let sample = (0x20..0x500).chain((0x500..0x2_0000).step_by(97)).filter_map(char::from_u32);
        let text = serde_json::to_vec(&(String::from_iter(sample) + "aa ch cs dz gy ij lj ll ng nj ny sz th")).unwrap();

        let mut digest = blake3::Hasher::new();
        for (variant, _, languages) in VARIANTS {
            for language in languages.split(' ') {
                let locale =
                    if variant == "standard" { language.to_owned() } else { format!("{language}@collation={variant}") };
                let collation = Collation::of_text(Some(&format!(r#"{{"locale":"{locale}"}}"#))).unwrap().unwrap();
                digest.update(&collation.sort_key(ValueModel::Bson.value(&text)).unwrap());
            }
        }
        assert_eq!(&digest.finalize().to_hex()[..16], "959cedaa07662a84");
    }
}
