// The commands, outcomes, queries and views of central pools. A central pool is a limit whose every
// request is decided by the replicated state, which makes it exact. See
// docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/central/key_digest.h"
#include "service/core/central/limit_spec.h"
#include "service/core/facts.h"
#include "service/core/limits.h"
#include "service/core/terms.h"

namespace holdfast::core {

// These limits apply separately, so that callers cannot use up the room of administrators.
inline constexpr std::size_t kCentralPoolsMax = 1'000'000;
inline constexpr std::size_t kOnDemandPoolsMax = 100'000;
// Only a pool whose name begins with this can be created on demand.
inline constexpr std::string_view kOnDemandPrefix = "auto/";

inline constexpr std::size_t kTakeLinesMax = 512;
inline constexpr std::size_t kTakeGroupLinesMax = 256;
inline constexpr std::size_t kPlanChangesMax = 500;

// Creates or changes a central pool.
struct SetCentralPool {
  static constexpr CommandFacts kFacts{.name = "set_central_pool",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .takes_space = true};
  std::string pool;
  LimitSpec spec;
  // Whether the pool stores the text of long keys (R7). If it is absent, that does not change.
  std::optional<bool> store_keys{};

  const std::string* Subject() const { return &pool; }
  std::uint32_t AddedFieldsLevel() const {
    return store_keys.has_value() || spec.NeedsPlansLevel() ? kPlansLevel : 0;
  }
};

struct PlanChange {
  std::string key;
  std::optional<KeyPlan> plan{};  // If it is absent, the key's plan is removed.
  bool keep_start_day = false;    // Only the limit is replaced or removed.

  // Returns the plan of a key that has had `present`.
  std::optional<KeyPlan> AppliedTo(const std::optional<KeyPlan>& present) const;
};

// Sets or removes the plans of different keys, either all of them or none (R10).
struct SetKeyPlans {
  static constexpr CommandFacts kFacts{.name = "set_key_plans",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .takes_space = true};
  std::string pool;
  std::vector<PlanChange> changes;
  WallTime stamp{};  // The engine sets it, as for TakeTokens.

  const std::string* Subject() const { return &pool; }
  std::uint32_t AddedFieldsLevel() const;
};

// Deletes a central pool and forgets its keys. Its outcome is PoolDropped.
struct DropCentralPool {
  static constexpr CommandFacts kFacts{
      .name = "drop_central_pool", .at_agent = AtAgent::kRefuse, .caller_holds = Held::kNothing};
  std::string pool;

  const std::string* Subject() const { return &pool; }
};

// What a request does to one bucket.
struct TakeLine {
  std::string pool;
  std::string key{};  // It is empty for a pool that is not per key.
  MilliTokens cost = kOneToken;
  TakeAction action = TakeAction::kTake;
  // Neighbouring lines with the same number form a group, which is carried out entirely or not at
  // all. An agent sends the requests of many callers as the groups of one command.
  std::uint32_t group = 0;
  // Creates the pool on demand, or changes the limit of a pool that was created that way. Such a
  // pool disappears with its last key. The definition of an administrator takes precedence.
  std::optional<LimitSpec> definition{};
  // The capacity of `definition` applies to this line only, and does not change the pool (R11).
  bool is_override = false;
  // How far away the group's turn may be (R13). All lines of a group have the same value.
  Duration wait{};
  // For a refund, the first second of the window whose count it lowers (R12).
  std::optional<std::int64_t> window{};

  bool NeedsPlansLevel() const {
    return is_override || wait != Duration{} || window.has_value() ||
           (definition.has_value() && definition->NeedsPlansLevel());
  }
};

// Takes, charges or returns tokens (R1). It has no request id, so it must never be sent twice (R2).
struct TakeTokens {
  static constexpr CommandFacts kFacts{.name = "take",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .lane = Lane::kTake,
                                       .takes_space = true};
  std::vector<TakeLine> lines;
  // The leader's wall clock, which the engine sets. It may fall (R4).
  WallTime stamp{};

  // A command can name many pools. Code that needs them must look at each line.
  static const std::string* Subject() { return nullptr; }
  std::uint32_t AddedFieldsLevel() const;
};

struct CentralPoolSet {
  enum class Result : std::uint8_t { kSet, kPoolLimit, kLeased, kImmutable, kNotLocal, kOverShare };
  Result result = Result::kSet;
  std::string field{};  // For kImmutable, the field that cannot be changed.

  bool Succeeded() const { return result == Result::kSet; }
};
constexpr bool EnumInRange(CentralPoolSet::Result result) {
  return result <= CentralPoolSet::Result::kOverShare;
}
const char* CentralPoolSetName(CentralPoolSet::Result result);

struct TokensTaken {
  std::vector<TakeResult> results;  // One for each line.

  // Whether every group was admitted.
  bool Succeeded() const;
  // Results are never stored, and an older reader gets them without the added fields.
  std::uint32_t AddedFieldsLevel() const;
};

struct KeyPlansSet {
  enum class Result : std::uint8_t {
    kSet,
    kPlanLimit,
    kNoPool,
    kNotPerKey,
    kOnDemand,
    kMisfit,
    kOverShare
  };
  Result result = Result::kSet;
  std::uint32_t added = 0;
  std::uint32_t changed = 0;
  std::uint32_t removed = 0;
  // For kMisfit, the first change that CheckPlanFits() rejects, and the pool's definition.
  std::uint32_t misfit = 0;
  LimitSpec spec{};

