// Everything that locks and elections can be asked, and what they answer. Data only; what each
// command does is in docs/SEMANTICS.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/namespaces/policy.h"
#include "service/core/terms.h"

namespace holdfast::core {

// Commands.

// An acquire, or a campaign if `campaign`: then `value` is what the leader proclaims.
struct Acquire {
  static constexpr CommandFacts kFacts{.name = "acquire", .takes_space = true};
  std::string resource;
  std::string request_id;  // never empty here: fronts make one if the caller did not
  std::string owner;
  Duration ttl{};                       // 0: the namespace's default
  Id128 session{};                      // zero: none
  Duration wait{};                      // 0: try once
  std::vector<MetadataEntry> metadata;  // sorted by key
  bool campaign = false;
  std::string value;
  ClientContext client;
  Id128 lease_id{};  // drawn by the engine; becomes the lease's id if this is granted

  const char* Name() const { return campaign ? "campaign" : kFacts.name; }
  const std::string* Subject() const { return &resource; }
  Id128& DrawnId() { return lease_id; }
};

struct Renew {
  static constexpr CommandFacts kFacts{.name = "renew", .lane = Lane::kRenewal};
  std::string resource;
  Id128 lease_id{};

  const std::string* Subject() const { return &resource; }
};

struct Release {
  static constexpr CommandFacts kFacts{.name = "release"};
  std::string resource;
  Id128 lease_id{};

  const std::string* Subject() const { return &resource; }
};

struct Cancel {
  static constexpr CommandFacts kFacts{.name = "cancel"};
  std::string resource;
  std::string request_id;
  std::string owner;
  ClientContext client;

  const std::string* Subject() const { return &resource; }
};

// A waiter's connection is gone. Ignored unless it is still at this attachment.
struct Detach {
  static constexpr CommandFacts kFacts{
      .name = "detach", .in_namespace = false, .engine_only = true};
  WaiterId waiter = 0;
  std::uint64_t attachment = 0;

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

struct Break {
  static constexpr CommandFacts kFacts{.name = "break"};
  std::string resource;
  std::string reason;
  bool dry_run = false;
  bool now = false;
  bool unsafe = false;

  const std::string* Subject() const { return &resource; }
};

struct Proclaim {
  static constexpr CommandFacts kFacts{.name = "proclaim"};
  std::string resource;
  Id128 lease_id{};
  std::string value;

  const std::string* Subject() const { return &resource; }
};

// Outcomes. Each tells whether it did what was asked.

// There is nothing to tell: the answer to commands of the engine.
struct Done {
  bool Succeeded() const { return true; }
};

// Who holds a resource, as others may see it.
struct HolderView {
  std::string owner;
  std::string principal;
  Token token = 0;
  Id128 lease_id{};  // fronts print only its fingerprint
  Duration held_for{};
  Duration left{};  // never negative
  WallTime since{};
  bool provisional = false;
  bool revoking = false;
  Id128 session{};  // fronts print only its fingerprint
  std::vector<MetadataEntry> metadata;
};

struct Granted {
  Id128 lease_id{};
  Token token = 0;
  Duration ttl{};
  Duration remaining{};
  bool provisional = false;
  Guarantee guarantee = Guarantee::kAdvisory;
  WallTime expires_at{};  // display only

  bool Succeeded() const { return true; }
};

struct Refused {
  RefusalCode code = RefusalCode::kNone;
  Cause cause = Cause::kNone;  // kEnded: how
  std::uint32_t queue_length = 0;
  std::optional<Duration> retry_after;
  std::unique_ptr<HolderView> holder;  // kHeld, kWaitTimeout, kAlreadyHeld
  std::string limit;  // kQueueFull, kTenantLimit, kStateFull: which, with its value

  bool Succeeded() const { return false; }
};

// The request waits; its answer comes later as a Resolution with this waiter and attachment.
struct Queued {
  WaiterId waiter = 0;
  std::uint64_t attachment = 0;
  std::uint32_t queue_length = 0;

  bool Succeeded() const { return true; }
};

struct Renewed {
  Duration ttl{};
  Duration remaining{};

  bool Succeeded() const { return true; }
};

struct NotRenewed {
  Cause cause = Cause::kNone;
  Duration remaining{};  // kRevoking, kHoldLimit: still held for this long
  std::string reason;

  bool Succeeded() const { return false; }
};

struct Released {
  bool released = false;
  Cause cause = Cause::kNone;

  bool Succeeded() const { return released; }
};

enum class CancelResult : std::uint8_t {
  kBeforeArrival = 1,
  kWaiterRemoved = 2,
  kProvisionalReleased = 3,
  kStillGranted = 4,
  kAlreadyOver = 5,
  kNotYours = 6,
  kMemoryFull = 7,
};
constexpr bool EnumInRange(CancelResult result) {
  return result >= CancelResult::kBeforeArrival && result <= CancelResult::kMemoryFull;
}
const char* CancelResultName(CancelResult result);  // "WAITER_REMOVED"

struct Cancelled {
  CancelResult result = CancelResult::kAlreadyOver;

