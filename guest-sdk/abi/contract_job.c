/* Protected jobs. Compiled as C or as C++. */

#include "contract_job.h"

#include <stdlib.h>
#include <string.h>

struct contract_job {
    uint64_t id;
    size_t holders;
    contract_lineage *running;
    contract_lineage outer;
    void (*run)(void *);
    void (*then)(void *);
    void *data;
    const char *file;
    unsigned line;
    /* A pointer, so that a plugin without jobs does not import their interface. */
    void (*finish)(contract_job *);
};

static void call_with(const contract_job *job, contract_lineage lineage, void (*function)(void *)) {
    contract_lineage before = *job->running;
    *job->running = lineage;
    if (function != NULL) function(job->data);
    *job->running = before;
}

static void finish(contract_job *job) {
    contract_end_job(job->id);
    call_with(job, job->outer, job->then);
    contract_release_job(job->outer.job);
    free(job);
}

contract_job *contract_new_job(contract_lineage *running, void (*run)(void *), void (*then)(void *), void *data,
                               const char *file, unsigned line) {
    contract_job *job = (contract_job *)malloc(sizeof *job);
    if (job == NULL) abort();
    contract_job initial = {0, 1, running, *running, run, then, data, file, line, finish};
    *job = initial;
    contract_hold_job(running->job);
    return job;
}

uint64_t contract_job_delay(const contract_job *job) {
    return contract_wait_for_job(job->outer.job != NULL ? job->outer.job->id : 0, job->outer.request.id);
}

void contract_run_job(void *job) {
    contract_job *own = (contract_job *)job;
    char *name = contract_name_of("job", own->file, own->line);
    own->id = contract_begin_job(name, strlen(name));
    free(name);
    contract_lineage inner = own->outer;
    inner.job = own;
    call_with(own, inner, own->run);
    contract_release_job(own);
}

void contract_hold_job(contract_job *job) {
    if (job != NULL) job->holders++;
}

void contract_release_job(contract_job *job) {
    if (job != NULL && --job->holders == 0) job->finish(job);
}
