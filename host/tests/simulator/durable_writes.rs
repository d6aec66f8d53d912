//! The lin-kv level `durable-writes` on a plugin. `languages/programs/promises.rs` tests it on a server.

use glomers_test_support::runs::test;

#[test]
fn a_plugin_loses_writes_only_without_its_disk() {
    let words = "-w lin-kv --plugin lin-kv --consistency-models durable-writes --node-count 3 --rate 20 \
                 --time-limit 10 --seed 1 --nemesis kill --nemesis-interval 1";
    let durable = test(words);
    assert_eq!(durable.status(), 0, "{}", durable.stdout());
    let volatile = test(&format!("{words} --set storage=memory"));
    assert_eq!(volatile.status(), 1, "{}", volatile.stdout());
    assert_eq!(volatile.results()["violations"][0]["kind"], "lost-write");
}
