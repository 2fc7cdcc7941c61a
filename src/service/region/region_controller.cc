// The control loop of a region's leader: plan a transaction of the global tier, send it, commit the
// response to the log, and extend the validity of the region's domains.
#include "service/region/region_controller.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/value_text.h"

namespace holdfast::region {

RegionController::RegionController(const LocalRegion& local, InternalClient& client,
                                   Transport& transport, ProcessState& process, BootTime now)
    : local_(local),
      client_(client),
      transport_(transport),
      process_(process),
      leader_epoch_(local.leader_epoch()),
      renewer_(local, tier_, now),
      commits_(now) {}

RegionController::~RegionController() {
  client_.CancelCallbacks();
  if (watch_ != 0) {
    transport_.StopTierWatch();
  }
}

bool RegionController::Advance(BootTime now) {
  constexpr Duration kStepInterval = Millis(50);
  HF_CHECK(local_.leader_epoch() == leader_epoch_, "a controller ends with its leadership");
  commits_.Observe(local_.machine().index(), now);
  if (domains_changed_at_ == local_.domains().changed_at() && now < wake_at_) {
    return false;
  }
  domains_changed_at_ = local_.domains().changed_at();
  wake_at_ = now + kStepInterval;
  client_.ExpireRequests(now);
  const bool name_matches_log = membership_.CheckRegionName();

  TierTxn txn(tier_.latest(), local_.name(), local_.machine().last_wall());
  RunAdminRequests(txn, now);
  const bool has_admin_changes = !admin_queue_.empty() && !txn.empty();
  alarms_.Update(ListAlarms(now), local_.machine().last_wall(), membership_.last_error());
  // A new log grants nothing until the tier has said which names are aliases, so the first read
  // must not wait for a commit.
  if (AliasStateOf(local_.domains()) == AliasState::kNotJoined &&
      membership_.state() == MembershipState::kUnknown && renewer_.MaySend(now)) {
    Send(txn, has_admin_changes, now);
  }
  // A region whose log does not commit cannot serve. It stops renewing, so that others take over.
  if (now - commits_.committed_at() > tier_.validity() / 2) {
    return true;
  }
  validity_.ExtendByPromises(peers_, now);
  validity_.LogLapses(now);
  token_raiser_.Advance(now);
  if (!name_matches_log || token_raiser_.IsBehind()) {
    return true;
  }
  peers_.Probe(local_.topology(), now);
  run_sender_.Advance(now);
  handover_.CancelStalledMoves(now);
  if (membership_.is_member()) {
    alias_restorer_.Advance(now);
  }
  if (!renewer_.MaySend(now) || logging_topology_) {
    return true;
  }
  if (membership_.is_member()) {
    handover_.ReleaseDrainedDomains(now);
  }
  if (handover_.is_releasing()) {
    return true;
  }
  Plan(txn, now);
  if (!txn.empty() || renewer_.IsDue(now)) {
    Send(txn, has_admin_changes, now);
  }
  return true;
}

void RegionController::SubmitAdminRequest(const engine::ReplyTo& from, core::Command command,
                                          BootTime now) {
  if (admin_queue_.Add(from, std::move(command), now)) {
    Wake();
  }
}

void RegionController::RunAdminRequests(TierTxn& txn, BootTime now) {
  if (admin_queue_.empty()) {
    return;
  }
  const std::string problem = membership_.DescribeProblem();
  const std::string timeout_reason = problem.empty() ? "the global tier is slow" : problem;
  const AdminQueue::Handler handler = [&](AdminRequest& request) {
    return DispatchAdminRequest(request, txn, now);
  };
  while (!admin_queue_.empty() && admin_queue_.RunOldest(handler, timeout_reason, now)) {
    alias_recorder_.Cancel();
  }
}

std::optional<AdminResponse> RegionController::DispatchAdminRequest(AdminRequest& request,
                                                                    TierTxn& txn, BootTime now) {
  if (membership_.state() == MembershipState::kUnknown ||
      membership_.state() == MembershipState::kNotJoined || logging_topology_) {
    return std::nullopt;
  }
  const auto* steer = std::get_if<core::SteerRegions>(&request.command.body);
  const bool recovers = steer != nullptr && steer->verb == core::SteerVerb::kRecover;
  if (!membership_.is_member() && !recovers) {
    return request.MakeFailure(membership_.DescribeProblem());
  }
  if (steer == nullptr) {
    return std::holds_alternative<core::SetAlias>(request.command.body)
               ? aliases_.Run(request, txn, now)
               : namespaces_.Run(request, txn, now);
  }
  std::optional<core::Steered> steered =
      recovers ? recovery_.Run(*steer, txn, now) : steering_.Run(request, txn, now);
  if (!steered.has_value()) {
    return std::nullopt;
  }
  return core::Outcome(std::move(*steered));
}

// Adds the changes that the region makes without an operator.
void RegionController::Plan(TierTxn& txn, BootTime now) {
  const TierSnapshot& latest = tier_.latest();
  if (membership_.state() == MembershipState::kNotJoined) {
    membership_.PlanJoin(latest, alias_restorer_.has_record(), txn);
  } else if (membership_.state() == MembershipState::kTierLostState) {
    membership_.PlanStop(latest, txn);
  }
  if (!membership_.is_member()) {
    return;
  }
  if (AliasStateOf(local_.domains()) == AliasState::kSettled) {
    alias_recorder_.Plan(txn, now);
  }
  takeover_.PlanDueTakeovers(txn, now);
  handover_.PlanReleases(txn, now);
  namespaces_.PlanCleanup(txn, now);
  // Only a response may be logged, so a change that the watch has reported must be read at once.
  if (latest.meta.record.stopped || !latest.ToTopology().HasSameContent(local_.topology()) ||
      renewer_.IsCeilingLow()) {
    renewer_.RenewNow(now);
  }
}

void RegionController::Send(TierTxn& txn, bool has_admin_changes, BootTime now) {
  // The guards come from the watch. If it has shown a later leader's record, they would hold, and
  // this leader would overwrite that record. So it only reads.
  const bool superseded = membership_.is_member() && !membership_.MayRenewIn(tier_.latest());
  // A transaction that joins the tier or reclaims the region's name renews too.
  const bool renews = membership_.is_member()
                          ? !superseded
                          : membership_.state() != MembershipState::kTierLostState &&
                                txn.EditsRegion(local_.name());
  if (renews) {
    renewer_.AddRenewal(txn);
  }
  if (has_admin_changes) {
    admin_queue_.OnChangesSent();
  }
  const std::uint64_t call = ++process_.last_call_id;
  const Duration timeout = renewer_.BeginAttempt(call, renews, FurthestKnownPosition(), now);
  const std::string& prefix = local_.options().prefix;
  transport_.SendToTier(
      call, txn.empty() || superseded ? ReadOnlyTxn(prefix, local_.name()) : txn.Build(prefix),
      timeout);
}

TierPosition RegionController::FurthestKnownPosition() const {
  return std::max(membership_.position(), peers_.reported_position());
}

void RegionController::OnTierResponse(std::uint64_t call, const etcd::Answer& response,
                                      BootTime now) {
  if (!renewer_.IsAwaiting(call)) {
    return;
  }
  Wake();
  const auto* result = std::get_if<etcd::TxnResult>(&response);
  if (result == nullptr) {
    membership_.set_last_error("the global tier does not respond (" +
                               std::get<etcd::Failure>(response).error.message + ")");
    renewer_.OnFailure(now);
    return;
  }
  const Renewer::Request request = renewer_.OnResponse(now);
  ReadTier(*result, request.expected, now);
  const RegionRecord* own = tier_.last_read().FindRegion(local_.name());
  const MembershipState state = membership_.state();
  token_raiser_.OnTierRead(tier_.last_read());
  alias_restorer_.OnTierRead(
      tier_.last_read(), own,
      state != MembershipState::kTierLostState && state != MembershipState::kTierUnusable);
  if (state == MembershipState::kRemoved && local_.domains().IsRegion()) {
    LogTopology(std::nullopt, now);  // After that, nodes without [global] may lead this cluster.
  }
  if (state != MembershipState::kMember) {
    renewer_.RecordGap();
    return;
  }
  HF_CHECK(own != nullptr, "a member has a record in the tier");
  LogTopology(renewer_.Confirm(request, *own, result->succeeded, now), now);
}

// Updates the membership and the cache from a response. The watch runs only while the region is a
// member, and restarts with each era, because revisions start again then.
void RegionController::ReadTier(const etcd::TxnResult& result, TierPosition expected,
                                BootTime now) {
  Result<TierSnapshot> snapshot = TierSnapshot::Decode(local_.options().prefix, result);
  if (!snapshot.ok()) {
    membership_.OnUnreadable(snapshot.error());
    return;
  }
  membership_.OnRead(*snapshot, expected);
  const bool continues =
      membership_.is_member() && snapshot->meta.record.era == tier_.last_read().meta.record.era;
  tier_.OnRead(std::move(*snapshot), continues, now);
  if (watch_ != 0 && !continues) {
    watch_ = 0;
    transport_.StopTierWatch();
  }
  if (watch_ == 0 && membership_.is_member()) {
    watch_ = ++process_.last_call_id;
    transport_.WatchTier(watch_, tier_.last_read().revision + 1);
  }
}

void RegionController::OnTierWatch(std::uint64_t watch, const etcd::WatchNews& news, BootTime now) {
  if (watch != watch_) {
    return;
  }
  const auto* events = std::get_if<etcd::WatchChanges>(&news);
  if (events == nullptr) {
    watch_ = 0;  // The watch has ended. The next response starts another.
  } else if (tier_.OnWatchEvents(*events, now)) {
    Wake();
  }
}

// Commits the tier's last response to the log, unless the log has the same content already. If the
// response confirms a renewal, `valid_from` is set, and the renewal counts after the commit.
void RegionController::LogTopology(std::optional<BootTime> valid_from, BootTime now) {
  HF_CHECK(!logging_topology_, "nothing is sent to the tier while its last response is logged");
  core::Topology topology = tier_.last_read().ToTopology();
  if (!alias_restorer_.MarkAliasState(topology, now)) {
    renewer_.RenewSoon(now);
    return;
  }
  // A negative revision encodes the state of the aliases (see alias_state.h).
  const bool same_alias_state = std::min<etcd::Revision>(topology.revision, 0) ==
                                std::min<etcd::Revision>(local_.topology().revision, 0);
  if (topology.HasSameContent(local_.topology()) && same_alias_state) {
    if (valid_from.has_value()) {
      CountRenewal(topology, *valid_from, now);
    }
    return;
  }
  logging_topology_ = true;
  client_.Propose({{}, {}, core::LearnTopology{{}, local_.name(), topology}},
                  [this, topology, valid_from](engine::Reply& /*reply*/, BootTime committed_at) {
                    logging_topology_ = false;
                    if (valid_from.has_value() && topology.HasSameContent(local_.topology())) {
                      CountRenewal(topology, *valid_from, committed_at);
                    }
                  });
}

void RegionController::CountRenewal(const core::Topology& topology, BootTime valid_from,
                                    BootTime now) {
  ++process_.counters.renewals;
  const std::vector<core::Domain> gained = validity_.ExtendByRenewal(topology, valid_from);
  // The domains of a leader's first renewal were the region's before, so they are not reported.
  if (renewer_.renewed_at().has_value()) {
    for (const core::Domain& domain : gained) {
      process_.counters.promotions += domain.promoted ? 1 : 0;
      log::Info("this region now owns a domain domain={} epoch={} floor={} promoted={}",
                domain.name, domain.epoch, domain.floor, domain.promoted);
    }
  }
  renewer_.RecordRenewal(valid_from, now);
}

// The message of an alarm must not change while its cause lasts, or it would be logged again.
AlarmList RegionController::ListAlarms(BootTime now) const {
  AlarmList alarms;
  if (const char* code = membership_.AlarmCode(); code != nullptr) {
    alarms.push_back({code, {}, membership_.DescribeProblem()});
  } else if (renewer_.IsOverdue(now)) {
    alarms.push_back({"TIER_UNREACHABLE", {}, "the global tier does not respond"});
  }
  if (const Duration configured = local_.options().validity; configured != tier_.validity()) {
    alarms.push_back(
        {"VALIDITY_MISMATCH",
         {},
         fmt::format(
             "global.validity is {} on this node, but the global tier's value of {} applies",
             FormatDuration(configured), FormatDuration(tier_.validity()))});
  }
  AddVoterAlarms(process_.voters, alarms);
  for (const core::Region& region : local_.topology().regions) {
    if (const PeerRegions::Peer* peer = peers_.Find(region.name)) {
      AddPeerAlarms(region.name, *peer, tier_.IsRenewing(region.name, now), alarms);
    }
  }
  AddAliasAlarms(alias_restorer_, now, alarms);
  return alarms;
}

void RegionController::Describe(core::RegionsView& view, BootTime now) const {
  const TierPosition position = FurthestKnownPosition();
  view.region = view.region.empty() ? local_.name() : view.region;
  view.controller = {.log_id = local_.log_id(),
                     .leader_epoch = leader_epoch_,
                     .boot_time = now,
                     .era = position.first,
                     .revision = position.second,
                     .renewed = renewer_.IsRenewed(now) && membership_.is_member()};
  AlarmList alarms = alarms_.WithStartTimes(ListAlarms(now), local_.machine().last_wall());
  for (const core::AlarmView& alarm : alarms) {
    view.controller.alarms.push_back(alarm.message);
  }
  if (view.details.has_value()) {
    view.details = {std::move(alarms), tier_.last_read().RecentMoves()};
    for (const etcd::EndpointHealth& voter : process_.voters) {
      view.details->voters.push_back(
          {voter.endpoint, voter.answers, voter.leads, voter.version, voter.problem});
    }
  }
  for (core::ActiveDomainView& domain : view.active_domains) {
    validity_.Describe(domain, now);
  }
  // The response to a probe has these too, and so tells a region whether this one can reach it.
  for (const core::Region& region : local_.topology().regions) {
    if (const PeerRegions::Peer* peer = peers_.Find(region.name)) {
      view.controller.peers.push_back({region.name, peer->reachable, peer->round_trip,
                                       tier_.RegionUnchangedFor(region.name, now)});
    }
  }
}

void RegionController::Describe(const std::string& domain, core::MovePlanView& plan,
                                BootTime now) const {
  if (plan.refusal.empty()) {
    plan.refusal = steering_.WhyNotMove(domain, plan.to, now);
  }
}

void RegionController::Describe(engine::RegionStats& stats, BootTime now) const {
  stats.alarms = alarms_.size();
  validity_.Describe(stats, now);
}

}  // namespace holdfast::region
