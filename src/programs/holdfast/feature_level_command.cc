// The subcommand `feature-level`, which shows the level of the service, or waits until it has
// risen.
#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "client/library/lost_place.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/inspection_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/limits.h"

namespace holdfast::cli {
namespace {

constexpr Duration kLevelPollInterval = Millis(250);
// Each call is short, so that the last one cannot extend the wait by much.
constexpr Duration kLevelCallTimeout = Seconds(3);

struct LevelProgress {
  std::uint32_t level = 0;
  std::vector<client::Alarm> obstacles{};
  std::string refusal{};  // Why the leader has refused the level, if it has.
};

bool HoldsLevelBack(const client::Alarm& alarm) {
  constexpr std::array<std::string_view, 3> kCodes = {"FEATURE_LEVEL_HELD_BACK",
                                                      "UPGRADE_BACKUP_FAILED", "NODE_TOO_OLD"};
  return std::ranges::contains(kCodes, alarm.code);
}

// `may_set` becomes false if the caller is no administrator, who can still wait.
Result<LevelProgress> PollLevel(client::Client& client, std::uint32_t wanted, bool& may_set) {
  HF_ASSIGN_OR_RETURN(const client::StatusWithAlarms status, client.GetStatusWithAlarms());
  LevelProgress progress{.level = status.detailed.status.feature_level, .obstacles = status.alarms};
  std::erase_if(progress.obstacles, std::not_fn(HoldsLevelBack));
  if (progress.level >= wanted || !may_set) {
    return progress;
  }
  // Only the leader knows whether the level exists, and one of release 0.4.0 rises only on request.
  const Result<client::FeatureLevelResult> set = client.SetFeatureLevel(wanted);
  if (set.ok()) {
    progress.level = std::max(progress.level, set->level);
  } else if (wanted > core::kFeatureLevelMax) {
    return set.error();
  } else {
    // A leader that does not know the level may be about to be upgraded.
    may_set = set.error().code != ErrorCode::kPermissionDenied;
    progress.refusal = may_set ? set.error().message : "";
  }
  return progress;
}

int PrintLevelProgress(Format format, const LevelProgress& progress, std::uint32_t wanted) {
  Object output = {{"accepted", progress.level >= wanted}, {"feature_level", progress.level}};
  if (progress.level >= wanted) {
    Print(format, output);
    return kDone;
  }
  output.push_back({"why", !progress.obstacles.empty() ? progress.obstacles.front().message
                           : !progress.refusal.empty()
                               ? progress.refusal
                               : fmt::format("the service has not reached level {} in time, and "
                                             "the node that responded reports no obstacle",
                                             wanted)});
  output.push_back({"node_alarms", NodeAlarmRows(progress.obstacles)});
  Print(format, output);
  return kNotAcquired;
}

int WaitForLevel(const Invocation& invocation, std::uint32_t wanted) {
  Connection connection = invocation.connection;
  const Duration timeout = connection.timeout.value_or(client::ClientOptions().timeout);
  const Patience wait(timeout);
  connection.timeout = std::min(timeout, kLevelCallTimeout);
  const auto client = Connect(connection);
  if (!client.ok()) {
    return Fail(invocation, client.error());
  }
  std::optional<LevelProgress> latest;
  for (bool may_set = true;;) {
    const Result<LevelProgress> progress = PollLevel(**client, wanted, may_set);
    const bool is_over = wait.Left() == Duration::zero();
    if (progress.ok()) {
      latest = *progress;
    } else if (!client::IsTemporary(progress.error()) || (is_over && !latest.has_value())) {
      return Fail(invocation, progress.error());
    }
    if (latest.has_value() && (is_over || latest->level >= wanted)) {
      return PrintLevelProgress(invocation.format, *latest, wanted);
    }
    std::this_thread::sleep_for(std::min(kLevelPollInterval, wait.Left()));
  }
}

int ShowLevel(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) -> int {
    const auto status = client.GetStatus();
    if (!status.ok()) {
      return Fail(invocation, status.error());
    }
    Print(invocation.format, {{"feature_level", status->feature_level}});
    return kDone;
  });
}

}  // namespace

void AddFeatureLevelCommand(CommandLine& line) {
  auto level = std::make_shared<std::optional<std::uint64_t>>();
  line.OnService("feature-level", "Administration",
                 "Show the feature level, which rises by itself after an upgrade. With a number, "
                 "wait until the level is at least that high. If --timeout passes first, the "
                 "command says what holds the level back, and exits with 75.")
      .Number("LEVEL", *level, "Level to wait for")
      .Example("holdfast feature-level\n  holdfast feature-level 8 --timeout 5m")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([level](const Invocation& invocation) {
        if (!level->has_value()) {
          return ShowLevel(invocation);
        }
        // A number that does not fit is above every level, so the service refuses it.
        return WaitForLevel(
            invocation, static_cast<std::uint32_t>(std::min<std::uint64_t>(**level, UINT32_MAX)));
      });
}

}  // namespace holdfast::cli
