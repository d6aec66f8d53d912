/* Pending callbacks during a swap. The SDKs for C and C++ share this; plugins do not need it. */
#ifndef GLOMERS_CONTRACT_WORK_H
#define GLOMERS_CONTRACT_WORK_H

#include <stdbool.h>

#include "contract.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The start hook or the request, and the job, that running code descends from. A callback inherits it from the code that adds it. */
typedef struct {
    bool is_from_start;
    contract_request request;
    struct contract_job *job;
} contract_lineage;

/* Empties the list and returns it. The host reads it after the export returns, so it lives until the next call. */
contract_works *contract_clear_work(void);

/* Names a "call", a "timer" or a "job" by its line. The caller frees the name. */
char *contract_name_of(const char *kind, const char *file, unsigned line);

/* Appends a callback that was added at this line. `file` is NULL if the line is unknown. */
void contract_add_work(contract_lineage lineage, bool is_call, const char *file, unsigned line);

/* Why `handover.prepare` does not repeat `init` for a plugin whose `load` may do the same setup again. */
#define CONTRACT_LOAD_REPLACES_INIT \
    "with GLOMERS_MIGRATION, `load` runs in place of `init`; use GLOMERS_HANDOVER to run both"

#ifdef __cplusplus
}
#endif

#endif
