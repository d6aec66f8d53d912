/* See jobs.rs. */
#include <stdlib.h>

#include "glomers.h"
#include "migrate.h"

static void end(void *peer) { glomers_send(peer, glomers_body("end")); }
static void ask(void *peer) { glomers_call(peer, glomers_body("ask"), 1500, NULL, NULL); }
static void wake(void *peer) { glomers_uninterrupted(ask, end, peer); }

static void job(void *peer) {
    glomers_send(peer, glomers_body("begin"));
    glomers_cancel(glomers_after(9000, wake, peer));
    glomers_after(300, wake, peer);
}

static void worker(void *peer) { glomers_uninterrupted(job, worker, peer); }

static void reply(void *request) { glomers_reply(*(glomers_request *)request, glomers_body("work_ok")); }
static void reply_in_job(void *request) { glomers_uninterrupted(reply, free, request); }

static void on_work(const glomers_message *message) {
    glomers_request *request = malloc(sizeof *request);
    if (request == NULL) abort();
    *request = message->request;
    glomers_after(20, reply_in_job, request);
}

static void sleep_long(void *data) { glomers_after(3600000, free, data); }

static void on_stick(const glomers_message *message) {
    glomers_uninterrupted(sleep_long, NULL, NULL); /* stays open */
    glomers_reply(message->request, glomers_body("stick_ok"));
}

const glomers_handler glomers_handlers[] = {{"work", on_work}, {"stick", on_stick}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    return NULL;
}

void glomers_on_start(const glomers_context *context) {
    (void)context;
    glomers_after(100, worker, "n2");
    glomers_after(700, worker, "n2");
    glomers_after(1200, worker, "n2");
}

static const char *load(const glomers_context *context, uint32_t version, const cJSON *saved) {
    (void)context, (void)version, (void)saved;
    return NULL;
}

GLOMERS_HANDOVER(1, cJSON_CreateObject, load)
