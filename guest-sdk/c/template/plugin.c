/*
 * {{name}}: an echo node. Describe your algorithm and its guarantees here.
 */
#include "glomers.h"

/* The node's state. */
static unsigned long heard;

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

const glomers_handler glomers_handlers[] = {{"echo", on_echo}, {0}};

const char *glomers_init(const glomers_context *context) {
    glomers_refuse_nul();
    glomers_log(GLOMERS_INFO, "%s is one of %zu nodes", context->node_id, context->node_count);
    return NULL;
}
