/* What the files of the SDK share with each other, but not with plugins. */
#ifndef GLOMERS_INTERNAL_H
#define GLOMERS_INTERNAL_H

#include "contract.h"
#include "glomers.h"

/* The context of what the host has handed in, which it takes over. Lives as long as the node. */
const glomers_context *glomers_take_context(char *node_id, contract_string *node_ids, size_t node_count,
                                            contract_setting *settings, size_t setting_count);

/* The result of a start that succeeded (NULL) or failed for a reason. */
contract_started *glomers_started(const char *reason);

/* Runs the start hook unless `init` or `load` has failed for a reason, and returns their result. */
contract_started *glomers_finish_start(const glomers_context *context, const char *reason);

/* Has the outcome of a call passed to a callback, with its data. */
void glomers_expect(uint64_t call, glomers_then *then, void *data);

#endif
