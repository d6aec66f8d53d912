//! Runs generated functions of Go's form before and after the rewrite. Real Go programs run in the
//! integration tests.

use std::fmt::Write;

use glomers_runtime::sandbox::Sandbox;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use wasmtime::{Engine, Instance, Module, Store};

use super::optimize;

/// Builds a module whose function `run` has Go's dispatch loop. `$callee` unwinds at random, and `$panic`
/// always does. Address 0 holds the state of a random generator, which decides the branches and so records
/// the path. Address 8 holds the number of segments that may still run.
fn module(version: &str, segments: &[String]) -> Vec<u8> {
    let mut body = String::new();
    (0..segments.len()).rev().for_each(|index| write!(body, "block $s{index} ").unwrap());
    body += "local.get 0 br_table ";
    (0..segments.len()).for_each(|index| write!(body, "{index} {index} ").unwrap());
    segments.iter().for_each(|segment| writeln!(body, "end {segment}").unwrap());
    let text = format!(
        r#"(module (@producers (language "Go" "{version}")) (memory (export "memory") 1) (global (mut i32) (i32.const 60000))
        (func $draw (param i64) (result i32)
            (i64.store (i32.const 0) (i64.add (i64.mul (i64.load (i32.const 0)) (i64.const 6364136223846793005)) (local.get 0)))
            (i32.load8_u (i32.const 7)))
        (func $callee (param i32) (result i32) (i32.lt_u (call $draw (i64.extend_i32_u (global.get 0))) (i32.const 16)))
        (func $panic (param i32) (result i32) (drop (call $callee (i32.const 0))) (i32.const 1))
        (func (export "run") (param i32) (result i32) (local i32 i64)
            global.get 0 local.set 1 block $unwind loop $dispatch {body} end unreachable end i32.const 1))"#
    );
    wat::parse_str(text).unwrap()
}

fn call(callee: &str, pc: usize) -> String {
    format!(
        "local.get 1 i32.const 8 i32.sub local.tee 1 global.set 0 local.get 1 i64.const {pc} i64.store
         i32.const 0 call {callee} global.get 0 local.set 1 br_if $unwind"
    )
}

fn random_segment(random: &mut ChaCha8Rng, index: usize, count: usize) -> String {
    let mut jump = || format!("i32.const {} local.set 0 br $dispatch", random.random_range(0..2 * count));
    let sometimes =
        |code: String, odds: u8| format!("local.get 2 call $draw i32.const {odds} i32.lt_u if {code} end");
    let start = format!(
        "local.get 2 i64.const {index} i64.add i64.const 3 i64.mul local.set 2
         i32.const 8 i32.const 8 i32.load i32.const 1 i32.sub i32.store i32.const 8 i32.load i32.eqz if i32.const 0 return end"
    );
    let endings = [
        jump(),
        sometimes(jump(), 128),
        sometimes(jump(), 128),
        format!("{} {}", sometimes(jump(), 128), jump()),
        call("$callee", 2 * index + 2),
        sometimes(call("$panic", 2 * index), 8),
    ];
    format!("{start} {}", endings[random.random_range(0..endings.len())])
}

/// Calls `run` with each program counter, and returns each result with a hash of the memory after it.
fn outcomes(engine: &Engine, wasm: &[u8], pcs: &[usize]) -> Vec<(Option<u32>, blake3::Hash)> {
    let mut store = Store::new(engine, ());
    store.set_epoch_deadline(u64::MAX / 2);
    let instance = Instance::new(&mut store, &Module::new(engine, wasm).unwrap(), &[]).unwrap();
    let memory = instance.get_memory(&mut store, "memory").unwrap();
    let run = instance.get_typed_func::<u32, u32>(&mut store, "run").unwrap();
    let outcome = |pc: &usize| {
        let bytes: Vec<u8> = (0..1024_u32).map(|index| (index % 251 + 1) as u8).collect();
        memory.write(&mut store, 16, &bytes).unwrap();
        memory.write(&mut store, 8, &[40]).unwrap();
        (run.call(&mut store, *pc as u32).ok(), blake3::hash(memory.data(&store)))
    };
    pcs.iter().map(outcome).collect()
}

fn assert_same(engine: &Engine, wasm: &[u8], pcs: &[usize]) {
    let optimized = optimize(wasm, false).unwrap();
    let has_table = |wasm: &[u8]| {
        wasmparser::Parser::new(0).parse_all(wasm).any(|payload| match payload.unwrap() {
            wasmparser::Payload::CodeSectionEntry(body) => {
                let mut operators = body.get_operators_reader().unwrap().into_iter();
                operators.any(|operator| matches!(operator, Ok(wasmparser::Operator::BrTable { .. })))
            }
            _ => false,
        })
    };
    assert!(has_table(wasm) && !has_table(&optimized), "the function is rewritten");
    assert_eq!(outcomes(engine, &optimized, pcs), outcomes(engine, wasm, pcs));
}

