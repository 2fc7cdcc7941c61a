// A region's affairs with the global tier, for as long as one node leads it: renewals and the
// validity that they earn, both gates, planned moves, the failsafe, and what operators ask.
// docs/REGIONS.md has the rules, G1 to G13.
//
// One transaction is on its way at a time. Each is a renewal, with whatever else is due, and reads
// everything; what it shows is in the log before any of it counts:
//
//   Plan -> Send -> OnAnswer -> (LearnWorld commits) -> Count -> Plan -> ...
//
// A plan is made anew each time from the tier and the log, so a new leader needs nothing of the one
// before. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/domains/domains.h"
#include "service/engine/request_interceptor.h"
#include "service/region/alarms.h"
#include "service/region/alias_recorder.h"
#include "service/region/alias_restorer.h"
#include "service/region/member_adapters.h"
#include "service/region/peer_regions.h"
#include "service/region/transport.h"
#include "service/region/tier_rebuilder.h"
#include "service/region/tier.h"
#include "service/replication/member.h"

namespace holdfast::region {

// Of the process, and so of all its stewards.
struct Ledger {
  std::uint64_t last_call = 0;  // of calls and watches: a late answer finds nobody
  engine::RegionStats counts;
  std::vector<etcd::EndpointHealth> voters;
};

class Steward {
 public:
  // Between the end of one region's validity and the end of another's wait, on each side.
  static constexpr Duration kMargin = Millis(50);

  // `member` leads. All outlive the steward.
  Steward(const Options& options, const engine::Member& member, Port& port, Courier& courier,
          Ledger& ledger, BootTime now);
  ~Steward();
  Steward(const Steward&) = delete;
  Steward& operator=(const Steward&) = delete;

  // Whether the domain may be answered for under this epoch (G1, G5, G9).
  bool Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const;
  // For a domain that is this region's, and not served: in words that follow "and".
  std::string WhyNotServed(std::string_view domain) const;
  // Empty while the tier answers, and knows this region.
  std::string WhyNotSound() const;

  // A SteerRegions, a SetAlias, or a ChangeNamespace in a domain. It is answered by the courier.
  void Take(const engine::ReplyTo& from, core::Command command, BootTime now);
  // Answers all of them: this node leads no more.
  void Resign();
  void OnAnswer(std::uint64_t call, const etcd::Answer& answer, BootTime now);
  void OnNews(std::uint64_t watch, const etcd::WatchNews& news, BootTime now);

  // Whether it has done anything but return.
  bool Advance(BootTime now);
  BootTime NextWake() const { return wake_at_; }
  void Wake() { wake_at_ = BootTime{}; }

  std::uint64_t leader_epoch() const { return leader_epoch_; }
  // The tier's last answer.
  const Tier& tier() const { return read_; }
  const AliasRestorer& alias_restorer() const { return alias_restorer_; }
  // Adds what the log does not know.
  void Complete(core::RegionsView& view, BootTime now) const;
  void Complete(engine::RegionStats& stats, BootTime now) const;

 private:
  // What the last answer of the tier means for this region.
  enum class Condition : std::uint8_t {
    kUnread,
    kSound,
    kNew,        // it has no record there, or there are none at all: it joins
    kNameTaken,  // by another log
    kRemoved,
    kLost,     // the tier has lost state
    kForeign,  // not its tier, or not readable
    kDeposed,  // a later leader of the same log has renewed
  };
  struct Validity {
    std::uint64_t epoch = 0;
    BootTime renewed_until{};
    BootTime promised_until{};
    BootTime until() const { return std::max(renewed_until, promised_until); }
  };
  // When a record was first seen as it is.
  struct Sighting {
    etcd::Revision revision = 0;
    BootTime at{};
    bool replaced_one = false;
  };
  struct Call {
    std::uint64_t id = 0;  // 0: none is on its way
    BootTime sent{};
    BootTime first_sent{};  // of the attempts that have had no answer
    int attempts = 0;
    bool renews = false;
    Progress expected = {};
  };
  using Answer = decltype(engine::Reply::answer);
  struct Errand {
    engine::ReplyTo from = {};
    core::Command command = {};
    std::uint64_t number = 0;
    BootTime arrived{};
    bool drafted = false;  // the draft of this turn has something of it
    bool acted = false;    // something was sent or logged for it: it may have been done
    bool waiting = false;  // for the answer to that, which may leave `answer`
    bool logged = false;   // the log has done its part
    bool audited = false;  // the log has a command that names who asked for it
    std::optional<Answer> answer = {};
    std::optional<Answer> alias_answer = {};  // of the log; held back until the tier has the result
  };

  const core::Domains& log() const { return member_.machine().domains(); }
  Duration V() const;
  Duration WaitForOwner() const { return core::Stretched(V()) + kMargin; }
  bool IsRenewed(BootTime now) const { return renewed_at_ && now - *renewed_at_ <= V() / 2; }

  // steward.cc
  bool RaiseLevel(BootTime now);
  void Send(Draft& draft, BootTime now);
  void Sign(Draft& draft);
  Condition Judge(const Tier& tier);
  Condition JudgeOwnRecord(const Tier& tier) const;
  bool HasLostState(const Tier& tier) const;
  void Adopt(Tier tier, BootTime now);
  void LogWorld(std::optional<BootTime> sent, BootTime now);
  void NoteSightings(BootTime now);
  void Count(const core::World& world, std::optional<BootTime> sent, BootTime now);
  void KeepValid(BootTime now);
  Validity& ValidityOf(const core::DomainEpoch& domain);
  std::vector<core::DomainEpoch> Adopted() const;
  const char* AlarmCodeOfCondition() const;
  AlarmList Alarms(BootTime now) const;

