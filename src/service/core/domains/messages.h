// Everything that a region's log is told and asked about domains. src/service/region decides when.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/core/facts.h"

namespace holdfast::core {

inline constexpr std::size_t kAliasesMax = 1024;

// Of the messages that are about no namespace and no resource.
struct AboutRegions {
  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// One answer of the global tier, whole. Begins the domains that it shows as this region's under a
// higher epoch (G5, gate two), and ends those that it shows elsewhere (G6).
struct LearnWorld : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "learn_world", .in_namespace = false, .engine_only = true};
  std::string region;  // of this log
  World world;
};

struct DomainEpoch {
  std::string name = {};
  std::uint64_t epoch = 0;

  bool operator==(const DomainEpoch&) const = default;
};

// Another region cannot reach the tier, and asks this one to serve nothing that it adopts for so
// long (G9).
struct NoPromote : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "no_promote", .in_namespace = false};
  std::string region;  // that asks
  Id128 world{};
  Duration validity{};
  std::vector<DomainEpoch> domains;
};

// A planned move begins (G7), or is called off.
struct DrainDomain : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "drain_domain", .in_namespace = false, .engine_only = true};
  DomainEpoch domain;
  std::string successor;  // empty: it stays
};

// Ends the domain here for good, if it is drained.
struct ReleaseDomain : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "release_domain", .in_namespace = false, .engine_only = true};
  DomainEpoch domain;
};

// The domains for which the leader has no validity, so that every node can end their watches (G2).
struct NoteLapse : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "note_lapse", .in_namespace = false, .engine_only = true};
  std::vector<std::string> domains;
};

// A local name stands for a namespace of a domain from now on. An empty namespace of that name
// goes.
struct SetAlias : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "set_alias", .in_namespace = false};
  std::string name;
  std::string target;  // empty: it is no alias any more
  Token floor = 0;     // the target's tokens are known to be above it; set by the leader
};

enum class SteerVerb : std::uint8_t {
  kMove = 1,
  kPromote = 2,
  kFreeze = 3,
  kThaw = 4,
  kRecover = 5,
  kRemove = 6,
  kRaiseFloor = 7,  // between regions, for an alias
};
constexpr bool EnumInRange(SteerVerb verb) {
  return verb >= SteerVerb::kMove && verb <= SteerVerb::kRaiseFloor;
}
const char* SteerVerbName(SteerVerb verb);  // "MOVE"

// What an operator wants of the global tier. The leader does it; the log only keeps who has asked.
struct SteerRegions : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "steer_regions", .in_namespace = false};
  SteerVerb verb = SteerVerb::kMove;
  std::string domain;
  std::string region;  // where it is to go, or that is to be removed
  bool force = false;  // kPromote: without the wait. kRecover: the aliases are confirmed
  std::vector<std::string> without;  // kRecover: regions that are known to be gone
  Token floor = 0;                   // kRaiseFloor
};

struct Promised {
  std::string region;                // that promises; empty: its log knows no tier yet
  std::vector<DomainEpoch> domains;  // of those that were named

  bool Succeeded() const { return !domains.empty(); }
};

enum class SteerResult : std::uint8_t {
  kAsked = 1,  // only in the log
  kDone = 2,
  kPending = 3,  // ask again
  kRefused = 4,
};
constexpr bool EnumInRange(SteerResult result) {
  return result >= SteerResult::kAsked && result <= SteerResult::kRefused;
}
const char* SteerResultName(SteerResult result);  // "DONE"

struct Steered {
  SteerResult result = SteerResult::kAsked;
  std::string message = {};

  bool Succeeded() const { return result != SteerResult::kRefused; }
};

struct DescribeRegions : AboutRegions {
  static constexpr QueryFacts kFacts{.name = "describe_regions", .in_namespace = false};
  bool brief = false;  // without regions, domains and aliases: as leaders hail each other
  // Asks for RegionsView::details. A build below kDetailsLevel can decode neither this flag nor the
  // details, so a node clears the flag before it forwards the query to such a leader.
  bool detailed = false;
  static constexpr std::uint32_t kDetailsLevel = 5;
};

// A domain that this region's log has begun and not ended.
struct AdoptedView {
  std::string name = {};
  std::uint64_t epoch = 0;
  std::string successor = {};  // while it is drained
  Duration quiet_for{};        // by a promise to another region
  Duration blocked_for{};      // the longest of its namespaces
  Duration valid_for{};        // by the leader's clock
  bool by_promises = false;    // and not by a renewal
};

struct AliasView {
  std::string name = {};
  std::string target = {};
};

struct NeighbourView {
  std::string name = {};
  bool answers = false;
  Duration round_trip{};
  Duration renewed_ago{};  // since this leader first saw its present record in the tier
};

// What only the leader of a region knows.
struct StewardView {
  Id128 log_id{};
  std::uint64_t leader_epoch = 0;
  BootTime boot{};
  // How far it has seen the tier come, or heard that it has.
  std::uint64_t era = 0;
  std::int64_t revision = 0;
  bool renewed = false;  // lately, and in a sound tier
  std::vector<NeighbourView> neighbours = {};
  std::vector<std::string> alarms = {};
};

struct AlarmView {
  std::string code = {};     // stable; docs/REGIONS.md lists them
  std::string subject = {};  // the region, voter or alias that it is about; may be empty
  std::string message = {};  // as in StewardView::alarms
  WallTime since{};          // when the present leader raised it
};

struct RegionsDetails {
  std::vector<AlarmView> alarms = {};
  std::vector<DomainMove> moves = {};  // the latest of each domain, oldest first
};

struct RegionsView {
  std::string region = {};
  World world = {};
  std::vector<AdoptedView> adopted = {};
  std::vector<AliasView> aliases = {};
  StewardView steward = {};
  std::optional<RegionsDetails> details = {};  // only if the query asked for them
};

Status CheckWorld(const World& world);
Status Check(const LearnWorld& command);
Status Check(const NoPromote& command);
Status Check(const DrainDomain& command);
Status Check(const ReleaseDomain& command);
Status Check(const NoteLapse& command);
Status Check(const SetAlias& command);
Status Check(const SteerRegions& command);
Status Check(const DescribeRegions& query);

struct DomainMessages {
  static constexpr std::uint32_t kPart = 3;
  static constexpr std::uint32_t kFirstLevel = 4;
  using Commands =
      Types<LearnWorld, NoPromote, DrainDomain, ReleaseDomain, NoteLapse, SetAlias, SteerRegions>;
  using Outcomes = Types<Promised, Steered>;
  using Queries = Types<DescribeRegions>;
  using Views = Types<RegionsView>;

  // With the domain as their namespace, and its epoch as their value.
  static constexpr auto kBegun = PartKind<EventKind>(kPart, 1);
  static constexpr auto kEnded = PartKind<EventKind>(kPart, 2);
  static const char* EventName(EventKind kind) {
    return kind == kBegun ? "DOMAIN_BEGUN" : kind == kEnded ? "DOMAIN_ENDED" : nullptr;
  }
};

}  // namespace holdfast::core
