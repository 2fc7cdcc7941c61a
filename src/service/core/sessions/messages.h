// The commands, outcomes, queries and views of sessions.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

struct OpenSession {
  static constexpr CommandFacts kFacts{.name = "open_session",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .takes_space = true};
  std::string request_id;
  std::string owner;
  Duration ttl{};  // 0 means the namespace's default.
  ClientContext client;
  Id128 session_id{};  // The engine generates it.

  const std::string* Subject() const { return nullptr; }
  Id128& DrawnId() { return session_id; }
};

struct KeepAlive {
  static constexpr CommandFacts kFacts{.name = "keep_alive",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kSession,
                                       .for_users = true,
                                       .lane = Lane::kSessionRenewal};
  using Report = struct SessionKept;
  Id128 session_id{};

  const std::string* Subject() const { return nullptr; }
};

struct CloseSession {
  static constexpr CommandFacts kFacts{.name = "close_session",
                                       .at_agent = AtAgent::kHandle,
                                       .caller_holds = Held::kSession,
                                       .for_users = true};
  using Report = struct SessionClosed;
  Id128 session_id{};

  const std::string* Subject() const { return nullptr; }
};

struct SessionOpened {
  Id128 session_id{};
  Duration ttl{};
  Duration remaining{};

  bool Succeeded() const { return true; }
};

enum class SessionRefusal : std::uint8_t {
  kLimit = 1,
  kRequestIdReused = 2,
  kEnded = 3,
  kGrantsBlocked = 4
};
constexpr bool EnumInRange(SessionRefusal reason) {
  return reason >= SessionRefusal::kLimit && reason <= SessionRefusal::kGrantsBlocked;
}
const char* SessionRefusalName(SessionRefusal reason);  // "SESSION_LIMIT"

struct SessionRefused {
  SessionRefusal reason = SessionRefusal::kLimit;
  std::string limit;

  bool Succeeded() const { return false; }
};

struct SessionKept {
  bool alive = false;
  Duration remaining{};
  Cause cause = Cause::kNone;
  // Rises when a hold stops being renewed by the session's keepalives.
  std::uint64_t revocations = 0;

  bool Succeeded() const { return alive; }
};

struct SessionClosed {
  bool closed = false;
  Cause cause = Cause::kNone;

  bool Succeeded() const { return closed; }
};

struct DescribeSession {
  static constexpr QueryFacts kFacts{.name = "describe_session", .at_agent = AtAgent::kHandle};
  std::string name_space;
  Id128 session_id{};

  const std::string* Subject() const { return nullptr; }
};

struct SessionView {
  bool alive = false;
  std::string owner;
  Duration ttl{};
  Duration remaining{};
  std::uint32_t holds = 0;
  std::uint32_t waits = 0;
  Cause cause = Cause::kNone;
};

Status Check(const OpenSession& command);
Status Check(const KeepAlive& command);
Status Check(const CloseSession& command);
Status Check(const DescribeSession& query);

// Returns a hash of the request's parameters, which is never 0. It detects a request id that is
// reused for a different request (I6).
std::uint64_t FingerprintOf(const OpenSession& command);

struct SessionMessages {
  static constexpr std::uint32_t kPart = 0;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<Tag<8, OpenSession>, Tag<9, KeepAlive>, Tag<10, CloseSession>>;
  using Outcomes = Tagged<Tag<11, SessionOpened>, Tag<12, SessionRefused>, Tag<13, SessionKept>,
                          Tag<14, SessionClosed>>;
  using Queries = Tagged<Tag<5, DescribeSession>>;
  using Views = Tagged<Tag<5, SessionView>>;
  static const char* EventName(EventKind kind);
};

}  // namespace holdfast::core
