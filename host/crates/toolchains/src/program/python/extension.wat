;; A shared library that componentize-py links into the interpreter. Its constructor runs before CPython starts, and removes what
;; would differ between two builds: the hash secret, and the order in which the machine lists directories. That order would change
;; the heap, and with it the address of every later object and the order of every set of objects.
;;
;; It defines a built-in module, which runs `shim/startup.py`. The module is named `encodings`, which is CPython's first import.
(module
  (@dylink.0 (mem-info (memory 524800 4) (table 6 0)))
  (import "env" "memory" (memory 1))
  (import "env" "__indirect_function_table" (table 0 funcref))
  (import "env" "__memory_base" (global $data i32))
  (import "env" "__table_base" (global $functions i32))
  (import "env" "calloc" (func $calloc (param i32 i32) (result i32)))
  (import "env" "free" (func $free (param i32)))
  (import "env" "opendir" (func $opendir (param i32) (result i32)))
  (import "env" "readdir" (func $readdir (param i32) (result i32)))
  (import "env" "closedir" (func $closedir (param i32) (result i32)))
  (import "env" "qsort" (func $qsort (param i32 i32 i32 i32)))
  (import "env" "strcmp" (func $strcmp (param i32 i32) (result i32)))
  (import "env" "strlcat" (func $strlcat (param i32 i32 i32) (result i32)))
  (import "env" "PyBytes_FromStringAndSize" (func $PyBytes_FromStringAndSize (param i32 i32) (result i32)))
  (import "env" "PyHash_GetFuncDef" (func $PyHash_GetFuncDef (result i32)))
  (import "env" "PyImport_AppendInittab" (func $PyImport_AppendInittab (param i32 i32) (result i32)))
  (import "env" "PyLong_AsUnsignedLongLongMask" (func $PyLong_AsUnsignedLongLongMask (param i32) (result i64)))
  (import "env" "PyModuleDef_Init" (func $PyModuleDef_Init (param i32) (result i32)))
  (import "env" "PyModule_GetDict" (func $PyModule_GetDict (param i32) (result i32)))
  (import "env" "PyRun_StringFlags" (func $PyRun_StringFlags (param i32 i32 i32 i32 i32) (result i32)))
  (import "env" "Py_GetConstant" (func $Py_GetConstant (param i32) (result i32)))

  (elem (global.get $functions) $hash $strcmp $define_module $execute_module $set_salt $take_paths)

  ;; Offsets from $data:
  ;;     0  "encodings"      16  "set_salt"      32  "take_paths"      48  "/python"      56  "/"      64  the module's code
  ;;   256  PyModuleDef     320  PyMethodDef[3]     384  PyModuleDef_Slot[2]
  ;;   512  a Bloom filter of 2^22 bits
  (data (global.get $data)
    "encodings\00\00\00\00\00\00\00" "set_salt\00\00\00\00\00\00\00\00" "take_paths\00\00\00\00\00\00"
    "/python\00" "/\00\00\00\00\00\00\00"
    "import _io\nwith _io.FileIO('/0/_simulator/startup.py') as file: exec(file.readall())\n\00")

  ;; Zero until a node starts.
  (global $salt (mut i64) (i64.const 0))
  ;; The paths of the standard library, in records of 256 bytes.
  (global $paths (mut i32) (i32.const 0))
  (global $paths_end (mut i32) (i32.const 0))

  (func $address (param $offset i32) (result i32) (i32.add (global.get $data) (local.get $offset)))
  (func $pointer (param $index i32) (result i32) (i32.add (global.get $functions) (local.get $index)))

  (func (export "__wasm_call_ctors")
    (call $list_library)
    (i32.store (call $PyHash_GetFuncDef) (call $pointer (i32.const 0)))
    (drop (call $PyImport_AppendInittab (global.get $data) (call $pointer (i32.const 2)))))

  ;; The finalizer of MurmurHash3.
  (func $mix (param $x i64) (result i64)
    (local.set $x (i64.xor (local.get $x) (i64.shr_u (local.get $x) (i64.const 33))))
    (local.set $x (i64.mul (local.get $x) (i64.const 0xff51afd7ed558ccd)))
    (local.set $x (i64.xor (local.get $x) (i64.shr_u (local.get $x) (i64.const 33))))
    (local.set $x (i64.mul (local.get $x) (i64.const 0xc4ceb9fe1a85ec53)))
    (i64.xor (local.get $x) (i64.shr_u (local.get $x) (i64.const 33))))

  ;; Tests the filter's bit for the low 22 bits of $x. Without a salt, it sets the bit first.
  (func $is_marked (param $x i64) (result i32)
    (local $byte i32) (local $bit i32)
    (local.set $byte (i32.add (global.get $data) (i32.and (i32.wrap_i64 (local.get $x)) (i32.const 0x7ffff))))
    (local.set $bit
      (i32.shl (i32.const 1) (i32.and (i32.shr_u (i32.wrap_i64 (local.get $x)) (i32.const 19)) (i32.const 7))))
    (if (i64.eqz (global.get $salt))
      (then (i32.store8 offset=512 (local.get $byte) (i32.or (i32.load8_u offset=512 (local.get $byte)) (local.get $bit)))))
    (i32.ne (i32.and (i32.load8_u offset=512 (local.get $byte)) (local.get $bit)) (i32.const 0)))

  ;; The hash of `str` and `bytes`, based on FNV-1a. A value that was hashed before the node started may be in a dictionary, so it
  ;; keeps its hash. The filter remembers those values, and the others get the salt.
  (func $hash (param $at i32) (param $length i32) (result i32)
    (local $end i32) (local $x i64)
    (local.set $end (i32.add (local.get $at) (local.get $length)))
    (local.set $x (i64.const 0xcbf29ce484222325))
    (loop $bytes
      (if (i32.lt_u (local.get $at) (local.get $end))
        (then
          (local.set $x (i64.mul (i64.xor (local.get $x) (i64.load8_u (local.get $at))) (i64.const 0x100000001b3)))
          (local.set $at (i32.add (local.get $at) (i32.const 1)))
          (br $bytes))))
    (local.set $x (call $mix (local.get $x)))
    (if (i32.and (call $is_marked (local.get $x)) (call $is_marked (i64.shr_u (local.get $x) (i64.const 32))))
      (then (return (i32.wrap_i64 (local.get $x)))))
    (i32.wrap_i64 (call $mix (i64.xor (local.get $x) (global.get $salt)))))

  ;; `set_salt(number)`. It must be called only once.
  (func $set_salt (param $module i32) (param $number i32) (result i32)
    (global.set $salt (i64.or (call $mix (call $PyLong_AsUnsignedLongLongMask (local.get $number))) (i64.const 1)))
    (call $Py_GetConstant (i32.const 0)))

  (func $append (param $text i32)
    (drop (call $strlcat (global.get $paths_end) (local.get $text) (i32.const 256))))

  (func $finish_path
    (global.set $paths_end (i32.add (global.get $paths_end) (i32.const 256)))
    (if (i32.eq (i32.sub (global.get $paths_end) (global.get $paths)) (i32.const 0x400000)) (then unreachable)))

  ;; Adds the entries of $path, if it is a directory. `d_name` is at offset 9 of an entry.
  (func $list_directory (param $path i32)
    (local $directory i32) (local $entry i32)
    (if (i32.eqz (local.tee $directory (call $opendir (local.get $path)))) (then return))
    (loop $entries
      (if (local.tee $entry (call $readdir (local.get $directory)))
        (then
          (br_if $entries (i32.eq (i32.load8_u offset=9 (local.get $entry)) (i32.const 0x2e (; "." ;))))
          (call $append (local.get $path))
          (call $append (call $address (i32.const 56)))
          (call $append (i32.add (local.get $entry) (i32.const 9)))
          (call $finish_path)
          (br $entries))))
    (drop (call $closedir (local.get $directory))))

  ;; The heap is still empty, so the C library's temporary allocations leave no trace in it.
  (func $list_library
    (local $path i32)
    (global.set $paths (local.tee $path (call $calloc (i32.const 1) (i32.const 0x400000))))
    (global.set $paths_end (local.get $path))
    (call $append (call $address (i32.const 48)))
    (call $finish_path)
    (loop $queue
      (call $list_directory (local.get $path))
      (br_if $queue (i32.lt_u (local.tee $path (i32.add (local.get $path) (i32.const 256))) (global.get $paths_end))))
    (call $qsort
      (global.get $paths)
      (i32.div_u (i32.sub (global.get $paths_end) (global.get $paths)) (i32.const 256))
      (i32.const 256)
      (call $pointer (i32.const 1))))

  ;; `take_paths()` returns the sorted records. It must be called only once.
  (func $take_paths (param $module i32) (param $unused i32) (result i32)
    (call $PyBytes_FromStringAndSize (global.get $paths) (i32.sub (global.get $paths_end) (global.get $paths)))
    (call $free (global.get $paths)))

  (func $define_module (result i32)
    ;; m_name, m_methods and m_slots
    (i32.store offset=276 (global.get $data) (global.get $data))
    (i32.store offset=288 (global.get $data) (call $address (i32.const 320)))
    (i32.store offset=292 (global.get $data) (call $address (i32.const 384)))
    ;; set_salt, with METH_O
    (i32.store offset=320 (global.get $data) (call $address (i32.const 16)))
    (i32.store offset=324 (global.get $data) (call $pointer (i32.const 4)))
    (i32.store offset=328 (global.get $data) (i32.const 8))
    ;; take_paths, with METH_NOARGS
    (i32.store offset=336 (global.get $data) (call $address (i32.const 32)))
    (i32.store offset=340 (global.get $data) (call $pointer (i32.const 5)))
    (i32.store offset=344 (global.get $data) (i32.const 4))
    ;; Py_mod_exec
    (i32.store offset=384 (global.get $data) (i32.const 2))
    (i32.store offset=388 (global.get $data) (call $pointer (i32.const 3)))
    (call $PyModuleDef_Init (call $address (i32.const 256))))

  (func $execute_module (param $module i32) (result i32)
    (local $globals i32)
    (local.set $globals (call $PyModule_GetDict (local.get $module)))
    (select (i32.const 0) (i32.const -1)
      (call $PyRun_StringFlags
        (call $address (i32.const 64)) (i32.const 257 (; Py_file_input ;)) (local.get $globals) (local.get $globals) (i32.const 0)))))
