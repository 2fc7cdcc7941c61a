// The node's end of the link of an agent. The agent is a client like any other: what it asks is
// validated, put under the principal of the link and checked against its rights, and what it is
// told has no capability of anybody else in it.
//
// A keepalive is held here, not in the log, and goes there when its time is over or one of the
// caller's leases was broken. No I/O, no clock; not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/auth/authenticator.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"
#include "service/relay/messages.h"

namespace holdfast::relay {

class ServiceEnd {
 public:
  static constexpr std::size_t kOpenMax = 100'000;     // asks without an answer
  static constexpr std::size_t kNamespacesMax = 1024;  // followed, and with keepalives, each
  static constexpr Duration kHoldMax = Seconds(60);
  static constexpr std::size_t kListsMax = 64;  // until their answers, which may be large, are sent

  struct Setting {
    auth::Caller caller;  // the identity that the link was opened with
    std::function<std::string()> cluster;
    // Decides whether `caller` may make the request, and audits a denial.
    std::function<Status(const engine::Request&)> permit;
    engine::WatchHub* hub = nullptr;  // outlives it
    std::function<void()> wake;       // the hub has something: Advance and TakeFrame are due
  };

  explicit ServiceEnd(Setting setting) : setting_(std::move(setting)) {}
  ~ServiceEnd();
  ServiceEnd(const ServiceEnd&) = delete;
  ServiceEnd& operator=(const ServiceEnd&) = delete;

  // After an error the link has to be broken off.
  Status OnFrame(std::string_view frame, BootTime now);
  // To a proposal with this tag.
  void OnReply(AskId id, engine::Reply&& reply);
  void Advance(BootTime now);
  BootTime NextWake() const;

  // For the engine, in this order.
  std::vector<engine::Proposal> TakeProposals() { return std::exchange(proposals_, {}); }
  std::vector<AskId> TakeAbandoned() { return std::exchange(abandoned_, {}); }
  // Only when the link has room: until then events wait in the hub, which has a bound. May be
  // empty.
  std::string TakeFrame();
  // False while the agent does not take its answers.
  bool TakesMore() const { return unsent_bytes_ < 4 * kFrameBytes; }

 private:
  struct Held {
    core::Command keep_alive;
    BootTime since{};
    BootTime until{};
  };
  // What goes back with the answer.
  struct Open {
    Duration held{};
    std::vector<core::Token> revoked;
    std::string database = {};  // of a change of Redis keys: its namespace
  };
  struct Revocations {
    engine::WatchId watch = 0;
    bool news = false;
    std::vector<core::Token> tokens;
  };

  void OnHello(const Hello& hello);
  void Greet(const engine::Reply& counts);
  Status Take(const Ask& ask, BootTime now);
  Result<engine::Request> Admit(const Ask& ask);
  bool CreatesMissingDatabase(const engine::Request& request);
  void Hold(AskId id, core::Command&& keep_alive, Duration hold, BootTime now);
  void ListenForRevocations();
  void BeginFeed(const Follow& follow);
  void EndFeed(const std::string& name_space);
  void Feed(const std::string& name_space, const engine::WatchItem& item);
  void Tell(AskId id, const engine::Reply& reply);

  const Setting setting_;
  std::uint32_t agents_level_ = 0;  // 0: no hello yet
  bool welcome_ = false;
  std::unordered_map<AskId, Open> open_;
  std::map<AskId, Held> held_;
  std::set<AskId> lists_;
  // For each Redis database, how many permitted changes of keys have found its namespace missing.
  std::map<std::string, std::size_t> missing_databases_;
  std::map<std::string, Revocations> revocations_;  // by namespace
  std::map<std::string, engine::WatchId> feeds_;
  std::vector<engine::Proposal> proposals_;
  std::vector<AskId> abandoned_;
  Down down_;
  std::size_t unsent_bytes_ = 0;
};

}  // namespace holdfast::relay
