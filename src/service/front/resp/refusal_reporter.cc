// Writes the log lines and the metric for refused Redis commands.
#include "service/front/resp/refusal_reporter.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/base/escape.h"
#include "common/base/lock_name.h"
#include "common/base/log.h"
#include "service/observe/telemetry.h"
#include "service/redis_locks/job_executor.h"

namespace holdfast::resp {
namespace {

// Returns text of a client in a form that cannot end its quotes or its line.
std::string QuoteForLog(std::string_view text) {
  constexpr std::size_t kBytesMax = 300;
  std::string quoted = EscapeLine(text.substr(0, kBytesMax));
  std::replace(quoted.begin(), quoted.end(), '"', '\'');
  return '"' + quoted + (text.size() > kBytesMax || quoted.ends_with('\\') ? "...\"" : "\"");
}

}  // namespace

RefusalReporter::RefusalReporter(observe::Telemetry* telemetry) : telemetry_(telemetry) {
  if (telemetry_ == nullptr) {
    return;
  }
  for (const std::string_view reason : std::span(redis_locks::kRefusalNames).subspan(1)) {
    telemetry_->redis_refusals().Add(reason, 0);
  }
}

void RefusalReporter::Report(const redis_locks::RefusalNote& note,
                             const redis_locks::RefusedClient& client) {
  const auto index = static_cast<std::size_t>(note.reason);
  const std::string_view reason = redis_locks::kRefusalNames.at(index);
  if (telemetry_ != nullptr) {
    telemetry_->redis_refusals().Add(reason, 1);
  }
  ReasonLog& state = logs_.at(index);
  if (!state.throttle.Allow()) {
    ++state.unlogged;
    return;
  }
  // What follows a '#' may be the value of a lock, which is enough to release it.
  const std::string key = KeyOfLockName(note.resource);
  log::Warning(
      "a Redis command was refused reason={} namespace={} key={} principal={} client={} detail={} "
      "unlogged={}",
      reason, core::NamespaceOfDatabase(client.database), QuoteForLog(key.substr(0, key.find('#'))),
      client.principal, client.owner, QuoteForLog(note.detail), std::exchange(state.unlogged, 0));
}

}  // namespace holdfast::resp
