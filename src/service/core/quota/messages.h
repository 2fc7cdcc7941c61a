// The commands, outcomes, queries and views of global quota.
//
// A pool is a rate and a burst that several regions share. An agent leases a part of each pool for
// its region, and renews all its leases with one request. Sizes and tokens are in thousandths of a
// token (common/base/quota_size.h). Q1 to Q12 refer to the rules in
// docs/internals/protocols/quota.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

struct AgentReport;  // See agent_report.h.

struct PoolRegion {
  std::string name;
  std::uint32_t weight = 1;  // The region's relative share, from 1 to 1,000.
  QuotaSize floor;           // The region's guaranteed minimum.
  bool operator==(const PoolRegion&) const = default;
};

// The configuration of a pool.
struct PoolSpec {
  QuotaSize limit;                  // The rate R and the burst B.
  std::vector<PoolRegion> regions;  // From 1 to 64, sorted by name.
  Duration lease = Seconds(10);     // The lease duration, from 1 s to 60 s.
  // The tokens that each region may spend after its lease has expired.
  MilliTokens reserve = 0;
  bool funded = true;   // Whether the reserves come out of the burst.
  bool shadow = false;  // Agents count refusals but admit every request.
  bool operator==(const PoolSpec&) const = default;
};

// One agent's share of one pool.
struct QuotaLease {
  QuotaSize size;
  MilliTokens reserve = 0;
  bool shadow = false;
  bool operator==(const QuotaLease&) const = default;
};

// A new size for a lease (Q4). An agent applies each epoch once and ignores lower epochs.
struct QuotaOffer {
  std::string pool;
  std::uint64_t epoch = 0;
  QuotaLease lease;
  MilliTokens credit = 0;      // The tokens that the agent adds to its bucket.
  MilliTokens pool_burst = 0;  // A request that costs more can never be admitted.
};

// Creates or changes a pool.
struct SetPool {
  static constexpr CommandFacts kFacts{.name = "set_pool",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .takes_space = true};
  std::string pool;
  PoolSpec spec;

  const std::string* Subject() const { return &pool; }
};

// Deletes a pool. It disappears when its last lease has ended.
struct DropPool {
  static constexpr CommandFacts kFacts{
      .name = "drop_pool", .at_agent = AtAgent::kRefuse, .caller_holds = Held::kNothing};
  std::string pool;

  const std::string* Subject() const { return &pool; }
};

// The lease size that the coordinator wants one agent to have.
struct QuotaTarget {
  std::string agent;
  QuotaSize size;
  MilliTokens reserve = 0;
};

// The coordinator's proposal for one pool. The core limits any growth to what is free.
struct OfferQuota {
  static constexpr CommandFacts kFacts{.name = "offer_quota", .engine_only = true};
  std::string pool;
  std::vector<QuotaTarget> targets;

  const std::string* Subject() const { return &pool; }
};

// An agent's acknowledgement that it has applied the offer with this epoch.
struct QuotaReceipt {
  std::string pool;
  std::uint64_t epoch = 0;
  MilliTokens cut = 0;  // The tokens that did not fit into the new burst.
};

// Renews all leases of an agent and delivers its acknowledgements.
struct RenewQuota {
  static constexpr CommandFacts kFacts{.name = "renew_quota",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .lane = Lane::kRenewal};
  std::string agent;
  std::string region;
  std::uint64_t start = 0;  // The incarnation number, which rises with each restart.
  // Marks the incarnation's first renewal, which ends older incarnations (Q7).
  bool first = false;
  std::vector<QuotaReceipt> receipts;
  // It is not written to the log, so only the leader's own copy of a batch has it.
  std::shared_ptr<const AgentReport> report = nullptr;

  const std::string* Subject() const { return nullptr; }
};

struct QuotaBalance {
  std::string pool;
  MilliTokens tokens = 0;
};

// Reports that an agent has stopped admitting requests, and returns its leases and tokens (Q6).
struct LeaveQuota {
  static constexpr CommandFacts kFacts{.name = "leave_quota",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true};
  std::string agent;
  std::uint64_t start = 0;
  std::vector<QuotaBalance> balances;

  const std::string* Subject() const { return nullptr; }
};

struct PoolSet {
  bool accepted = false;
  std::string limit;  // If not accepted, the exceeded limit and its value.
  // The effective limit. It exceeds the new limit while more than that is still leased (Q9).
  QuotaSize in_force;

  bool Succeeded() const { return accepted; }
};

struct PoolDropped {
  bool existed = false;

  bool Succeeded() const { return existed; }
};

struct QuotaOffered {
  struct Offer {
    std::string agent;
    QuotaOffer offer;
  };
  std::vector<Offer> offers;  // Only the targets that changed a lease.

  bool Succeeded() const { return true; }
};

// A pool that an agent has asked for and cannot lease.
struct UnavailablePool {
  std::string pool;
  bool exists = false;  // If it does, it does not list the agent's region.
};

