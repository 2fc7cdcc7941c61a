#include "programs/holdfast/feature_level.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/verbs.h"
#include "service/core/locks/messages.h"

namespace holdfast::cli {
namespace {

int SetLevel(const Invocation& invocation, std::uint64_t level) {
  return WithClient(invocation, [&](client::Client& client) {
    // A number that does not fit is above every level, so the service answers with the levels that
    // it knows.
    const auto result = client.SetFeatureLevel(
        static_cast<std::uint32_t>(std::min<std::uint64_t>(level, UINT32_MAX)));
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, {{"accepted", result->accepted}, {"feature_level", result->level}});
    return static_cast<int>(result->accepted ? kDone : kNotAcquired);
  });
}

}  // namespace

std::uint32_t LevelOfLock(const client::AcquireRequest& request) {
  if (request.is_shared()) {
    return core::kSharedLocksLevel;
  }
  return EscapedLockName(request.resource).size() > kShortLockNameBytesMax ? kLongLockNamesLevel
                                                                           : 1;
}

LevelNotice::LevelNotice(const Invocation& invocation, client::Client& client, std::uint32_t needed)
    : format_(invocation.format) {
  if (needed > 1) {
    const auto status = client.GetStatus();
    raised_to_ = status.ok() && status->feature_level < needed ? needed : 0;
  }
}

void LevelNotice::Print() {
  if (const std::uint32_t level = raised_to_.exchange(0); level != 0) {
    PrintNotice(format_,
                fmt::format("the feature level was raised to {}: releases without that level can "
                            "no longer open this server's data",
                            level),
                {{"feature_level_raised_to", level}});
  }
}

client::LockCallback LevelNotice::PrintOnGrant(client::LockCallback next) {
  return [this, next = std::move(next)](const client::LockUpdate& update) {
    if (update.grant.has_value()) {
      Print();
    }
    next(update);
  };
}

bool NeedsLevel(const Error& error) {
  return error.code == ErrorCode::kUnsupported && error.field == "level";
}

Status RaiseLevel(const Invocation& invocation, client::Client& client, std::uint32_t level,
                  const Error& refusal) {
  const auto status = client.GetStatus();
  if (!status.ok()) {
    return status.error();
  }
  if (status->node.has_value() && !status->node->nodes.empty()) {
    Error error = refusal;
    error.limit = fmt::format("{} or higher", level);
    error.message += fmt::format(
        "; when all nodes run this release, run `holdfast feature-level {}{}` and then retry this "
        "command",
        level, SameService(invocation.connection));
    return error;
  }
  const auto raised = client.SetFeatureLevel(level);
  return raised.ok() ? Status() : Status(raised.error());
}

Status RaiseLevelForLock(const Invocation& invocation, client::Client& client,
                         const client::AcquireRequest& request, const Error& refusal) {
  Status raised = RaiseLevel(invocation, client, LevelOfLock(request), refusal);
  if (raised.ok() || NeedsLevel(raised.error())) {
    return raised;
  }
  return raised.error().WithContext(refusal.message);
}

void AddFeatureLevelCommand(CommandLine& line) {
  auto level = std::make_shared<std::optional<std::uint64_t>>();
  line.OnService("feature-level", "Administration",
                 "Enable the features of a newer release on the cluster. Run it after all nodes "
                 "have been upgraded. It cannot be undone, and older releases refuse to open the "
                 "data afterwards. `holdfast status` shows the current level.")
      .Number(
          "LEVEL", *level,
          "Level to enable. 2: quota; 3: Redis locks and tokens for Redlock; 4: regions; 5: "
          "central pools, Kubernetes Leases and long lock names; 6: shared locks, jobs that "
          "run once, plans of keys, usage by window, waiting for a turn, "
          "lifting a promotion block, and the cause of a dropped waiter; 7: identities in the log, "
          "calendar periods, and forgetting a run")
      .Required()
      .Example("holdfast feature-level 2")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([level](const Invocation& invocation) { return SetLevel(invocation, **level); });
}

}  // namespace holdfast::cli
