// Judges what clients saw of a service: a list of operations with the times at which they were
// asked and answered. It knows nothing of the service's log or state, so that it serves real
// clusters (`holdfast verify`), simulated ones and recorded histories alike. Each rule has a name:
//
//   I1 two exclusive leases of one resource were proven current at once
//   I2 tokens: none twice, and a grant that was asked for after another one was answered has the
//      larger, over all resources
//   I3 a protected resource that took a token takes none below it, and refuses no other
//   I4 an id of an old lease renews and releases nothing
//   I6 one request id has one answer
//   I7 what was promised to last is neither granted to another nor said to be over before
//   I8 a client that checks its lease never acts after its promise, or beside the next holder
//   session   what is over is never safe again
//   election  the tokens of leaders that one observer sees rise, and no query goes back in time
//   linearizable  there is one order that explains all answers about a resource (linearizability.h)
//
// These rules are about shared locks:
//
//   mode           A grant has the mode, the limit and the permits that were requested.
//   compatibility  An exclusive hold and a shared one never exist together.
//   limit          The permits in use exceed no holder's limit.
//   slot           A slot is below its limit, has one holder at a time, and its tokens rise.
//   order          A later request does not overtake a waiter that is attached.
//   fence          Overlapping readers have one generation, which lies between the writers' tokens.
//
// What an operation without an answer did is open: it may take effect at any later time, or never.
// No I/O, clock or threads.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/outcome.h"

namespace holdfast::check {

enum class ClientOpKind : std::uint8_t {
  kAcquire,  // and campaign
  kRenew,
  kRelease,  // and resign
  kCancel,
  kBreakNow,
  kOpenSession,
  kKeepAlive,
  kCloseSession,
  kWrite,         // to what the lock protects
  kLeader,        // who leads now?
  kObserve,       // a stream showed a leader; it may come late
  kHoldState,     // what the client's library says of a lease
  kSessionState,  // and of a session
  kSeenWaiting,   // A query showed the acquire with this request ID as an attached waiter.
};
inline constexpr std::size_t kClientOpKinds = 14;
const char* ClientOpKindName(ClientOpKind kind);  // "acquire"

enum class ClientAnswer : std::uint8_t {
  kNone,     // there was none
  kNotDone,  // it surely did nothing: it reached nobody, or was turned away
  kYes,      // granted, renewed, released, opened, kept, closed, accepted, seen
  kNo,       // refused, not renewed, ...: `refusal`, `cause` or `cancel` says why
};

// As the library shows a lease or a session; only what the grammar needs.
enum class ClientState : std::uint8_t {
  kWanted,    // asked for, or being confirmed
  kSafe,      // held, also while it cannot be renewed
  kJeopardy,  // of a session
  kGoing,     // being released or closed
  kOver,      // lost, expired, released, closed, not acquired: final
};

// All times on one clock. Fields that a kind does not have stay as they are.
struct ClientOp {
  ClientOpKind kind = ClientOpKind::kAcquire;
  ClientAnswer answer = ClientAnswer::kNone;
  std::string client;
  std::string name_space;
  std::string resource;
  std::string request_id;
  std::string lease;      // that was granted, or is asked about
  std::string session;    // that was opened or is asked about; that an acquire names
  core::Token token = 0;  // that was granted, written with or seen; 0: nobody leads
  BootTime invoked{};     // of its first attempt
  std::optional<BootTime> answered;
  // Of the attempt that was answered, which `remaining` counts from; absent: `invoked`.
  std::optional<BootTime> sent;
  Duration remaining{};
  Duration ttl{};   // that an acquire asked for; zero: unknown, so it promises nothing
  Duration wait{};  // of an acquire
  bool provisional = false;
  std::uint64_t revocations = 0;  // of a keepalive
  core::RefusalCode refusal = core::RefusalCode::kNone;
  core::Cause cause = core::Cause::kNone;
  std::optional<core::CancelResult> cancel;
  bool checked = false;  // kWrite: the client checked its lease after `invoked`, and may write
  std::uint64_t position = 0;  // kWrite: counts what its resource has decided; 0: not known
  ClientState state = ClientState::kWanted;
  std::optional<core::Share> share = {};  // What an acquire requested. Nothing means exclusive.
  // What an acquire was granted, if that is shared. The generation is the token in its fence.
  std::optional<core::SharedHold> hold = {};
  std::optional<core::Token> slot_token = {};  // The token in the grant's slot fence, if recorded.
  // A write with this goes to the guard of that slot, and not to the guard of the whole lock.
  std::optional<std::uint32_t> guard_slot = {};
};

enum class ClientRule : std::uint8_t {
  kI1,
  kI2,
  kI3,
  kI4,
  kI6,
  kI7,
  kI8,
  kSession,
  kElection,
  kLinearizable,
  kMode,
  kCompatibility,
  kLimit,
  kSlot,
  kOrder,
  kFence,
};
inline constexpr std::size_t kClientRules = 16;
// The rules from this position on are about shared locks.
inline constexpr std::size_t kFirstSharedClientRule = static_cast<std::size_t>(ClientRule::kMode);
const char* ClientRuleName(ClientRule rule);  // "I1"

struct ClientViolation {
  ClientRule rule = ClientRule::kI1;
  std::string name_space;
  std::string resource;  // empty: of a session
  std::string text;
  std::vector<std::size_t> ops;  // of the history, that contradict each other
  BootTime at{};
};

struct RuleFigures {
  std::uint64_t checked = 0;
  std::uint64_t violated = 0;
};

struct UndecidedResource {
  std::string name_space;
  std::string resource;
  std::size_t operations = 0;
  std::uint64_t steps = 0;
};

struct ClientCheckOptions {
  // By how much clocks of the service and of the history may differ in rate, in parts per million.
  std::int64_t rate_error_ppm = 1000;
  // For how long the service surely remembers a request id after its answer.
  Duration request_memory = Seconds(600);
  std::size_t violations_max = 20;  // of each rule that are kept; all are counted
  // Of the search for one resource.
  std::uint64_t steps_max = 5'000'000;
  std::size_t states_max = 200'000;
  Duration lock_delay{};  // The lock-delay of every namespace in the history is at least this.
};

struct ClientVerdict {
  std::array<RuleFigures, kClientRules> rules{};
  std::vector<ClientViolation> violations;
  std::vector<UndecidedResource> undecided;
  std::uint64_t operations = 0;
  std::uint64_t without_answer = 0;
  // Of these: asking again, or the only order that is possible, told what they did.
  std::uint64_t resolved = 0;

  const RuleFigures& of(ClientRule rule) const { return rules[static_cast<std::size_t>(rule)]; }
  std::uint64_t violated() const;
  // Neither violated nor undecided.
  bool sound() const { return violated() == 0 && undecided.empty(); }
  // The first violation in one line, or empty.
  std::string First() const;
};

// In any order.
ClientVerdict JudgeClientHistory(const std::vector<ClientOp>& history,
                                 const ClientCheckOptions& options = {});

}  // namespace holdfast::check
