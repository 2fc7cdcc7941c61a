// What callers of the client see: plain structs that mirror the messages of proto/holdfast/v1. The
// API documents each field; here stands only what the client adds. Numeric values of the
// enumerations equal those of the API; a value that this build does not know becomes kUnspecified.
// Name() gives the upper-case name that the CLI prints.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/service_status.h"
#include "holdfast/time.h"

namespace holdfast::client {

// --- shared ---

enum class Guarantee { kUnspecified, kAdvisory, kFenced };

enum class Cause {
  kUnspecified,
  kReleased,
  kExpired,
  kSessionClosed,
  kSessionExpired,
  kBroken,
  kUnconfirmed,
  kCancelled,
  kWaitTimedOut,
  kDetachedTooLong,
  kNamespaceDeleted,
  kHandedOver,
  kAcquired,
  kNeverHeld,
  kHoldLimit,
  kRevoking,
};

HOLDFAST_API const char* Name(Guarantee guarantee);
HOLDFAST_API const char* Name(Cause cause);

enum class LockMode { kUnspecified, kExclusive, kShared };
HOLDFAST_API const char* Name(LockMode mode);

// How one hold or waiter shares a lock.
struct LockShare {
  std::uint32_t limit = 0;  // 0 means no limit.
  std::uint32_t permits = 1;
  // The token in the fence, which overlapping holds have in common. It is 0 for a waiter and in
  // events.
  std::uint64_t generation = 0;
};

// The state of a lock that has shared holds, or lock-delays after them.
struct LockSharing {
  std::uint32_t holders = 0;
  std::uint32_t delayed_holds = 0;   // These have expired, but still use their permits and slots.
  std::uint32_t permits_in_use = 0;  // It includes those of the delayed holds.
  std::uint32_t limit = 0;           // The lowest limit of these holds, or 0 if none has one.
};

// A process behind an agent, as that agent has seen it on its Unix socket.
struct ProcessInfo {
  std::string host;
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::string program;  // The name of the program, without its arguments.
};

struct Holder {
  std::string owner;
  std::string principal;
  std::uint64_t fencing_token = 0;
  std::string lease_fp;
  Duration held_for{};
  Duration lease_left{};
  WallTime since{};  // for display
  bool provisional = false;
  bool revoking = false;
  std::string on_session_fp;
  std::map<std::string, std::string> metadata;
  std::optional<LockShare> shared = std::nullopt;
  std::optional<std::uint32_t> slot = std::nullopt;
  std::optional<ProcessInfo> process = std::nullopt;
  std::string break_reason = {};  // Why the lease is being ended, while it is `revoking`.
};

// Lets the service forget answered request ids early; filled by the client, see watermark.h.
struct ClientContext {
  std::string client_id;
  std::uint64_t sequence = 0;
  std::uint64_t answered_below = 0;
};

// --- locks ---
// In every request an empty `namespace_name` means the client's own (ClientOptions).

struct AcquireRequest {
  std::string namespace_name;
  // The name of the lock: 1 to 1024 bytes of UTF-8 without control characters, in which %XX stands
  // for that byte. The `resource` of a result is the escaped form of the name.
  std::string resource;
  // Empty: the client makes one and acknowledges it by watermark. Give one (NewRequestId()) to be
  // able to ask again from elsewhere.
  std::string request_id;
  std::string owner;
  std::optional<Duration> ttl;  // absent and without session: the namespace's default
  std::string session_id;       // excludes ttl
  Duration wait{};              // 0: try once
  std::map<std::string, std::string> metadata;
  std::optional<ClientContext> context;
  // Whether other shared requests may hold the lock at the same time.
  // Elections, jobs that run once and Redlock are always exclusive, and reject these three options.
  bool shared = false;
  // The most permits that may be in use while this request holds the lock, from 1 to 1,000,000. It
  // implies `shared`, and makes the lock a semaphore.
  std::optional<std::uint32_t> limit = std::nullopt;
  // How many permits this request uses, from 1 (the default) to `limit`, which it needs.
  std::optional<std::uint32_t> permits = std::nullopt;

