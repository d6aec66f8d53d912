/* The events of the contract, as handlers and lambdas. */

#include "glomers.hpp"

#include <cstdlib>
#include <unordered_map>

#include "contract_job.h"
#include "contract_work.h"
#include "dropped.h"
#include "internal.hpp"
#include "json_limits.h"
#include "plain_json.hpp"

namespace glomers {
namespace {

/* The lineage of the code that is running. */
contract_lineage running = {};

/* The number of lambdas that wait and do not belong to the start hook. */
std::size_t awaited = 0;

/* The lambdas that wait, by the IDs of their calls or timers. */
template <typename... Event> struct Waiting {
    struct Entry {
        std::function<void(Event...)> lambda;
        std::source_location source;
        contract_lineage lineage;
    };
    std::unordered_map<std::uint64_t, Entry> entries;

    void add(std::uint64_t id, std::function<void(Event...)> lambda) {
        contract_hold_job(running.job);
        awaited += !running.is_from_start;
        entries.emplace(id, Entry{std::move(lambda), std::exchange(detail::caller, {}), running});
    }

    auto take(std::uint64_t id) {
        auto found = entries.extract(id);
        awaited -= !found.empty() && !found.mapped().lineage.is_from_start;
        return found;
    }

    void list(bool is_call) const {
        for (const auto &[id, entry] : entries) {
            contract_add_work(entry.lineage, is_call, entry.source.line() ? entry.source.file_name() : nullptr, entry.source.line());
        }
    }

    void run(std::uint64_t id, Event... event) {
        auto found = take(id);
        if (found.empty()) return;
        running = found.mapped().lineage;
        if (found.mapped().lambda) found.mapped().lambda(event...);
        running = {};
        contract_release_job(found.mapped().lineage.job);
    }
};

Waiting<const Outcome &> calls;
Waiting<> timers;

void settle(std::uint64_t call, const Outcome &outcome) { calls.run(call, outcome); }

constexpr const char *unrepresentable = "is nested too deeply, or has a lone surrogate or a number out of range";

json parse_within(const std::string &text, int max_depth) {
    if (json value; plain_json::Reader::read(text, value)) return value;
    glomers_json_profile profile = glomers_profile_json(text.c_str());
    if (profile.depth > max_depth || profile.has_big_integer) return json(json::value_t::discarded);
    return json::parse(text, nullptr, false);
}

} // namespace

void expect(std::uint64_t call, Then then) { calls.add(call, std::move(then)); }

contract_works *detail::list_work() {
    contract_works *listed = contract_clear_work();
    timers.list(false);
    calls.list(true);
    return listed;
}

contract_started *finish_start(const Context &context, std::string reason) {
    running.is_from_start = true;
    if (reason.empty() && the_plugin().on_start) the_plugin().on_start(context);
    running = {};
    return started(std::move(reason));
}

Plugin &the_plugin() {
    static Plugin plugin = glomers::plugin();
    return plugin;
}

std::string take(char *bytes, std::size_t length) {
    std::string text(bytes, length);
    std::free(bytes);
    return text;
}

std::string text_of(const json &value) {
    if (std::string text; plain_json::Writer::write(value, text)) return text;
    return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

json parse(const std::string &text) { return parse_within(text, GLOMERS_MAX_STORED_DEPTH); }

Context take_context(char *node_id, std::size_t node_id_length, contract_string *node_ids, std::size_t node_count,
                     contract_setting *settings, std::size_t setting_count) {
    auto text = [](contract_string string) { return take(string.bytes, string.length); };
    Context context;
    context.node_id = take(node_id, node_id_length);
    for (std::size_t i = 0; i < node_count; i++) context.node_ids.push_back(text(node_ids[i]));
    for (std::size_t i = 0; i < setting_count; i++) {
        context.settings.emplace_back(text(settings[i].key), text(settings[i].value));
    }
    std::free(node_ids);
    std::free(settings);
    return context;
}

contract_started *started(std::string reason) {
    static contract_started started;
    static std::string kept;
    kept = std::move(reason);
    started = {!kept.empty(), {kept.data(), kept.size()}};
    return &started;
}

void Request::reply(const json &body) const {
    std::string text = text_of(body);
    if (wants_answer_) contract_reply(id_, text.data(), text.size());
}

void Request::fail(std::uint32_t code, const std::string &text) const {
    if (wants_answer_) contract_fail(id_, code, text.data(), text.size());
}

void send(const std::string &dest, const json &body) {
    std::string text = text_of(body);
    contract_send(dest.data(), dest.size(), text.data(), text.size());
}

void call(const std::string &dest, const json &body, std::uint32_t timeout_ms, Then then) {
    std::string text = text_of(body);
    expect(contract_call(dest.data(), dest.size(), text.data(), text.size(), timeout_ms), std::move(then));
}

void Store::read(const json &key, std::uint32_t timeout_ms, Then then) const {
    std::string name = text_of(key);
    expect(contract_kv_read(number_, name.data(), name.size(), timeout_ms), std::move(then));
}

void Store::write(const json &key, const json &value, std::uint32_t timeout_ms, Then then) const {
    std::string name = text_of(key), text = text_of(value);
    expect(contract_kv_write(number_, name.data(), name.size(), text.data(), text.size(), timeout_ms),
           std::move(then));
}

void Store::cas(const json &key, const json &from, const json &to, bool create, std::uint32_t timeout_ms,
                Then then) const {
    std::string name = text_of(key), old = text_of(from), text = text_of(to);
    expect(contract_kv_cas(number_, name.data(), name.size(), old.data(), old.size(), text.data(), text.size(), create,
                           timeout_ms),
           std::move(then));
}

void timestamp(std::uint32_t timeout_ms, Then then) {
    expect(contract_timestamp(timeout_ms), std::move(then));
}

std::uint64_t after(std::uint32_t milliseconds, std::function<void()> fire) {
    std::uint64_t timer = contract_set_timer(milliseconds);
    timers.add(timer, std::move(fire));
    return timer;
}

void cancel(std::uint64_t timer) {
    contract_cancel_timer(timer);
    if (auto found = timers.take(timer)) contract_release_job(found.mapped().lineage.job);
}

void uninterrupted(std::function<void()> job, std::function<void()> then, std::source_location at) {
    struct Steps {
        std::function<void()> job, then;
    };
    auto run = [](void *data) { static_cast<Steps *>(data)->job(); };
    auto finish = [](void *data) {
        auto *steps = static_cast<Steps *>(data);
        if (steps->then) steps->then();
        delete steps;
    };
    auto *steps = new Steps{std::move(job), std::move(then)};
    contract_job *created = contract_new_job(&running, run, finish, steps, at.file_name(), at.line());
    std::uint64_t timer = contract_job_delay(created);
    if (timer == 0) return contract_run_job(created);
    detail::caller = at;
    timers.add(timer, [created] { contract_run_job(created); });
}

std::size_t outstanding() { return awaited; }

std::uint64_t now() { return contract_now(); }

std::uint64_t random_bits() { return contract_random(); }

void uncaught(const char *what) {
    log(Level::error, std::string("uncaught exception: ") + what);
    std::abort();
}

void log(Level level, const std::string &text) {
    contract_log(static_cast<std::int32_t>(level), text.data(), text.size());
}

void detail::tell(contract_assertion &assertion, bool holds, const json &details) {
    std::string text = text_of(details);
    contract_tell(&assertion, holds, text.data(), text.size());
}

contract_string *detail::shown(const json &state) {
    static contract_string shown;
    /* The host reads it after the return, so it is kept until the next call. */
    static std::string text;
    text = text_of(state);
    shown = {text.data(), text.size()};
    return &shown;
}

} // namespace glomers

using namespace glomers;

contract_started *contract_init(char *node_id, size_t node_id_length, contract_string *node_ids, size_t node_count,
                                contract_setting *settings, size_t setting_count) {
    Context context = take_context(node_id, node_id_length, node_ids, node_count, settings, setting_count);
    contract_declare_all();
    Plugin &plugin = the_plugin();
    return finish_start(context, plugin.init ? plugin.init(context) : "");
}

void contract_on_message(char *src, size_t src_length, int32_t has_request, uint64_t request, char *body,
                         size_t length) {
    json parsed = parse_within(take(body, length), glomers_max_depth_from(src));
    Message message{take(src, src_length), Request(has_request != 0, request), std::move(parsed)};
    auto refuse_malformed = [&](const std::string &reason) {
        if (has_request == 0) glomers_log_malformed(message.src.c_str(), reason.c_str());
        message.request.fail(malformed_request, reason);
    };
    if (message.body.is_discarded()) {
        refuse_malformed(std::string("the body ") + unrepresentable);
        return;
    }
    auto type = message.body.find(std::string_view("type"));
    if (type == message.body.end() || !type->is_string()) {
        refuse_malformed("the body has no type");
        return;
    }
    auto &handlers = the_plugin().on;
    auto handler = handlers.find(type->get_ref<const std::string &>());
    if (handler == handlers.end()) {
        if (has_request == 0) glomers_log_unhandled(message.src.c_str(), type->get_ref<const std::string &>().c_str());
        message.request.fail(not_supported, "this type of message is not supported");
        return;
    }
    running.request = {has_request != 0, request};
    handler->second(message);
    running = {};
    message.body.clear(); /* The destructor would first move the fields to a new vector. */
}

void contract_on_reply(uint64_t call, int32_t is_failure, uintptr_t first, uintptr_t second, size_t third) {
    if (is_failure) {
        std::string text = take(reinterpret_cast<char *>(second), third);
        settle(call, {false, nullptr, static_cast<std::uint32_t>(first), text});
        return;
    }
    json value = parse(take(reinterpret_cast<char *>(first), second));
    if (value.is_discarded()) {
        settle(call, {false, nullptr, crash, std::string("the reply ") + unrepresentable});
    } else {
        Outcome outcome{true, std::move(value), 0, {}};
        settle(call, outcome);
        outcome.value.clear(); /* as for a message */
    }
}

void contract_on_timer(uint64_t timer) { timers.run(timer); }

void contract_on_expired(uint64_t request) {
    if (the_plugin().expired) the_plugin().expired(Request(true, request));
}
