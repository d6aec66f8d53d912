/*
 * echo in C: sends back what each echo carries.
 */
#include "glomers.h"
#include "migrate.h"

static uint64_t answered;

static cJSON *state(void) {
    cJSON *shown = cJSON_CreateObject();
    cJSON_AddNumberToObject(shown, "answered", (double)answered);
    return shown;
}

GLOMERS_INSPECT(state)

static void on_echo(const glomers_message *message) {
    const cJSON *value = cJSON_GetObjectItemCaseSensitive(message->body, "echo");
    if (value == NULL) {
        glomers_fail(message->request, GLOMERS_MALFORMED_REQUEST, "missing field `echo`");
        return;
    }
    cJSON *answer = glomers_body("echo_ok");
    cJSON_AddItemToObject(answer, "echo", cJSON_Duplicate(value, true));
    glomers_reply(message->request, answer);
    answered++;
    glomers_reachable("an echo is answered");
}

const glomers_handler glomers_handlers[] = {{"echo", on_echo}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    return NULL;
}

void glomers_on_start(const glomers_context *context) {
    (void)context;
    glomers_refuse_nul();
}

static cJSON *save(void) { return glomers_create_uint64(answered); }

static const char *load(const glomers_context *context, uint32_t version, const cJSON *saved) {
    (void)context;
    (void)version; /* There has been only one. */
    return glomers_get_uint64(saved, &answered) ? NULL : "its state is not a count";
}

GLOMERS_HANDOVER(1, save, load)