  bool is_shared() const { return shared || limit.has_value() || permits.has_value(); }
};

struct Grant {
  std::string lease_id;
  std::uint64_t fencing_token = 0;
  Duration ttl{};
  Duration remaining{};
  bool provisional = false;  // renew before use
  Guarantee guarantee = Guarantee::kUnspecified;
  WallTime expires_at{};  // for display
  std::string lease_fp;
  std::optional<LockShare> shared = std::nullopt;
  // A hold with a limit and one permit has a number below its limit, which no other hold has at the
  // same time.
  std::optional<std::uint32_t> slot = std::nullopt;

  // Returns the token of the fence. Shared holders use their generation, so that a guard does not
  // reject one of them because of another.
  std::uint64_t fence_token() const { return shared ? shared->generation : fencing_token; }
};

enum class RefusalCode {
  kUnspecified,
  kHeld,
  kWaitTimeout,
  kQueueFull,
  kTenantLimit,
  kDelayed,
  kCancelled,
  kAlreadyHeld,
  kAlreadyWaiting,
  kRequestIdReused,
  kEnded,
  kSessionEnded,
  kFencingRequired,
  kGrantsBlocked,
  kSuperseded,
  kStateFull,
};
HOLDFAST_API const char* Name(RefusalCode code);

struct Refusal {
  RefusalCode code = RefusalCode::kUnspecified;
  std::optional<Holder> holder;
  std::uint32_t queue_length = 0;
  std::optional<Duration> retry_after;
  Cause cause = Cause::kUnspecified;
  std::string limit;
  std::optional<LockSharing> sharing = std::nullopt;  // With it, `holder` is the oldest.
};

// Returns the spelling of a lock's name for people. It accepts the `resource` of any result, and
// what it returns names the same lock in any request.
HOLDFAST_API std::string ReadableName(const std::string& resource);

struct AcquireResult {
  std::string resource;
  std::string request_id;
  std::variant<Refusal, Grant> outcome;
  // When the attempt that was answered was sent: `remaining` counts from here.
  BootTime sent_at{};

  const Grant* granted() const { return std::get_if<Grant>(&outcome); }
  const Refusal* refused() const { return std::get_if<Refusal>(&outcome); }
  // Returns TOKEN@LOCK, which a guard checks. It is empty if the lock was refused.
  HOLDFAST_API std::string fence() const;
  // Returns TOKEN@LOCK/SLOT, for a guard of what the slot stands for. It is empty without a slot.
  HOLDFAST_API std::string slot_fence() const;
};

struct RenewRequest {
  std::string namespace_name;
  std::string resource;
  std::string lease_id;
};

struct Renewed {
  Duration ttl{};
  Duration remaining{};
};

struct NotRenewed {
  Cause cause = Cause::kUnspecified;
  Duration remaining{};  // kRevoking and kHoldLimit: still held for this long
  std::string reason;
};

struct RenewResult {
  std::string resource;
  std::variant<NotRenewed, Renewed> outcome;
  BootTime sent_at{};  // as in AcquireResult

