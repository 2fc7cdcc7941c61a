// The commands, outcomes, queries and views of locks and elections. These are plain data.
// docs/reference/semantics.md says what each command does.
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
#include "service/core/runs/messages.h"
#include "service/core/terms.h"

namespace holdfast::core {

// The first feature level with shared locks.
inline constexpr std::uint32_t kSharedLocksLevel = 6;

// Returns the result of AddedFieldsLevel() for a message that may say something about shared locks.
constexpr std::uint32_t LevelIfShared(bool is_shared) {
  return is_shared ? kSharedLocksLevel : 0;
}

// How a request or a hold shares its lock. Wherever it is optional, nothing means exclusive.
struct Share {
  std::uint32_t limit = 0;  // The most permits that may be in use beside it. 0 means no limit.
  std::uint32_t permits = 1;

  bool HasSlot() const { return limit != 0 && permits == 1; }
  bool operator==(const Share&) const = default;
};

// Returns the share for the options as a caller gave them, or an error that names the wrong one.
Result<Share> MakeShare(std::optional<std::uint64_t> limit, std::optional<std::uint64_t> permits);

struct SharedHold {
  Share share;
  Token generation = 0;                    // The token in its fence (H7).
  std::optional<std::uint32_t> slot = {};  // It is set if the share has one (H8).

  bool operator==(const SharedHold&) const = default;
};

// The state of a lock that has shared holds, or lock-delays after them.
struct SharingView {
  std::uint32_t holders = 0;
  std::uint32_t delayed = 0;
  // These two include the holds that are in their lock-delay.
  std::uint32_t permits = 0;
  std::uint32_t limit = 0;  // The lowest, or 0 if no hold has one.

  bool operator==(const SharingView&) const = default;
};

// Commands.

// Acquires a lock. If `campaign` is set, it campaigns in an election, and `value` is what the
// leader proclaims.
struct Acquire {
  static constexpr CommandFacts kFacts{.name = "acquire",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .grants = true,
                                       .takes_space = true};
  std::string resource;
  // It is never empty, because a front generates one if the caller did not.
  std::string request_id;
  std::string owner;
  Duration ttl{};                       // 0 means the namespace's default.
  Id128 session{};                      // Zero means no session.
  Duration wait{};                      // 0 means one attempt without waiting.
  std::vector<MetadataEntry> metadata;  // Sorted by key.
  bool campaign = false;
  std::string value;
  ClientContext client;
  Id128 lease_id{};  // The engine generates it. It becomes the lease's id if the lock is granted.
  // With it, the command is stored and sent under a tag that earlier releases reject.
  std::optional<Share> share = {};

  std::uint32_t AddedFieldsLevel() const { return LevelIfShared(share.has_value()); }
  const char* Name() const {
    return campaign ? "campaign" : share.has_value() ? "acquire_shared" : kFacts.name;
  }
  const std::string* Subject() const { return &resource; }
  Id128& DrawnId() { return lease_id; }
};

struct Renew {
  static constexpr CommandFacts kFacts{.name = "renew",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kLease,
                                       .for_users = true,
                                       .lane = Lane::kRenewal};
  using Report = struct NotRenewed;
  std::string resource;
  Id128 lease_id{};

  const std::string* Subject() const { return &resource; }
};

struct Release {
  static constexpr CommandFacts kFacts{.name = "release",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kLease,
                                       .for_users = true};
  using Report = struct Released;
  std::string resource;
  Id128 lease_id{};

  const std::string* Subject() const { return &resource; }
};

struct Cancel {
  static constexpr CommandFacts kFacts{.name = "cancel",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true};
  std::string resource;
  std::string request_id;
  std::string owner;
  ClientContext client;

  const std::string* Subject() const { return &resource; }
};

// Reports that a waiter's connection is gone. It is ignored if the waiter has attached again since.
struct Detach {
  static constexpr CommandFacts kFacts{
      .name = "detach", .in_namespace = false, .engine_only = true};
  WaiterId waiter = 0;
  std::uint64_t attachment = 0;

