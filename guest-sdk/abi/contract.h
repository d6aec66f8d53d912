/*
 * The contract, wit/node.wit, as a core module sees it by the canonical ABI: what it imports, and what it has to export.
 * Strings are UTF-8, given as address and length. The SDKs for C and C++ are built on this; plugins do not need it.
 *
 * Strings the host hands in were allocated by cabi_realloc and belong to the guest. cabi_realloc adds a NUL after each
 * block, so they can be used as C strings too, unless they contain a NUL themselves.
 */
#ifndef GLOMERS_CONTRACT_H
#define GLOMERS_CONTRACT_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define GLOMERS_IMPORT(interface, name) \
    __attribute__((import_module("glomers:node/" interface "@0.1.1"), import_name(name)))
#define GLOMERS_EXPORT(interface, name) __attribute__((export_name("glomers:node/" interface "@0.1.1#" name)))

/* A string as it lies in memory inside records and lists. */
typedef struct {
    char *bytes;
    size_t length;
} contract_string;

typedef struct {
    contract_string key;
    contract_string value;
} contract_setting;

/* option<list<u8>> in memory. */
typedef struct {
    uint8_t is_there;
    contract_string bytes;
} contract_value;

/* A change of the disk: a key's new value, or none to remove it. */
typedef struct {
    contract_string key;
    contract_value value;
} contract_change;

typedef struct {
    contract_string key;
    contract_string value;
} contract_entry;

/* What the disk says: result<option<list<u8>>, error>, result<list<entry>, error> and result<_, error> in memory. */
typedef struct {
    uint8_t is_error;
    union {
        contract_value value;
        uint8_t error;
    };
} contract_disk_value;

typedef struct {
    uint8_t is_error;
    union {
        struct {
            contract_entry *entries;
            size_t count;
        };
        uint8_t error;
    };
} contract_disk_entries;

typedef struct {
    uint8_t is_error;
    uint8_t error;
} contract_disk_written;

/* result<_, string> in memory. */
typedef struct {
    uint8_t is_error;
    contract_string reason;
} contract_started;

/* result<option<saved>, string> in memory. */
typedef struct {
    uint8_t is_error;
    union {
        struct {
            uint8_t is_ready;
            uint32_t version;
            contract_string bytes;
        } saved;
        contract_string reason;
    };
} contract_saving;

/* option<request-id>, work and list<work> in memory. */
typedef struct {
    uint8_t is_there;
    uint64_t id;
} contract_request;

typedef struct {
    contract_string name;
    uint8_t is_from_start;
    uint8_t is_calling;
    contract_request request;
} contract_work;

typedef struct {
    contract_work *items;
    size_t count;
} contract_works;

/* interface host */
GLOMERS_IMPORT("host", "send")
void contract_send(const char *dest, size_t dest_length, const char *body, size_t length);
GLOMERS_IMPORT("host", "reply") void contract_reply(uint64_t request, const char *body, size_t length);
GLOMERS_IMPORT("host", "fail")
void contract_fail(uint64_t request, uint32_t code, const char *text, size_t length);
GLOMERS_IMPORT("host", "call")
uint64_t contract_call(const char *dest, size_t dest_length, const char *body, size_t length, uint32_t timeout_ms);
GLOMERS_IMPORT("host", "set-timer") uint64_t contract_set_timer(uint32_t after_ms);
GLOMERS_IMPORT("host", "cancel-timer") void contract_cancel_timer(uint64_t timer);
GLOMERS_IMPORT("host", "now") uint64_t contract_now(void);
GLOMERS_IMPORT("host", "random") uint64_t contract_random(void);
GLOMERS_IMPORT("host", "log") void contract_log(int32_t level, const char *text, size_t length);

/* interface kv */
GLOMERS_IMPORT("kv", "read")
uint64_t contract_kv_read(int32_t store, const char *key, size_t key_length, uint32_t timeout_ms);
GLOMERS_IMPORT("kv", "write")
uint64_t contract_kv_write(int32_t store, const char *key, size_t key_length, const char *value, size_t length,
                           uint32_t timeout_ms);
GLOMERS_IMPORT("kv", "cas")
uint64_t contract_kv_cas(int32_t store, const char *key, size_t key_length, const char *from, size_t from_length,
                         const char *to, size_t to_length, int32_t create, uint32_t timeout_ms);