  const Renewed* renewed() const { return std::get_if<Renewed>(&outcome); }
  const NotRenewed* not_renewed() const { return std::get_if<NotRenewed>(&outcome); }
};

struct ReleaseRequest {
  std::string namespace_name;
  std::string resource;
  std::string lease_id;
};

struct ReleaseResult {
  std::string resource;
  bool released = false;
  Cause cause = Cause::kUnspecified;
};

struct CancelRequest {
  std::string namespace_name;
  std::string resource;
  std::string request_id;
  std::string owner;  // as in the acquire
  std::optional<ClientContext> context;
};

enum class CancelOutcome {
  kUnspecified,
  kCancelledBeforeArrival,
  kWaiterRemoved,
  kProvisionalReleased,
  kStillGranted,
  kAlreadyOver,
  kNotYours,
  kMemoryFull,
};
HOLDFAST_API const char* Name(CancelOutcome outcome);

struct CancelResult {
  std::string resource;
  CancelOutcome outcome = CancelOutcome::kUnspecified;
};

enum class ResourceState { kUnspecified, kFree, kTaken, kInDelay };
HOLDFAST_API const char* Name(ResourceState state);

struct Waiter {
  std::string owner;
  std::string principal;
  Duration waiting_for{};
  Duration wait_left{};
  bool detached = false;
  std::optional<LockShare> shared = std::nullopt;
  bool blocks_queue = false;  // Describe sets it for the waiter that has to be served first.
};

struct Transition {
  std::uint64_t index = 0;
  WallTime at{};
  Cause cause = Cause::kUnspecified;
  std::uint64_t fencing_token = 0;
  std::string owner;
  std::string reason;
  // For a shared hold, how many of them there were after this transition.
  std::optional<std::uint32_t> holders = std::nullopt;
};

struct DescribeResult {
  std::string resource;
  std::string namespace_name;
  ResourceState state = ResourceState::kUnspecified;
  std::optional<Holder> holder;
  Duration delay_left{};
  std::vector<Waiter> queue;
  std::uint32_t queue_length = 0;
  std::vector<Transition> transitions;
  Guarantee guarantee = Guarantee::kUnspecified;
  std::string value;
  std::uint64_t index = 0;
  LockMode mode = LockMode::kUnspecified;  // A lock that is not held has none.
  std::optional<LockSharing> sharing = std::nullopt;
  // The oldest 100 holders of a shared lock, of which `holder` is the first. ListHolders has all.
  std::vector<Holder> holders = {};
};

struct ListHoldersRequest {
  std::string namespace_name = {};
  std::string resource = {};
  std::uint32_t page_size = 0;  // 0 means 100, and the maximum is 1000.
  std::string page_token = {};  // It is empty for the first page.
};

struct ListHoldersResult {
  std::string resource;
  std::vector<Holder> holders;  // The oldest comes first.
  std::string next_page_token;  // It is empty on the last page.
};

struct ListRequest {
  std::string namespace_name;
  std::string prefix;
  std::uint32_t page_size = 0;
  std::string page_token;
};

struct ListItem {
  std::string resource;
  ResourceState state = ResourceState::kUnspecified;
  std::optional<Holder> holder;
  std::uint32_t queue_length = 0;
  std::optional<LockSharing> sharing = std::nullopt;
};

struct ListResult {
  std::vector<ListItem> items;
  std::string next_page_token;
};

enum class TokenVerdict { kUnspecified, kCurrent, kOld, kNeverIssued };
HOLDFAST_API const char* Name(TokenVerdict verdict);

struct AllotResult {
  std::uint64_t fencing_token = 0;  // 0 if it is refused
  std::optional<Refusal> refusal;
};

struct CheckTokenResult {
  TokenVerdict verdict = TokenVerdict::kUnspecified;
  bool current = false;
  std::uint64_t index = 0;
};

struct BreakRequest {
  std::string namespace_name;
  std::string resource;
  std::string reason;
  bool dry_run = false;
  bool now = false;
  bool unsafe = false;
  // Breaks only the holder with this token, and not all of them.
  std::optional<std::uint64_t> fencing_token = std::nullopt;
};

enum class BreakOutcome {
  kUnspecified,
  kRevokingStarted,
  kEndedNow,
  kWouldBreak,
  kNotTaken,
  kUnsafeRefused,
};
HOLDFAST_API const char* Name(BreakOutcome outcome);

struct BreakResult {
  std::string resource;
  BreakOutcome outcome = BreakOutcome::kUnspecified;
  std::optional<Holder> holder;
  std::string next_owner;
  std::optional<LockSharing> sharing = std::nullopt;  // As it was before the break.
  // The oldest 100 shared holders to which the break applies.
  std::vector<Holder> holders = {};
};

struct WatchRequest {
  std::string namespace_name;
  std::string prefix;
  bool exact = false;
  std::uint64_t after_index = 0;
};

enum class WatchKind {
  kUnspecified,
  kGranted,
  kEnded,
  kRevoked,
  kWaiting,
  kWaiterLeft,
  kProclaimed,
  kConfirmed,
};
HOLDFAST_API const char* Name(WatchKind kind);

struct WatchEvent {
  std::uint64_t index = 0;
  WatchKind kind = WatchKind::kUnspecified;
  std::string resource;
  std::uint64_t fencing_token = 0;
  std::string owner;
  Cause cause = Cause::kUnspecified;
  std::string value;
  std::string reason;
  WallTime at{};
  LockMode mode = LockMode::kUnspecified;  // That of the hold or waiter which the event is about.
  std::optional<LockShare> shared = std::nullopt;
  std::optional<std::uint32_t> slot = std::nullopt;
  // In the mode kShared, how many holds the lock has after this event.
  std::optional<std::uint32_t> holders = std::nullopt;
};

struct WatchGap {
  std::uint64_t index = 0;
};

struct WatchStarted {
  std::uint64_t index = 0;
};

using WatchItem = std::variant<WatchStarted, WatchGap, WatchEvent>;

// --- sessions ---

struct OpenSessionRequest {
  std::string namespace_name;
  std::string request_id;  // as in AcquireRequest
  std::string owner;
  std::optional<Duration> ttl;
  std::optional<ClientContext> context;
};

struct SessionOpened {
  std::string session_id;
  std::string session_fp;
  Duration ttl{};
  Duration remaining{};
};

enum class SessionRefusal {
  kUnspecified,
  kSessionLimit,
  kRequestIdReused,
  kEnded,
  kGrantsBlocked,
};
HOLDFAST_API const char* Name(SessionRefusal reason);

struct SessionRefused {
  SessionRefusal reason = SessionRefusal::kUnspecified;
  std::string limit;
};

struct OpenSessionResult {
  std::string request_id;
  std::variant<SessionRefused, SessionOpened> outcome;
  BootTime sent_at{};  // as in AcquireResult