  const std::string* Subject() const { return nullptr; }
  const std::string* Scope() const { return nullptr; }
};

struct Break {
  static constexpr CommandFacts kFacts{
      .name = "break", .at_agent = AtAgent::kForward, .caller_holds = Held::kNothing};
  std::string resource;
  std::string reason;
  bool dry_run = false;
  bool now = false;
  bool unsafe = false;
  Token token = 0;  // The one holder to break. 0 means all.

  std::uint32_t AddedFieldsLevel() const { return LevelIfShared(token != 0); }
  const std::string* Subject() const { return &resource; }
};

struct Proclaim {
  static constexpr CommandFacts kFacts{.name = "proclaim",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kLease,
                                       .for_users = true};
  using Report = struct Proclaimed;
  std::string resource;
  Id128 lease_id{};
  std::string value;

  const std::string* Subject() const { return &resource; }
};

// Outcomes. Each says whether the command did what was requested.

// The outcome of the engine's own commands, which have nothing to report.
struct Done {
  bool Succeeded() const { return true; }
};

// While a lease is being revoked, the last entry of HolderView::metadata has this key and the
// reason. A field of its own would make the view unreadable for older nodes and agents.
inline constexpr const char* kBreakReasonKey = "holdfast.break_reason";

// The holder of a resource, as other callers may see it.
struct HolderView {
  std::string owner;
  std::string principal;
  Token token = 0;
  Id128 lease_id{};  // Fronts print only its fingerprint.
  Duration held_for{};
  Duration left{};  // It is never negative.
  WallTime since{};
  bool provisional = false;
  bool revoking = false;
  Id128 session{};  // Fronts print only its fingerprint.
  std::vector<MetadataEntry> metadata;
  std::optional<SharedHold> shared = {};
};

struct Granted {
  Id128 lease_id{};
  Token token = 0;
  Duration ttl{};
  Duration remaining{};
  bool provisional = false;
  Guarantee guarantee = Guarantee::kAdvisory;
  WallTime expires_at{};  // For display only.
  std::optional<SharedHold> shared = {};

  std::uint32_t AddedFieldsLevel() const { return LevelIfShared(shared.has_value()); }
  bool Succeeded() const { return true; }
};

struct Refused {
  RefusalCode code = RefusalCode::kNone;
  Cause cause = Cause::kNone;  // For kEnded: how the lease ended.
  std::uint32_t queue_length = 0;
  std::optional<Duration> retry_after;
  std::unique_ptr<HolderView> holder;  // For kHeld, kWaitTimeout and kAlreadyHeld.
  std::string limit;  // For kQueueFull, kTenantLimit and kStateFull: the limit and its value.
  std::optional<SharingView> sharing = {};  // If it is set, `holder` is the oldest.

  std::uint32_t AddedFieldsLevel() const { return LevelIfShared(sharing.has_value()); }
  bool Succeeded() const { return false; }
};

// The request is waiting. Its outcome arrives later, as a Resolution with this waiter and
// attachment.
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
  Duration remaining{};  // For kRevoking and kHoldLimit: how long the lock is still held.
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
  // For a shared lock: its state before the break, and the first holders to which the break
  // applies.
  std::optional<SharingView> sharing = {};
  std::vector<HolderView> holders = {};

