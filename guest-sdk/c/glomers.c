/* The events of the contract, as handlers and callbacks. */

#define _GNU_SOURCE /* vasprintf */

#include "glomers.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "contract.h"
#include "contract_job.h"
#include "contract_work.h"
#include "dropped.h"
#include "internal.h"
#include "json_limits.h"
#include "migrate.h"

/* ---- What waits for an event ---- */

typedef struct waiting {
    uint64_t id;
    union {
        glomers_then *then;
        void (*fire)(void *data);
    } callback;
    void *data;
    contract_lineage lineage;
    const char *file; /* where it was added, or NULL */
    unsigned line;
    struct waiting *next;
} waiting;

/* Ids are consecutive, so their remainders are spread evenly. */
enum { BUCKETS = 256 };
static waiting *calls[BUCKETS];
static waiting *timers[BUCKETS];
static size_t outstanding; /* not counting those from the start hook */

/* The lineage of the code that is running. */
static contract_lineage running;

/* The line that adds the next callback. A call through a function pointer notes none. */
static const char *noted_file;
static unsigned noted_line;

void glomers_note_line(const char *file, unsigned line) {
    noted_file = file;
    noted_line = line;
}

static waiting *wait_for(waiting **table, uint64_t id, void *data) {
    waiting *entry = malloc(sizeof *entry);
    if (entry == NULL) abort();
    *entry = (waiting){
        .id = id, .data = data, .lineage = running, .file = noted_file, .line = noted_line, .next = table[id % BUCKETS],
    };
    noted_file = NULL;
    contract_hold_job(running.job);
    outstanding += !running.is_from_start;
    return table[id % BUCKETS] = entry;
}

/* Takes the entry out of the table; the caller frees it. NULL if there is none. */
static waiting *take(waiting **table, uint64_t id) {
    for (waiting **link = &table[id % BUCKETS]; *link != NULL; link = &(*link)->next) {
        if ((*link)->id == id) {
            waiting *entry = *link;
            *link = entry->next;
            outstanding -= !entry->lineage.is_from_start;
            return entry;
        }
    }
    return NULL;
}

/* Frees an entry that has run or was cancelled. That may end its job. */
static void release(waiting *entry) {
    if (entry != NULL) contract_release_job(entry->lineage.job);
    free(entry);
}

void glomers_expect(uint64_t call, glomers_then *then, void *data) {
    wait_for(calls, call, data)->callback.then = then;
}

contract_works *glomers_list_work(void) {
    contract_works *listed = contract_clear_work();
    for (size_t bucket = 0; bucket < 2 * BUCKETS; bucket++) {
        bool is_call = bucket >= BUCKETS;
        for (waiting *entry = (is_call ? calls : timers)[bucket % BUCKETS]; entry != NULL; entry = entry->next) {
            contract_add_work(entry->lineage, is_call, entry->file, entry->line);
        }
    }
    return listed;
}

/* ---- Events in ---- */

const glomers_context *glomers_take_context(char *node_id, contract_string *node_ids, size_t node_count,
                                            contract_setting *settings, size_t setting_count) {
    static glomers_context context;
    const char **names = calloc(node_count + 1, sizeof *names);
    glomers_setting *pairs = calloc(setting_count + 1, sizeof *pairs);
    if (names == NULL || pairs == NULL) abort();
    for (size_t i = 0; i < node_count; i++) names[i] = node_ids[i].bytes;
    for (size_t i = 0; i < setting_count; i++) {
        pairs[i] = (glomers_setting){settings[i].key.bytes, settings[i].value.bytes};
    }
    free(node_ids);
    free(settings);
    context = (glomers_context){node_id, names, node_count, pairs, setting_count};
    return &context;
}

contract_started *glomers_started(const char *reason) {
    static contract_started started;
    if (reason != NULL) started = (contract_started){1, {(char *)reason, strlen(reason)}};
    return &started;
}

/* For plugins without background work. */
__attribute__((weak)) void glomers_on_start(const glomers_context *context) { (void)context; }

contract_started *glomers_finish_start(const glomers_context *context, const char *reason) {
    running.is_from_start = true;
    if (reason == NULL) glomers_on_start(context);
    running = (contract_lineage){0};
    return glomers_started(reason);
}

contract_started *contract_init(char *node_id, size_t node_id_length, contract_string *node_ids, size_t node_count,
                                contract_setting *settings, size_t setting_count) {
    (void)node_id_length;
    contract_declare_all();
    const glomers_context *context = glomers_take_context(node_id, node_ids, node_count, settings, setting_count);
    return glomers_finish_start(context, glomers_init(context));
}

