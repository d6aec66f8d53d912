// A grow-only counter that exchanges totals through `lin-kv` on a timer, and can be swapped.
// It needs Java and Kotlin 2.4.20. To build and test it:
//
//     npm install kotlin-compiler@2.4.20
//     kotlin=node_modules/kotlin-compiler
//     flags="-Xwasm-target=wasm-wasi -libraries $kotlin/lib/kotlin-stdlib-wasm-wasi.klib -ir-output-dir . -ir-output-name counter"
//     bash $kotlin/bin/kotlinc-wasm $flags counter.kt
//     bash $kotlin/bin/kotlinc-wasm $flags -Xinclude=counter.klib -Xir-produce-js -Xir-dce
//     host test -w g-counter --plugin counter.wasm --nemesis partition,swap=counter.wasm --time-limit 30

@file:OptIn(ExperimentalWasmInterop::class, UnsafeWasmMemoryApi::class, ComponentModelInternalApi::class)

import kotlin.wasm.unsafe.*

const val HOST = "glomers:node/host@0.1.1"
const val KV = "glomers:node/kv@0.1.1"
const val LIN_KV = 0

@WasmImport(HOST, "reply") external fun reply(request: Long, body: Int, length: Int)
@WasmImport(HOST, "set-timer") external fun setTimer(afterMs: Int): Long
@WasmImport(KV, "read") external fun kvRead(store: Int, key: Int, keyLength: Int, timeoutMs: Int): Long
@WasmImport(KV, "write") external fun kvWrite(store: Int, key: Int, keyLength: Int, value: Int, length: Int, timeoutMs: Int): Long

var self = ""
var nodes = listOf<String>()
var ownTimer = 0L
val openReads = mutableSetOf<Long>()
val totals = mutableMapOf<String, Long>()

fun totalsAsJson(): String = totals.entries.joinToString(",", "{", "}") { "\"${it.key}\":${it.value}" }

/** The members of a flat JSON object. A larger node would use a JSON parser. */
fun members(json: String): Map<String, String> =
    json.filter { it !in "{}\" " }.split(",").filter { ":" in it }.associate { it.substringBefore(":") to it.substringAfter(":") }

fun merge(json: String) = members(json).forEach { (node, total) -> totals[node] = maxOf(totals[node] ?: 0, total.toLong()) }

fun intAt(address: Int): Int = Pointer(address.toUInt()).loadInt()
fun textAt(address: Int, length: Int): String = ByteArray(length) { Pointer((address + it).toUInt()).loadByte() }.decodeToString()

/** Copies text to linear memory, and returns its address and length. */
fun MemoryAllocator.put(text: String): Pair<Int, Int> {
    val bytes = text.encodeToByteArray()
    val start = allocate(bytes.size)
    bytes.forEachIndexed { index, byte -> (start + index).storeByte(byte) }
    return start.address.toInt() to bytes.size
}

fun MemoryAllocator.put(vararg words: Int): Int {
    val start = allocate(4 * words.size)
    words.forEachIndexed { index, word -> (start + 4 * index).storeInt(word) }
    return start.address.toInt()
}

/** Frees the arguments of the current export, so read them first. */
fun <T> withMemory(block: MemoryAllocator.() -> T): T {
    freeAllComponentModelReallocAllocatedMemory()
    return withScopedMemoryAllocator(block)
}

@WasmExport fun cabi_realloc(old: Int, oldSize: Int, align: Int, size: Int): Int = componentModelRealloc(old, oldSize, size)

fun readContext(id: Int, idLength: Int, ids: Int, idCount: Int) {
    self = textAt(id, idLength)
    nodes = List(idCount) { textAt(intAt(ids + 8 * it), intAt(ids + 8 * it + 4)) }
}

@WasmExport fun node_init(id: Int, idLength: Int, ids: Int, idCount: Int, settings: Int, settingCount: Int): Int {
    readContext(id, idLength, ids, idCount)
    ownTimer = setTimer(500)
    return withMemory { put(0, 0, 0) }
}

@WasmExport fun node_on_message(src: Int, srcLength: Int, hasRequest: Int, request: Long, body: Int, bodyLength: Int) {
    val message = members(textAt(body, bodyLength))
    withMemory {
        val (response, length) = when (val type = message["type"]) {
            "add" -> put("""{"type":"add_ok"}""").also { totals[self] = (totals[self] ?: 0) + message.getValue("delta").toLong() }
            "read" -> put("""{"type":"read_ok","value":${totals.values.sum()}}""")
            else -> error("unknown request $type")
        }
        if (hasRequest != 0) reply(request, response, length)
    }
}

@WasmExport fun events_on_timer(timer: Long): Unit = withMemory {
    if (timer != ownTimer) return@withMemory // A timer of the old version.
    val (value, length) = put(totalsAsJson())
    for (node in nodes) {
        val (key, keyLength) = put("\"$node\"")
        if (node == self) kvWrite(LIN_KV, key, keyLength, value, length, 1000) else openReads.add(kvRead(LIN_KV, key, keyLength, 1000))
    }
    ownTimer = setTimer(500)
}

@WasmExport fun events_on_reply(call: Long, isFailure: Int, value: Int, length: Int, unused: Int) {
    // The next timer repeats a call that failed.
    if (openReads.remove(call) && isFailure == 0) merge(textAt(value, length))
    freeAllComponentModelReallocAllocatedMemory()
}

@WasmExport fun migrate_save(): Int = withMemory {
    val (bytes, length) = put(totalsAsJson())
    put(0, 1, 1, bytes, length) // ok, some, version 1
}

@WasmExport fun migrate_load(id: Int, idLength: Int, ids: Int, idCount: Int, settings: Int, settingCount: Int, version: Int, bytes: Int, length: Int): Int {
    readContext(id, idLength, ids, idCount)
    ownTimer = setTimer(500)
    if (version == 1) merge(textAt(bytes, length))
    return withMemory { if (version == 1) put(0, 0, 0) else put("unknown version $version").let { put(1, it.first, it.second) } }
}