#[test]
fn any_control_flow_takes_the_same_path_from_each_entry() {
    let sandbox = Sandbox::new().unwrap();
    for seed in 0..60 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let count = random.random_range(1..24);
        let segments: Vec<_> = (0..count).map(|index| random_segment(&mut random, index, count)).collect();
        let is_entry = |pc: &usize| *pc < 2 || segments[pc / 2 - 1].ends_with("br_if $unwind");
        let all: Vec<_> = (0..2 * count).collect();
        let entries: Vec<_> = all.iter().copied().filter(is_entry).collect();
        assert_same(sandbox.engine(), &module("go1.26.3", &segments), &entries.repeat(4));
        assert_same(sandbox.engine(), &module("go1.99rc1", &segments), &all);
    }
}

#[test]
fn copies_and_fills_of_every_short_length_write_the_same_bytes() {
    let sandbox = Sandbox::new().unwrap();
    // The length comes from a counter at address 0, so successive calls test 0, 1, 2, … bytes.
    let length = "i32.const 0 i32.const 0 i32.load i32.const 1 i32.add i32.store i32.const 0 i32.load i32.const 1 i32.sub";
    let copies = [100, 101, 99, 93, 300].map(|source| format!("i32.const {source} {length} memory.copy"));
    let fills = [0, 7].map(|value| format!("i32.const {value} {length} memory.fill"));
    let clears = [0, 7, 8, 13, 256, 257].map(|bytes| format!("i32.const 0 i32.const {bytes} memory.fill"));
    for operation in copies.iter().chain(&fills).chain(&clears) {
        let segment = format!("i32.const 100 {operation} i32.const 0 return");
        assert_same(sandbox.engine(), &module("go1.26.3", &[segment]), &[0; 70]);
    }
}

#[test]
fn other_modules_and_other_forms_stay_as_they_are() {
    assert_eq!(optimize(&wat::parse_str("(module (func))").unwrap(), false), None);
    let wasm = module("go1.26.3", &["br $s1".to_owned(), "i32.const 7 return".to_owned()]);
    let engine = Sandbox::new().unwrap().engine().clone();
    assert_eq!(outcomes(&engine, &optimize(&wasm, false).unwrap(), &[0])[0].0, Some(7));
    (0..wasm.len()).for_each(|length| _ = optimize(&wasm[..length], true));
}

/// A module whose function `run` calls the position in the table that its argument gives.
fn module_with_table(fields: &str) -> Vec<u8> {
    let text = format!(
        r#"(module (@producers (language "Go" "go1.26.3")) (type $go (func (param i32) (result i32)))
        (memory (export "memory") 1) (table 8 funcref) (elem (i32.const 2) $double $other $run $negate)
        (func $double (type $go) (i32.mul (local.get 0) (i32.const 2)))
        (func $negate (type $go) (i32.sub (i32.const 0) (local.get 0)))
        (func $other (result i32) (i32.const 7))
        (func $run (export "run") (type $go) (call_indirect (type $go) (i32.const 5) (local.get 0))) {fields})"#
    );
    wat::parse_str(text).unwrap()
}

fn has_elements(wasm: &[u8]) -> bool {
    wasmparser::Parser::new(0)
        .parse_all(wasm)
        .any(|it| matches!(it, Ok(wasmparser::Payload::ElementSection(_))))
}

#[test]
fn indirect_calls_have_the_same_results_without_the_table() {
    let (sandbox, wasm, positions) = (Sandbox::new().unwrap(), module_with_table(""), Vec::from_iter(0..10));
    let (replaced, expected) =
        (optimize(&wasm, true).unwrap(), outcomes(sandbox.engine(), &wasm, &positions));
    assert!(!has_elements(&replaced) && has_elements(&optimize(&wasm, false).unwrap()));
    assert_eq!(expected.iter().filter(|(result, _)| result.is_some()).count(), 3);
    assert_eq!(outcomes(sandbox.engine(), &replaced, &positions), expected);
    (0..wasm.len()).for_each(|length| _ = super::table::replace(&wasm[..length]));
}

#[test]
fn a_table_that_has_other_uses_stays() {
    for fields in [
        r#"(export "table" (table 0))"#,
        "(func (result i32) (call_indirect (result i32) (i32.const 3)))",
        "(func (table.set (i32.const 2) (ref.null func)))",
        "(elem (i32.const 0) $double)",
    ] {
        assert!(has_elements(&optimize(&module_with_table(fields), true).unwrap()), "{fields}");
    }
}
