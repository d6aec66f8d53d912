/* Pending callbacks during a swap. Compiled as C or as C++. */

#include "contract_work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static contract_works listed;
static size_t capacity;

contract_works *contract_clear_work(void) {
    while (listed.count > 0) free(listed.items[--listed.count].name.bytes);
    return &listed;
}

/* The host matches work by name, so the name leaves out a timer's delay, which may be random. */
char *contract_name_of(const char *kind, const char *file, unsigned line) {
    size_t size = (file != NULL ? strlen(file) : 0) + sizeof "the timer at :4294967295";
    char *text = (char *)malloc(size);
    if (text == NULL) abort();
    if (file != NULL) snprintf(text, size, "the %s at %s:%u", kind, file, line);
    else snprintf(text, size, "a %s", kind);
    return text;
}

void contract_add_work(contract_lineage lineage, bool is_call, const char *file, unsigned line) {
    if (listed.count == capacity) {
        capacity = 2 * capacity + 16;
        contract_work *grown = (contract_work *)realloc(listed.items, capacity * sizeof *grown);
        if (grown == NULL) abort();
        listed.items = grown;
    }
    contract_work *work = &listed.items[listed.count++];
    work->name.bytes = contract_name_of(is_call ? "call" : "timer", file, line);
    work->name.length = strlen(work->name.bytes);
    work->is_from_start = lineage.is_from_start;
    work->is_calling = is_call;
    work->request = lineage.request;
}
