// The commands, queries and results that concern regions and domains. The core applies them
// (domains.h), and the region controller in service/region decides when to send them. topology.h
// explains the terms.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/core/facts.h"
#include "service/core/recovery/messages.h"
#include "service/core/runs/messages.h"

namespace holdfast::core {

inline constexpr std::size_t kAliasesMax = 1024;

// The first feature level at which the records of runs move along with their domain.
inline constexpr std::uint32_t kRunCopiesLevel = 8;
// The most records in one ImportRuns.
inline constexpr std::size_t kRunsPerPieceMax = 2048;

// The base of the messages that concern no particular namespace or resource.
struct AboutRegions {
  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// Records one complete response of the global tier. It activates each domain that the response
// shows in this region under a new epoch, and ends each domain that it shows elsewhere (rules G5
// and G6 in docs/internals/protocols/regions.md).
struct LearnTopology : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "learn_world", .in_namespace = false, .engine_only = true};
  std::string region;  // The name of the region that this log belongs to.
  Topology topology;
};

struct DomainEpoch {
  std::string name = {};
  std::uint64_t epoch = 0;

  bool operator==(const DomainEpoch&) const = default;
};

// The failsafe (rule G9). Another region cannot reach the tier, and asks this one for a promise:
// for one validity, this region will not serve any domain that it takes over.
struct NoPromote : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "no_promote",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  std::string region;  // The region that asks.
  Id128 tier_id{};
  Duration validity{};
  std::vector<DomainEpoch> domains;
};

// Starts or cancels a planned move. While a domain drains, its advisory namespaces revoke their
// leases and grant no new ones.
struct DrainDomain : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "drain_domain", .in_namespace = false, .engine_only = true};
  DomainEpoch domain;
  std::string successor;  // Empty to cancel the move.
};

// Ends a domain in this region for good. It does nothing unless the domain is drained.
struct ReleaseDomain : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "release_domain", .in_namespace = false, .engine_only = true};
  DomainEpoch domain;
};

// One piece of a domain's records of runs, which its owner copies to the successor during a planned
// move (rule G7). A piece may be repeated, and may arrive late.
struct ImportRuns : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "import_runs",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false,
                                       .takes_space = true,
                                       .first_level = kRunCopiesLevel};
  Id128 tier_id{};
  DomainEpoch domain;
  // It rises when the owner removes a record early. A higher version starts the copy again.
  std::uint64_t version = 0;
  // The piece continues a copy that has all records up to this number.
  std::uint64_t after = 0;
  std::vector<CopiedRun> runs;  // Ordered by number.
};

// Makes all later fencing tokens higher than `floor`, and blocks all local namespaces as a restore
// does. A log that replaces a region's lost one gets both values from the global tier (rule G12).
struct RaiseTokens : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "raise_tokens", .in_namespace = false, .engine_only = true, .first_level = 8};
  Token floor = 0;
  BlockTimes block = {};  // It is zero for a restored log, which has a block of its own.
};

// Lists all domains whose validity has ended at the leader, so that every node can end their
// watches.
struct NoteLapse : AboutRegions {
  static constexpr CommandFacts kFacts{
      .name = "note_lapse", .in_namespace = false, .engine_only = true};
  std::vector<std::string> domains;
};

// Makes a local name an alias for a namespace of a domain, or removes the alias. An empty local
// namespace of that name is deleted.
struct SetAlias : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "set_alias",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  std::string name;
  std::string target;  // Empty to remove the alias.
  // The leader sets this. The target's fencing tokens are known to be above it.
  Token floor = 0;
};

enum class SteerVerb : std::uint8_t {
  kMove = 1,
  kPromote = 2,
  kFreeze = 3,
  kThaw = 4,
  kRecover = 5,
  kRemove = 6,
  kRaiseFloor = 7,  // Only regions send this, before they create an alias.
};
constexpr bool EnumInRange(SteerVerb verb) {
  return verb >= SteerVerb::kMove && verb <= SteerVerb::kRaiseFloor;
}
// Returns a name such as "MOVE".
const char* SteerVerbName(SteerVerb verb);

