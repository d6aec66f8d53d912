/* nlohmann::json, configured for a node. `host build` precompiles this file on its own, so it includes no other file of the
 * SDK, and has a guard instead of `#pragma once`. */
#ifndef GLOMERS_JSON_LIBRARY_HPP
#define GLOMERS_JSON_LIBRARY_HPP

namespace glomers {

/* Logs the reason and ends the node. Called in place of a throw. */
[[noreturn]] void uncaught(const char *what);

} // namespace glomers

#define JSON_THROW_USER(exception) ::glomers::uncaught((exception).what())
#include <nlohmann/json.hpp>

namespace glomers {

using json = nlohmann::json;

namespace detail {

/* Never called. It puts the templates that most plugins use into the precompiled header. */
inline json instantiate_json(const json &body) {
    return {{"type", body.at("type").get<std::string>()}, {"value", body["value"].get<std::uint64_t>()}};
}

} // namespace detail
} // namespace glomers

#endif
