/*
 * Write a node of a distributed system in C++: a table of handlers, one for each type of message, and lambdas for what
 * comes back later.
 *
 *     glomers::Plugin glomers::plugin() {
 *         Plugin plugin;
 *         plugin.on["echo"] = [](const Message &message) {
 *             message.request.reply({{"type", "echo_ok"}, {"echo", message.body.at("echo")}});
 *         };
 *         return plugin;
 *     }
 *
 * The host delivers one event at a time: a handler is never interrupted, and nothing blocks. Bodies are nlohmann::json.
 * There are no exceptions here: what would throw (a missing field in `at`, a wrong type in `get`) is logged and ends the
 * node. For what a client may get wrong use `contains`, `is_number` and so on, or `value` with a default. What a node must
 * not forget when it ends belongs on its disk: see disk.hpp.
 */
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <source_location>
#include <string>
#include <utility>
#include <vector>

/* This comes first, so that `host build` can use its precompiled form. */
#include "json_library.hpp"

#include "assertions.h"

namespace glomers {

/* Maelstrom's errors. 0, 13 and codes from 1000 on leave open whether anything happened. */
enum Code : std::uint32_t {
    timeout = 0,
    node_not_found = 1,
    not_supported = 10,
    temporarily_unavailable = 11,
    malformed_request = 12,
    crash = 13,
    abort = 14,
    key_does_not_exist = 20,
    key_already_exists = 21,
    precondition_failed = 22,
    txn_conflict = 30,
};

/* A request, or a message that wants no answer. May be kept and answered in a later event. Only the first answer counts. As
 * JSON it is its number, or null. */
class Request {
public:
    Request() = default;
    Request(bool wants_answer, std::uint64_t id) : wants_answer_(wants_answer), id_(id) {}
    void reply(const json &body) const;
    void fail(std::uint32_t code, const std::string &text) const;
    bool operator==(const Request &) const = default;
    friend void to_json(json &number, const Request &request) {
        number = request.wants_answer_ ? json(request.id_) : json();
    }
    friend void from_json(const json &number, Request &request) {
        request = number.is_null() ? Request() : Request(true, number.get<std::uint64_t>());
    }

private:
    bool wants_answer_ = false;
    std::uint64_t id_ = 0;
};

struct Message {
    std::string src;
    Request request;
    json body;
};

/* What a node learns when it starts. */
struct Context {
    std::string node_id;
    std::vector<std::string> node_ids;
    std::vector<std::pair<std::string, std::string>> settings;
};

struct Plugin {
    /* Runs when the node starts, and without effects in a hot swap: see migrate.hpp. Returns the reason why the node cannot
     * start, or an empty string. */
    std::function<std::string(const Context &)> init;
    /* One handler for each type of message. Any other type is refused with error 10, not supported. */
    std::map<std::string, std::function<void(const Message &)>> on;
    /* A client waits 5 s for an answer and must not be sent one after that. So the host forgets a request after 4.9 s (host
     * --request-timeout), drops later answers, and calls this: what is kept for the request can be dropped. A handler that
     * may take that long should answer earlier, with the code `timeout` if the outcome is not known; `after` tells it
     * when. */
    std::function<void(const Request &)> expired;
    /* The start hook. It runs after `init`, and again in the new version after each hot swap, so it must not reset the state.
     * Start background work here. A swap drops its lambdas and theirs, so keep their data in the state. */
    std::function<void(const Context &)> on_start = nullptr;
};

/* What a plugin defines. Called once. */
Plugin plugin();

/*
 * Optional: shows what the node holds to people and tests (`host converse`, `host test`), best an object. Changes nothing
 * and sends nothing. Outside all namespaces:
 *
 *     json state() { return {{"heard", heard}}; }
 *
 *     GLOMERS_INSPECT(state)
 */
#define GLOMERS_INSPECT(state) \
    contract_string *contract_state() { return ::glomers::detail::shown(state()); }

/* What became of a call: a body, or the value that was read; or else a failure. */
struct Outcome {
    bool ok;
    json value;
    std::uint32_t code;
    std::string text;
};

using Then = std::function<void(const Outcome &)>;

namespace detail {

/* The line that is passing a lambda to the SDK. A swap names the lambda by it. */
inline std::source_location caller;

template <typename... Arguments> auto call_from(std::source_location at, Arguments &&...arguments) {
    caller = at;
    return std::invoke(std::forward<Arguments>(arguments)...);
}

/* Defines an overload that notes the caller's line. Clang prefers that overload in a call, and ignores it
 * where the function's address is taken, so the function keeps its type. */
#if __has_attribute(enable_if)
#define GLOMERS_LIST_(...) __VA_ARGS__
#define GLOMERS_LOCATED_(head, parameters, qualifier, ...)                                                             \
    inline head(GLOMERS_LIST_ parameters, std::source_location at = std::source_location::current()) qualifier         \
        __attribute__((enable_if(at.line() != 0, ""))) {                                                               \
        return ::glomers::detail::call_from(at, __VA_ARGS__);                                                          \
    }
#else
#define GLOMERS_LOCATED_(...)
#endif

} // namespace detail

/* Sends a message that expects no answer, and may be lost. */
void send(const std::string &dest, const json &body);

/* Sends a request to a node or a service. No answer in time is a failure with the code `timeout`. */
void call(const std::string &dest, const json &body, std::uint32_t timeout_ms, Then then);

/* A key-value service. */
class Store {
public:
    explicit constexpr Store(int number) : number_(number) {}
    void read(const json &key, std::uint32_t timeout_ms, Then then) const;
    void write(const json &key, const json &value, std::uint32_t timeout_ms, Then then) const;
    /* Sets a key to `to` if it holds `from`, or if it does not exist and `create` is set. */
    void cas(const json &key, const json &from, const json &to, bool create, std::uint32_t timeout_ms,
             Then then) const;

