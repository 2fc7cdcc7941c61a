// What makes a node one of a region. Every request passes it on its way in: one that is about a
// domain gets the epoch under which it is to be done (G6), and goes to the region that has it.
// Every answer passes it on its way out, and at the leader only if the domain may still be served
// (G2). While the node leads it has a Steward.
//
// No I/O: it is driven as an engine::Annex, and told what comes of its Port. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "service/core/domains/domains.h"
#include "service/engine/request_interceptor.h"
#include "service/engine/watch_hub.h"
#include "service/region/region_links.h"
#include "service/region/member_adapters.h"
#include "service/region/region_controller.h"
#include "service/replication/router.h"

namespace holdfast::region {

class Border : public engine::Annex {
 public:
  // All outlive it.
  Border(Options options, engine::Member& member, engine::Router& router, engine::WatchHub& watches,
         Clock& clock, Port& port);

  void Take(engine::EngineInput&& input, engine::Source source,
            engine::EngineOutput& output) override;
  void Advance() override;
  void Review(engine::EngineOutput& output) override;
  BootTime NextWake() const override;
  engine::RegionStats Stats() const override;

  void OnAnswer(std::uint64_t call, const etcd::Answer& answer);
  void OnNews(std::uint64_t watch, const etcd::WatchNews& news);
  void OnVoters(std::vector<etcd::EndpointHealth> voters) { ledger_.voters = std::move(voters); }
  void OnFrame(std::uint64_t link, const std::string& frame);
  void OnBroken(std::uint64_t link) { abroad_.OnBroken(link, own_); }

  // The epoch under which this node would answer for the domain now; 0: it would not.
  std::uint64_t ServedEpoch(std::string_view domain) const;

 private:
  // A request whose answer is to be looked at.
  struct Open {
    enum class Way : std::uint8_t { kHere, kLeader, kAbroad };
    std::shared_ptr<const engine::Home> home;  // null: it is about the regions
    Way way = Way::kHere;
    bool query = false;
    std::string alias = {};  // by which it was asked
  };

  const core::Domains& log() const { return member_.machine().domains(); }
  void Follow();
  void ShowWatchers() const;
  bool ResolveAlias(engine::EngineInput& input, engine::Source source, std::string& replaced);
  std::string WhyNotLocal(const engine::Request& request) const;
  std::string WhyAliasesAreNotUsed() const;
  bool IsStillAlias(const std::string& name, const engine::Home& home, BootTime now) const;
  void TakeForDomain(engine::EngineInput&& input, engine::Source source, std::string_view domain);
  void TakeForUnknownDomain(engine::EngineInput&& input, engine::Source source,
                            const std::string& domain);
  void TakeForRegions(engine::EngineInput&& input, engine::Source source);
  void TakeErrand(engine::EngineInput&& input, engine::Source source);
  void SendAbroad(engine::EngineInput&& input, const std::string& region,
                  std::shared_ptr<const engine::Home> home);
  void Refuse(const engine::EngineInput& input, Error error);
  void Withdraw(const engine::EngineInput& input);
  void NoteStall(BootTime now);
  void GiveUpWhatIsNotServed(BootTime now, engine::EngineOutput& output);
  void JudgeAll(engine::EngineOutput& output, BootTime now);
  void Judge(const Open& open, engine::Reply& reply, BootTime now);
  // Why the domain is not served here; `then` says what has become of the request.
  Error NotHere(const std::string& domain, ErrorCode code, const char* then) const;
  std::string ClientAddressesOf(const std::string& region) const;

  const Options options_;
  engine::Member& member_;
  engine::Router& router_;
  engine::WatchHub& watches_;
  Clock& clock_;
  Port& port_;
  engine::EngineOutput own_;  // leaves with the next Review
  Abroad abroad_;
  Courier courier_{member_, abroad_, own_};
  Ledger ledger_;
  std::optional<Steward> steward_;

  std::optional<std::uint64_t> followed_;  // Domains::changed_at
  std::map<std::string, std::shared_ptr<const engine::Home>, std::less<>> homes_;
  std::vector<core::DomainEpoch> served_;
  bool may_have_lapsed_ = false;
  // Was served when a request came in this turn. It is the look at the answer that counts (G2).
  std::shared_ptr<const engine::Home> admitted_;
  std::uint64_t index_ = 0;  // of the log, since `moved_at_`
  BootTime moved_at_ = clock_.Now();
  bool stalled_ = false;
  absl::flat_hash_map<engine::ReplyTo, Open> open_;
};

}  // namespace holdfast::region
