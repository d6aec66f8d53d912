(module
  ;; A node that replies to every request with a random ID. See host/docs/without-sdk.md.
  (import "glomers:node/host@0.1.1" "reply" (func $reply (param i64 i32 i32)))
  (import "glomers:node/host@0.1.1" "random" (func $random (result i64)))
  (memory (export "memory") 1)
  (data (i32.const 16) "{\"id\":\"................\",\"type\":\"generate_ok\"}")
  (global $free (mut i32) (i32.const 1024))

  ;; Allocates upwards from $free, which each message resets.
  (func (export "cabi_realloc") (param i32 i32 i32) (param $size i32) (result i32)
    (local $block i32)
    (local.set $block (i32.and (i32.add (global.get $free) (i32.const 7)) (i32.const -8)))
    (global.set $free (i32.add (local.get $block) (local.get $size)))
    (if (i32.ge_u (i32.shr_u (global.get $free) (i32.const 16)) (memory.size))
      (then (drop (memory.grow (i32.add (i32.shr_u (local.get $size) (i32.const 16)) (i32.const 1))))))
    (local.get $block))

  ;; The byte at address 0 is zero, which means success.
  (func (export "glomers:node/node@0.1.1#init") (param i32 i32 i32 i32 i32 i32) (result i32)
    (i32.const 0))

  (func (export "glomers:node/node@0.1.1#on-message")
    (param i32 i32) (param $has_request i32) (param $request i64) (param i32 i32)
    (i64.store (i32.const 23) (call $letters))
    (i64.store (i32.const 31) (call $letters))
    (if (local.get $has_request)
      (then (call $reply (local.get $request) (i32.const 16) (i32.const 46))))
    (global.set $free (i32.const 1024)))

  ;; Eight random letters from a to p.
  (func $letters (result i64)
    (i64.add (i64.and (call $random) (i64.const 0x0f0f0f0f0f0f0f0f)) (i64.const 0x6161616161616161))))