    GLOMERS_LOCATED_(void read, (const json &key, std::uint32_t timeout_ms, Then then), const,
                     &Store::read, this, key, timeout_ms, std::move(then))
    GLOMERS_LOCATED_(void write, (const json &key, const json &value, std::uint32_t timeout_ms, Then then), const,
                     &Store::write, this, key, value, timeout_ms, std::move(then))
    GLOMERS_LOCATED_(void cas, (const json &key, const json &from, const json &to, bool create, std::uint32_t timeout_ms, Then then),
                     const, &Store::cas, this, key, from, to, create, timeout_ms, std::move(then))

private:
    int number_;
};

inline constexpr Store lin_kv{0}; /* linearizable */
inline constexpr Store seq_kv{1}; /* sequentially consistent: a read may be stale */
inline constexpr Store lww_kv{2}; /* last write wins: updates can be lost */

/* The next timestamp of lin-tso. */
void timestamp(std::uint32_t timeout_ms, Then then);

/* Calls `fire` once, after at least this many milliseconds. The id is for `cancel`. */
std::uint64_t after(std::uint32_t milliseconds, std::function<void()> fire);
void cancel(std::uint64_t timer);

GLOMERS_LOCATED_(void call, (const std::string &dest, const json &body, std::uint32_t timeout_ms, Then then), ,
                 &call, dest, body, timeout_ms, std::move(then))
GLOMERS_LOCATED_(void timestamp, (std::uint32_t timeout_ms, Then then), , &timestamp, timeout_ms, std::move(then))
GLOMERS_LOCATED_(std::uint64_t after, (std::uint32_t milliseconds, std::function<void()> fire), ,
                 &after, milliseconds, std::move(fire))

/* Runs one job so that a hot swap does not end it halfway, unless the swap is forced. The job consists of `job` and all
 * lambdas that descend from it. When the last has run or is cancelled, `then` runs outside the job: continue a loop there.
 * It may be omitted. While a swap waits, the job does not begin, and the swap may drop it. So take its data from the state
 * inside `job`. Jobs nest. */
void uninterrupted(std::function<void()> job, std::function<void()> then = nullptr,
                   std::source_location at = std::source_location::current());

/* How many lambdas are waiting for the outcome of a call or for a timer, not counting the work of the start hook. */
std::size_t outstanding();

/* The monotonic clock, in nanoseconds, and 64 random bits. In the bench both are simulated. */
std::uint64_t now();
std::uint64_t random_bits();

enum class Level { trace, debug, info, warn, error };

/* Writes a line to the node's log. What is printed to stdout and stderr goes there too. */
void log(Level level, const std::string &text);

/* What the templates and macros use. */
namespace detail {

/* A string literal as an argument of a template. */
template <std::size_t size> struct Literal {
    char text[size];
    consteval Literal(const char (&literal)[size]) { std::copy_n(literal, size, text); }
};

template <int kind, Literal name> GLOMERS_LISTED inline contract_assertion assertion = {kind, name.text, false};

void tell(contract_assertion &assertion, bool holds, const json &details);
contract_string *shown(const json &state);
contract_works *list_work();

template <int kind, Literal name> void check(bool holds, const json &details) {
    if (contract_is_news(&assertion<kind, name>, holds)) tell(assertion<kind, name>, holds, details);
}

} // namespace detail

/* ---- Assertions ---- */

/*
 * What is true of the algorithm. A broken assertion does not end the node: `host test` reports it, with the details, the time
 * and the node's state. So is what should happen in some run, and has not in any.
 *
 *     always<"the counter never shrinks">(value >= last_known, {{"value", value}});
 *     sometimes<"an answer comes late">(is_late);
 */
template <detail::Literal name> void always(bool condition, const json &details = nullptr) {
    detail::check<CONTRACT_ALWAYS, name>(condition, details);
}
template <detail::Literal name> void sometimes(bool condition, const json &details = nullptr) {
    detail::check<CONTRACT_SOMETIMES, name>(condition, details);
}

/* The same for places in the program. */
template <detail::Literal name> void reachable(const json &details = nullptr) {
    detail::check<CONTRACT_REACHABLE, name>(true, details);
}
template <detail::Literal name> void unreachable(const json &details = nullptr) {
    detail::check<CONTRACT_UNREACHABLE, name>(false, details);
}

} // namespace glomers
