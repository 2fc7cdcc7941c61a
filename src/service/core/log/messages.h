// The messages about the log as a whole: its epochs, its feature level, a recovery from lost state,
// and the size of the state.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/central/limit_spec.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

// The first command of a new leader, or of a process that has just started.
struct EpochStart {
  static constexpr CommandFacts kFacts{
      .name = "epoch_start", .in_namespace = false, .engine_only = true};
  std::uint64_t epoch = 0;
  Duration grace{};  // The longest failover grace that leases and sessions get, from 0 to 1 min.

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

// Only the engine logs this command. A client that sends it just learns whether the level has been
// reached, and 0 always has.
struct SetFeatureLevel {
  static constexpr CommandFacts kFacts{.name = "set_feature_level",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  std::uint32_t level = 0;
  // The leader's CentralPools::periods_since(), which the rise to level 8 makes replicated state.
  std::int64_t periods_since = 0;

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
  std::uint32_t AddedFieldsLevel() const { return periods_since != 0 ? kBilledMarkLevel : 0; }
};

// What releases up to 98848d7 wrote after a recovery: tokens continue above the floor, and nothing
// is granted for `block`. Now it is only replayed, and BeginRecovery is written instead.
struct RecoverState {
  static constexpr CommandFacts kFacts{
      .name = "recover", .in_namespace = false, .engine_only = true};
  Token token_floor = 0;
  Duration block{};

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

struct FeatureLevelSet {
  bool accepted = false;
  std::uint32_t level = 0;

  bool Succeeded() const { return accepted; }
};

// The namespace of the command or query does not exist. Nothing was done.
struct NoSuchNamespace {
  bool Succeeded() const { return false; }
};

struct GetCounts {
  static constexpr QueryFacts kFacts{
      .name = "get_status", .at_agent = AtAgent::kForward, .in_namespace = false, .local = true};

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

// The size of the state, for status and metrics.
struct CountsView {
  std::uint64_t resources = 0;
  std::uint64_t holds = 0;
  std::uint64_t waiters = 0;
  std::uint64_t sessions = 0;
  std::uint64_t request_ids = 0;
  Token last_token = 0;
  Timestamp time{};
  std::uint32_t feature_level = 0;
  Duration expiry_lag{};  // The age of the oldest deadline that is due and has not been processed.
  Duration grants_blocked_for{};  // The rest of the block after a recovery from lost state.
  // Only in the response to another node: the highest feature level that this release supports.
  std::uint32_t feature_level_max = 0;
};

// Asks the leader of a cluster to let another node lead. It is a query because it changes no state
// and must not wait for the log.
struct StepDown {
  static constexpr QueryFacts kFacts{
      .name = "step_down", .at_agent = AtAgent::kRefuse, .for_admins = true, .in_namespace = false};
  // Only the leader of this epoch steps down, and other nodes forward the request. With 0, the node
  // that is asked steps down if it leads.
  std::uint64_t epoch = 0;
  std::string principal;
  std::string reason;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

struct StepDownView {
  bool stepping_down = false;
};

Status Check(const EpochStart& command);
Status Check(const SetFeatureLevel& command);
Status Check(const RecoverState& command);
Status Check(const GetCounts& query);
Status Check(const StepDown& query);

struct LogMessages {
  static constexpr std::uint32_t kPart = 0;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<Tag<12, EpochStart>, Tag<13, SetFeatureLevel>, Tag<14, RecoverState>>;
  using Outcomes = Tagged<Tag<16, FeatureLevelSet>, Tag<17, NoSuchNamespace>>;
  using Queries = Tagged<Tag<8, GetCounts>, Tag<9, StepDown>>;
  using Views = Tagged<Tag<8, CountsView>, Tag<9, NoSuchNamespace>, Tag<10, StepDownView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
