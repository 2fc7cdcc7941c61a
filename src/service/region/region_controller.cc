// Steward: renewals, what their answers mean, and the validity that they earn.
#include "service/region/region_controller.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/base/value_text.h"

namespace holdfast::region {
namespace {

constexpr Duration kLookEvery = Millis(50);
constexpr Duration kPauseAfterFailure = Millis(100);
constexpr Duration kRaiseLevelEvery = Seconds(1);

std::vector<std::string> AddressesOf(const std::vector<std::string>& configured,
                                     const engine::MemberStatus& status,
                                     std::string journal::etcd::NodeRecord::*address) {
  std::vector<std::string> addresses = configured;
  for (auto peer = status.peers.begin(); configured.empty() && peer != status.peers.end(); ++peer) {
    addresses.push_back(peer->record.*address);
  }
  addresses.resize(std::min(addresses.size(), core::kRegionAddressesMax));
  return addresses;
}

}  // namespace

Steward::Steward(const Options& options, const engine::Member& member, Port& port, Courier& courier,
                 Ledger& ledger, BootTime now)
    : options_(options),
      member_(member),
      port_(port),
      courier_(courier),
      ledger_(ledger),
      leader_epoch_(member.epoch()),
      began_at_(now),
      neighbours_(courier, options.name),
      progress_(log().world().era, log().world().revision),
      committed_at_(now) {}

Steward::~Steward() {
  courier_.Forget();
  if (watch_ != 0) {
    port_.StopWatch();
  }
}

Duration Steward::V() const {
  return log().KnowsWorld()         ? log().world().validity
         : read_.roll.revision != 0 ? read_.roll.record.validity
                                    : options_.validity;
}

bool Steward::Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const {
  const core::Standing* standing = log().Find(domain);
  const auto validity = validity_.find(domain);
  return standing != nullptr && standing->adopted && standing->epoch == epoch &&
         !standing->IsQuiet(member_.machine().now()) && validity != validity_.end() &&
         validity->second.epoch == epoch &&
         (now < validity->second.until() || Planted(Bug::kServedPastValidity));
}

std::string Steward::WhyNotServed(std::string_view domain) const {
  const core::Standing* standing = log().Find(domain);
  if (standing != nullptr && standing->adopted && standing->IsQuiet(member_.machine().now())) {
    return "waits out a promise to another region";
  }
  if (condition_ == Condition::kUnread && trouble_.empty()) {
    return "its new leader has not renewed in the global tier yet";
  }
  const std::string why = WhyNotSound();
  return "its validity is over, without the promises of all other regions: " +
         (why.empty() ? "renewals are late" : why);
}

bool Steward::Advance(BootTime now) {
  if (index_ != member_.machine().index()) {
    index_ = member_.machine().index();
    committed_at_ = now;
  }
  if (changed_at_ == log().changed_at() && now < wake_at_) {
    return false;
  }
  changed_at_ = log().changed_at();
  wake_at_ = now + kLookEvery;
  courier_.Expire(now);
  if (log().KnowsWorld() && log().region() != options_.name) {
    condition_ = Condition::kForeign;
    trouble_ = fmt::format("global.region is {} at this node, and its log is that of region {}",
                           options_.name, log().region());
  }
  Draft draft(fresh_, options_.name, member_.machine().wall());
  RunErrands(draft, now);
  alarms_.Update(Alarms(now), member_.machine().wall(), trouble_);
  // Local names wait for the first answer of the tier (G13), so that must not wait for the level.
  if (AliasStateOf(log()) == AliasState::kNotJoined && condition_ == Condition::kUnread &&
      call_.id == 0 && now >= not_before_) {
    Send(draft, now);
  }
  // A region whose log does not commit serves nothing, and must not keep others from it.
  if (!RaiseLevel(now) || now - committed_at_ > V() / 2) {
    return true;
  }
  KeepValid(now);
  if (log().KnowsWorld() && log().region() != options_.name) {
    return true;
  }
  neighbours_.Hail(log().world(), now);
  if (condition_ == Condition::kSound) {
    alias_restorer_.Advance(now);
  }
  if (call_.id != 0 || learning_ || now < not_before_) {
    return true;
  }
  ReleaseWhatIsDrained(now);
  if (releasing_) {
    return true;  // the next transaction is to tell of it
  }
  Plan(draft, now);
  if (!draft.empty() || now >= renew_at_) {
    Send(draft, now);
  }
  return true;
}

// Whoever sets up regions wants them: the member refuses while a node is too old for that.
bool Steward::RaiseLevel(BootTime now) {
  constexpr std::uint32_t kLevel = core::DomainMessages::kFirstLevel;
  if (member_.machine().feature_level() >= kLevel) {
    return true;
  }
  if (now >= raise_level_at_) {
    raise_level_at_ = now + kRaiseLevelEvery;
    courier_.Log({{}, {}, core::SetFeatureLevel{kLevel}}, [this](engine::Reply& reply, BootTime) {
      const auto* error = std::get_if<Error>(&reply.answer);
      trouble_ = error == nullptr ? "" : "regions need feature level 4: " + error->message;
    });
  }
  return false;
}

// Makes a renewal of it.
void Steward::Sign(Draft& draft) {
  const core::World& world = log().world();
  RegionRecord& own = draft.EditRegion(options_.name);
  own.leader_epoch = leader_epoch_;
  own.beat = beat_;
  own.seen = world.era == fresh_.roll.record.era ? std::max<etcd::Revision>(world.revision, 0) : 0;
  own.region.log_id = member_.log_id();
  for (const core::Region& region : world.regions) {
    own.region.roll = std::max(own.region.roll, region.number);
  }
  const engine::MemberStatus status = member_.Look();
  using NodeRecord = journal::etcd::NodeRecord;
  own.region.addresses = AddressesOf(options_.addresses, status, &NodeRecord::address);
  own.region.client_addresses =
      AddressesOf(options_.client_addresses, status, &NodeRecord::client_address);
  core::Token used = member_.machine().last_token();
  for (const auto& [name, domain] : draft.domains()) {
    used = domain.owner == options_.name ? std::max(used, domain.floor) : used;
  }
  if (used + options_.token_step / 2 > own.region.ceiling) {
    own.region.ceiling = std::min(used + options_.token_step, core::kTokenMax);
  }
}

// A member without a leader sits on what it is sent, so most attempts are short. Now and then one
// is long, for a tier that is merely slow.
void Steward::Send(Draft& draft, BootTime now) {
  // The guards come from what the watch has told, and would let this leader write over its
  // successor.
  const bool overtaken =
      condition_ == Condition::kSound &&
      (fresh_.roll.record.stopped || JudgeOwnRecord(fresh_) != Condition::kSound);
  call_.renews = condition_ == Condition::kSound
                     ? !overtaken
                     : condition_ != Condition::kLost && draft.Edits(options_.name);
  if (call_.renews) {
    Sign(draft);
  }
  if (!errands_.empty() && errands_.front().drafted) {
    errands_.front().acted = true;
  }
  call_.id = ++ledger_.last_call;
  call_.sent = now;
  call_.first_sent = call_.attempts++ == 0 ? now : call_.first_sent;
  call_.expected = std::max(progress_, neighbours_.heard());
  renew_at_ = now + V() / 4;
  const bool patient = now - call_.first_sent >= V() && call_.attempts % 3 == 0;
  port_.Send(call_.id,
             draft.empty() || overtaken ? Probe(options_.prefix, options_.name)
                                        : draft.Finish(options_.prefix),
             patient ? V() / 2 : std::clamp<Duration>(2 * commit_time_, V() / 6, V() / 2));
}

void Steward::OnAnswer(std::uint64_t call, const etcd::Answer& answer, BootTime now) {
  if (call != call_.id) {
    return;
  }
  Wake();
  call_.id = 0;
  const auto* result = std::get_if<etcd::TxnResult>(&answer);
  if (result == nullptr) {
    trouble_ =
        "the global tier does not answer (" + std::get<etcd::Failure>(answer).error.message + ")";
    steady_since_.reset();
    renew_at_ = not_before_ = now + kPauseAfterFailure;
    return;
  }
  trouble_.clear();
  commit_time_ = now - call_.sent;
  Result<Tier> tier = Tier::Read(options_.prefix, *result);
  if (tier.ok()) {
    condition_ = Judge(*tier);
    Adopt(std::move(*tier), now);
  } else {
    condition_ = Condition::kForeign;
    trouble_ = "the global tier cannot be read: " + tier.error().message;
  }
  alias_restorer_.OnTierRead(read_, read_.FindRegion(options_.name),
                             condition_ != Condition::kLost && condition_ != Condition::kForeign);
  const Call done = std::exchange(call_, {});
  const std::uint64_t beat = beat_++;
  if (condition_ == Condition::kRemoved && log().IsRegion()) {
    LogWorld(std::nullopt, now);  // from then on, nodes without [global] may lead this cluster
  }
  if (condition_ != Condition::kSound) {
    steady_since_.reset();
    return;
  }
  // G1: an attempt that was given up may be what has renewed, and then the first one counts.
  const RegionRecord& own = *read_.FindRegion(options_.name);
  std::optional<BootTime> sent;
  if (done.renews && own.leader_epoch == leader_epoch_ && own.beat == beat) {
    sent = result->succeeded || Planted(Bug::kValidityFromRetry) ? done.sent : done.first_sent;
  }
  renew_at_ = sent.has_value() ? *sent + V() / 4 : now;
  LogWorld(sent, now);
}

// Logs the tier's last answer unless the log has it already, and then counts it.
void Steward::LogWorld(std::optional<BootTime> sent, BootTime now) {
  core::World world = read_.ToWorld();
  if (!alias_restorer_.MarkWorld(world, now)) {
    renew_at_ = now + kPauseAfterFailure;
    return;
  }
  const bool same_alias_state = std::min<etcd::Revision>(world.revision, 0) ==
                                std::min<etcd::Revision>(log().world().revision, 0);
  if (world.SaysTheSame(log().world()) && same_alias_state) {
    Count(world, sent, now);
    return;
  }
  learning_ = true;
  courier_.Log({{}, {}, core::LearnWorld{{}, options_.name, world}},
               [this, world, sent](engine::Reply& /*reply*/, BootTime then) {
                 learning_ = false;
                 if (world.SaysTheSame(log().world())) {
                   Count(world, sent, then);
                 }
               });
}

Steward::Condition Steward::Judge(const Tier& tier) {
  const RollRecord& roll = tier.roll.record;
  if (tier.roll.revision == 0) {
    return log().KnowsWorld() || !tier.domains.empty() ? Condition::kLost : Condition::kNew;
  }
  if (log().KnowsWorld() && roll.id != log().world().id) {
    trouble_ = "what is below global.prefix in global.etcd is the tier of other regions";
    return Condition::kForeign;
  }
  if (roll.stopped || lost_era_ == roll.era || HasLostState(tier)) {
    lost_era_ = roll.era;
    return Condition::kLost;
  }
  return JudgeOwnRecord(tier);
}

Steward::Condition Steward::JudgeOwnRecord(const Tier& tier) const {
  const RegionRecord* own = tier.FindRegion(options_.name);
  const bool this_log = own != nullptr && own->region.log_id == member_.log_id();
  if (own == nullptr || own->removed) {
    return this_log ? Condition::kRemoved : Condition::kNew;
  }
  return !this_log                           ? Condition::kNameTaken
         : own->leader_epoch > leader_epoch_ ? Condition::kDeposed
                                             : Condition::kSound;
}

// G12. A restored etcd may have its old cluster id, and may have been written to since.
bool Steward::HasLostState(const Tier& tier) const {
  if (tier.roll.record.etcd_cluster != tier.etcd_cluster || tier.progress() < call_.expected) {
    return true;
  }
  const core::World& known = log().world();
  const auto older_domain = [&](const core::Domain& domain) {
    const core::Domain* there = tier.FindDomain(domain.name);
    return there == nullptr || there->version < domain.version || there->epoch < domain.epoch;
  };
  const auto older_region = [&](const core::Region& region) {
    const RegionRecord* there = tier.FindRegion(region.name);
    return there == nullptr || there->region.ceiling < region.ceiling;
  };
  return tier.roll.record.era == known.era &&
         (std::any_of(known.domains.begin(), known.domains.end(), older_domain) ||
          std::any_of(known.regions.begin(), known.regions.end(), older_region));
}

void Steward::Adopt(Tier tier, BootTime now) {
  const bool sound = condition_ == Condition::kSound;
  const bool same_era = tier.roll.record.era == read_.roll.record.era;
  read_ = std::move(tier);
  fresh_ = read_;
  for (const etcd::KeyValue& pair : std::exchange(news_, {})) {
    if (sound && same_era && pair.mod_revision > read_.revision) {
      (void)fresh_.Take(options_.prefix, pair);  // it has decoded before
    }
  }
  if (!same_era) {
    sightings_.clear();
  }
  NoteSightings(now);
  if (watch_ != 0 && !(sound && same_era)) {
    watch_ = 0;
    port_.StopWatch();
  }
  if (sound) {
    progress_ = std::max(progress_, read_.progress());
  }
  if (sound && watch_ == 0) {
    watch_ = ++ledger_.last_call;
    port_.Watch(watch_, read_.revision + 1);
  }
}

void Steward::OnNews(std::uint64_t watch, const etcd::WatchNews& news, BootTime now) {
  constexpr std::size_t kNewsKept = 256;
  if (watch != watch_) {
    return;
  }
  const auto* changes = std::get_if<etcd::WatchChanges>(&news);
  if (changes == nullptr) {
    watch_ = 0;  // the next answer begins another
    return;
  }
  const core::World before = fresh_.ToWorld();
  for (const etcd::Change& change : changes->changes) {
    Tier taken = fresh_;
    if (!change.deleted && taken.Take(options_.prefix, change.pair).ok()) {
      fresh_ = std::move(taken);
      news_.push_back(change.pair);
    }
  }
  news_.erase(news_.begin(), news_.end() - std::min<std::ptrdiff_t>(std::ssize(news_), kNewsKept));
  NoteSightings(now);
  if (!before.SaysTheSame(fresh_.ToWorld()) || fresh_.roll.record.stopped) {
    Wake();
  }
}

void Steward::NoteSightings(BootTime now) {
  const auto note = [&](const std::string& key, etcd::Revision revision) {
    Sighting& sighting = sightings_[key];
    if (sighting.revision != revision) {
      sighting = {revision, now, sighting.revision != 0};
    }
  };
  note(kRollSighting, fresh_.roll.revision);
  for (const auto& [name, stored] : fresh_.regions) {
    note(RegionSighting(name), stored.revision);
  }
  for (const auto& [name, stored] : fresh_.domains) {
    note(DomainSighting(name), stored.revision);
  }
}

Steward::Validity& Steward::ValidityOf(const core::DomainEpoch& domain) {
  Validity& validity = validity_[domain.name];
  if (validity.epoch != domain.epoch) {
    validity = {.epoch = domain.epoch};
  }
  return validity;
}

// `world` is in the log now. `sent`: of the renewal that it was the answer to, if it was one.
void Steward::Count(const core::World& world, std::optional<BootTime> sent, BootTime now) {
  if (!sent.has_value()) {
    return;
  }
  ++ledger_.counts.renewals;
  if (!steady_since_.has_value() || !IsRenewed(*sent)) {
    steady_since_ = now;
  }
  for (const core::Domain& domain : world.domains) {
    if (domain.owner != options_.name || domain.released) {
      continue;
    }
    const auto before = validity_.find(domain.name);
    if (renewed_at_ && (before == validity_.end() || before->second.epoch != domain.epoch)) {
      ledger_.counts.promotions += domain.promoted ? 1 : 0;
      log::Info("this region has a domain now domain={} epoch={} floor={} promoted={}", domain.name,
                domain.epoch, domain.floor, domain.promoted);
    }
    Validity& validity = ValidityOf({domain.name, domain.epoch});
    validity.renewed_until =
        std::max(validity.renewed_until, *sent + core::Shrunk(world.validity) - kMargin);
  }
  renewed_at_ = sent;
}

std::vector<core::DomainEpoch> Steward::Adopted() const {
  std::vector<core::DomainEpoch> adopted;
  for (const core::Domain& domain : log().world().domains) {
    if (log().Find(domain.name)->adopted) {
      adopted.push_back({domain.name, domain.epoch});
    }
  }
  return adopted;
}

// The failsafe (G9), and word to the standbys when even that is of no use.
void Steward::KeepValid(BootTime now) {
  const std::vector<core::DomainEpoch> adopted = Adopted();
  const bool silent = renewed_at_.has_value() ? !IsRenewed(now) : now - began_at_ >= V() / 4;
  if (silent && !adopted.empty() && log().region() == options_.name &&
      condition_ != Condition::kDeposed && condition_ != Condition::kNameTaken) {
    neighbours_.AskForPromises(log().world(), adopted, now);
    for (const core::DomainEpoch& domain : adopted) {
      if (const auto since = neighbours_.PromisedSince(log().world(), domain, now)) {
        Validity& validity = ValidityOf(domain);
        validity.promised_until =
            std::max(validity.promised_until, *since + core::Shrunk(V()) - kMargin);
      }
    }
  }
  core::NoteLapse lapse;
  bool differs = false;
  for (const core::DomainEpoch& domain : adopted) {
    const auto validity = validity_.find(domain.name);
    const bool counted = validity != validity_.end() && validity->second.epoch == domain.epoch;
    const bool before = log().Find(domain.name)->lapsed;
    // A first renewal is given time: watches need not end with each change of leaders.
    const bool lapsed = counted ? now >= validity->second.until()
                                : before || (now - began_at_ >= V() / 2 && !IsRenewed(now));
    differs = differs || lapsed != before;
    if (lapsed) {
      lapse.domains.push_back(domain.name);
    }
  }
  if (differs && !std::exchange(noting_lapse_, true)) {
    courier_.Log({{}, {}, std::move(lapse)},
                 [this](engine::Reply& /*reply*/, BootTime) { noting_lapse_ = false; });
  }
}

std::string Steward::WhyNotSound() const {
  switch (condition_) {
    case Condition::kNameTaken:
      return fmt::format(
          "another log has the name of region {} in the global tier: give this cluster another "
          "global.region, or, if it stands in the place of one that is gone, run `holdfast region "
          "recover`",
          options_.name);
    case Condition::kRemoved:
      return "this region was removed; `holdfast region recover` lets it join again";
    case Condition::kLost:
      return "the global tier has lost state: run `holdfast region recover`";
    case Condition::kDeposed:
      return "a later leader of this region has renewed";
    case Condition::kUnread:
    case Condition::kNew:
      return trouble_.empty() ? "this region has not joined the global tier yet" : trouble_;
    case Condition::kSound:
    case Condition::kForeign:
      break;
  }
  return trouble_;
}

// Null if the condition is normal, or passes by itself.
const char* Steward::AlarmCodeOfCondition() const {
  switch (condition_) {
    case Condition::kNameTaken:
      return "NAME_TAKEN";
    case Condition::kRemoved:
      return "REGION_REMOVED";
    case Condition::kLost:
      return "TIER_LOST_STATE";
    case Condition::kForeign:
      return "TIER_UNUSABLE";
    case Condition::kDeposed:
      return "LEADER_DEPOSED";
    case Condition::kUnread:
    case Condition::kNew:
    case Condition::kSound:
      break;
  }
  return nullptr;
}

// Their words do not change while their cause lasts.
AlarmList Steward::Alarms(BootTime now) const {
  AlarmList alarms;
  if (const char* code = AlarmCodeOfCondition(); code != nullptr) {
    alarms.push_back({code, {}, WhyNotSound()});
  } else if (!IsRenewed(now) && now - began_at_ >= V() / 2) {
    alarms.push_back(
        member_.machine().feature_level() < core::DomainMessages::kFirstLevel
            ? core::AlarmView{"FEATURE_LEVEL_TOO_LOW", {}, WhyNotSound()}
            : core::AlarmView{"TIER_UNREACHABLE", {}, "the global tier does not answer"});
  }
  if (V() != options_.validity) {
    alarms.push_back({"VALIDITY_MISMATCH",
                      {},
                      fmt::format("global.validity is {} at this node; the tier's {} holds",
                                  FormatDuration(options_.validity), FormatDuration(V()))});
  }
  AddVoterAlarms(ledger_.voters, alarms);
  for (const core::Region& region : log().world().regions) {
    if (const Neighbours::Neighbour* neighbour = neighbours_.Find(region.name)) {
      AddNeighbourAlarms(region.name, *neighbour, IsAlive(region.name, now), alarms);
    }
  }
  AddAliasAlarms(alias_restorer_, now, alarms);
  return alarms;
}

void Steward::Complete(core::RegionsView& view, BootTime now) const {
  const Progress progress = std::max(progress_, neighbours_.heard());
  view.region = view.region.empty() ? options_.name : view.region;
  view.steward = {.log_id = member_.log_id(),
                  .leader_epoch = leader_epoch_,
                  .boot = now,
                  .era = progress.first,
                  .revision = progress.second,
                  .renewed = IsRenewed(now) && condition_ == Condition::kSound,
                  .alarms = {}};
  AlarmList alarms = alarms_.WithStartTimes(Alarms(now), member_.machine().wall());
  for (const core::AlarmView& alarm : alarms) {
    view.steward.alarms.push_back(alarm.message);
  }
  if (view.details.has_value()) {
    view.details = {std::move(alarms), read_.RecentMoves()};
  }
  for (core::AdoptedView& adopted : view.adopted) {
    if (const auto validity = validity_.find(adopted.name);
        validity != validity_.end() && validity->second.epoch == adopted.epoch) {
      adopted.valid_for = std::max(validity->second.until() - now, Duration{});
      adopted.by_promises = now >= validity->second.renewed_until && now < validity->second.until();
    }
  }
  // Also in the response to a probe, which tells the other region whether this one reaches it.
  for (const core::Region& region : log().world().regions) {
    if (const Neighbours::Neighbour* neighbour = neighbours_.Find(region.name)) {
      view.steward.neighbours.push_back({region.name, neighbour->answers, neighbour->round_trip,
                                         StillFor(RegionSighting(region.name), now)});
    }
  }
}

void Steward::Complete(engine::RegionStats& stats, BootTime now) const {
  stats.alarms = alarms_.size();
  if (renewed_at_.has_value()) {
    stats.validity_left = std::max(*renewed_at_ + core::Shrunk(V()) - kMargin - now, Duration{});
  }
  for (const auto& [name, validity] : validity_) {
    if (Serves(name, validity.epoch, now)) {
      ++stats.domains_served;
      stats.domains_in_failsafe += now >= validity.renewed_until ? 1 : 0;
    }
  }
}

}  // namespace holdfast::region
