#include "programs/holdfast/feature_level.h"

#include <algorithm>
#include <memory>
#include <optional>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/verbs.h"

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

Status RaiseLevelForLongName(const Invocation& invocation, client::Client& client,
                             const Error& refusal) {
  if (const Status raised = RaiseLevel(invocation, client, kLongLockNamesLevel, refusal);
      !raised.ok()) {
    return NeedsLevel(raised.error()) ? raised.error()
                                      : raised.error().WithContext(refusal.message);
  }
  PrintNotice(invocation.format,
              fmt::format("the feature level was raised to {}, which long lock names need: older "
                          "releases can no longer open this server's data",
                          kLongLockNamesLevel),
              {{"feature_level_raised_to", kLongLockNamesLevel}});
  return {};
}

void AddFeatureLevelCommand(CommandLine& line) {
  auto level = std::make_shared<std::optional<std::uint64_t>>();
  line.OnService("feature-level", "Administration",
                 "Enable the features of a newer release on the cluster. Run it after all nodes "
                 "have been upgraded. It cannot be undone, and older releases refuse to open the "
                 "data afterwards. `holdfast status` shows the current level.")
      .Number("LEVEL", *level,
              "Level to enable. 2: quota; 3: Redis locks and tokens for Redlock; 4: regions; 5: "
              "central pools, long lock names, and stricter rules for deleting namespaces and for "
              "the IDs of quota "
              "agents")
      .Required()
      .Example("holdfast feature-level 2")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([level](const Invocation& invocation) { return SetLevel(invocation, **level); });
}

}  // namespace holdfast::cli