struct QuotaRenewed {
  // The lease duration, counted from when the agent first sent this renewal.
  Duration length{};
  std::vector<QuotaOffer> offers;  // The pending offers, at most kOffersPerResponse.
  // The renewal's report, which the core only passes on to the coordinator. It is not encoded.
  std::shared_ptr<const AgentReport> report = nullptr;
  // The leader's server adds these for a standby that has sent a report.
  std::vector<UnavailablePool> unavailable = {};

  bool Succeeded() const { return true; }
};

enum class QuotaRefusal : std::uint8_t {
  kOver = 1,        // The leases have ended; the agent must begin a new incarnation.
  kOlderStart = 2,  // Another process runs under this agent id.
  kTooMany = 3,     // The service has reached its limit of agents.
  kOverShare = 4,   // The namespace has used up its share of that limit.
};
constexpr bool EnumInRange(QuotaRefusal refusal) {
  return refusal >= QuotaRefusal::kOver && refusal <= QuotaRefusal::kOverShare;
}
// Returns the name that the API uses, such as "OVER".
const char* QuotaRefusalName(QuotaRefusal refusal);

struct QuotaRefused {
  QuotaRefusal reason = QuotaRefusal::kOver;

  bool Succeeded() const { return false; }
};

struct DescribePool {
  static constexpr QueryFacts kFacts{.name = "describe_pool", .at_agent = AtAgent::kRefuse};
  std::string name_space;
  std::string pool;
  bool with_usage = false;  // See ReadPoolUsage. It is not encoded.

  const std::string* Subject() const { return &pool; }
};

struct ListPools {
  static constexpr QueryFacts kFacts{.name = "list_pools", .at_agent = AtAgent::kRefuse};
  std::string name_space;
  std::string prefix;
  std::uint32_t page_size = 0;  // 0 means 100.
  std::string after;            // The last pool of the previous page, or empty for the first page.
  bool with_usage = false;      // See ReadPoolUsage. It is not encoded.

  const std::string* Subject() const { return &prefix; }
};

// Only the leader knows the agents' demand. A standby therefore forwards a DescribePool or
// ListPools whose caller wants the usage in this form.
struct ReadPoolUsage {
  static constexpr QueryFacts kFacts{
      .name = "read_pool_usage", .at_agent = AtAgent::kRefuse, .nodes_only = true};
  std::string name_space;
  std::optional<DescribePool> describe = {};  // If this is not set, `list` counts.
  ListPools list = {};

  const std::string* Subject() const {
    return describe.has_value() ? describe->Subject() : list.Subject();
  }
};

struct PoolLeaseView {
  std::string agent;
  std::string region;
  std::uint64_t epoch = 0;
  QuotaLease lease;    // The size that the agent acknowledged last.
  QuotaLease offered;  // Equals `lease` unless an offer is pending.
  bool acknowledged = true;
  Duration left{};  // The time until the lease expires; never negative.
};

struct PoolView {
  std::string pool;
  bool exists = false;
  PoolSpec spec;
  QuotaSize in_force;
  QuotaSize free;       // What no lease or pending offer occupies.
  MilliTokens pot = 0;  // The tokens that no agent holds.
  std::vector<PoolLeaseView> leases;
};

struct PoolsView {
  std::vector<PoolView> pools;
  bool more = false;
  std::string last;  // If `more` is set, the next page starts after this pool.
};

struct PoolUsageView {
  std::string name_space;
  PoolsView page;  // For a DescribePool, it has exactly that pool.
  // The demand is not part of the state. The leader's server adds one entry for each pool, encoded
  // as in the API.
  std::vector<std::string> encoded_usage;
};

// These validate a message without looking at the state.
Status Check(const SetPool& command);
Status Check(const DropPool& command);
Status Check(const OfferQuota& command);
Status Check(const RenewQuota& command);
Status Check(const LeaveQuota& command);
Status Check(const DescribePool& query);
Status Check(const ReadPoolUsage& query);
Status Check(const ListPools& query);

// Registers the quota messages with the core. Their order defines their stored numbers.
struct QuotaMessages {
  static constexpr std::uint32_t kPart = 1;
  static constexpr std::uint32_t kFirstLevel = 2;
  using Commands = Tagged<Tag<257, SetPool>, Tag<258, DropPool>, Tag<259, OfferQuota>,
                          Tag<260, RenewQuota>, Tag<261, LeaveQuota>>;
  using Outcomes = Tagged<Tag<257, PoolSet>, Tag<258, PoolDropped>, Tag<259, QuotaOffered>,
                          Tag<260, QuotaRenewed>, Tag<261, QuotaRefused>>;
  using Queries = Tagged<Tag<257, DescribePool>, Tag<258, ListPools>, Tag<259, ReadPoolUsage>>;
  using Views = Tagged<Tag<257, PoolView>, Tag<258, PoolsView>, Tag<259, PoolUsageView>>;

  // This event reports that an agent has expired or left, and that its lease in a pool is free.
  static constexpr auto kFreed = PartKind<EventKind>(kPart, 1);
  static const char* EventName(EventKind kind) { return kind == kFreed ? "QUOTA_FREED" : nullptr; }
};

}  // namespace holdfast::core
