/* What the files of the SDK share with each other, but not with plugins. */
#pragma once

#include "contract.h"
#include "glomers.hpp"

namespace glomers {

Plugin &the_plugin();

/* Takes over a string that the host has handed in. */
std::string take(char *bytes, std::size_t length);

/* Takes over the context that the host has handed in. */
Context take_context(char *node_id, std::size_t node_id_length, contract_string *node_ids, std::size_t node_count,
                     contract_setting *settings, std::size_t setting_count);

/* The result of a start that succeeded (an empty reason) or failed. */
contract_started *started(std::string reason);

/* Runs the start hook unless `init` or `load` has failed for a reason, and returns their result. */
contract_started *finish_start(const Context &context, std::string reason);

/* A plugin's own strings may not be UTF-8. That must not end the node. */
std::string text_of(const json &value);

/* A text that cannot be parsed, or is nested too deeply, is `discarded`. */
json parse(const std::string &text);

/* Has the outcome of a call passed to a lambda. */
void expect(std::uint64_t call, Then then);

} // namespace glomers