/* interface oracle */
GLOMERS_IMPORT("jobs", "wait") uint64_t contract_wait_for_job(uint64_t within, uint64_t request);
GLOMERS_IMPORT("jobs", "begin") uint64_t contract_begin_job(const char *name, size_t length);
GLOMERS_IMPORT("jobs", "end") void contract_end_job(uint64_t job);

GLOMERS_IMPORT("oracle", "timestamp") uint64_t contract_timestamp(uint32_t timeout_ms);

/* interface disk: errors are numbered from 0, in the contract's order. What is read belongs to the guest. */
GLOMERS_IMPORT("disk", "read")
void contract_disk_read(const char *key, size_t key_length, contract_disk_value *read);
GLOMERS_IMPORT("disk", "scan")
void contract_disk_scan(const char *start, size_t start_length, int32_t has_end, const char *end, size_t end_length,
                        uint32_t limit, contract_disk_entries *read);
GLOMERS_IMPORT("disk", "write")
void contract_disk_write(const char *key, size_t key_length, const char *value, size_t length,
                         contract_disk_written *written);
GLOMERS_IMPORT("disk", "remove") void contract_disk_remove(const char *key, size_t length);
GLOMERS_IMPORT("disk", "write-all")
void contract_disk_write_all(const contract_change *changes, size_t count, contract_disk_written *written);
GLOMERS_IMPORT("disk", "sync") uint64_t contract_disk_sync(void);

/* interface assert: the kinds are in assertions.h, the details are JSON. */
GLOMERS_IMPORT("assert", "declare") void contract_declare(int32_t kind, const char *name, size_t length);
GLOMERS_IMPORT("assert", "check")
void contract_check(int32_t kind, const char *name, size_t name_length, int32_t holds, const char *details,
                    size_t length);

/* interface node */
GLOMERS_EXPORT("node", "init")
contract_started *contract_init(char *node_id, size_t node_id_length, contract_string *node_ids, size_t node_count,
                                contract_setting *settings, size_t setting_count);
GLOMERS_EXPORT("node", "on-message")
void contract_on_message(char *src, size_t src_length, int32_t has_request, uint64_t request, char *body, size_t length);

/* interface events: of result<json, failure> the first case is (text, length), the second (code, text, length). */
GLOMERS_EXPORT("events", "on-reply")
void contract_on_reply(uint64_t call, int32_t is_failure, uintptr_t first, uintptr_t second, size_t third);
GLOMERS_EXPORT("events", "on-timer") void contract_on_timer(uint64_t timer);

/* interface expiry: a guest that defines this is told which requests nobody waits for any more. */
GLOMERS_EXPORT("expiry", "on-expired") void contract_on_expired(uint64_t request);

/* interface inspect: a guest that defines this shows its state, as JSON. */
GLOMERS_EXPORT("inspect", "state") contract_string *contract_state(void);

/* interface migrate: a guest that defines these two can be replaced while its node runs. */
GLOMERS_EXPORT("migrate", "save") contract_saving *contract_save(void);
GLOMERS_EXPORT("migrate", "load")
contract_started *contract_load(char *node_id, size_t node_id_length, contract_string *node_ids, size_t node_count,
                                contract_setting *settings, size_t setting_count, uint32_t version, char *bytes,
                                size_t length);

/* interface handover */
GLOMERS_EXPORT("handover", "snapshot") contract_saving *contract_snapshot(void);
GLOMERS_EXPORT("handover", "pending") contract_works *contract_pending_work(void);
GLOMERS_EXPORT("handover", "prepare")
contract_started *contract_prepare(char *node_id, size_t node_id_length, contract_string *node_ids, size_t node_count,
                                   contract_setting *settings, size_t setting_count, int32_t with_init);
GLOMERS_EXPORT("handover", "restore") contract_started *contract_restore(uint32_t version, char *bytes, size_t length);
GLOMERS_EXPORT("handover", "start") contract_started *contract_start(void);
GLOMERS_EXPORT("handover", "set-probation") void contract_set_probation(int32_t is_on);

#ifdef __cplusplus
}
#endif

#endif
