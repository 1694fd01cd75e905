//! `tests/shell/completion.rs` has a node check that completed statements are valid.

use proptest::prelude::*;

use super::*;

fn shop(kind: Argument, collection: &str) -> Vec<String> {
    let names = match (kind, collection) {
        (Argument::Database, _) => "shop",
        (Argument::Collection, _) => "orders,order-events,customers,my logs,e\u{1b}[2J",
        (Argument::Field, "orders") => "_id,status,shipTo,shipTo.city,lines,lines.sku,group,unit-price",
        (Argument::Field, "customers" | "order-events") => "_id,name",
        _ => "",
    };
    names.split_terminator(',').map(str::to_owned).collect()
}

/// The input after each candidate. `|` marks a cursor that is not at the end.
fn completed(input: &str, names: Names<'_>) -> Vec<String> {
    let (before, after) = input.split_once('|').unwrap_or((input, ""));
    let completion = complete(before, after, names);
    let kept = &before[..before.len() - completion.replaced];
    completion.candidates.iter().map(|candidate| format!("{kept}{}{after}", candidate.replacement)).collect()
}

/// Inputs, each with all its completions.
const CASES: &str = r#"
fed → federated
show dbs; federated  → show dbs; federated leader → show dbs; federated nodes
show tab → show tables
repeat --every 2 federated n → repeat --every 2 federated nodes
repeat db.cus → repeat db.customers
help show v → help show version
use s → use shop
SEL → SELECT
delete fr → delete from
find m → find "my logs"
find 'my l → find 'my logs'
find e
find orders # o
find orders --limit o
find orders limit 3 o → find orders limit 3 offset
find orders --sort _id,st → find orders --sort _id,status
explain orders --l → explain orders --limit
export orders - format=n → export orders - format=ndjson
export orders - filter={st → export orders - filter={status
create db x --model b → create db x --model bson
find orders {shipTo.c → find orders {"shipTo.city"
find orders {status: {$exi → find orders {status: {$exists
find orders {$exi
find orders {status: 'st
insert orders {shipTo: {c → insert orders {shipTo: {city
aggregate orders [{$gro → aggregate orders [{$group
db.order- → db["order-events"]
db.order-events.findOneAndD → db["order-events"].findOneAndDelete(
db["order-events"].find({n → db["order-events"].find({name
db.getCollection('m → db.getCollection('my logs')
db.getC → db.getCollection( → db.getCollectionInfos( → db.getCollectionNames(
db.orders.find().so → db.orders.find().sort(
db.orders.find().sort({}).so
db.orders.find({"lines. → db.orders.find({"lines.sku"
db.orders.find({"st|": 1}) → db.orders.find({"status": 1})
db.orders.find({st|at
db.orders.find({_id: Obj → db.orders.find({_id: ObjectId(
db.orders.find({lines: {$elemMatch: {s → db.orders.find({lines: {$elemMatch: {sku
db.orders.updateOne({}, {$in → db.orders.updateOne({}, {$inc
db.orders.updateOne({}, {}, {up → db.orders.updateOne({}, {}, {upsert
db.orders.aggregate([{$group: {_id: "$sta → db.orders.aggregate([{$group: {_id: "$status"
db.orders.aggregate([{$lookup: {from: 'c → db.orders.aggregate([{$lookup: {from: 'customers'
rs.sta → rs.status(
select * from order- → select * from `order-events`
select * from orders wh → select * from orders where
select * from orders o where o.st → select * from orders o where o.status
select c.n| from orders o join customers c → select c.name from orders o join customers c
select gr| from orders → select `group` from orders
select unit-| from orders → select `unit-price` from orders
select 1-sta| from orders → select 1-status from orders
select sum(a) as amount from orders order by am → select sum(a) as amount from orders order by amount
select * from orders where status = 'st
SELECT COAL → SELECT COALESCE(
WIT → WITH
with big as (sel → with big as (select
with big as (select * from orders) sel → with big as (select * from orders) select
with big as (select * from orders) select * from b → with big as (select * from orders) select * from big
select * from orders, cu → select * from orders, customers
select * from orders, unn → select * from orders, unnest(
select * from orders, unnest(lines) with o → select * from orders, unnest(lines) with ordinality
select l.s| from orders o, unnest(o.lines) as l → select l.sku from orders o, unnest(o.lines) as l
select na| from orders join customers → select name from orders join customers
select * from orders uni → select * from orders union
select * from orders except all s → select * from orders except all select
SELECT DATE_T → SELECT DATE_TRUNC(
insert into cu → insert into customers
AGGREGATE IN orders PIPELINE [{$match: {st → AGGREGATE IN orders PIPELINE [{$match: {status
"#;

#[test]
fn each_position_has_its_candidates() {
    for case in CASES.trim().lines() {
        let input = case.split(" → ").next().unwrap();
        let found: String = completed(input, &shop).iter().flat_map(|line| [" → ", line.trim_end()]).collect();
        assert_eq!(format!("{input}{found}"), case);
    }
}

#[test]
fn files_are_completed_through_directories() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().display();
    std::fs::create_dir(format!("{root}/my data")).unwrap();
    std::fs::write(format!("{root}/my data/it's.csv"), "").unwrap();

    // A user must quote a path with a space, which the temporary folder may have.
    let quote = if root.to_string().contains(' ') { "\"" } else { "" };
    let first = completed(&format!("import {quote}{root}/m"), &shop);
    assert_eq!(completed(&first[0], &shop), [format!("import \"{root}/my data/it's.csv\" ")]);
}

proptest! {
    #[test]
    fn a_completed_argument_reads_back_as_the_name(name in "[ -{}~é東]{1,6}|in|from|select|db\\.a", start in "(find|delete|explain|use) ['\"]?") {
        for line in completed(&start, &|_, _| vec![name.clone()]) {
            let statements = parse::read(&format!("{line}1")).statements;
            let words: Vec<&str> = statements[0].iter().map(|word| word.text.as_str()).collect();
            prop_assert_eq!(&words[1..], [&name, "1"]);
        }
        prop_assert!(!completed(&start, &|_, _| vec![name.clone()]).is_empty());
    }

    #[test]
    fn no_input_gets_a_control_character(case in prop::sample::select(CASES.lines().collect::<Vec<_>>()), noise in "[ -~é]{0,3}") {
        for (end, _) in case.char_indices().take(50) {
            for line in completed(&format!("{}{noise}", &case[..end]), &shop) {
                prop_assert_eq!(text::plain(&line), line);
            }
        }
    }
}
