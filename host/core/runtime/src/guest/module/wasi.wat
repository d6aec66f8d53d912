;; The body of the stateless WASI adapter; see wasi.rs, which fills in VERSION and adds the remaining functions.
;; A result that WASI 0.2 writes to memory goes to address 0, whose contents are restored afterwards.
(import "env" "memory" (memory 0))
(import "wasi:cli/stdout@VERSION" "get-stdout" (func $stdout (result i32)))
(import "wasi:cli/stderr@VERSION" "get-stderr" (func $stderr (result i32)))
(import "wasi:cli/exit@VERSION" "exit" (func $exit (param i32)))
(import "wasi:io/streams@VERSION" "[method]output-stream.write" (func $write (param i32 i32 i32 i32)))
(import "wasi:io/streams@VERSION" "[resource-drop]output-stream" (func $drop_stream (param i32)))
(import "wasi:io/poll@VERSION" "[resource-drop]pollable" (func $drop_pollable (param i32)))
(import "wasi:clocks/monotonic-clock@VERSION" "now" (func $monotonic (result i64)))
(import "wasi:clocks/monotonic-clock@VERSION" "subscribe-duration" (func $sleep (param i64) (result i32)))
(import "wasi:clocks/wall-clock@VERSION" "now" (func $wall (param i32)))
(import "wasi:random/random@VERSION" "get-random-u64" (func $random (result i64)))

(func (export "fd_write") (param $fd i32) (param $vector i32) (param $count i32) (param $written i32) (result i32)
  (local $stream i32) (local $total i32) (local $low i64) (local $high i64)
  (if (i32.gt_u (i32.sub (local.get $fd) (i32.const 1)) (i32.const 1)) (then (return (i32.const 8)))) ;; EBADF
  (local.set $stream (if (result i32) (i32.eq (local.get $fd) (i32.const 1)) (then (call $stdout)) (else (call $stderr))))
  (local.set $low (i64.load (i32.const 0)))
  (local.set $high (i64.load (i32.const 8)))
  (block $done
    (loop $next
      (br_if $done (i32.eqz (local.get $count)))
      (local.set $total (i32.add (local.get $total) (i32.load offset=4 (local.get $vector))))
      (call $write (local.get $stream) (i32.load (local.get $vector)) (i32.load offset=4 (local.get $vector)) (i32.const 0))
      (i64.store (i32.const 0) (local.get $low))
      (i64.store (i32.const 8) (local.get $high))
      (local.set $vector (i32.add (local.get $vector) (i32.const 8)))
      (local.set $count (i32.sub (local.get $count) (i32.const 1)))
      (br $next)))
  (call $drop_stream (local.get $stream))
  (i32.store (local.get $written) (local.get $total))
  (i32.const 0))

;; Standard input is empty.
(func (export "fd_read") (param $fd i32) (param i32 i32) (param $read i32) (result i32)
  (if (local.get $fd) (then (return (i32.const 8)))) ;; EBADF
  (i32.store (local.get $read) (i32.const 0))
  (i32.const 0))

;; The standard streams have an unknown type, no flags, and the rights to read and write.
(func (export "fd_fdstat_get") (param $fd i32) (param $stat i32) (result i32)
  (if (i32.gt_u (local.get $fd) (i32.const 2)) (then (return (i32.const 8)))) ;; EBADF
  (i64.store (local.get $stat) (i64.const 0))
  (i64.store offset=8 (local.get $stat) (i64.const 0x42))
  (i64.store offset=16 (local.get $stat) (i64.const 0))
  (i32.const 0))

(func (export "clock_time_get") (param $clock i32) (param i64) (param $time i32) (result i32)
  (local $now i64) (local $low i64) (local $high i64)
  (if (i32.gt_u (local.get $clock) (i32.const 1)) (then (return (i32.const 28)))) ;; EINVAL
  (if (local.get $clock)
    (then (local.set $now (call $monotonic)))
    (else
      (local.set $low (i64.load (i32.const 0)))
      (local.set $high (i64.load (i32.const 8)))
      (call $wall (i32.const 0))
      (local.set $now (i64.add (i64.mul (i64.load (i32.const 0)) (i64.const 1000000000)) (i64.load32_u (i32.const 8))))
      (i64.store (i32.const 0) (local.get $low))
      (i64.store (i32.const 8) (local.get $high))))
  (i64.store (local.get $time) (local.get $now))
  (i32.const 0))

(func (export "clock_res_get") (param $clock i32) (param $resolution i32) (result i32)
  (if (i32.gt_u (local.get $clock) (i32.const 1)) (then (return (i32.const 28)))) ;; EINVAL
  (i64.store (local.get $resolution) (i64.const 1))
  (i32.const 0))

(func (export "random_get") (param $buffer i32) (param $length i32) (result i32)
  (local $index i32) (local $bits i64)
  (block $done
    (loop $next
      (br_if $done (i32.eq (local.get $index) (local.get $length)))
      (if (i32.eqz (i32.and (local.get $index) (i32.const 7))) (then (local.set $bits (call $random))))
      (i64.store8 (i32.add (local.get $buffer) (local.get $index)) (local.get $bits))
      (local.set $bits (i64.shr_u (local.get $bits) (i64.const 8)))
      (local.set $index (i32.add (local.get $index) (i32.const 1)))
      (br $next)))
  (i32.const 0))

;; Every subscription is ready at once. A relative timeout is passed on, so that the host can warn about the sleep.
(func (export "poll_oneoff") (param $in i32) (param $out i32) (param $count i32) (param $ready i32) (result i32)
  (local $left i32) (local $tag i32)
  (if (i32.eqz (local.get $count)) (then (return (i32.const 28)))) ;; EINVAL
  (local.set $left (local.get $count))
  (loop $next
    (local.set $tag (i32.load8_u offset=8 (local.get $in)))
    (if (i32.eqz (i32.or (local.get $tag) (i32.load16_u offset=40 (local.get $in))))
      (then (call $drop_pollable (call $sleep (i64.load offset=24 (local.get $in))))))
    (i64.store (local.get $out) (i64.load (local.get $in)))
    (i64.store offset=8 (local.get $out) (i64.shl (i64.extend_i32_u (local.get $tag)) (i64.const 16)))
    (i64.store offset=16 (local.get $out) (i64.const 0))
    (i64.store offset=24 (local.get $out) (i64.const 0))
    (local.set $in (i32.add (local.get $in) (i32.const 48)))
    (local.set $out (i32.add (local.get $out) (i32.const 32)))
    (br_if $next (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
  (i32.store (local.get $ready) (local.get $count))
  (i32.const 0))

;; There are no arguments and no environment variables.
(func (export "args_sizes_get") (export "environ_sizes_get") (param $count i32) (param $bytes i32) (result i32)
  (i32.store (local.get $count) (i32.const 0))
  (i32.store (local.get $bytes) (i32.const 0))
  (i32.const 0))

(func (export "args_get") (export "environ_get") (param i32 i32) (result i32)
  (i32.const 0))

(func (export "sched_yield") (result i32)
  (i32.const 0))

(func (export "proc_exit") (param $status i32)
  (call $exit (i32.ne (local.get $status) (i32.const 0))))
