//! A swap names the JavaScript variables that a destructuring declaration binds.

use glomers_test_support::driver::Driver;
use glomers_test_support::tools::with_language;

use crate::support::load_text;

const SOURCE: &str = "import { node } from 'glomers';
let { count, kept, inner: { sum: total } } = node.state({ count: 0, kept: [], inner: { sum: 0 } });
let unused, [first = /[,}]/.source.length, , ...others] = [];
export let {
  memo = 0, // glomers:cache
  parse = 0,
} = {};
let {
  cached = 0,
} = {}; // glomers:cache
node.on('add', () => {
  others.push(count++, total++, first++, memo++, parse++, cached++, kept.length, unused);
  return { type: 'add_ok' };
});
";

#[test]
#[ignore = "suite: js"]
fn each_changed_name_of_a_pattern_is_named_with_its_line() {
    with_language("js", |language| {
        let plugin = load_text(language, SOURCE);
        let mut node: Driver = Driver::started(&plugin, &[]);
        node.ask("add");
        let warning = node.try_swap(&plugin, false).unwrap_err();
        let names = "the swap would reset `count` (plugin.js:2), `total` (plugin.js:2), `first` (plugin.js:3), \
                     `others` (plugin.js:3), `parse` (plugin.js:6), which";
        assert!(warning.contains(names) && warning.contains("in place"), "{warning}");
    });
}
