/* Compares cJSON's integers with those of the C library, and checks that hooks see every item. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "glomers.h"

static void compare(long long number, const char *suffix) {
    char text[80];
    snprintf(text, sizeof text, "[%lld%s,{\"a\":%lld},\"\",true,null]", number, suffix, number);
    cJSON *list = cJSON_Parse(text);
    /* A number at the end of a text takes the general path. */
    cJSON *general = cJSON_ParseWithLength(text + 1, strcspn(text + 1, ","));
    assert(list->child->valuedouble == general->valuedouble && list->child->valueint == general->valueint);
    char *printed = cJSON_PrintBuffered(list, 1 + rand() % 64, false);
    assert(strcmp(printed, text) == 0);
    cJSON_free(printed);
    cJSON_Delete(general);
    cJSON_Delete(list);
}

static int blocks;

static void *counted_malloc(size_t size) {
    blocks++;
    return malloc(size);
}

static void counted_free(void *block) {
    blocks--;
    free(block);
}

static void on_compare(const glomers_message *message) {
    const char *suffixes[] = {"", "", ".0", "e1", "E-2"};
    srand(1);
    for (int i = 0; i < 5000; i++) compare((rand() * 16LL + i) / (1LL << rand() % 36) * (i % 4 ? 1 : -1), suffixes[i % 5]);
    for (long long power = 1; power < 1e12; power *= 10) {
        compare(power - 1, "");
        compare(power, "");
    }
    free(cJSON_CreateNull());

    cJSON_InitHooks(&(cJSON_Hooks){counted_malloc, counted_free});
    cJSON *item = cJSON_CreateNull();
    assert(blocks == 1);
    cJSON_Delete(item);
    compare(7, "");
    assert(blocks == 0);
    cJSON_InitHooks(NULL);
    glomers_reply(message->request, glomers_body("compare_ok"));
}

const glomers_handler glomers_handlers[] = {{"compare", on_compare}, {0}};

const char *glomers_init(const glomers_context *context) {
    (void)context;
    return NULL;
}
