//! Proves that a test needs every gate, and keeps the gates out of the code that serves clients.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

use regex::Regex;

use super::*;

/// Names a gate that is on at every level in this process, as if its checks had been deleted.
const REMOVED_GATE: &str = "JETTRA_REMOVED_GATE";

const GOLDEN: &str = "golden::replicated_operators_keep_their_results_errors_and_steps";

/// Each gate with the end of the name of a test that fails without it.
const TESTS: &[(Gate, &str)] = &[
    (RULES, "decisions::rules_were_not_enforced"),
    (TRANSACTIONS, "limits::a_batch_could_touch_any_number_of_bytes"),
    (USERS, "decisions::an_owner_could_create_a_database_by_writing"),
    (RULES_HOLD, "decisions::a_collection_with_rules_could_be_renamed"),
    (RENAMES, "decisions::a_commit_ignored_that_its_collection_was_replaced"),
    (REQUESTS, "limits::stored_results_were_evicted_all_at_once"),
    (DELETES, "limits::deleted_bytes_did_not_count"),
    (BULK, "changes::saves_that_share_a_record_are_told_as_if_each_had_its_own"),
    (FAN_OUT, "limits::index_entries_did_not_end_a_step_of_expiry"),
    (BSON, "decisions::a_json_database_took_an_id_that_looks_like_a_bson_key"),
    (MULTIKEY_CONFLICTS, "decisions::a_commit_ignored_that_its_index_had_become_multikey"),
    (DATES, "dates::below_the_level_every_number_is_milliseconds"),
    (VERIFIED_RESTORES, "decisions::documents_expired_during_their_restore"),
    (APPLY_BUDGET, "limits::a_write_could_take_any_number_of_steps"),
    (RULE_INDEXES, "records::a_raise_created_no_index_for_a_stored_rule"),
    (SESSION_EVICTION, "decisions::a_session_in_use_was_evicted_while_time_stood_still"),
    (LOAD_COUNTS, "changes::a_load_leaves_what_as_many_saves_leave"),
    (DISTINCT_TIMESTAMPS, "operators::a_timestamp_depended_only_on_the_time"),
    (BSON_SIZES, "limits::the_size_of_a_bson_document_was_that_of_its_text"),
    (INDEX_CONTENTS, "records::an_index_recorded_no_classes_of_values"),
    (ESTIMATED_BUILDS, "limits::a_build_measured_every_document"),
    (SHARED_BUILDS, "limits::a_build_step_advanced_one_index"),
    (INDEX_TYPES, "limits::a_bson_document_had_at_most_10_000_keys"),
    (BSON_EVENTS, "records::a_change_record_lacked_a_version_that_its_command_superseded"),
    (DBREF_UPDATES, "operators::the_id_of_a_dbref_counted_as_a_positional_operator"),
    (BSON_NAMES, "decisions::a_bson_collection_could_not_start_with_an_underscore"),
    (LONG_IDS, "limits::an_upsert_rejected_a_long_id"),
    (DROP_RECORDS, "records::a_dropped_collection_left_no_record"),
    (HISTORY, "decisions::there_was_no_recovery_window"),
    (SIZE_LIMITS, "size_limits::index_definitions_have_a_total_limit"),
    (FAILED_INDEX_IDS, "records::a_failed_index_named_a_document_by_its_stored_key"),
    (CONFLICT_MESSAGES, "conflicts::the_wording_of_a_conflict_follows_the_feature_level"),
    (EXTENDED_MODIFY, "limits::a_decimal_remainder_cost_the_same_for_all_exponents"),
    (STORED_SHAPES, "decisions::a_geospatial_index_rejected_lines"),
    (STORED_REGIONS, GOLDEN),
    (VALIDATOR_TIME, GOLDEN),
    (SIGNED_NAN, "operators::a_decimal_nan_lost_its_sign"),
    (BSON_DATABASE_NAMES, "decisions::a_bson_database_could_not_start_with_an_underscore"),
    (ARCHIVE_CHAIN, "redo::links_and_timelines_wait_for_their_feature_level"),
    (VALIDATOR_LEVELS, "validator_levels::an_entry_of_level_9_stores_no_level"),
    (TEXT_CONVERSIONS, GOLDEN),
    (NUMERIC_FIELD_NAMES, GOLDEN),
    (UNUSUAL_OPERANDS, GOLDEN),
    (INDIRECT_POSITIONS, "operators::the_positional_operator_did_not_look_into_an_or"),
    (LOOP_INVARIANTS, "expression::loop_tests::the_work_of_a_loop_is_linear_in_its_input"),
    (NUMERIC_FIELD_ORDER, GOLDEN),
    (PATTERN_EXTENSIONS, "pattern::tests::the_forms_of_version_0_2_that_pcre_lacks_are_accepted_from_their_level"),
    (LARGE_PATTERNS, "pattern::tests::repeated_large_classes_are_accepted_from_their_level"),
    (EXTENDED_WINDOW, "window::the_steps_of_a_bulk_write_count_as_one_command"),
    (INHERITED_HISTORY, "inherited_history::level_9_applies_an_earlier_retention_as_its_release_does"),
    (RESTORE_LIMITS, "limits::a_restore_had_the_ordinary_limits"),
    (COUNT_LIMIT_ERRORS, "errors::the_limit_on_databases_did_not_name_its_setting"),
    (REVOKED_ACCESS, "records::a_drop_did_not_record_who_lost_access"),
    (DATABASE_ROLES, "decisions::a_conflict_between_changes_of_a_user_was_final"),
    (UNCHANGED_INDEXES, "unchanged_indexes::unchanged_text_is_charged_only_below_level_10"),
    (ELEMENT_KEYS, "errors::an_index_on_two_fields_of_an_array_did_not_advise_a_rebuild"),
    (MULTIKEY_PATHS, "records::an_index_recorded_no_paths_of_arrays"),
    (DUPLICATE_ELEMENTS, "errors::a_duplicate_key_error_reported_the_first_element"),
    (OBSERVED_READS, "decisions::a_commit_paid_for_each_change_of_other_collections"),
    (WINDOWS, GOLDEN),
    (SCHEMA_EVENTS, "records::a_new_index_left_no_change_record"),
    (AUTOPILOT, "placement::a_stop_and_a_demotion_store_no_placement_below_level_11"),
    (EQUAL_COLLATIONS, "decisions::normalization_made_a_collation_different"),
    (DECIMAL_OPERANDS, GOLDEN),
    (EXACT_DATE_SUMS, GOLDEN),
    (RENAME_ERRORS, GOLDEN),
    (MISSING_FIELD_POSITIONS, GOLDEN),
    (ID_TYPE_ERRORS, "errors::an_id_of_the_wrong_type_was_shown_in_quotes"),
    (CLOCK_ERRORS, "decisions::documents_expired_by_a_cluster_time_that_was_ahead"),
    (ROLES_AFTER_DROPS, "records::a_drop_did_not_record_the_roles_that_outlast_it"),
    (SESSION_HASHES, "decisions::another_request_under_a_used_number_counted_as_a_retry"),
    (REBALANCING, "placement::an_active_voter_that_loses_its_vote_counts_as_replaced_below_level_12"),
    (ENTRY_MEMORY, "limits::an_entry_could_take_any_amount_of_memory"),
    (BUSY_DOCUMENTS, "records::a_busy_document_shortened_the_window_of_all_collections"),
    (RETAINED_PASSWORDS, "records::a_new_password_removed_the_verifier"),
    (UPDATE_WORK, "update_work::a_copied_operand_is_charged_once_from_its_level_on"),
];

