use super::*;
use crate::document::ValueModel;
use crate::replay;

fn pcre(text: &str) -> Result<Pattern> {
    regex(text, "", &ParseContext::query(ValueModel::Bson))
}

#[test]
fn both_matchers_have_the_meaning_of_pcre() {
    for (pattern, matching, other) in [
        (r"\<b\>", "<b>", "a b c"),
        (r"^\w{3,30}$", "cafe", "café"),
        (r"^\d+$", "3", "٣"),
        (r"(?i)^\w$", "k", "\u{212a}"),
        ("b$", "ab\n", "ab\n\n"),
        (r"b$\s", "b\n", "b\nc"),
        (r"b\z", "b", "b\n"),
        ("(?m)^$", "a\n\n", "a\n"),
        ("(?m)^b.$", "a\nb\r\nc", "a\rbc"),
        (r"\bcaf\b", "café", "cafe"),
        (r"\B", "aéé", "aéa"),
        ("[a&&b]", "&", "c"),
        (r"^\Qa.b\E+$", "a.bb", "axb"),
        ("{name}a{", "{name}a{", "namea"),
        ("[[][]]", "[]", "]["),
        ("(?x) a [ ] b # c", "a b", "ab"),
        ("(a(?i)b|c)d", "Cd", "CD"),
        (r"\101\x42\x{43}\cJ\h", "ABC\n ", "ABC\na"),
        (r"\p{Greek}[[:^alpha:]]", "αé", "αe"),
        (r"^(?!.*bad)(?=.*\d)", "ok 1", "bad 1"),
        (r"(?<=\$)\d", "$1", "1"),
        (r"(?i)(?<x>.)\k<x>\g{-1}\1", "aAaA", "aaab"),
        ("^a*+[ab]", "aab", "aa"),
        ("^(<)?a(?(1)>)$", "<a>", "<a"),
    ] {
        for text in [pattern.to_owned(), format!("(?!~){pattern}")] {
            let pattern = pcre(&text).unwrap();
            assert_eq!([matching, other].map(|subject| pattern.finds(subject).unwrap()), [true, false], "{text}");
        }
    }
    assert!(pcre(r"(*UCP)^\w+\b$").unwrap().finds("café").unwrap());
}

#[test]
fn the_backtracking_matcher_repeats_and_folds_case_as_pcre_does() {
    for (pattern, subject, whole, group) in [
        ("(?=a)(a+?)*", "aaa", "aaa", "a"),
        ("(?=[a-z])([a-z]+?)*", "word", "word", "d"),
        ("(?=a)(a+?)*b", "aab", "aab", "a"),
        ("(?=b)((?(1)a|b)+)+", "baab", "baa", "aa"),
        (r"([a-z])(?i:\1)", "k\u{212a}", "k\u{212a}", "k"),
    ] {
        let groups = pcre(pattern).unwrap().groups(subject, 0).unwrap().unwrap();
        assert_eq!(
            Vec::from_iter(groups.into_iter().map(|range| &subject[range.unwrap()])),
            [whole, group],
            "{pattern}"
        );
    }
}

#[test]
fn json_databases_keep_their_meaning() {
    let native = |text| regex(text, "", &ParseContext::query(ValueModel::Json));
    assert!(native(r"^\w$").unwrap().finds("é").unwrap() && !native("b$").unwrap().finds("b\n").unwrap());
    assert!(native("(?=a)").is_err());
}

#[test]
fn invalid_and_unsupported_patterns_are_rejected() {
    for text in
        ["(", ")", "[a", "*", "a{2,1}", "[b-a]", r"\1", "\\", r"\X", "(?R)", "(?|a)", "(?=((a{999}){999}){999})"]
    {
        assert!(pcre(text).is_err(), "{text}");
    }
    assert!(pcre(r"\N{a}").is_err() && pcre(r"\N{2}").is_ok());
}

#[test]
fn a_prefix_has_only_required_characters() {
    for (text, prefix) in [
        (r"^\Qa.b\E", "a.b"),
        (r"\Aa\.b?", "a."),
        (r"^ab\E*", "a"),
        ("^a|b", ""),
        ("^ab+*", "a"),
        (r"^\u00e9a", "éa"),
        ("^a(b|c)", "a"),
        ("(?m)^a", ""),
        ("(?i)^1a", "1"),
    ] {
        assert_eq!(pcre(text).unwrap().prefix(), prefix, "{text}");
    }
}

