// Everything that the quota coordinator keeps can be asked, and what it answers. docs/QUOTA.md has
// the rules, Q1 to Q12, which the comments name.
//
// A pool is a rate and a burst that several regions share. An agent spends them in a region, from
// leases that it renews all at once. Sizes and tokens are thousandths (common/base/quota_size.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

struct PoolRegion {
  std::string name;
  std::uint32_t weight = 1;  // 1 .. 1,000
  QuotaSize floor;           // is always theirs
  bool operator==(const PoolRegion&) const = default;
};

struct PoolSpec {
  QuotaSize limit;                  // R and B
  std::vector<PoolRegion> regions;  // sorted by name, 1 .. 64
  Duration lease = Seconds(10);     // L, 1 s .. 60 s
  MilliTokens reserve = 0;          // E, of each region; 0: strict
  bool funded = true;               // reserves are part of B
  bool shadow = false;              // counts, and refuses nothing
  bool operator==(const PoolSpec&) const = default;
};

// What an agent is leased of one pool.
struct QuotaLease {
  QuotaSize size;
  MilliTokens reserve = 0;
  bool shadow = false;
  bool operator==(const QuotaLease&) const = default;
};

// Another size for a lease (Q4). An agent applies each epoch once, and none that is lower.
struct QuotaOffer {
  std::string pool;
  std::uint64_t epoch = 0;
  QuotaLease lease;
  MilliTokens credit = 0;      // tokens that come with it
  MilliTokens pool_burst = 0;  // a larger cost can never be paid for
};

// Makes the pool, or changes it.
struct SetPool {
  static constexpr CommandFacts kFacts{.name = "set_pool", .takes_space = true};
  std::string pool;
  PoolSpec spec;

  const std::string* Subject() const { return &pool; }
};

// The pool is gone when nothing of it is leased any more.
struct DropPool {
  static constexpr CommandFacts kFacts{.name = "drop_pool"};
  std::string pool;

  const std::string* Subject() const { return &pool; }
};

struct QuotaWish {
  std::string agent;
  QuotaSize size;
  MilliTokens reserve = 0;
};

// What the coordinator would like the agents to have of one pool. Growth is cut to what is free.
struct OfferQuota {
  static constexpr CommandFacts kFacts{.name = "offer_quota", .engine_only = true};
  std::string pool;
  std::vector<QuotaWish> wishes;

  const std::string* Subject() const { return &pool; }
};

struct QuotaReceipt {
  std::string pool;
  std::uint64_t epoch = 0;
  MilliTokens cut = 0;  // tokens that did not fit into the new burst
};

// An agent's sign of life, for all its leases.
struct RenewQuota {
  static constexpr CommandFacts kFacts{.name = "renew_quota", .lane = Lane::kRenewal};
  std::string agent;
  std::string region;
  std::uint64_t start = 0;  // rises with each start of the agent
  bool first = false;       // of this start: the older ones are over (Q7)
  std::vector<QuotaReceipt> receipts;

  const std::string* Subject() const { return nullptr; }
};

struct QuotaBalance {
  std::string pool;
  MilliTokens tokens = 0;
};

// The agent admits nothing any more, and gives back what it has (Q6).
struct LeaveQuota {
  static constexpr CommandFacts kFacts{.name = "leave_quota"};
  std::string agent;
  std::uint64_t start = 0;
  std::vector<QuotaBalance> balances;

  const std::string* Subject() const { return nullptr; }
};

struct PoolSet {
  bool accepted = false;
  std::string limit;   // not accepted: which, with its value
  QuotaSize in_force;  // what is in force now: more than was asked while more is leased (Q9)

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
  std::vector<Offer> offers;  // those that say something new

  bool Succeeded() const { return true; }
};

struct QuotaRenewed {
  Duration length{};               // from the first sending of this renewal
  std::vector<QuotaOffer> offers;  // that wait for a receipt, at most kOffersPerAnswer

  bool Succeeded() const { return true; }
};

enum class QuotaRefusal : std::uint8_t {
  kOver = 1,        // the agent's leases have ended: it starts anew
  kOlderStart = 2,  // another process runs under this id
  kTooMany = 3,     // agents
};
constexpr bool EnumInRange(QuotaRefusal refusal) {
  return refusal >= QuotaRefusal::kOver && refusal <= QuotaRefusal::kTooMany;
}
const char* QuotaRefusalName(QuotaRefusal refusal);  // "OVER"

struct QuotaRefused {
  QuotaRefusal reason = QuotaRefusal::kOver;

  bool Succeeded() const { return false; }
};

struct DescribePool {
  static constexpr QueryFacts kFacts{.name = "describe_pool"};
  std::string name_space;
  std::string pool;

  const std::string* Subject() const { return &pool; }
};

struct ListPools {
  static constexpr QueryFacts kFacts{.name = "list_pools"};
  std::string name_space;
  std::string prefix;
  std::uint32_t page_size = 0;  // 0: 100
  std::string after;            // the last pool of the page before; empty: from the start

  const std::string* Subject() const { return &prefix; }
};

struct PoolLeaseView {
  std::string agent;
  std::string region;
  std::uint64_t epoch = 0;
  QuotaLease lease;    // as last acknowledged
  QuotaLease offered;  // the same, unless an offer waits for its receipt
  bool acknowledged = true;
  Duration left{};  // how much longer the agent counts; never negative
};

struct PoolView {
  std::string pool;
  bool exists = false;
  PoolSpec spec;
  QuotaSize in_force;
  QuotaSize free;       // what no lease counts
  MilliTokens pot = 0;  // tokens that are with no agent
  std::vector<PoolLeaseView> leases;
};

struct PoolsView {
  std::vector<PoolView> pools;
  bool more = false;
  std::string last;  // with `more`: go on after this pool
};

Status Check(const SetPool& command);
Status Check(const DropPool& command);
Status Check(const OfferQuota& command);
Status Check(const RenewQuota& command);
Status Check(const LeaveQuota& command);
Status Check(const DescribePool& query);
Status Check(const ListPools& query);

struct QuotaMessages {
  static constexpr std::uint32_t kPart = 1;
  static constexpr std::uint32_t kFirstLevel = 2;
  using Commands = Types<SetPool, DropPool, OfferQuota, RenewQuota, LeaveQuota>;
  using Outcomes = Types<PoolSet, PoolDropped, QuotaOffered, QuotaRenewed, QuotaRefused>;
  using Queries = Types<DescribePool, ListPools>;
  using Views = Types<PoolView, PoolsView>;

  // An agent has ended: what it had of this pool is free.
  static constexpr auto kFreed = PartKind<EventKind>(kPart, 1);
  static const char* EventName(EventKind kind) { return kind == kFreed ? "QUOTA_FREED" : nullptr; }
};

}  // namespace holdfast::core
