/* Protected jobs, which last until all of their callbacks have run. The SDKs for C and C++ share this; plugins do not need it. */
#ifndef GLOMERS_CONTRACT_JOB_H
#define GLOMERS_CONTRACT_JOB_H

#include "contract_work.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct contract_job contract_job;

/* Creates a job for the running code, whose lineage the SDK keeps in `running`. `file` is NULL if the line is unknown. */
contract_job *contract_new_job(contract_lineage *running, void (*run)(void *), void (*then)(void *), void *data,
                               const char *file, unsigned line);

/* Returns the timer for which the job must wait, or 0. */
uint64_t contract_job_delay(const contract_job *job);

/* Begins a job, and calls its `run`. It has the type of a timer's callback. */
void contract_run_job(void *job);

/* Each waiting callback holds its job, which may be NULL. The last release ends the job, and calls its `then`. */
void contract_hold_job(contract_job *job);
void contract_release_job(contract_job *job);

#ifdef __cplusplus
}
#endif

#endif