static const glomers_handler *handler_for(const char *type) {
    for (const glomers_handler *handler = glomers_handlers; handler->type != NULL; handler++) {
        if (strcmp(handler->type, type) == 0) return handler;
    }
    return NULL;
}

static void refuse_malformed(const glomers_message *message, const char *reason) {
    if (!message->request.wants_answer) glomers_log_malformed(message->src, reason);
    glomers_fail(message->request, GLOMERS_MALFORMED_REQUEST, reason);
}

static void dispatch(glomers_message *message) {
    message->type = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(message->body, "type"));
    if (message->type == NULL) {
        refuse_malformed(message, "the body has no type");
        return;
    }
    const glomers_handler *handler = handler_for(message->type);
    if (handler == NULL) {
        if (!message->request.wants_answer) glomers_log_unhandled(message->src, message->type);
        glomers_fail(message->request, GLOMERS_NOT_SUPPORTED, "this type of message is not supported");
        return;
    }
    running.request = (contract_request){message->request.wants_answer, message->request.id};
    handler->handle(message);
    running = (contract_lineage){0};
}

static bool refuses_nul;

void glomers_refuse_nul(void) { refuses_nul = true; }

void contract_on_message(char *src, size_t src_length, int32_t has_request, uint64_t request, char *body,
                         size_t length) {
    (void)src_length;
    cJSON *parsed = cJSON_ParseWithLength(body, length);
    glomers_message message = {
        .src = src, .request = {has_request != 0, request}, .body = parsed, .text = body,
    };
    /* Each level of nesting takes two brackets, and NUL takes an escape. */
    bool needs_scan = length > 2 * GLOMERS_MAX_REQUEST_DEPTH || (refuses_nul && memchr(body, '\\', length) != NULL);
    glomers_json_profile profile = needs_scan ? glomers_profile_json(body) : (glomers_json_profile){0};
    if (profile.depth > glomers_max_depth_from(src)) {
        refuse_malformed(&message, "the body is nested too deeply");
    } else if (parsed == NULL) {
        /* The host has checked that the body is JSON. */
        refuse_malformed(&message, "a string contains a lone surrogate");
    } else if (profile.has_nul && refuses_nul) {
        refuse_malformed(&message, "a string contains NUL");
    } else {
        dispatch(&message);
    }
    cJSON_Delete(parsed);
    free(src);
    free(body);
}

static void settle(uint64_t call, const glomers_outcome *outcome) {
    waiting *entry = take(calls, call);
    if (entry == NULL) return;
    running = entry->lineage;
    if (entry->callback.then != NULL) entry->callback.then(outcome, entry->data);
    running = (contract_lineage){0};
    release(entry);
}

void contract_on_reply(uint64_t call, int32_t is_failure, uintptr_t first, uintptr_t second, size_t third) {
    (void)third;
    if (is_failure) {
        char *text = (char *)second;
        settle(call, &(glomers_outcome){.ok = false, .code = (uint32_t)first, .text = text});
        free(text);
        return;
    }
    char *text = (char *)first;
    cJSON *value = cJSON_ParseWithLength(text, second);
    if (value == NULL) {
        settle(call, &(glomers_outcome){.ok = false, .code = GLOMERS_CRASH, .text = "the reply is nested too deeply"});
    } else {
        settle(call, &(glomers_outcome){.ok = true, .value = value, .text = text});
    }
    cJSON_Delete(value);
    free(text);
}

void contract_on_timer(uint64_t timer) {
    waiting *entry = take(timers, timer);
    if (entry == NULL) return;
    running = entry->lineage;
    entry->callback.fire(entry->data);
    running = (contract_lineage){0};
    release(entry);
}

/* For plugins that keep nothing for a request. */
__attribute__((weak)) void glomers_expired(glomers_request request) { (void)request; }

void contract_on_expired(uint64_t request) { glomers_expired((glomers_request){true, request}); }

/* ---- Effects out ---- */

/* The text of a JSON value, which is freed. */
static char *text_of(cJSON *value) {
    /* Unlike cJSON_PrintUnformatted, this does not copy the text to a block of its exact size. */
    char *text = cJSON_PrintBuffered(value, 256, false);
    if (text == NULL) abort();
    cJSON_Delete(value);
    return text;
}

