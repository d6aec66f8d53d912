/*
 * Write a node of a distributed system in C: a table of handlers, one for each type of message, and callbacks for what
 * comes back later.
 *
 *     static void on_echo(const glomers_message *message) {
 *         cJSON *answer = glomers_body("echo_ok");
 *         cJSON_AddItemToObject(answer, "echo", cJSON_Duplicate(cJSON_GetObjectItem(message->body, "echo"), true));
 *         glomers_reply(message->request, answer);
 *     }
 *
 *     const glomers_handler glomers_handlers[] = {{"echo", on_echo}, {0}};
 *     const char *glomers_init(const glomers_context *context) { return NULL; }
 *
 * The host delivers one event at a time: a handler is never interrupted, and nothing blocks. Bodies are cJSON objects; a
 * body, key or value passed to a function here belongs to that function, which frees it. What a handler or a callback
 * is given lives until it returns.
 *
 * cJSON keeps numbers as doubles, in `valuedouble`, so integers are exact up to 2^53. It ends a string at its first NUL:
 * "a\u0000b" becomes "a". Where that matters, messages and outcomes have the text as it was written, and cJSON_CreateRaw
 * writes a text as it is. A parsed number that is only copied keeps all its digits. See also `glomers_refuse_nul`.
 *
 * A trap (abort, a failed assert) ends the node; what it has put on its disk stays: see disk.h.
 */
#ifndef GLOMERS_H
#define GLOMERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "assertions.h"
#include "third_party/cJSON.h"

/* ---- What a plugin defines ---- */

/* A request that wants an answer, or none. May be kept and answered in a later event. */
typedef struct {
    bool wants_answer;
    uint64_t id;
} glomers_request;

typedef struct {
    const char *src;         /* who sent it */
    glomers_request request; /* to be passed to glomers_reply or glomers_fail */
    const char *type;        /* the body's type */
    const cJSON *body;       /* the body, a JSON object */
    const char *text;        /* the body as the sender wrote it */
} glomers_message;

typedef struct {
    const char *type;
    void (*handle)(const glomers_message *message);
} glomers_handler;

/* One entry for each type of message, then {0}. Any other type is refused with error 10, not supported. */
extern const glomers_handler glomers_handlers[];

typedef struct {
    const char *key;
    const char *value;
} glomers_setting;

/* What a node learns when it starts. Lives as long as the node. */
typedef struct {
    const char *node_id;          /* this node */
    const char *const *node_ids;  /* all nodes, this one included, in the same order everywhere */
    size_t node_count;
    const glomers_setting *settings; /* --set key=value */
    size_t setting_count;
} glomers_context;

/* Runs when the node starts, and without effects in a hot swap: see migrate.h. Returns NULL, or the reason why the node
 * cannot start. */
const char *glomers_init(const glomers_context *context);

/* Optional: the start hook. It runs after glomers_init, and again in the new version after each hot swap, so it must not
 * reset the state. Start background work here. A swap drops its callbacks and theirs, so keep their data in the state. */
void glomers_on_start(const glomers_context *context);

/*
 * Optional. A client waits 5 s for an answer and must not be sent one after that. So the host forgets a request after 4.9 s
 * (host --request-timeout), drops later answers, and calls this: the plugin can free what it keeps for the request. A
 * handler that may take that long should answer earlier, with GLOMERS_TIMEOUT if the outcome is not known; glomers_after
 * tells it when.
 */
void glomers_expired(glomers_request request);

/*
 * Optional: shows what the node holds to people and tests (`host converse`, `host test`), best an object. Changes nothing
 * and sends nothing.
 *
 *     static cJSON *state(void) { return cJSON_CreateNumber(sum); }
 *
 *     GLOMERS_INSPECT(state)
 */
#define GLOMERS_INSPECT(state) \
    contract_string *contract_state(void) { return glomers_shown(state()); }

/* ---- What a plugin can do ---- */

/* Maelstrom's errors. 0, 13 and codes from 1000 on leave open whether anything happened. */
enum {
    GLOMERS_TIMEOUT = 0,
    GLOMERS_NODE_NOT_FOUND = 1,
    GLOMERS_NOT_SUPPORTED = 10,
    GLOMERS_TEMPORARILY_UNAVAILABLE = 11,
    GLOMERS_MALFORMED_REQUEST = 12,
    GLOMERS_CRASH = 13,
    GLOMERS_ABORT = 14,
    GLOMERS_KEY_DOES_NOT_EXIST = 20,
    GLOMERS_KEY_ALREADY_EXISTS = 21,
    GLOMERS_PRECONDITION_FAILED = 22,
    GLOMERS_TXN_CONFLICT = 30,
};

/* A new body of this type. */
cJSON *glomers_body(const char *type);

/* Whether a value is written as an integer that `valuedouble` holds exactly: its magnitude is below 2^53. */
bool glomers_is_safe_integer(const cJSON *value);

/* Makes the SDK refuse a message with NUL in a string (error 12), which cJSON would truncate. Call it in the start hook,
 * unless the plugin reads such strings from the message's `text`. */
void glomers_refuse_nul(void);

/* Sends a message that expects no answer, and may be lost. */
void glomers_send(const char *dest, cJSON *body);

/* Answers a request, with a body or with an error. Only the first answer counts. */
void glomers_reply(glomers_request request, cJSON *body);
void glomers_fail(glomers_request request, uint32_t code, const char *text);

