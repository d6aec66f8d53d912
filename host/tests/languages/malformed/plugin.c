/* See malformed.rs. */
#include <assert.h>

#include "glomers.h"

static double count, total;

static void on_add(const glomers_message *message) {
    const cJSON *amount = cJSON_GetObjectItemCaseSensitive(message->body, "n");
    count++;
    assert(cJSON_IsNumber(amount) && cJSON_GetNumberValue(amount) >= 0);
    total += cJSON_GetNumberValue(amount);
    cJSON *reply = glomers_body("add_ok");
    cJSON_AddNumberToObject(reply, "count", count);
    cJSON_AddNumberToObject(reply, "total", total);
    glomers_reply(message->request, reply);
}

const glomers_handler glomers_handlers[] = {{"add", on_add}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    return NULL;
}