pub(super) fn is_removed(gate: Gate) -> bool {
    static NAME: LazyLock<Option<String>> =
        LazyLock::new(|| std::env::var(REMOVED_GATE).ok().filter(|name| !name.is_empty()));
    NAME.as_deref() == Some(gate.name)
}

/// Runs this test binary again.
fn rerun(arguments: &[&str], removed: &str) -> Output {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(arguments).env(REMOVED_GATE, removed).env_remove("JETTRA_WRITE_EXPECTED").output().unwrap()
}

/// Every gate with the full name of its test. Panics for a gate that does not name exactly one.
fn named_tests() -> Vec<(Gate, String)> {
    let list = String::from_utf8(rerun(&["--list"], "").stdout).unwrap();
    let names: Vec<&str> = list.lines().filter_map(|line| line.strip_suffix(": test")).collect();

    let test_of = |gate: &Gate| {
        let row = TESTS.iter().find(|(other, _)| other.name == gate.name);
        let (_, ending) = row.unwrap_or_else(|| panic!("{} has no row in TESTS", gate.name));
        let found: Vec<_> = names.iter().filter(|name| name.ends_with(ending)).collect();
        let [name] = found[..] else { panic!("{} names the test {ending}, which matches {found:?}", gate.name) };
        (*gate, (*name).to_owned())
    };
    ALL.iter().map(test_of).collect()
}

#[test]
#[ignore = "runs a process for each gate"]
fn soak_removing_any_gate_fails_its_test() {
    let has_summary = |test: &str, removed: &str, summary: &str| {
        String::from_utf8_lossy(&rerun(&["--exact", test], removed).stdout).contains(summary)
    };
    let tests = named_tests();
    let mut problems = String::new();

    for test in tests.iter().map(|(_, test)| test).collect::<BTreeSet<_>>() {
        if !has_summary(test, "", "ok. 1 passed") {
            problems += &format!("{test} fails although no gate is removed\n");
        }
    }
    for (gate, test) in &tests {
        if !has_summary(test, gate.name, "FAILED. 0 passed; 1 failed") {
            problems += &format!("{test} does not fail with {REMOVED_GATE}={}\n", gate.name);
        }
    }
    assert!(problems.is_empty(), "{problems}");
}

#[test]
fn every_gate_has_a_test_and_is_on_at_the_served_levels() {
    for gate in ALL {
        assert!(TESTS.iter().any(|(other, _)| other.name == gate.name), "{} has no row in TESTS", gate.name);
        assert!(gate.level <= crate::feature::OLDEST_SERVED, "{} belongs in feature.rs", gate.name);
    }
}

/// The Rust files below `dir`.
fn sources(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found
}

#[test]
fn only_state_and_document_use_the_gates() {
    // Other modules are also named `replay`, so the pattern needs the crate's root or the name of a gate.
    let names = ALL.iter().map(|gate| gate.name).collect::<Vec<_>>().join("|");
    let usage = Regex::new(&format!(r"\bcrate::(\{{([^;]*,)?\s*)?replay\b|\breplay::({names})\b")).unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");

    let mut users = sources(&root);
    users.retain(|path| usage.is_match(&std::fs::read_to_string(path).unwrap()));
    assert!(users.iter().any(|path| path.starts_with(root.join("state"))), "the pattern finds nothing");

    users.retain(|path| !["state", "document", "replay"].iter().any(|module| path.starts_with(root.join(module))));
    assert!(users.is_empty(), "code that serves clients may assume that every gate is on: {users:?}");
}
