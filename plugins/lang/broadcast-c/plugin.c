/*
 * broadcast in C: a node that hears a value for the first time tells all its neighbours, each of them again and again until
 * it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.
 *
 * The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.
 */
#include <stdlib.h>
#include <string.h>

#include "glomers.h"
#include "migrate.h"

enum { PATIENCE_MS = 1000 };

static const glomers_context *self;

/* ---- The values this node knows, sorted ---- */

static int64_t *values;
static size_t value_count, value_room;

static size_t lower_bound(int64_t value) {
    size_t low = 0, high = value_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (values[middle] < value) low = middle + 1;
        else high = middle;
    }
    return low;
}

/* Whether the value is new. */
static bool learn(int64_t value) {
    size_t at = lower_bound(value);
    if (at < value_count && values[at] == value) return false;
    if (value_count == value_room) {
        value_room = value_room ? 2 * value_room : 64;
        values = realloc(values, value_room * sizeof *values);
        if (values == NULL) abort();
    }
    memmove(values + at + 1, values + at, (value_count - at) * sizeof *values);
    values[at] = value;
    value_count++;
    return true;
}

/* ---- Telling neighbours ---- */

/* The names of the neighbours: all other nodes until the topology comes. */
static cJSON *neighbours;

/* The pairs [neighbour, value] that have not been acknowledged. */
static cJSON *untold;

static void tell(cJSON *pair);

static void on_told(const glomers_outcome *outcome, void *pair) {
    glomers_sometimes(!outcome->ok, "a value has to be told again");
    if (outcome->ok) cJSON_Delete(cJSON_DetachItemViaPointer(untold, pair));
    else tell(pair);
}

static void tell(cJSON *pair) {
    cJSON *body = glomers_body("broadcast");
    cJSON_AddItemToObject(body, "message", cJSON_Duplicate(cJSON_GetArrayItem(pair, 1), true));
    glomers_call(cJSON_GetStringValue(cJSON_GetArrayItem(pair, 0)), body, PATIENCE_MS, on_told, pair);
}

static void begin_to_tell(const char *neighbour, int64_t value) {
    glomers_always(strcmp(neighbour, self->node_id) != 0, "a node tells others, not itself");
    cJSON *pair = cJSON_CreateArray();
    cJSON_AddItemToArray(pair, cJSON_CreateString(neighbour));
    cJSON_AddItemToArray(pair, cJSON_CreateNumber((double)value));
    cJSON_AddItemToArray(untold, pair);
    tell(pair);
}

static void tell_all_but(const char *source, int64_t value) {
    const cJSON *neighbour;
    cJSON_ArrayForEach(neighbour, neighbours) {
        const char *name = cJSON_GetStringValue(neighbour);
        if (name != NULL && strcmp(name, source) != 0) begin_to_tell(name, value);
    }
}

/* ---- Requests ---- */

static void on_topology(const glomers_message *message) {
    const cJSON *topology = cJSON_GetObjectItemCaseSensitive(message->body, "topology");
    const cJSON *mine = cJSON_GetObjectItemCaseSensitive(topology, self->node_id);
    cJSON_Delete(neighbours);
    neighbours = mine != NULL ? cJSON_Duplicate(mine, true) : cJSON_CreateArray();
    glomers_reply(message->request, glomers_body("topology_ok"));
}

static void on_broadcast(const glomers_message *message) {
    const cJSON *value = cJSON_GetObjectItemCaseSensitive(message->body, "message");
    if (!glomers_is_safe_integer(value)) {
        glomers_fail(message->request, GLOMERS_MALFORMED_REQUEST, "`message` must be an integer of at most 53 bits");
        return;
    }
    int64_t number = (int64_t)value->valuedouble;
    if (learn(number)) tell_all_but(message->src, number);
    glomers_reply(message->request, glomers_body("broadcast_ok"));
}

static cJSON *list_values(void) {
    cJSON *list = cJSON_CreateArray();
    for (size_t i = 0; i < value_count; i++) cJSON_AddItemToArray(list, cJSON_CreateNumber((double)values[i]));
    return list;
}

static void on_read(const glomers_message *message) {
    cJSON *answer = glomers_body("read_ok");
    cJSON_AddItemToObject(answer, "messages", list_values());
    glomers_reply(message->request, answer);
}

const glomers_handler glomers_handlers[] = {
    {"topology", on_topology},
    {"broadcast", on_broadcast},
    {"read", on_read},
    {0},
};

static cJSON *state(void) {
    cJSON *shown = cJSON_CreateObject();
    cJSON_AddNumberToObject(shown, "values", (double)value_count);
    cJSON_AddItemToObject(shown, "neighbours", cJSON_Duplicate(neighbours, true));
    cJSON_AddNumberToObject(shown, "unacknowledged", cJSON_GetArraySize(untold));
    return shown;
}

GLOMERS_INSPECT(state)

const char *glomers_init(const glomers_context *context) {
    untold = cJSON_CreateArray();
    neighbours = cJSON_CreateArray();
    for (size_t i = 0; i < context->node_count; i++) {
        const char *name = context->node_ids[i];
        if (strcmp(name, context->node_id) != 0) cJSON_AddItemToArray(neighbours, cJSON_CreateString(name));
    }
    return NULL;
}

/* ---- Swapping ---- */

void glomers_on_start(const glomers_context *context) {
    self = context;
    cJSON *pair;
    cJSON_ArrayForEach(pair, untold) tell(pair);
}

static cJSON *save(void) {
    cJSON *saved = cJSON_CreateObject();
    cJSON_AddItemToObject(saved, "values", list_values());
    cJSON_AddItemToObject(saved, "neighbours", cJSON_Duplicate(neighbours, true));
    cJSON_AddItemToObject(saved, "untold", cJSON_Duplicate(untold, true));
    return saved;
}

static const char *load(const glomers_context *context, uint32_t version, const cJSON *saved) {
    (void)context;
    (void)version; /* There has been only one. */
    cJSON_Delete(neighbours);
    cJSON_Delete(untold);
    neighbours = cJSON_Duplicate(cJSON_GetObjectItemCaseSensitive(saved, "neighbours"), true);
    untold = cJSON_Duplicate(cJSON_GetObjectItemCaseSensitive(saved, "untold"), true);
    if (!cJSON_IsArray(neighbours) || !cJSON_IsArray(untold)) return "its state is not that of a broadcast";
    const cJSON *value;
    cJSON_ArrayForEach(value, cJSON_GetObjectItemCaseSensitive(saved, "values")) {
        if (!glomers_is_safe_integer(value)) return "its state has a value that is not an integer of at most 53 bits";
        learn((int64_t)value->valuedouble);
    }
    return NULL;
}

GLOMERS_HANDOVER(1, save, load)