// An operator's `holdfast region` command. The leader's region controller carries it out. In the
// log it changes nothing, and only records who asked.
struct SteerRegions : AboutRegions {
  static constexpr CommandFacts kFacts{.name = "steer_regions",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  SteerVerb verb = SteerVerb::kMove;
  std::string domain;
  // The region that gets the domain, or that is removed.
  std::string region;
  // For kPromote: do not wait for the owner's validity to end. For kRecover: confirm the aliases.
  bool force = false;
  // For kRecover: the regions that are known to be gone.
  std::vector<std::string> without;
  // For kRaiseFloor: the domain's future tokens must be above this value.
  Token floor = 0;
};

// The result of NoPromote.
struct Promised {
  // The region that promises. Empty if its log does not know this tier.
  std::string region;
  // The requested domains, except those for which this log knows a later epoch.
  std::vector<DomainEpoch> domains;

  bool Succeeded() const { return !domains.empty(); }
};

// The result of ImportRuns.
struct RunsImported {
  // Why the piece was not stored, or empty.
  std::string refusal = {};
  // Without a refusal, the copy of that version now has all records up to this number.
  std::uint64_t through = 0;

  bool Succeeded() const { return refusal.empty(); }
};

enum class SteerResult : std::uint8_t {
  kAsked = 1,  // The result in the log. A client never gets it.
  kDone = 2,
  kPending = 3,  // The client should repeat the command.
  kRefused = 4,
};
constexpr bool EnumInRange(SteerResult result) {
  return result >= SteerResult::kAsked && result <= SteerResult::kRefused;
}
// Returns a name such as "DONE".
const char* SteerResultName(SteerResult result);

// The result of SteerRegions.
struct Steered {
  SteerResult result = SteerResult::kAsked;
  std::string message = {};

  static Steered Done(std::string text) { return {SteerResult::kDone, std::move(text)}; }
  static Steered Pending(std::string text) { return {SteerResult::kPending, std::move(text)}; }
  static Steered Refused(std::string text) { return {SteerResult::kRefused, std::move(text)}; }
  bool Succeeded() const { return result != SteerResult::kRefused; }
};

struct DescribeRegions : AboutRegions {
  static constexpr QueryFacts kFacts{
      .name = "describe_regions", .at_agent = AtAgent::kRefuse, .in_namespace = false};
  // Leaves out the regions, domains and aliases. Leaders probe each other with this.
  bool brief = false;
  bool detailed = false;  // Asks for RegionsView::details.
};

// A domain that is active in this region's log.
struct ActiveDomainView {
  std::string name = {};
  std::uint64_t epoch = 0;
  // The region that it moves to, while it drains.
  std::string successor = {};
  // How long a promise to another region still keeps it from being served.
  Duration quiet_for{};
  // The longest remaining block of any of its namespaces.
  Duration blocked_for{};
  // The remaining validity, on the leader's clock.
  Duration valid_for{};
  // Whether that validity comes from the failsafe, and not from a renewal.
  bool by_promises = false;
};

struct AliasView {
  std::string name = {};
  std::string target = {};
};

// Another region, as this region's leader sees it.
struct PeerRegionView {
  std::string name = {};
  bool reachable = false;
  Duration round_trip{};
  // How long ago this leader first saw that region's current record in the tier.
  Duration renewed_ago{};
};

// What only the leader of a region knows.
struct ControllerView {
  Id128 log_id{};
  std::uint64_t leader_epoch = 0;
  // The leader's clock, which other regions compare with theirs.
  BootTime boot_time{};
  // The furthest position of the tier that the leader has seen, or heard of from another region.
  std::uint64_t era = 0;
  std::int64_t revision = 0;
  // Whether it has renewed within half a validity, as a member of an intact tier.
  bool renewed = false;
  std::vector<PeerRegionView> peers = {};
  std::vector<std::string> alarms = {};
};

struct AlarmView {
  // A stable code. docs/operating/regions.md lists them.
  std::string code = {};
  // The region, voter or alias that the alarm is about. It may be empty.
  std::string subject = {};
  // The same text as in ControllerView::alarms.
  std::string message = {};
  // When the current leader raised the alarm.
  WallTime since{};
};

// A member of the global tier, as the leader last saw it.
struct VoterView {
  std::string endpoint = {};
  bool reachable = false;
  bool leads = false;
  std::string version = {};
  std::string problem = {};
};

struct RegionsDetails {
  std::vector<AlarmView> alarms = {};
  std::vector<DomainMove> moves = {};  // The latest moves of each domain, oldest first.
  std::vector<VoterView> voters = {};
};

// The result of DescribeRegions. The core fills in what the log knows, and the leader's region
// controller adds the rest.
struct RegionsView {
  std::string region = {};
  Topology topology = {};
  std::vector<ActiveDomainView> active_domains = {};
  std::vector<AliasView> aliases = {};
  ControllerView controller = {};
  std::optional<RegionsDetails> details = {};  // Set only if the query asked for it.
  // How many more records of runs the log can store. It is not set if the log cannot import any.
  std::optional<std::uint64_t> room_for_runs = {};

