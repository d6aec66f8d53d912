/* See large_states.rs. */
#include <stdio.h>

#include "glomers.h"
#include "migrate.h"

static cJSON *map;

static void on_grow(const glomers_message *message) {
    int count = cJSON_GetArraySize(map);
    for (int i = 0; i < 8192; i++) {
        char digits[113];
        snprintf(digits, sizeof digits, "%0112d", count++);
        cJSON_AddStringToObject(map, digits + 102, digits);
    }
    cJSON *reply = glomers_body("grow_ok");
    cJSON_AddNumberToObject(reply, "entries", count);
    glomers_reply(message->request, reply);
}

const glomers_handler glomers_handlers[] = {{"grow", on_grow}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    map = cJSON_CreateObject();
    return NULL;
}

static cJSON *save(void) { return cJSON_Duplicate(map, true); }

static const char *load(const glomers_context *context, uint32_t version, const cJSON *saved) {
    (void)context, (void)version;
    cJSON_Delete(map);
    map = cJSON_Duplicate(saved, true);
    return map == NULL ? "out of memory" : NULL;
}

GLOMERS_HANDOVER(1, save, load)
