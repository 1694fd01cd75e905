use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::document::extended::Typed;
use crate::document::{IndexDefinition, ValueModel};

fn components(model: ValueModel, json: &[u8]) -> Result<Vec<f64>, Defect> {
    let mut out = vec![7.0];
    read(model.value(json), &mut out).map(|()| out)
}

#[test]
fn arrays_take_every_numeric_type_and_nothing_else() {
    for (json, expected) in [
        (
            r#"[1,-2.5,3e2,{"$numberLong":"4"},{"$numberDecimal":"5E-1"},1e-60]"#,
            Ok(vec![1.0, -2.5, 300.0, 4.0, 0.5, 0.0]),
        ),
        (r#"[1,{"$numberDouble":"NaN"}]"#, Err(Defect::Element(1))),
        (r#"[{"$numberDouble":"-Infinity"}]"#, Err(Defect::Element(0))),
        (r#"[1,"2"]"#, Err(Defect::Element(1))),
        ("[1e39]", Err(Defect::Element(0))),
        ("[[1]]", Err(Defect::Element(0))),
        ("[]", Err(Defect::NotVector)),
        ("1", Err(Defect::NotVector)),
        ("null", Err(Defect::Missing)),
    ] {
        assert_eq!(components(ValueModel::Bson, json.as_bytes()), expected, "{json}");
    }

    assert_eq!(components(ValueModel::Json, br#"[{"$numberLong":"4"}]"#), Err(Defect::Element(0)));
    let long = json!(vec![1; MAX_DIMENSIONS + 1]).to_string();
    assert_eq!(components(ValueModel::Json, long.as_bytes()), Err(Defect::TooLong));
}

#[test]
fn binary_vectors_are_read_by_their_element_type() {
    for (subtype, bytes, expected) in [
        (9, vec![0x27, 0, 0, 0, 0xC0, 0x3F], Ok(vec![1.5])),
        (9, vec![0x03, 0, 0x7F, 0x80], Ok(vec![127.0, -128.0])),
        (9, vec![0x10, 5, 0b1100_0000], Ok(vec![1.0, 1.0, 0.0])),
        (9, vec![0x27, 0, 0, 0, 0xC0, 0x7F], Err(Defect::Element(0))),
        (9, vec![0x27, 0, 0, 0, 0xC0], Err(Defect::NotVector)),
        (9, vec![0x03, 1, 1], Err(Defect::NotVector)),
        (9, vec![0x10, 3], Err(Defect::NotVector)),
        (0, vec![0x03, 0, 1], Err(Defect::NotVector)),
    ] {
        let value = Typed::Binary { subtype, bytes: bytes.into() };
        assert_eq!(components(ValueModel::Bson, &value.to_json()), expected, "{value:?}");
    }
}

#[test]
fn scores_follow_the_formulas_of_atlas() {
    let scores = Similarity::ALL.map(|similarity| similarity.score(similarity.distance(&[3.0, 4.0], &[6.0, 0.0])));
    assert_eq!(scores.to_vec(), [0.8, 9.5, 1.0 / 6.0]);
}

#[test]
fn both_forms_of_a_definition_are_stored_alike() {
    let stored = concat!(
        r#"{"name":"a_vector","keys":[["a","vector"]],"#,
        r#""fields":[{"type":"vector","path":"a","numDimensions":2,"similarity":"cosine"}]}"#
    );
    let short = IndexDefinition::parse(br#"{"keys":[["a","vector"]],"numDimensions":2.0,"similarity":"cosine"}"#);
    let fields = ValueModel::Json.value(br#"[{"numDimensions":2,"similarity":"cosine","path":"a","type":"vector"}]"#);

    for definition in [short, IndexDefinition::of_vector_fields("a_vector", fields)] {
        assert_eq!(definition.unwrap().settled().unwrap().to_json(), stored.as_bytes());
    }
}

#[test]
fn an_invalid_definition_is_rejected_with_its_cause() {
    for (name, value, expected) in [
        ("numDimensions", json!(0), "from 1 to 8192"),
        ("numDimensions", json!(8_193), "from 1 to 8192"),
        ("similarity", json!(null), "cosine, dotProduct or euclidean"),
        ("unique", json!(true), "option unique"),
        ("filter", json!({"b": 1}), "option filter"),
        ("fields", json!([]), "either fields"),
        ("keys", json!([["b", 1], ["a", "vector"]]), "only vector keys"),
        ("keys", json!([["$**", "vector"]]), "the path of a vector field"),
        ("keys", json!([["a", 1]]), "only to a vector index"),
    ] {
        let mut index = json!({"keys": [["a", "vector"]], "numDimensions": 2, "similarity": "cosine"});
        index[name] = value;
        let error = IndexDefinition::parse(index.to_string().as_bytes()).unwrap_err();
        assert!(error.message().contains(expected), "{index}: {error}");
    }
}

proptest! {
    #[test]
    fn vectors_are_read_exactly_and_every_component_counts(vector in prop::collection::vec(-9.0..9.0_f64, 1..40)) {
        let text = json!(vector).to_string();
        prop_assert_eq!(components(ValueModel::Json, text.as_bytes()), Ok(vector.clone()));

        let squares: f64 = vector.iter().map(|component| component * component).sum();
        prop_assert!((Similarity::DotProduct.distance(&vector, &vector) + squares).abs() < 1e-9);
        prop_assert_eq!(Similarity::Cosine.distance(&vector, &vector).to_bits(), 0);
    }
}