  std::uint32_t AddedFieldsLevel() const { return room_for_runs.has_value() ? kRunCopiesLevel : 0; }
};

// The dry run of a move. It goes to the region that owns the domain.
struct PlanMove : AboutRegions {
  static constexpr QueryFacts kFacts{
      .name = "plan_move", .at_agent = AtAgent::kRefuse, .for_admins = true, .in_namespace = false};
  std::string domain;
  std::string region;  // The region that would get the domain.
};

// What a move would end in one namespace, and what it would take along.
struct NamespaceUsageView {
  std::string name = {};
  std::uint64_t holds = 0;
  std::uint64_t waiters = 0;
  std::uint64_t sessions = 0;
  bool drains = false;     // Whether the move revokes its locks and waits for them to end.
  std::uint64_t runs = 0;  // The records of runs, which move along.
};

struct MovePlanView {
  std::string from = {};
  std::string to = {};
  std::string refusal = {};  // Why the move would be refused, or empty.
  std::vector<NamespaceUsageView> namespaces = {};

  std::uint32_t AddedFieldsLevel() const {
    const auto has_runs = [](const NamespaceUsageView& usage) { return usage.runs > 0; };
    return std::ranges::any_of(namespaces, has_runs) ? kRunCopiesLevel : 0;
  }
};

// These validate names, ranges and counts before a message is journaled.
Status CheckTopology(const Topology& topology);
Status Check(const LearnTopology& command);
Status Check(const NoPromote& command);
Status Check(const DrainDomain& command);
Status Check(const ReleaseDomain& command);
Status Check(const ImportRuns& command);
Status Check(const RaiseTokens& command);
Status Check(const NoteLapse& command);
Status Check(const SetAlias& command);
Status Check(const SteerRegions& command);
Status Check(const DescribeRegions& query);
Status Check(const PlanMove& query);

// Registers the messages above as one part of the core.
struct DomainMessages {
  static constexpr std::uint32_t kPart = 3;
  static constexpr std::uint32_t kFirstLevel = 4;
  using Commands = Tagged<Tag<769, LearnTopology>, Tag<770, NoPromote>, Tag<771, DrainDomain>,
                          Tag<772, ReleaseDomain>, Tag<773, NoteLapse>, Tag<774, SetAlias>,
                          Tag<775, SteerRegions>, Tag<776, ImportRuns>, Tag<777, RaiseTokens>>;
  using Outcomes = Tagged<Tag<769, Promised>, Tag<770, Steered>, Tag<771, RunsImported>>;
  using Queries = Tagged<Tag<769, DescribeRegions>, Tag<770, PlanMove>>;
  using Views = Tagged<Tag<769, RegionsView>, Tag<770, MovePlanView>>;

  // The events for a domain that becomes active or ends. Their namespace field holds the domain,
  // and their value holds its epoch.
  static constexpr auto kBegun = PartKind<EventKind>(kPart, 1);
  static constexpr auto kEnded = PartKind<EventKind>(kPart, 2);
  static const char* EventName(EventKind kind) {
    return kind == kBegun ? "DOMAIN_BEGUN" : kind == kEnded ? "DOMAIN_ENDED" : nullptr;
  }
};

}  // namespace holdfast::core
