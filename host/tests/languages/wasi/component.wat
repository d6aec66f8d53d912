;; A node that replies `topology_ok` to every request. `wasi.rs` replaces the comments in capitals.
(component
  (import "glomers:node/host@0.1.1" (instance $host (export "reply" (func (param "to" u64) (param "body" string)))))
  (core module $Memory (memory (export "memory") 1))
  (core instance $memory (instantiate $Memory))
  (alias core export $memory "memory" (core memory $mem))
  (core func $reply (canon lower (func $host "reply") (memory $mem)))
  ;;IMPORTS
  (core module $Main
    (import "env" "memory" (memory 1))
    (import "env" "reply" (func $reply (param i64 i32 i32)))
    ;;CORE-IMPORTS
    (data (i32.const 16) "{\"type\":\"topology_ok\"}")
    (global $next (mut i32) (i32.const 1024))
    (func (export "realloc") (param i32 i32 i32 i32) (result i32)
      ;;ALLOCATOR
      (global.set $next (i32.add (global.get $next) (i32.const 256)))
      (global.get $next))
    (func (export "init") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 0))
    (func (export "on-message") (param i32 i32 i32) (param $request i64) (param i32 i32)
      ;;HANDLER
      (call $reply (local.get $request) (i32.const 16) (i32.const 22))))
  (core instance $main (instantiate $Main (with "env" (instance
    ;;ARGUMENTS
    (export "memory" (memory $mem)) (export "reply" (func $reply))))))
  (alias core export $main "realloc" (core func $realloc))
  (type $context (record (field "node-id" string) (field "node-ids" (list string)) (field "settings" (list (tuple string string)))))
  (type $message (record (field "src" string) (field "request" (option u64)) (field "body" string)))
  (func $init (param "context" $context) (result (result (error string)))
    (canon lift (core func $main "init") (memory $mem) (realloc $realloc)))
  (func $on-message (param "message" $message) (canon lift (core func $main "on-message") (memory $mem) (realloc $realloc)))
  (instance $node (export "context" (type $context)) (export "message" (type $message))
    (export "init" (func $init)) (export "on-message" (func $on-message)))
  (export "glomers:node/node@0.1.1" (instance $node)))