  std::uint32_t AddedFieldsLevel() const { return LevelIfShared(sharing.has_value()); }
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
  static constexpr QueryFacts kFacts{.name = "describe", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string resource;

  const std::string* Subject() const { return &resource; }
};
struct ListHolders {
  static constexpr QueryFacts kFacts{.name = "list_holders", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string resource;
  std::uint32_t page_size = 0;  // 0 means 100.
  Token after = 0;              // The page has the holders with higher tokens.

  const std::string* Subject() const { return &resource; }
};
struct List {
  static constexpr QueryFacts kFacts{.name = "list", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string prefix;
  std::uint32_t page_size = 0;  // 0 means 100.
  std::string after;  // The last resource of the previous page, or empty for the first page.

  const std::string* Subject() const { return &prefix; }
};
struct CheckToken {
  static constexpr QueryFacts kFacts{.name = "check_token", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string resource;
  Token token = 0;

  const std::string* Subject() const { return &resource; }
};
struct Leader {
  static constexpr QueryFacts kFacts{.name = "leader", .at_agent = AtAgent::kHandle};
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
  std::optional<Share> share = {};
};

struct TransitionView {
  std::uint64_t index = 0;
  WallTime at{};
  Cause cause = Cause::kNone;
  Token token = 0;
  std::string owner;
  std::string reason;
  // It is set for a shared hold, and says how many there were after the transition.
  std::optional<std::uint32_t> shared_holders = {};
};

struct ResourceView {
  std::string resource;
  ResourceState state = ResourceState::kFree;
  std::unique_ptr<HolderView> holder;
  Duration delay_left{};
  std::uint32_t queue_length = 0;
  std::vector<WaiterView> queue;            // Only Describe fills it.
  std::vector<TransitionView> transitions;  // Only Describe fills it, newest first.
  Guarantee guarantee = Guarantee::kAdvisory;
  std::string value;
  std::optional<SharingView> sharing = {};   // If it is set, `holder` is the oldest.
  std::vector<HolderView> holders = {};      // Only Describe fills it, and only for a shared lock.
  std::optional<RunView> last_success = {};  // Only Describe fills it.

  std::uint32_t AddedFieldsLevel() const;
};

struct HoldersView {
  std::vector<HolderView> holders;  // The oldest first.
  bool more = false;
};

struct ListView {
  std::vector<ResourceView> items;
  bool more = false;
  std::string last;  // If `more` is set, the next page starts after this resource.

  std::uint32_t AddedFieldsLevel() const;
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

// These validate a message without the state. kInvalidArgument names the field and its limit.
Status CheckMetadata(const std::vector<MetadataEntry>& metadata);
Status Check(const Share& share);
Status Check(const Acquire& command);
Status Check(const Renew& command);
Status Check(const Release& command);
Status Check(const Cancel& command);
Status Check(const Detach& command);
Status Check(const Break& command);
Status Check(const Proclaim& command);
Status Check(const Describe& query);
Status Check(const ListHolders& query);
Status Check(const List& query);
Status Check(const CheckToken& query);
Status Check(const Leader& query);

// Returns a hash of the request's parameters, which is never 0. It detects a request id that is
// reused for a different request (I6).
std::uint64_t FingerprintOf(const Acquire& command);

struct LockMessages {
  static constexpr std::uint32_t kPart = 0;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<Tag<1, Acquire>, Tag<2, Renew>, Tag<3, Release>, Tag<4, Cancel>,
                          Tag<5, Detach>, Tag<6, Break>, Tag<7, Proclaim>>;
  using Outcomes = Tagged<Tag<1, Done>, Tag<2, Granted>, Tag<3, Refused>, Tag<4, Queued>,
                          Tag<5, Renewed>, Tag<6, NotRenewed>, Tag<7, Released>, Tag<8, Cancelled>,
                          Tag<9, Broken>, Tag<10, Proclaimed>>;
  using Queries = Tagged<Tag<1, Describe>, Tag<2, List>, Tag<3, CheckToken>, Tag<4, Leader>,
                         Tag<200, ListHolders>>;
  using Views = Tagged<Tag<1, ResourceView>, Tag<2, ListView>, Tag<3, TokenView>,
                       Tag<4, LeaderView>, Tag<200, HoldersView>>;
  static const char* EventName(EventKind kind);
};

}  // namespace holdfast::core
