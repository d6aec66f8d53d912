/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
#include "glomers.h"
#include "migrate.h"

/* The node's state. */
static uint64_t heard;

/* The state that reports, invariants and tests see. */
static cJSON *state(void) {
    cJSON *shown = cJSON_CreateObject();
    cJSON_AddNumberToObject(shown, "heard", (double)heard);
    return shown;
}

GLOMERS_INSPECT(state)

/* Add one function for each message type. Calls, timers and the key-value services take callbacks. */
static void on_echo(const glomers_message *message) {
    const cJSON *value = cJSON_GetObjectItemCaseSensitive(message->body, "echo");
    if (value == NULL) {
        glomers_fail(message->request, GLOMERS_MALFORMED_REQUEST, "missing field `echo`");
        return;
    }
    heard++;
    glomers_sometimes(heard > 1, "a node hears more than one echo");
    cJSON *reply = glomers_body("echo_ok");
    cJSON_AddItemToObject(reply, "echo", cJSON_Duplicate(value, true));
    glomers_reply(message->request, reply);
}

static void on_count(const glomers_message *message) {
    cJSON *reply = glomers_body("count_ok");
    cJSON_AddItemToObject(reply, "count", glomers_create_uint64(++heard));
    glomers_reply(message->request, reply);
}

const glomers_handler glomers_handlers[] = {{"echo", on_echo}, {"count", on_count}, {0}};

const char *glomers_init(const glomers_context *context) {
    glomers_log(GLOMERS_INFO, "%s is one of %zu nodes", context->node_id, context->node_count);
    return NULL;
}

/* The start hook also runs after each hot swap. Start timers and other background work here. */
void glomers_on_start(const glomers_context *context) {
    (void)context;
    glomers_refuse_nul();
}

/* A hot swap passes the state to the new plugin. Save and load every variable that you add. To rename or remove a field,
 * increase the version and convert the older one in `load`. */
enum { VERSION = 1 };

static cJSON *save(void) {
    cJSON *saved = cJSON_CreateObject();
    cJSON_AddItemToObject(saved, "heard", glomers_create_uint64(heard));
    return saved;
}

static const char *load(const glomers_context *context, uint32_t version, const cJSON *saved) {
    (void)context;
    if (version != VERSION) return "its state has an older version, which `load` does not convert";
    if (!cJSON_IsObject(saved)) return "its state is not an object";
    /* A field that the old version lacks keeps its value from `glomers_init`. */
    const cJSON *field = cJSON_GetObjectItemCaseSensitive(saved, "heard");
    if (field != NULL && !glomers_get_uint64(field, &heard)) return "`heard` in its state is not a count";
    return NULL;
}

GLOMERS_HANDOVER(VERSION, save, load)
