use super::*;
use crate::dialect::Modification;
use crate::dialect::operation::Find;
use crate::query::logical::Scan;

fn shown(json: &[u8]) -> String {
    String::from_utf8_lossy(json).into_owned()
}

#[test]
fn documents_are_found() {
    for (text, want) in [
        ("db.c.find()", "c {} {} 0 None false false"),
        ("db.c.find({age: {$gt: 20}}).limit(5)", r#"c {"age":{"$gt":20}} {} 0 Some(5) false false"#),
        (
            "db['my c'].find({a:1}, {b:1}).sort({b:-1}).skip(10).limit(0).explain();",
            r#"my c {"a":1} {"b":-1} 10 None false true"#,
        ),
        (
            "db.getCollection(\"a.b\").findOne({_id: ObjectId('507f1f77bcf86cd799439011')})",
            r#"a.b {"_id":"507f1f77bcf86cd799439011"} {} 0 Some(1) true false"#,
        ),
        (
            "db.a.b.find({d: {$gte: ISODate(\"2024-01-01T00:00:00Z\")}, n: NumberLong('5')})",
            r#"a.b {"d":{"$gte":{"$date":"2024-01-01T00:00:00.000Z"}},"n":5} {} 0 None false false"#,
        ),
        (
            "db.c.find({name: /^a\\/b/i, // who\n 'b': .5, /* x */ c: null,})",
            r#"c {"name":{"$regex":"^a/b","$options":"i"},"b":0.5,"c":null} {} 0 None false false"#,
        ),
    ] {
        let statement = parsed(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"));
        let (statement, is_explained) = match statement {
            Statement::Explain(statement) => (*statement, true),
            statement => (statement, false),
        };
        let Statement::Find(find) = statement else { panic!("{text}") };
        let Find { scan: Scan { collection, filter, sort, offset: skip, limit, .. }, is_one, .. } = *find;
        let found = format!(
            "{collection} {} {} {skip} {limit:?} {is_one} {is_explained}",
            shown(&filter.to_json()),
            shown(&sort.to_json())
        );
        assert_eq!(found, want, "{text}");
    }
}

#[test]
fn other_methods_are_those_of_the_contract() {
    for (text, want) in table(
        r#"
        db.c.countDocuments({a:1}) → count {"a":1}
        db.c.distinct('a.b', {c:1}) → distinct a.b {"c":1}
        db.c.aggregate([{$match:{a:1}}]) → aggregate 0.$match
        db.c.insert({a:1}) → insert {"a":1}
        db.c.insert([{a:1},{a:2}]) → insert {"a":1} {"a":2}
        db.c.insertOne({a:'é\u00e9\n'}) → insert {"a":"éé\n"}
        db.c.insertMany([{a:1}]) → insert {"a":1}
        db.c.updateOne({a:1}, {$inc:{b:1}}, {upsert:true}) → update {"a":1} Operators {"$inc":{"b":1}} false true
        db.c.updateMany({}, {$set:{b:1}}) → update {} Operators {"$set":{"b":1}} true false
        db.c.replaceOne({a:1}, {b:1}) → update {"a":1} Replacement {"b":1} false false
        db.c.deleteOne({a:1}) → delete {"a":1} false
        db.c.deleteMany({a:1}) → delete {"a":1} true
        db.c.remove({a:1}) → delete {"a":1} true
        db.c.remove({a:1}, true) → delete {"a":1} false
        db.c.remove({a:1}, {justOne: true}) → delete {"a":1} false
        db.c.createIndex({a:1,b:-1}, {unique:true, name:'x', expireAfterSeconds: 60, partialFilterExpression: {a:1}})
            → index {"a":1,"b":-1} Some("x") true Some(60) Some("{\"a\":1}")
        db.c.dropIndex('x') → drop Name("x")
        db.c.drop() → drop
        "#,
    ) {
        let describe = || match parsed(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}")) {
            Statement::Count(Scan { filter, .. }) => format!("count {}", shown(&filter.to_json())),
            Statement::Distinct { path, scan: Scan { filter, .. } } => {
                format!("distinct {path} {}", shown(&filter.to_json()))
            }
            Statement::Aggregate { pipeline, .. } => format!("aggregate {}", pipeline.stages[0].label.name()),
            Statement::Insert { documents, .. } => {
                format!("insert {}", documents.iter().map(|document| shown(document)).collect::<Vec<_>>().join(" "))
            }
            Statement::Modify { modification, .. } => {
                let Modification { condition, change, is_many, is_upsert, .. } = *modification;
                let Some(change) = change else {
                    return format!("delete {} {is_many}", shown(&condition.filter().to_json()));
                };
                let change = match change {
                    Change::Operators(json) => format!("Operators {}", shown(&json)),
                    Change::Replacement(json) => format!("Replacement {}", shown(&json)),
                    _ => panic!("{text}"),
                };
                format!("update {} {change} {is_many} {is_upsert}", shown(&condition.filter().to_json()))
            }
            Statement::CreateIndex { index, .. } => format!(
                "index {} {:?} {} {:?} {:?}",
                shown(&index.keys.to_json()),
                index.name,
                index.is_unique,
                index.expire_after_seconds,
                index.filter.map(|filter| shown(&filter.to_json()))
            ),
            Statement::DropIndex { index, .. } => format!("drop {index:?}"),
            Statement::DropCollection { .. } => "drop".to_owned(),
            other => panic!("{text}: {other:?}"),
        };
        let found = describe();
        assert_eq!(found, want, "{text}");
    }
}

#[test]
fn whatever_is_wrong_is_named() {
    for (text, told) in table(
        r#"
        db.c.update({}, {$set:{a:1}}) → update() is not supported; use updateOne, updateMany or replaceOne
        db.c.findone() → did you mean findOne?
        db.c.mapReduce() → mapReduce() is not supported; use aggregate
        db.c.frobnicate() → frobnicate() is not supported; expected one of find
        db.shutdownServer() → db.shutdownServer() is not supported; use `cluster stop`
        db.dropDatabase('other') → dropDatabase takes an object
        db.dropDatabase({name: 'other'}) → must be a write concern
        db.stats().objects → not run as JavaScript
        db.c.stats().explain() → explain is not supported after stats()
        rs.add('host') → rs.add() is not supported; use `cluster register`
        db.c.find().frobnicate() → frobnicate() is not supported; expected one of sort collation skip limit
        db.c.find().count().limit(1) → limit is not supported after count()
        db.c.bulkWrite([{deleteOne: {filter: {}, maxTimeMS: 5}}]) → not of one operation
        db.c.find().sort({a:1}).sort({b:1}) → sort() is called twice
        db.c.find({}, {}, {}, {}) → find has too many arguments
        db.c.aggregate([], {}, {}) → aggregate has too many arguments
        db.c.insertOne({}).explain() → explain is not supported after insertOne()
        db.c.explain().drop() → drop is not supported after explain()
        db.c.explain('all').find() → explain takes "queryPlanner"
        db.c.updateOne({}, {a:1}) → takes operators such as
        db.c.replaceOne({}, [{$set:{a:1}}]) → takes a document
        db.c.replaceOne({}, {$set:{a:1}}) → replaceOne takes a whole document
        db.c.updateOne({}, {$set:{a:1}}, {multi:true})
            → the option "multi" of updateOne is not supported; the options are: upsert
        db.c.deleteMany() → deleteMany takes a filter; {} is for all
        db.c.insertOne([{a:1}]) → insertOne takes a document here
        db.c.insertMany([]) → non-empty
        db.c.createIndex({a:'btree'}) → takes 1 (ascending) or -1
        db.c.createIndex({a:1}, {dropDups:true}) → the option "dropDups"
        db.c.find({a: 1, a: 2}) → appears twice
        db.c.find({a: NaN}) → NaN is not a supported value
        db.c.find({a: -Infinity}) → invalid number: -Infinity
        db.c.find({a: ObjectId(5)}) → ObjectId takes a string
        db.c.find({a: /x/y}) → the flag y
        db.c.find({a: 1) → ',' or '}'
        db.c.find({a: 'x}) → without its closing quote
        db.c.find({$where: '1'}) → unknown operator $where
        db.c.find({a: '\ud800'}) → half a pair
        db.c.find().limit(-5) → limit must not be negative
        db.c.find() x → expected the end, found "x"
        db.c.find(); db.c.drop() → one statement at a time
        db.c → expected '.', found the end
        db.c. → expected a name, found the end
        "#,
    ) {
        refuses(text, told);
    }
}