  bool Succeeded() const {
    return result != CancelResult::kNotYours && result != CancelResult::kMemoryFull;
  }
};

enum class BreakResult : std::uint8_t {
  kRevoking = 1,
  kEndedNow = 2,
  kWouldBreak = 3,
  kNotTaken = 4,
  kUnsafeRefused = 5,
};
constexpr bool EnumInRange(BreakResult result) {
  return result >= BreakResult::kRevoking && result <= BreakResult::kUnsafeRefused;
}
const char* BreakResultName(BreakResult result);  // "ENDED_NOW"

struct Broken {
  BreakResult result = BreakResult::kNotTaken;
  std::unique_ptr<HolderView> holder;
  std::string next_owner;

  bool Succeeded() const {
    return result != BreakResult::kNotTaken && result != BreakResult::kUnsafeRefused;
  }
};

struct Proclaimed {
  bool proclaimed = false;
  Cause cause = Cause::kNone;

  bool Succeeded() const { return proclaimed; }
};

// Queries.

struct Describe {
  static constexpr QueryFacts kFacts{.name = "describe"};
  std::string name_space;
  std::string resource;

  const std::string* Subject() const { return &resource; }
};
struct List {
  static constexpr QueryFacts kFacts{.name = "list"};
  std::string name_space;
  std::string prefix;
  std::uint32_t page_size = 0;  // 0: 100
  std::string after;            // the last resource of the page before; empty: from the start

  const std::string* Subject() const { return &prefix; }
};
struct CheckToken {
  static constexpr QueryFacts kFacts{.name = "check_token"};
  std::string name_space;
  std::string resource;
  Token token = 0;

  const std::string* Subject() const { return &resource; }
};
struct Leader {
  static constexpr QueryFacts kFacts{.name = "leader"};
  std::string name_space;
  std::string resource;

  const std::string* Subject() const { return &resource; }
};

// Views.

enum class ResourceState : std::uint8_t { kFree = 1, kTaken = 2, kDelayed = 3 };
constexpr bool EnumInRange(ResourceState state) {
  return state >= ResourceState::kFree && state <= ResourceState::kDelayed;
}
const char* ResourceStateName(ResourceState state);  // "TAKEN"

struct WaiterView {
  std::string owner;
  std::string principal;
  Duration waiting_for{};
  Duration wait_left{};
  bool detached = false;
};

struct TransitionView {
  std::uint64_t index = 0;
  WallTime at{};
  Cause cause = Cause::kNone;
  Token token = 0;
  std::string owner;
  std::string reason;
};

struct ResourceView {
  std::string resource;
  ResourceState state = ResourceState::kFree;
  std::unique_ptr<HolderView> holder;
  Duration delay_left{};
  std::uint32_t queue_length = 0;
  std::vector<WaiterView> queue;            // Describe only
  std::vector<TransitionView> transitions;  // Describe only; newest first
  Guarantee guarantee = Guarantee::kAdvisory;
  std::string value;
};

struct ListView {
  std::vector<ResourceView> items;
  bool more = false;
  std::string last;  // with `more`: go on after this resource
};

enum class TokenVerdict : std::uint8_t { kCurrent = 1, kOld = 2, kNeverIssued = 3 };
constexpr bool EnumInRange(TokenVerdict verdict) {
  return verdict >= TokenVerdict::kCurrent && verdict <= TokenVerdict::kNeverIssued;
}
const char* TokenVerdictName(TokenVerdict verdict);  // "CURRENT"

struct TokenView {
  TokenVerdict verdict = TokenVerdict::kOld;
};

struct LeaderView {
  bool vacant = true;
  std::string value;
  Token token = 0;
  std::string owner;
  WallTime since{};
  Duration left{};
};

// What a message may say by itself; kInvalidArgument names the field and its limit.
Status Check(const Acquire& command);
Status Check(const Renew& command);
Status Check(const Release& command);
Status Check(const Cancel& command);
Status Check(const Detach& command);
Status Check(const Break& command);
Status Check(const Proclaim& command);
Status Check(const Describe& query);
Status Check(const List& query);
Status Check(const CheckToken& query);
Status Check(const Leader& query);

// Never 0. Equal for equal parameters of a request: one id is for one request (I6).
std::uint64_t FingerprintOf(const Acquire& command);

struct LockMessages {
  static constexpr std::uint32_t kPart = 0;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Types<Acquire, Renew, Release, Cancel, Detach, Break, Proclaim>;
  using Outcomes = Types<Done, Granted, Refused, Queued, Renewed, NotRenewed, Released, Cancelled,
                         Broken, Proclaimed>;
  using Queries = Types<Describe, List, CheckToken, Leader>;
  using Views = Types<ResourceView, ListView, TokenView, LeaderView>;
  static const char* EventName(EventKind kind);
};

}  // namespace holdfast::core