/* What became of a call: a body, or the value that was read; or else a failure. */
typedef struct {
    bool ok;
    const cJSON *value; /* NULL when it failed */
    uint32_t code;      /* of the failure */
    const char *text;   /* the value as it was written; or what went wrong, for people */
} glomers_outcome;

/* Called once for each call, in a later event. `data` is what was given with the call. */
typedef void glomers_then(const glomers_outcome *outcome, void *data);

/* Sends a request to a node or a service. No answer in time is a failure with the code GLOMERS_TIMEOUT. */
void glomers_call(const char *dest, cJSON *body, uint32_t timeout_ms, glomers_then *then, void *data);

typedef enum {
    GLOMERS_LIN_KV, /* linearizable */
    GLOMERS_SEQ_KV, /* sequentially consistent: a read may be stale */
    GLOMERS_LWW_KV, /* last write wins: updates can be lost */
} glomers_store;

void glomers_kv_read(glomers_store store, const char *key, uint32_t timeout_ms, glomers_then *then, void *data);
void glomers_kv_write(glomers_store store, const char *key, cJSON *value, uint32_t timeout_ms, glomers_then *then,
                      void *data);
/* Sets a key to `to` if it holds `from`, or if it does not exist and `create` is set. */
void glomers_kv_cas(glomers_store store, const char *key, cJSON *from, cJSON *to, bool create, uint32_t timeout_ms,
                    glomers_then *then, void *data);

/* The next timestamp of lin-tso. */
void glomers_timestamp(uint32_t timeout_ms, glomers_then *then, void *data);

/* Calls `fire` once, after at least this many milliseconds. The id is for glomers_cancel. */
uint64_t glomers_after(uint32_t milliseconds, void (*fire)(void *data), void *data);
void glomers_cancel(uint64_t timer);

/* Runs one job so that a hot swap does not end it halfway, unless the swap is forced. The job consists of `job` and all
 * callbacks that descend from it. When the last has run or is cancelled, `then` runs outside the job: continue a loop there.
 * It may be NULL. While a swap waits, the job does not begin, and the swap may drop it. So take its data from the state
 * inside `job`. Jobs nest. */
void glomers_uninterrupted(void (*job)(void *data), void (*then)(void *data), void *data);

/* How many callbacks are waiting for the outcome of a call or for a timer, not counting the work of the start hook. */
size_t glomers_outstanding(void);

/* The monotonic clock, in nanoseconds, and 64 random bits. In the bench both are simulated. */
uint64_t glomers_now(void);
uint64_t glomers_random(void);

typedef enum { GLOMERS_TRACE, GLOMERS_DEBUG, GLOMERS_INFO, GLOMERS_WARN, GLOMERS_ERROR } glomers_level;

/* Writes a line to the node's log. What is printed to stdout and stderr goes there too. */
void glomers_log(glomers_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- Assertions ---- */

/*
 * What is true of the algorithm. A broken assertion does not end the node: `host test` reports it, with the time and the
 * node's state. So is what should happen in some run, and has not in any. The name is a string literal. A cJSON value may
 * follow it, to be shown with the assertion; it is made only if there is something to tell.
 *
 *     glomers_always(value >= last_known, "the counter never shrinks", cJSON_CreateNumber(value));
 *     glomers_sometimes(is_late, "an answer comes late");
 */
#define glomers_always(condition, ...) GLOMERS_ASSERT_(CONTRACT_ALWAYS, condition, __VA_ARGS__, NULL)
#define glomers_sometimes(condition, ...) GLOMERS_ASSERT_(CONTRACT_SOMETIMES, condition, __VA_ARGS__, NULL)

/* The same for places in the program. */
#define glomers_reachable(...) GLOMERS_ASSERT_(CONTRACT_REACHABLE, true, __VA_ARGS__, NULL)
#define glomers_unreachable(...) GLOMERS_ASSERT_(CONTRACT_UNREACHABLE, false, __VA_ARGS__, NULL)

/* ---- What the macros use ---- */

/* The last parameter takes what the others add for the case that there are no details. */
#define GLOMERS_ASSERT_(kind, condition, name, details, ...)                                                           \
    do {                                                                                                               \
        bool glomers_holds = (condition);                                                                              \
        static contract_assertion glomers_assertion GLOMERS_LISTED = {kind, "" name, false};                           \
        if (contract_is_news(&glomers_assertion, glomers_holds)) {                                                     \
            glomers_tell(&glomers_assertion, glomers_holds, details);                                                  \
        }                                                                                                              \
    } while (0)

/* Each function that takes a callback notes its caller's line, by which a swap names the callback. */
#define GLOMERS_HERE_(call) (glomers_note_line(__FILE__, __LINE__), call)
#define glomers_call(...) GLOMERS_HERE_(glomers_call(__VA_ARGS__))
#define glomers_kv_read(...) GLOMERS_HERE_(glomers_kv_read(__VA_ARGS__))
#define glomers_kv_write(...) GLOMERS_HERE_(glomers_kv_write(__VA_ARGS__))
#define glomers_kv_cas(...) GLOMERS_HERE_(glomers_kv_cas(__VA_ARGS__))
#define glomers_timestamp(...) GLOMERS_HERE_(glomers_timestamp(__VA_ARGS__))
#define glomers_uninterrupted(...) GLOMERS_HERE_(glomers_uninterrupted(__VA_ARGS__))
#define glomers_after(...) GLOMERS_HERE_(glomers_after(__VA_ARGS__))

void glomers_note_line(const char *file, unsigned line);
void glomers_tell(contract_assertion *assertion, bool holds, cJSON *details);
contract_string *glomers_shown(cJSON *state);

#endif
