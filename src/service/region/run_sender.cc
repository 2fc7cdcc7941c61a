// Sends the records of runs of moving domains to their successors, one piece at a time.
#include "service/region/run_sender.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/domains/run_copies.h"

namespace holdfast::region {
namespace {

constexpr Duration kPieceRetryDelay = Millis(200);

}  // namespace

std::optional<RunSender::Target> RunSender::TargetOf(const std::string& domain) const {
  const core::Domain* logged = local_.topology().FindDomain(domain);
  if (logged == nullptr || !logged->IsHeldBy(local_.name()) ||
      local_.StateOf(domain).successor.empty()) {
    return std::nullopt;
  }
  const std::string& successor = local_.StateOf(domain).successor;
  const core::Region* region = local_.topology().FindRegion(successor);
  return Target{logged->epoch, local_.machine().run_copies().VersionOf(domain), successor,
                region == nullptr ? Id128{} : region->log_id};
}

const RunSender::Transfer* RunSender::FindCurrent(const std::string& domain) const {
  const auto found = transfers_.find(domain);
  return found != transfers_.end() && TargetOf(domain) == found->second.target ? &found->second
                                                                               : nullptr;
}

void RunSender::Advance(BootTime now) {
  for (const core::Domain& domain : local_.topology().domains) {
    Transfer& transfer = transfers_[domain.name];
    const Target target = TargetOf(domain.name).value_or(Target{});
    if (target.epoch != transfer.target.epoch || target.region != transfer.target.region) {
      DiscardCopy(domain.name, transfer.target, now);
      transfer.waiting_since.reset();
      transfer.last_error.clear();
    }
    if (std::exchange(transfer.target, target) != target) {
      transfer.through.reset();
      transfer.caught_up = false;
    }
    if (target.region.empty() || IsCopied(domain.name)) {
      transfer.waiting_since.reset();
      continue;
    }
    transfer.waiting_since = transfer.waiting_since.value_or(now);
    if (!transfer.in_flight && now >= transfer.retry_at && !DropsRunsAtRelease()) {
      SendPiece(domain.name, transfer, now);
    }
  }
}

void RunSender::SendPiece(const std::string& domain, Transfer& transfer, BootTime now) {
  const Target& target = transfer.target;
  const core::Region* region = local_.topology().FindRegion(target.region);
  if (region == nullptr) {
    transfer.last_error = "it has been removed";
    return;
  }
  const core::RunCopies& copies = local_.machine().run_copies();
  const std::uint64_t after = transfer.through.value_or(0);
  core::ImportRuns piece{{},
                         local_.topology().id,
                         {domain, target.epoch},
                         target.version,
                         after,
                         copies.ReadPiece(domain, after, local_.machine().now())};
  const std::uint64_t last = piece.runs.empty() ? after : piece.runs.back().number;
  const bool is_last = !copies.HasRunsAfter(domain, last);
  transfer.in_flight = true;
  client_.Send(*region, core::Command{{}, {}, std::move(piece)}, now + local_.topology().validity,
               [this, &transfer, domain, target, last, is_last](engine::Reply& reply, BootTime at) {
                 HF_CHECK(std::exchange(transfer.in_flight, false), "each piece gets one response");
                 if (transfer.target == target) {
                   RecordResponse(domain, transfer, reply, at);
                   transfer.caught_up =
                       is_last && transfer.last_error.empty() && transfer.through >= last;
                 }
               });
}

void RunSender::RecordResponse(const std::string& domain, Transfer& transfer, engine::Reply& reply,
                               BootTime now) const {
  const auto* imported = OutcomeIn<core::RunsImported>(reply);
  const auto* error = std::get_if<Error>(&reply.answer);
  // A log that cannot import has no outdated copy either, so it is complete without records.
  const bool needs_nothing = error != nullptr && error->code == ErrorCode::kUnsupported &&
                             local_.machine().run_copies().Count(domain) == 0;
  if (needs_nothing || (imported != nullptr && imported->Succeeded())) {
    transfer.through = imported == nullptr ? 0 : imported->through;
    transfer.waiting_since.reset();
    transfer.last_error.clear();
    return;
  }
  transfer.retry_at = now + kPieceRetryDelay;
  transfer.last_error = imported != nullptr ? imported->refusal
                        : error != nullptr  ? error->message
                                            : "its response is not understood";
}

// This only frees the other log's room early, so it is tried once. That log also drops the copy
// when the domain begins another epoch elsewhere, and replaces it in a later move.
void RunSender::DiscardCopy(const std::string& domain, const Target& former, BootTime now) {
  const core::Region* region = local_.topology().FindRegion(former.region);
  const core::LocalDomainState& state = local_.StateOf(domain);
  const std::uint64_t version = local_.machine().run_copies().VersionOf(domain);
  if (region != nullptr && state.active && state.epoch == former.epoch &&
      version > former.version) {
    const core::ImportRuns empty{{}, local_.topology().id, {domain, former.epoch}, version, 0, {}};
    client_.Send(*region, core::Command{{}, {}, empty}, now + local_.topology().validity,
                 [](engine::Reply& /*reply*/, BootTime) {});
  }
}

bool RunSender::IsCopied(const std::string& domain) const {
  const core::RunCopies& copies = local_.machine().run_copies();
  const Transfer* transfer = FindCurrent(domain);
  if (Planted(Bug::kMoveSkipsLastRuns) && transfer != nullptr && transfer->caught_up) {
    return true;
  }
  return !copies.NeedsCopy(domain) || (transfer != nullptr && transfer->through.has_value() &&
                                       !copies.HasRunsAfter(domain, *transfer->through));
}

bool RunSender::IsNearlyCopied(const std::string& domain) const {
  const Transfer* transfer = FindCurrent(domain);
  return IsCopied(domain) || (transfer != nullptr && transfer->caught_up);
}

Duration RunSender::StalledFor(const std::string& domain, BootTime now) const {
  const Transfer* transfer = FindCurrent(domain);
  return transfer == nullptr ? Duration{} : now - transfer->waiting_since.value_or(now);
}

std::string RunSender::LastError(const std::string& domain) const {
  const Transfer* transfer = FindCurrent(domain);
  return transfer == nullptr ? "" : transfer->last_error;
}

bool RunSender::DropsRunsAtRelease() const {
  return core::FollowsOldRule(core::OldRule::kRunsEndWithEpoch, local_.machine().feature_level());
}

bool RunSender::AwaitsProbes(const std::string& domain) const {
  const auto is_unknown = [&](const core::Region& region) {
    const PeerRegions::Peer* peer = peers_.Find(region.name);
    return region.name != local_.name() &&
           (peer == nullptr || (!peer->reachable && peer->failures == 0));
  };
  return local_.machine().run_copies().NeedsCopy(domain) &&
         std::ranges::any_of(local_.topology().regions, is_unknown);
}

std::string RunSender::WhyNotCopy(const std::string& domain, const std::string& to) const {
  const core::RunCopies& copies = local_.machine().run_copies();
  const PeerRegions::Peer* successor = peers_.Find(to);
  if (copies.NeedsCopy(domain) && successor != nullptr && successor->failures > 0) {
    return fmt::format("region {} cannot reach region {}, which must get the records of runs",
                       local_.name(), to);
  }
  const std::uint64_t count = copies.Count(domain);
  if (count == 0) {
    return {};
  }
  // A third region counts too. Before its upgrade, it takes a released domain from a slow
  // successor without waiting for the owner, which has the records.
  for (const core::Region& region : local_.topology().regions) {
    const PeerRegions::Peer* peer = peers_.Find(region.name);
    if (region.name == local_.name()
            ? DropsRunsAtRelease()
            : peer != nullptr && peer->reachable && !peer->room_for_runs.has_value()) {
      return fmt::format(
          "the move would lose the records of runs in domain {}, so finished jobs would run "
          "again: complete the upgrade of region {} first",
          domain, region.name);
    }
  }
  if (successor != nullptr && successor->room_for_runs.value_or(count) < count) {
    return fmt::format("domain {} has {} records of runs, and region {} has room for only {}",
                       domain, count, to, successor->room_for_runs.value_or(0));
  }
  return {};
}

}  // namespace holdfast::region