static cJSON *key_of(const char *key) { return cJSON_CreateString(key); }

bool glomers_is_safe_integer(const cJSON *value) {
    if (!cJSON_IsNumber(value) || (value->valuestring != NULL && strpbrk(value->valuestring, ".eE") != NULL)) return false;
    double number = value->valuedouble;
    return number > -0x1p53 && number < 0x1p53 && number == (double)(int64_t)number;
}

cJSON *glomers_body(const char *type) {
    cJSON *body = cJSON_CreateObject();
    if (cJSON_AddStringToObject(body, "type", type) == NULL) abort();
    return body;
}

void glomers_send(const char *dest, cJSON *body) {
    char *text = text_of(body);
    contract_send(dest, strlen(dest), text, strlen(text));
    free(text);
}

void glomers_reply(glomers_request request, cJSON *body) {
    char *text = text_of(body);
    if (request.wants_answer) contract_reply(request.id, text, strlen(text));
    free(text);
}

void glomers_fail(glomers_request request, uint32_t code, const char *text) {
    if (request.wants_answer) contract_fail(request.id, code, text, strlen(text));
}

void (glomers_call)(const char *dest, cJSON *body, uint32_t timeout_ms, glomers_then *then, void *data) {
    char *text = text_of(body);
    glomers_expect(contract_call(dest, strlen(dest), text, strlen(text), timeout_ms), then, data);
    free(text);
}

void (glomers_kv_read)(glomers_store store, const char *key, uint32_t timeout_ms, glomers_then *then, void *data) {
    char *name = text_of(key_of(key));
    glomers_expect(contract_kv_read(store, name, strlen(name), timeout_ms), then, data);
    free(name);
}

void (glomers_kv_write)(glomers_store store, const char *key, cJSON *value, uint32_t timeout_ms, glomers_then *then,
                        void *data) {
    char *name = text_of(key_of(key)), *text = text_of(value);
    glomers_expect(contract_kv_write(store, name, strlen(name), text, strlen(text), timeout_ms), then, data);
    free(name);
    free(text);
}

void (glomers_kv_cas)(glomers_store store, const char *key, cJSON *from, cJSON *to, bool create, uint32_t timeout_ms,
                      glomers_then *then, void *data) {
    char *name = text_of(key_of(key)), *old = text_of(from), *new = text_of(to);
    glomers_expect(contract_kv_cas(store, name, strlen(name), old, strlen(old), new, strlen(new), create, timeout_ms),
                   then, data);
    free(name);
    free(old);
    free(new);
}

void (glomers_timestamp)(uint32_t timeout_ms, glomers_then *then, void *data) {
    glomers_expect(contract_timestamp(timeout_ms), then, data);
}

uint64_t (glomers_after)(uint32_t milliseconds, void (*fire)(void *data), void *data) {
    uint64_t timer = contract_set_timer(milliseconds);
    wait_for(timers, timer, data)->callback.fire = fire;
    return timer;
}

void glomers_cancel(uint64_t timer) {
    contract_cancel_timer(timer);
    release(take(timers, timer));
}

void (glomers_uninterrupted)(void (*job)(void *data), void (*then)(void *data), void *data) {
    contract_job *created = contract_new_job(&running, job, then, data, noted_file, noted_line);
    uint64_t timer = contract_job_delay(created);
    if (timer != 0) {
        wait_for(timers, timer, created)->callback.fire = contract_run_job;
        return;
    }
    noted_file = NULL;
    contract_run_job(created);
}

size_t glomers_outstanding(void) { return outstanding; }

uint64_t glomers_now(void) { return contract_now(); }

uint64_t glomers_random(void) { return contract_random(); }

void glomers_log(glomers_level level, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *line = NULL;
    int length = vasprintf(&line, format, arguments);
    va_end(arguments);
    if (length >= 0) contract_log(level, line, (size_t)length);
    free(line);
}

/* ---- Assertions and the node's state ---- */

void glomers_tell(contract_assertion *assertion, bool holds, cJSON *details) {
    char *text = text_of(details != NULL ? details : cJSON_CreateNull());
    contract_tell(assertion, holds, text, strlen(text));
    free(text);
}

contract_string *glomers_shown(cJSON *state) {
    static contract_string shown;
    /* The host reads it after the return, so it is kept until the next call. */
    free(shown.bytes);
    char *text = text_of(state != NULL ? state : cJSON_CreateNull());
    shown = (contract_string){text, strlen(text)};
    return &shown;
}
