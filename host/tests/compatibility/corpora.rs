//! The scenarios of a released corpus still show their anomalies, and a hunt resumes from its progress.

use std::fs;

use super::fixtures::Fixtures;

/// Two more runs of the hunt that wrote the corpora.
const HUNT: &str = "hunt -w broadcast --plugin flood --node-count 3 --nemesis wipe --runs 2";

#[test]
fn a_hunt_resumes_from_its_corpus() {
    for fixtures in Fixtures::with("corpus") {
        fixtures.run("test --schedule corpus/*.json", 0);
        fixtures.run(&format!("{HUNT} --corpus corpus"), 1);
        assert_eq!(fixtures.json("corpus/hunt.progress")["runs"], 8 + 2);
    }
}

#[test]
fn a_hunt_resumes_without_its_retired_flags() {
    let fixtures = Fixtures::of("e0fd5571");
    let mut progress = fixtures.json("corpus/hunt.progress");
    let flags = progress["flags"].as_str().unwrap();
    progress["flags"] = format!("{flags} --strategies=rounds,timers --process-model 3").into();
    fs::write(fixtures.path("corpus/hunt.progress"), progress.to_string()).unwrap();
    let other = fixtures.command(&format!("{HUNT} --corpus corpus")).output().unwrap();
    assert!(String::from_utf8_lossy(&other.stderr).contains("different flags"), "{other:?}");
    fixtures.run(&format!("{HUNT} --strategies=rounds --corpus corpus"), 1);
    assert_eq!(fixtures.json("corpus/hunt.progress")["runs"], 8 + 2);
}

#[test]
fn a_scenario_that_stops_failing_on_the_same_code_is_not_fixed() {
    let fixtures = Fixtures::of("e0fd5571");
    fs::remove_file(fixtures.path("corpus/hunt.progress")).unwrap();
    // Without its faults, a scenario behaves as if the rules had changed.
    for file in fixtures.list("corpus") {
        let mut scenario = fixtures.json(&file);
        scenario["schedule"].as_array_mut().unwrap().retain(|entry| entry["fault"].is_null());
        fs::write(fixtures.path(&file), scenario.to_string()).unwrap();
    }
    let hunt = "hunt -w broadcast --plugin flood --node-count 3 --nemesis partition --runs 2 --corpus corpus";
    for output in [fixtures.run("test --schedule corpus/*.json", 1), fixtures.run(hunt, 2)] {
        assert!(output.contains("simulator's rules") && !output.contains("bug is fixed"), "{output}");
    }
}

#[test]
fn shards_resume_from_their_own_progress() {
    let fixtures = Fixtures::of("725df5b");
    fixtures.run("test --schedule shards/*.json", 0);
    let progress = |shard| fixtures.json(&format!("shards/hunt-shard-{shard}-of-2.progress"));
    let released = [1, 2].map(progress);
    fixtures.run(&format!("{HUNT} --shard 2/2 --corpus shards"), 1);
    assert_eq!(progress(1), released[0]);
    assert_eq!(progress(2)["runs"], 8 + 2);
    assert_eq!(progress(2)["next"], released[1]["next"].as_u64().unwrap() + 2 * 2);
}

#[test]
fn a_hunt_with_continuations_resumes_from_its_corpus() {
    const PROGRESS: &str = "continuations/hunt.progress";
    let fixtures = Fixtures::of("4795894");
    let released = fixtures.json(PROGRESS);
    // None of the quoted arguments contains a space.
    let flags = released["flags"].as_str().unwrap().replace('\'', "");
    let output = fixtures.run(&format!("hunt {flags} --plugin flood --runs 8 --corpus continuations"), 1);
    assert!(output.contains("still reproduces"), "{output}");
    let current = fixtures.json(PROGRESS);
    for key in ["runs", "next"] {
        assert_eq!(current[key], released[key].as_u64().unwrap() + 8, "{key}");
    }
    let [features, known] = [&current, &released].map(|progress| progress["features"].as_array().unwrap());
    assert!(known.iter().all(|feature| features.contains(feature)), "the hunt has lost its coverage");
}