  bool Succeeded() const { return result == Result::kSet; }
};
constexpr bool EnumInRange(KeyPlansSet::Result result) {
  return result <= KeyPlansSet::Result::kOverShare;
}
const char* KeyPlansSetName(KeyPlansSet::Result result);

struct DescribeCentralPool {
  static constexpr QueryFacts kFacts{.name = "describe_central_pool", .at_agent = AtAgent::kRefuse};
  std::string name_space;
  std::string pool;
  std::string key;  // The key whose bucket is described, or empty.
  WallTime wall{};  // The present, which selects the window.

  const std::string* Subject() const { return &pool; }
};

struct ListCentralPools {
  static constexpr QueryFacts kFacts{.name = "list_central_pools", .at_agent = AtAgent::kRefuse};
  std::string name_space;
  std::string prefix;
  std::uint32_t page_size = 0;  // 0 means 100.
  std::string after;            // The last pool of the previous page, or empty for the first page.
  WallTime wall{};

  const std::string* Subject() const { return &prefix; }
};

struct ListKeyUsage {
  static constexpr QueryFacts kFacts{.name = "list_key_usage", .at_agent = AtAgent::kRefuse};
  std::string name_space;
  std::string pool;
  std::uint32_t page_size = 0;       // 0 means 100.
  std::optional<KeyDigest> after{};  // The last key of the previous page.
  bool only_plans = false;
  WallTime wall{};
  bool for_closed_periods = false;  // Also lists the keys that have usage only in older periods.

  const std::string* Subject() const { return &pool; }
  std::uint32_t AddedFieldsLevel() const { return for_closed_periods ? kPeriodsLevel : 0; }
};

// What a key has used in one window (R12).
struct WindowUsage {
  MilliTokens used = 0;
  MilliTokens limit = 0;
  WindowSpan window{};

  MilliTokens Remaining() const { return used < limit ? limit - used : 0; }
  bool operator==(const WindowUsage&) const = default;
};

struct KeyUsage {
  KeyDigest digest{};
  std::string key{};  // It is empty if only the digest is known, and for a plain pool.
  std::optional<KeyPlan> plan{};
  WindowUsage current{};
  std::optional<WindowUsage> previous{};  // It is absent if the pool does not know that window.
  Duration reset_after{};
  // These two exist only in a pool that has periods (R15).
  MilliTokens credited = 0;  // That of the open period. See ClosedPeriod.
  std::vector<ClosedPeriod> closed{};
  // How many of the first closed periods ended before the pool had any. They were shown only as the
  // previous window then, and may have been billed from it.
  std::uint32_t maybe_billed = 0;
};

struct KeyUsageView {
  bool exists = false;  // Whether the pool does.
  std::vector<KeyUsage> keys{};
  bool more = false;  // The next page starts after the last of `keys`.
  bool has_periods = false;

  std::uint32_t AddedFieldsLevel(std::uint32_t reader_level = kFeatureLevelMax) const;
};

struct CentralPoolView {
  std::string pool;
  bool exists = false;
  LimitSpec spec{};
  bool on_demand = false;
  // The buckets that have state. It includes full ones that have not been removed yet.
  std::uint64_t keys = 0;
  // The only bucket of a plain pool, or that of the requested key.
  std::optional<TakeResult> bucket{};
  std::optional<KeyUsage> usage{};  // Of the same bucket.
  std::uint64_t plans = 0;
  bool store_keys = false;
  bool has_periods = false;
  bool has_lost_periods = false;  // There was no room for one of the periods that it should have.

  std::uint32_t AddedFieldsLevel(std::uint32_t reader_level = kFeatureLevelMax) const;
};

struct CentralPoolsView {
  std::vector<CentralPoolView> pools;
  bool more = false;  // The next page starts after the last of `pools`.

  std::uint32_t AddedFieldsLevel(std::uint32_t reader_level = kFeatureLevelMax) const;
};

// These validate a message without looking at the state.
Status Check(const SetCentralPool& command);
Status Check(const DropCentralPool& command);
Status Check(const SetKeyPlans& command);
Status Check(const TakeLine& line);
Status Check(const TakeTokens& command);
Status Check(const DescribeCentralPool& query);
Status Check(const ListCentralPools& query);
Status Check(const ListKeyUsage& query);

// Registers the messages with the core. Their order defines their stored numbers.
struct CentralMessages {
  static constexpr std::uint32_t kPart = 5;
  static constexpr std::uint32_t kFirstLevel = 5;
  using Commands = Tagged<Tag<1281, SetCentralPool>, Tag<1282, DropCentralPool>,
                          Tag<1283, TakeTokens>, Tag<1284, SetKeyPlans>>;
  using Outcomes =
      Tagged<Tag<1281, CentralPoolSet>, Tag<1282, TokensTaken>, Tag<1283, KeyPlansSet>>;
  using Queries =
      Tagged<Tag<1281, DescribeCentralPool>, Tag<1282, ListCentralPools>, Tag<1283, ListKeyUsage>>;
  using Views =
      Tagged<Tag<1281, CentralPoolView>, Tag<1282, CentralPoolsView>, Tag<1283, KeyUsageView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
