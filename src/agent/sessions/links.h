// The links of an agent to the service: one for each credential that its processes present. Chooses
// the node, notices one that is silent or does not reach the log, and gives every ask exactly one
// end. It never sends anything again: that is up to who asked. No I/O, no clock; not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "agent/sessions/output.h"
#include "service/relay/messages.h"

namespace holdfast::sidecar {

using relay::AskId;

// How an ask has ended. kUnknownOutcome if its link broke, for a query kUnavailable.
struct Heard {
  engine::Reply reply;
  Timing timing;
  std::vector<core::Token> revoked;  // on the back of a keepalive
};
using OnHeard = std::function<void(Heard&)>;

// What gossip says of the nodes of the cluster, by the addresses for their clients.
struct Routes {
  std::vector<std::string> good;  // the best first
  std::vector<std::string> bad;
  bool operator==(const Routes&) const = default;
};

struct Identity {
  std::string authorization;
  std::string principal;  // as the service has last said; empty: it never has
  // As the service has last said; absent if it is too old to say. The agent never denies a request
  // itself. It uses them to avoid answering one that the service would deny.
  std::optional<auth::Caller> rights;
  bool up = false;
  std::optional<Error> trouble;  // why it is not
  // The service will not have it: to ask again at once is of no use.
  bool IsRefused() const { return trouble.has_value() && trouble->code != ErrorCode::kUnavailable; }

  LinkId link = 0;  // 0: none
  std::string address;
  bool is_learned = false;      // that address, and not configured
  std::set<std::string> tried;  // since it was last up for a while
  BootTime since{};             // of the link; without one: when to dial
  BootTime down_since{};
  BootTime used_at{};
  BootTime heard_at{};
  BootTime failing_since = kNever;            // nothing but errors
  std::set<std::pair<BootTime, AskId>> open;  // by when each should be answered
  relay::Up unsent;
  std::size_t unsent_bytes = 0;
};

class Links {
 public:
  static constexpr std::size_t kIdentitiesMax = 256;
  // Of a node that owes an answer.
  static constexpr Duration kPatience = Seconds(3);

  struct Hooks {
    std::function<void(Identity&)> on_change;  // it is up, or has trouble
    std::function<void(Identity&, relay::Fed&&)> on_fed;
  };

  struct Setting {
    std::vector<std::string> endpoints;  // at least one
    std::uint32_t level = 0;             // as in relay::Hello
    bool has_tls = false;
    bool has_credential = false;  // the agent itself
  };

  // `out` outlives it.
  Links(Setting setting, Hooks hooks, Output& out)
      : setting_(std::move(setting)), hooks_(std::move(hooks)), out_(out) {}

  // It has a link from now on, until it is not used for a while. Null: there are too many.
  Identity* Use(const std::string& authorization, BootTime now);
  // Any that is up as this principal; null: none.
  Identity* UpAs(const std::string& principal, BootTime now);

  // Only while it is up. `waits`: for how long the service may rightly keep it; with a keepalive,
  // for how long it is to. `on_heard` never runs inside.
  AskId Ask(Identity& identity, const engine::Request& request, Duration waits, OnHeard on_heard,
            BootTime now);
  // Nothing is heard of it; a waiter is detached. 0 and those that have ended are ignored.
  void Abandon(AskId id);

  void OnFrame(LinkId link, std::string_view frame, BootTime now);
  void OnBroken(LinkId link, const Error& why, BootTime now);
  // The agent has stood still: the silence of that time was its own.
  void OnPause(BootTime now) { awake_since_ = now; }
  void SetRoutes(Routes routes, BootTime now);

  // Breaks what is overdue, and dials.
  void Advance(BootTime now);
  // Puts out what was asked.
  void Flush();
  BootTime NextWake() const;

  // Of the nodes that were reached at a configured endpoint; empty: none was yet.
  const std::string& cluster() const { return cluster_; }
  std::size_t up() const;
  // The agent has none of its own, and the service has said that processes have to bring theirs.
  bool WantsToken() const;

 private:
  struct Open {
    Identity* identity = nullptr;
    OnHeard on_heard;
    BootTime sent{};
    BootTime due{};
    bool is_query = false;
  };

  Identity* ByLink(LinkId link);
  void OnWelcome(Identity& identity, const relay::Welcome& welcome, BootTime now);
  Status OnAnswer(Identity& identity, relay::Answer& answer, BootTime now);
  void Break(Identity& identity, Error why, BootTime now);
  void DialNext(Identity& identity, BootTime now);
  std::vector<std::string> Candidates(const Identity& identity) const;
  BootTime GivesUpAt(const Identity& identity) const;
  void Flush(Identity& identity);

  const Setting setting_;
  const Hooks hooks_;
  Output& out_;
  Routes routes_;
  std::string cluster_;
  std::map<std::string, Identity> identities_;  // by authorization
  std::unordered_map<AskId, Open> open_;
  AskId last_ask_ = 0;
  LinkId last_link_ = 0;
  BootTime awake_since_{};
};

}  // namespace holdfast::sidecar
