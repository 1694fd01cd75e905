//! Creating, dropping and renaming databases and collections.

use jettra_client::wire::ErrorCode;

use super::*;

#[test]
fn creating_deleting_and_renaming_follow_the_contract() {
    let mut replica = Replica::new();
    let created = |changed| Ok(CommandResult::Done { changed });
    let db = |name: &str| database(name);
    assert_eq!(replica.run(Op::CreateDatabase { name: db("a"), engine: None, model: ValueModel::Json }), created(true));
    assert_eq!(
        replica.run(Op::CreateDatabase { name: db("a"), engine: None, model: ValueModel::Json }),
        created(false)
    );
    assert_eq!(
        replica.run(Op::CreateDatabase {
            name: db("b"),
            engine: Some("JettraEngineStore".into()),
            model: ValueModel::Json
        }),
        created(true)
    );
    let code = |result: Result<CommandResult, Error>| result.unwrap_err().code();
    assert_eq!(
        code(replica.run(Op::RenameDatabase { from: db("a"), to: db("b"), replaces: false })),
        ErrorCode::Conflict
    );
    assert_eq!(
        code(replica.run(Op::RenameDatabase { from: db("x"), to: db("y"), replaces: false })),
        ErrorCode::NotFound
    );
    assert_eq!(
        code(replica.run(Op::CreateDatabase { name: db("_a"), engine: None, model: ValueModel::Json })),
        ErrorCode::InvalidName
    );
    {
        let name = "_system";
        assert_eq!(code(replica.run(Op::DeleteDatabase { name: db(name) })), ErrorCode::InvalidName);
        assert_eq!(
            code(replica.run(Op::RenameDatabase { from: db(name), to: db("y"), replaces: false })),
            ErrorCode::InvalidName
        );
        let write = write(name, "_clusternodes", save("x", "{}"));
        assert_eq!(code(replica.run(Op::Write(write))), ErrorCode::Forbidden);
    }
    let (c, d) = (collection("c"), collection("d"));
    assert_eq!(replica.run(Op::CreateCollection { db: db("new"), name: c.clone() }), created(true));
    assert_eq!(replica.run(Op::CreateCollection { db: db("new"), name: c.clone() }), created(false));
    assert_eq!(
        code(replica.run(Op::CreateCollection { db: db("new"), name: collection("_users") })),
        ErrorCode::InvalidName
    );
    replica.save("new", "c", "x", "{}");
    assert_eq!(replica.run(Op::RenameCollection { db: db("new"), from: c.clone(), to: d.clone() }), created(true));
    assert_eq!(
        code(replica.run(Op::RenameCollection { db: db("new"), from: c.clone(), to: d.clone() })),
        ErrorCode::NotFound
    );
    assert!(replica.body("new", "d", "x").is_some() && replica.body("new", "c", "x").is_none());
    assert_eq!(replica.run(Op::RenameDatabase { from: db("new"), to: db("newer"), replaces: false }), created(true));
    assert!(replica.body("newer", "d", "x").is_some());
    assert_eq!(replica.run(Op::DeleteCollection { db: db("newer"), name: d.clone() }), created(true));
    assert_eq!(replica.run(Op::DeleteCollection { db: db("newer"), name: d.clone() }), created(false));
    assert_eq!(replica.run(Op::DeleteDatabase { name: db("newer") }), created(true));
    assert_eq!(replica.run(Op::DeleteDatabase { name: db("newer") }), created(false));
    let reopened = Replica::on(Arc::clone(replica.state.store()));
    assert_eq!(reopened.state.list_databases(), replica.state.list_databases());
    let settings = Settings { max_databases: 2, max_collections: 7, ..Settings::default() };
    replica.run(Op::SetSettings(settings.to_map())).unwrap();
    assert_eq!(
        code(replica.run(Op::CreateDatabase { name: db("z"), engine: None, model: ValueModel::Json })),
        ErrorCode::TooLarge
    );
    replica.save("a", "c", "x", "{}");
    assert_eq!(code(replica.run(Op::Write(write("a", "d", save("x", "{}"))))), ErrorCode::TooLarge);
}