  const SessionOpened* opened() const { return std::get_if<SessionOpened>(&outcome); }
  const SessionRefused* refused() const { return std::get_if<SessionRefused>(&outcome); }
};

struct KeepAliveRequest {
  std::string namespace_name;
  std::string session_id;
};

struct KeepAliveResult {
  bool alive = false;
  Duration remaining{};
  Cause cause = Cause::kUnspecified;
  std::uint64_t revocations = 0;
  BootTime sent_at{};  // as in AcquireResult
};

struct CloseSessionRequest {
  std::string namespace_name;
  std::string session_id;
};

struct CloseSessionResult {
  bool closed = false;
  Cause cause = Cause::kUnspecified;
};

struct SessionDescription {
  bool alive = false;
  std::string owner;
  Duration ttl{};
  Duration remaining{};
  std::uint32_t holds = 0;
  std::uint32_t waits = 0;
  Cause cause = Cause::kUnspecified;
};

// --- elections ---

struct CampaignRequest {
  AcquireRequest acquire;
  std::string value;
};

struct ProclaimRequest {
  std::string namespace_name;
  std::string resource;
  std::string lease_id;
  std::string value;
};

struct ProclaimResult {
  bool proclaimed = false;
  Cause cause = Cause::kUnspecified;
};

struct LeaderInfo {
  bool vacant = true;
  std::string value;
  std::uint64_t fencing_token = 0;
  std::string owner;
  WallTime since{};
  Duration lease_left{};
  std::uint64_t index = 0;
};

// --- administration ---

// Absent fields keep their value (set) or the default (create).
struct Policy {
  Guarantee protection = Guarantee::kUnspecified;  // kUnspecified: absent
  std::optional<bool> strict;
  std::optional<Duration> ttl_default;
  std::optional<Duration> ttl_min;
  std::optional<Duration> ttl_max;
  std::optional<Duration> hold_max;
  std::optional<Duration> wait_max;
  std::optional<std::uint32_t> waiters_per_resource;
  std::optional<std::uint32_t> waiters_per_tenant;
  std::optional<std::uint32_t> holds_per_tenant;
  std::optional<std::uint32_t> sessions_per_tenant;
  std::optional<Duration> lock_delay;
  std::optional<Duration> request_memory;
  std::optional<std::uint64_t> request_bytes_per_tenant;
  std::optional<Duration> detach_grace;
  std::optional<Duration> redis_ttl_max = std::nullopt;
  std::optional<bool> redis_endless_locks = std::nullopt;
  std::optional<std::uint32_t> runs_per_tenant = std::nullopt;
  std::optional<std::uint32_t> holders_per_resource = std::nullopt;
  std::optional<std::uint32_t> quota_share_percent = std::nullopt;
};

enum class NamespaceOutcome { kUnspecified, kOk, kNotFound, kExists, kNotEmpty, kLimit };
HOLDFAST_API const char* Name(NamespaceOutcome outcome);

struct NamespaceResult {
  NamespaceOutcome outcome = NamespaceOutcome::kUnspecified;
  std::string name;
  Policy policy;
};

struct FeatureLevelResult {
  std::uint32_t level = 0;
  bool accepted = false;
};

}  // namespace holdfast::client
