//! Values as mongosh prints and reads them.

use super::*;

fn read(text: &str, model: ValueModel) -> Result<String> {
    parse_value(text, false, 86_400_000, model).map(|json| String::from_utf8(json.value).unwrap())
}

#[test]
fn constructors_and_constants_give_their_values() {
    for (text, json) in table(
        r#"
        [Long("5"), Int32(5), Double(5), Decimal128('1.50')] → [{"$numberLong":"5"},5,5.0,{"$numberDecimal":"1.50"}]
        [-0, 100000000000000000000, 1e-7, undefined] → [-0.0,1e20,1e-7,null]
        NumberDecimal(100000000000000000000) → {"$numberDecimal":"100000000000000000000"}
        [NaN, Double(-Infinity)] → [{"$numberDouble":"NaN"},{"$numberDouble":"-Infinity"}]
        BinData(0, "AQI=") → {"$binary":{"base64":"AQI=","subType":"00"}}
        Binary.createFromBase64('AQI=', 128) → {"$binary":{"base64":"AQI=","subType":"80"}}
        MD5('0102') → {"$binary":{"base64":"AQI=","subType":"05"}}
        Binary.fromInt8Array(new Int8Array([ -1 ])) → {"$binary":{"base64":"AwD/","subType":"09"}}
        new RegExp("x", "i") → {"$regularExpression":{"pattern":"x","options":"i"}}
        /x/gi → {"$regularExpression":{"pattern":"x","options":"is"}}
        [Timestamp({ t: 1, i: 2 }), MinKey(), MaxKey] → [{"$timestamp":{"t":1,"i":2}},{"$minKey":1},{"$maxKey":1}]
        Code('x', { x: 1 }) → {"$code":"x","$scope":{"x":1}}
        DBRef('c', 5, 'd', { x: 1 }) → {"$ref":"c","$id":5,"$db":"d","x":1}
        new Date(Date.now() - 3600*1000) → {"$date":"1970-01-01T23:00:00.000Z"}
        new Date(new Date().getTime()+(1 + 2) * 1e3) → {"$date":"1970-01-02T00:00:03.000Z"}
        ISODate('+010000-01-01T00:00:00.000Z') → {"$date":{"$numberLong":"253402300800000"}}
        ISODate('-000001-12-31T23:59:59.999Z') → {"$date":{"$numberLong":"-62167219200001"}}
        [7-2-1, 1 / 4, 3600/60/60] → [4,0.25,1]
        {['__proto__']: 'a\n' + `'"\x1B`} → {"__proto__":"a\n'\"\u001b"}
        "#,
    ) {
        assert_eq!(read(text, ValueModel::Bson).unwrap_or_else(|error| panic!("{text}: {error}")), json, "{text}");
    }
    let plain = read("[Long('5'), Decimal128('1.50'), new Date(new Date() - 1), RegExp('a')]", ValueModel::Json);
    assert_eq!(plain.unwrap(), r#"[5,1.50,"1970-01-01T23:59:59.999Z",{"$regex":"a"}]"#);
}

#[test]
fn a_doubtful_value_is_rejected_with_its_cause() {
    for (text, message) in table(
        r#"
        2024-05-01 → write a date as ISODate
        1/5/2024 → write a date as ISODate
        1 / 0 → divides by zero
        9007199254740993 + 0 → exceeds 2^53
        12345678901234567890123 → out of range
        new Date() + 5 → cannot add to a date
        new Date(2024, 4, 1) → takes one ISO 8601 string
        Long(1, 2) → Long takes a number
        Int32(3000000000) → 32-bit
        ObjectId('a') → 24 hex digits
        ObjectIt('a') → did you mean ObjectId?
        BinData(256, '') → takes a subtype
        `${a}` → JavaScript
        () => 1 → JavaScript
        Math.random() → JavaScript
        "#,
    ) {
        let error = read(text, ValueModel::Bson).unwrap_err();
        assert!(error.message().contains(message), "{text}: {error}");
    }
    for opening in ["(", "Long(", "1*["] {
        assert!(read(&opening.repeat(10_000), ValueModel::Bson).unwrap_err().message().contains("nested deeper"));
    }
    refuses("db.c.find({a: BinData(0, '')})", "use a bson database");
    refuses("db.c.find().forEach(d => print(d))", "JavaScript");
    assert!(literal("{phone: 555-1234}").is_err());
    refuses("const id = 5", "JavaScript");
}

#[test]
fn options_without_effect_are_accepted() {
    for text in [
        "db.c.aggregate([], {allowDiskUse: true, comment: 'report'})",
        "db.c.createIndex({z: 1}, {background: true, expireAfterSeconds: 60 * 60})",
        "db.c.insertMany([{}], {ordered: true, writeConcern: {w: 'majority'}})",
        "db.c.find().batchSize(5).allowDiskUse().comment('report')",
    ] {
        parsed(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    refuses("db.c.insertMany([{}], {ordered: 'no'})", "ordered must be a boolean");
}