  // steward_gates.cc
  void Plan(Draft& draft, BootTime now);
  void Join(Draft& draft);
  bool IsWelcome(const std::string& region) const;
  bool MayPassGateOne(const core::Domain& domain, BootTime now) const;
  bool IsDue(const core::Domain& domain, BootTime now) const;
  void PassGateOne(Draft& draft, const core::Domain& domain) const;
  bool IsBadMomentToRelease(const core::Domain& domain, BootTime now) const;
  void ReleaseWhatIsDrained(BootTime now);
  Duration StillFor(const std::string& key, BootTime now) const;
  bool IsAlive(const std::string& region, BootTime now) const;

  // steward_namespaces.cc
  void TidyNamespaces(Draft& draft, const core::Domain& domain, BootTime now);
  std::optional<Answer> Run(Errand& errand, const core::ChangeNamespace& change, Draft& draft,
                            BootTime now);
  std::optional<Answer> Audit(Errand& errand, const core::ChangeNamespace& change, BootTime now);
  std::optional<Answer> Create(const Errand& errand, const core::ChangeNamespace& change,
                               Draft& draft) const;
  std::optional<Answer> Set(const core::ChangeNamespace& change, Draft& draft) const;
  std::optional<Answer> Delete(Errand& errand);
  std::optional<Answer> Run(Errand& errand, core::SetAlias& alias, Draft& draft, BootTime now);
  bool RaiseTargetFloor(Errand& errand, core::SetAlias& alias, Draft& draft, BootTime now);
  const core::DomainNamespace* FindLogged(const std::string& name_space) const;
  // Whether the log knows it already.
  bool RaiseFloor(Draft& draft, const std::string& domain, core::Token floor) const;

  // steward_errands.cc
  void RunErrands(Draft& draft, BootTime now);
  std::optional<Answer> Run(Errand& errand, Draft& draft, BootTime now);
  std::optional<core::Steered> Steer(Errand& errand, const core::SteerRegions& steer, Draft& draft,
                                     BootTime now);
  std::optional<core::Steered> Move(Errand& errand, const core::Domain& domain,
                                    const std::string& to, BootTime now);
  std::optional<core::Steered> Promote(const core::Domain& domain, bool force, Draft& draft,
                                       BootTime now) const;
  std::optional<core::Steered> Remove(const std::string& region, Draft& draft) const;
  core::Steered HowItIsServed(const core::Domain& domain, BootTime now) const;
  // `then` gets the errand, if it is still there.
  Courier::Then Await(Errand& errand, std::function<void(Errand&, engine::Reply&)> then);
  Error Undone(const Errand& errand, const std::string& why) const;

  // steward_recover.cc
  std::optional<core::Steered> Recover(const core::SteerRegions& steer, Draft& draft, BootTime now);
  core::Steered FinishRecovery(bool confirms_aliases, BootTime now);
  std::optional<core::Steered> Reclaim(Draft& draft, BootTime now) const;
  std::optional<core::Steered> RebuildTier(const core::SteerRegions& steer, Draft& draft,
                                           BootTime now);
  void AskForSurvey(const core::Region& region, BootTime now);

  const Options& options_;
  const engine::Member& member_;
  Port& port_;
  Courier& courier_;
  Ledger& ledger_;
  const std::uint64_t leader_epoch_;
  const BootTime began_at_;
  Neighbours neighbours_;
  BootTime wake_at_{};

  // The tier: as it was answered, and with what the watch has told since, which is good for guards
  // and for waits, and is never logged.
  Tier read_;
  Tier fresh_;
  std::vector<etcd::KeyValue> news_;
  std::map<std::string, Sighting> sightings_;  // by key, without the prefix
  Condition condition_ = Condition::kUnread;
  std::string trouble_;  // the last failure, or why it is kForeign
  std::optional<std::uint64_t> lost_era_;
  Progress progress_;
  std::uint64_t watch_ = 0;

  Call call_;
  std::uint64_t beat_ = 1;
  bool learning_ = false;
  BootTime renew_at_{};
  BootTime not_before_{};
  Duration commit_time_{};
  std::optional<BootTime> renewed_at_;    // when the last one was first sent
  std::optional<BootTime> steady_since_;  // renewals have committed without a gap
  std::map<std::string, Validity, std::less<>> validity_;

  // The log.
  std::uint64_t index_ = 0;
  std::uint64_t changed_at_ = 0;
  BootTime committed_at_;
  bool noting_lapse_ = false;
  bool releasing_ = false;
  std::optional<BootTime> release_put_off_at_;  // for V/4 at most
  BootTime raise_level_at_{};
  BootTime tidy_at_{};

  std::deque<Errand> errands_;
  std::uint64_t last_errand_ = 0;
  std::pair<std::string, BootTime> last_asked_;  // an operator repeats what is pending
  Survey survey_;
  std::map<std::string, bool> surveyed_;  // whether the answer, or its failure, is there
  BootTime survey_at_{};
  ActiveAlarms alarms_;
  AliasRecorder alias_recorder_{member_, courier_, read_};
  AliasRestorer alias_restorer_{member_, courier_};
};

// The keys of Steward::sightings_.
inline std::string RegionSighting(const std::string& name) {
  return "region/" + name;
}
inline std::string DomainSighting(const std::string& name) {
  return "domain/" + name;
}
inline constexpr const char* kRollSighting = "regions";

}  // namespace holdfast::region