#[test]
fn only_backtracking_can_exceed_the_work_limit_and_that_is_an_error() {
    let subject = "a".repeat(100) + "b";
    assert!(!pcre("^(a|aa)+$").unwrap().finds(&subject).unwrap());
    for at in [ParseContext::query(ValueModel::Bson), ParseContext::root(ValueModel::Bson)] {
        let pattern = regex(r"^(a|aa)+\1$", "", &at).unwrap();
        assert!(pattern.finds(&subject).unwrap_err().message().contains("work limit"));
        assert!(pattern.finds("aa").unwrap());
    }
}

#[test]
fn the_forms_of_version_0_2_that_pcre_lacks_are_accepted_from_their_level() {
    for (text, matching, other) in [
        (r"[\u00c0-\u017f]", "José", "Jose"),
        (r"(?i)\u{e9}", "É", "e"),
        (r"\U0001F600\U{e9}", "😀é", "é"),
        (r"^\w(?=\u00e9)", "aé", "éé"),
        (r"(?u)^\w+\b$", "café", "ca fé"),
        (r"(?iu:é)(?-u:\w)", "Éa", "Éé"),
        ("(?mR)a$", "a\r\n", "ab"),
        ("^a{2}{2}$", "aaaa", "aa"),
        (r"[\w--\d]", "a", "1"),
        ("(?<a.b>c)", "c", "a"),
    ] {
        let at_level = |level| regex(text, "", &ParseContext::at_level(ValueModel::Bson, level));
        assert!(at_level(replay::PATTERN_EXTENSIONS.before()).is_err(), "{text}");

        for pattern in [pcre(text).unwrap(), at_level(replay::PATTERN_EXTENSIONS.level).unwrap()] {
            assert_eq!([matching, other].map(|subject| pattern.finds(subject).unwrap()), [true, false], "{text}");
        }
    }

    for text in [r"\u12", r"\ud800", r"\u{110000}", r"\u{", "a(?R)b", "[[:<:]]a"] {
        assert!(pcre(text).is_err(), "{text}");
    }
}

#[test]
fn repeated_large_classes_are_accepted_from_their_level() {
    let both = [ValueModel::Json, ValueModel::Bson];
    for (models, text, matching, other) in [
        (&both[..], r"^\p{L}{2,30}$", "Zoë李𐐀", "Zoë€"),
        (&both, r"^[\p{L} .'-]{1,100}$", "Seán O'Néill", "Seán×"),
        (&both, r"(?i)é\p{L}{40}|ß", "ẞ", "ü"),
        (&both, "^.{1,2000}$", &"é".repeat(2_000), &"é".repeat(2_001)),
        (&both, "^.{1,10000}$", &"李".repeat(10_000), "a\nb"),
        (&both[..1], r"^.{1,2000}\b.$", "é×", "éü"),
        (&both[1..], r"^(?!\s)(?=.*\p{Lu})[\p{L} ]{1,100}$", "à É", "à é"),
    ] {
        for model in models {
            let at_level = |level| regex(text, "", &ParseContext::at_level(*model, level));
            assert!(at_level(replay::LARGE_PATTERNS.before()).is_err(), "{text}");

            let pattern = at_level(replay::LARGE_PATTERNS.level).unwrap();
            assert_eq!([matching, other].map(|subject| pattern.finds(subject).unwrap()), [true, false], "{text}");
        }
    }
}

#[test]
fn a_reduced_pattern_is_small_and_captures_the_same_ranges() {
    for model in [ValueModel::Json, ValueModel::Bson] {
        let [plain, reduced] = ["+", "{1,50}"].map(|count| {
            regex(&format!(r"^(\p{{L}}{count}?)(ü|\p{{Nd}})?(?:\p{{Greek}}+)?(€.)?$"), "", &ParseContext::query(model))
                .unwrap()
        });
        assert!(plain.reduction.is_none() && reduced.reduction.is_some() && reduced.bytes <= 256 << 10);

        for subject in ["aü", "aö", "李𐐀٣αβ€😀", "éα€\u{e000}", "é€\u{d7ff}", "é₭x", "é\n", "×", ""]
        {
            assert_eq!(reduced.groups(subject, 0).unwrap(), plain.groups(subject, 0).unwrap(), "{subject}");
        }
    }
}

#[test]
fn long_plain_text_is_found_at_each_position() {
    let literal = "é".repeat(8_000);
    let matcher = linear::Linear::new(&literal, linear::Needs::default(), 16 << 20).unwrap();
    let text = format!("x{literal}é");

    for (from, start) in [(0, Some(1)), (2, Some(3)), (4, None)] {
        let expected = start.map(|start| vec![Some(start..start + literal.len())]);
        assert_eq!(matcher.groups(&text, from).ok(), Some(expected));
    }
}
