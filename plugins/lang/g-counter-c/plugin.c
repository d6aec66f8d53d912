/*
 * g-counter in C: the counter is one key of seq-kv, which every node changes by compare-and-set.
 *
 * A cas that finds a value other than expected reads and tries again. One that times out may have happened, so it is not
 * repeated: its client gets the timeout. A read of seq-kv may be stale; writing a value that is
 * new to the store brings this node up to date first.
 *
 * It can be swapped while it runs, between two requests. The counter itself is in the store.
 */
#include <stdlib.h>

#include "glomers.h"
#include "migrate.h"

enum { PATIENCE_MS = 1000 };

static const char *const COUNTER = "counter";

/* What the counter was when this node last heard of it. */
static double last_known;

static void pass_on(glomers_request request, const glomers_outcome *failed) {
    glomers_fail(request, failed->code, failed->text);
}

/* ---- add ---- */

typedef struct {
    glomers_request request;
    double delta;
    double expected;
} addition;

static void try_to_add(addition *adding);

static void on_refreshed(const glomers_outcome *outcome, void *data) {
    addition *adding = data;
    if (!outcome->ok) {
        pass_on(adding->request, outcome);
        free(adding);
        return;
    }
    last_known = cJSON_GetNumberValue(outcome->value);
    try_to_add(adding);
}

static void on_set(const glomers_outcome *outcome, void *data) {
    addition *adding = data;
    if (!outcome->ok && outcome->code == GLOMERS_PRECONDITION_FAILED) {
        glomers_reachable("another node was faster");
        glomers_kv_read(GLOMERS_SEQ_KV, COUNTER, PATIENCE_MS, on_refreshed, adding);
        return;
    }
    if (outcome->ok) {
        last_known = adding->expected + adding->delta;
        glomers_reply(adding->request, glomers_body("add_ok"));
    } else {
        pass_on(adding->request, outcome);
    }
    free(adding);
}

static void try_to_add(addition *adding) {
    if (last_known + adding->delta >= 0x1p53) {
        glomers_fail(adding->request, GLOMERS_ABORT, "the counter would overflow");
        free(adding);
        return;
    }
    adding->expected = last_known;
    cJSON *from = cJSON_CreateNumber(adding->expected);
    cJSON *to = cJSON_CreateNumber(adding->expected + adding->delta);
    glomers_kv_cas(GLOMERS_SEQ_KV, COUNTER, from, to, true, PATIENCE_MS, on_set, adding);
}

static void on_add(const glomers_message *message) {
    const cJSON *delta = cJSON_GetObjectItemCaseSensitive(message->body, "delta");
    if (!glomers_is_safe_integer(delta) || delta->valuedouble < 0) {
        glomers_fail(message->request, GLOMERS_MALFORMED_REQUEST, "`delta` must be an integer from 0 to 2^53 - 1");
        return;
    }
    addition *adding = malloc(sizeof *adding);
    if (adding == NULL) abort();
    *adding = (addition){.request = message->request, .delta = delta->valuedouble};
    try_to_add(adding);
}

/* ---- read ---- */

typedef struct {
    glomers_request request;
    double known; /* when the request came */
} reading;

static void on_value(const glomers_outcome *outcome, void *data) {
    reading *asked = data;
    bool is_unset = !outcome->ok && outcome->code == GLOMERS_KEY_DOES_NOT_EXIST;
    if (outcome->ok || is_unset) {
        double value = is_unset ? 0 : cJSON_GetNumberValue(outcome->value);
        glomers_always(value >= asked->known, "the counter never shrinks", cJSON_CreateNumber(value));
        cJSON *answer = glomers_body("read_ok");
        cJSON_AddNumberToObject(answer, "value", value);
        glomers_reply(asked->request, answer);
    } else {
        pass_on(asked->request, outcome);
    }
    free(asked);
}

static void on_up_to_date(const glomers_outcome *outcome, void *data) {
    reading *asked = data;
    if (outcome->ok) {
        glomers_kv_read(GLOMERS_SEQ_KV, COUNTER, PATIENCE_MS, on_value, asked);
        return;
    }
    pass_on(asked->request, outcome);
    free(asked);
}

static void on_read(const glomers_message *message) {
    reading *asked = malloc(sizeof *asked);
    if (asked == NULL) abort();
    *asked = (reading){message->request, last_known};
    /* 53 random bits, which a double holds. */
    cJSON *unheard_of = cJSON_CreateNumber((double)(glomers_random() >> 11));
    glomers_kv_write(GLOMERS_SEQ_KV, "barrier", unheard_of, PATIENCE_MS, on_up_to_date, asked);
}

const glomers_handler glomers_handlers[] = {{"add", on_add}, {"read", on_read}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    return NULL;
}

/* ---- What it shows ---- */

static cJSON *state(void) {
    cJSON *shown = cJSON_CreateObject();
    cJSON_AddNumberToObject(shown, "last_known", last_known);
    cJSON_AddNumberToObject(shown, "outstanding", (double)glomers_outstanding());
    return shown;
}

GLOMERS_INSPECT(state)

/* ---- Swapping ---- */

enum { VERSION = 1 };

static cJSON *save(void) { return cJSON_CreateNumber(last_known); }

static const char *load(const glomers_context *context, uint32_t version, const cJSON *state) {
    (void)context;
    (void)version; /* There has been only one. */
    if (!cJSON_IsNumber(state)) return "its state cannot be read: it is not a number";
    last_known = state->valuedouble;
    return NULL;
}

GLOMERS_HANDOVER(VERSION, save, load)
