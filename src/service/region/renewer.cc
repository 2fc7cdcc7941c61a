// Writes, schedules and confirms the renewals of this region's record in the global tier.
#include "service/region/renewer.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/recovery/promises.h"

namespace holdfast::region {
namespace {

constexpr Duration kRetryPause = Millis(100);

// Returns the configured addresses, or else one address of each node.
std::vector<std::string> AddressesToPublish(const std::vector<std::string>& configured,
                                            const std::vector<etcd::NodeRecord>& nodes,
                                            std::string etcd::NodeRecord::*address) {
  std::vector<std::string> addresses = configured;
  if (configured.empty()) {
    for (const etcd::NodeRecord& node : nodes) {
      addresses.push_back(node.*address);
    }
  }
  addresses.resize(std::min(addresses.size(), core::kRegionAddressesMax));
  return addresses;
}

// Returns the longest of the blocks that `plan` begins and of those that still run in the log. The
// latter stand for the promises of an earlier log, which a second loss must not cut short.
core::BlockTimes LongestPromise(const LocalRegion& local, const core::BeginRecovery& plan) {
  core::BlockTimes longest = plan.others;
  for (const core::NamespaceBlock& block : plan.namespaces) {
    longest = core::Longer(longest, block.times);
  }
  longest.locks += local.options().failover_grace;
  const core::Machine& machine = local.machine();
  const auto left = std::get<core::BlocksView>(machine.Answer(core::ListBlocks{}, machine.now()));
  longest = core::Longer(longest, left.others);
  for (const core::NamespaceBlock& block : left.namespaces) {
    if (core::DomainOf(block.name).empty()) {
      longest = core::Longer(longest, block.times);
    }
  }
  return longest;
}

// A lease keeps its TTL when a limit is lowered, so the recorded promise may shrink only after a
// look at every lease. That takes long, and is done at few renewals.
core::BlockTimes PromiseToRecord(const LocalRegion& local, const core::BlockTimes& recorded,
                                 std::uint64_t renewal_number) {
  constexpr std::uint64_t kRenewalsPerScan = 64;
  const core::BlockTimes by_limits =
      LongestPromise(local, local.machine().PlanRecoveryFromLimits());
  const core::BlockTimes kept = core::Longer(recorded, by_limits);
  const bool may_shrink = kept != by_limits && renewal_number % kRenewalsPerScan == 0;
  if (may_shrink || recorded == core::BlockTimes{}) {
    return LongestPromise(local, local.machine().PlanRecovery({}));
  }
  return kept;
}

}  // namespace

void Renewer::AddRenewal(TierTxn& txn) const {
  const Options& options = local_.options();
  const core::Topology& logged = local_.topology();
  RegionRecord& own = txn.EditRegion(options.name);
  own.leader_epoch = local_.leader_epoch();
  own.renewal_number = request_.renewal_number;
  own.logged_revision = logged.era == tier_.latest().meta.record.era
                            ? std::max<etcd::Revision>(logged.revision, 0)
                            : 0;
  own.region.log_id = local_.log_id();
  own.longest_promise = PromiseToRecord(local_, own.longest_promise, request_.renewal_number);
  for (const core::Region& region : logged.regions) {
    own.region.highest_region_seen = std::max(own.region.highest_region_seen, region.number);
  }
  const std::vector<etcd::NodeRecord> nodes = local_.ListNodes();
  own.region.addresses = AddressesToPublish(options.addresses, nodes, &etcd::NodeRecord::address);
  own.region.client_addresses =
      AddressesToPublish(options.client_addresses, nodes, &etcd::NodeRecord::client_address);

  // No token of a domain may exceed its region's ceiling, because a region that takes over starts
  // its tokens there. The ceiling stays between half a step and a whole step ahead (rule G3).
  core::Token used = local_.machine().last_token();
  for (const auto& [name, domain] : txn.domains()) {
    used = domain.owner == options.name ? std::max(used, domain.floor) : used;
  }
  if (used + options.token_step / 2 > own.region.ceiling) {
    own.region.ceiling = std::min(used + options.token_step, core::kTokenMax);
  }
}

bool Renewer::IsCeilingLow() const {
  const RegionRecord* own = tier_.latest().FindRegion(local_.name());
  HF_CHECK(own != nullptr, "only a member of the tier has a ceiling");
  return local_.machine().last_token() + local_.options().token_step / 2 > own->region.ceiling &&
         own->region.ceiling < core::kTokenMax;
}

// An etcd member that has lost its leader holds requests without responding, so most attempts get
// a short timeout. After a whole validity, every third one gets a long timeout, in case the tier is
// merely slow.
Duration Renewer::BeginAttempt(std::uint64_t call, bool renews, TierPosition expected,
                               BootTime now) {
  HF_CHECK(call != 0 && call_ == 0, "one request to the tier is in flight at a time");
  const Duration validity = tier_.validity();
  call_ = call;
  request_.sent = now;
  request_.first_sent = request_.attempts++ == 0 ? now : request_.first_sent;
  request_.renews = renews;
  request_.expected = expected;
  due_at_ = now + validity / 4;
  const bool waits_long = now - request_.first_sent >= validity && request_.attempts % 3 == 0;
  return waits_long ? validity / 2
                    : std::clamp<Duration>(2 * round_trip_, validity / 6, validity / 2);
}

void Renewer::OnFailure(BootTime now) {
  HF_CHECK(call_ != 0, "only an attempt in flight can fail");
  call_ = 0;
  renewing_since_.reset();
  due_at_ = paused_until_ = now + kRetryPause;
}

Renewer::Request Renewer::OnResponse(BootTime now) {
  HF_CHECK(call_ != 0, "only an attempt in flight gets a response");
  call_ = 0;
  round_trip_ = now - request_.sent;
  return std::exchange(request_, Request{.renewal_number = request_.renewal_number + 1});
}

// If the guards failed although the record is the one that this request writes, an earlier attempt
// that timed out has renewed. Other regions may have seen it at once, so the validity must count
// from the first attempt.
std::optional<BootTime> Renewer::Confirm(const Request& request, const RegionRecord& own,
                                         bool succeeded, BootTime now) {
  HF_CHECK(request.attempts > 0, "only a request that was sent can renew");
  if (!request.renews || own.leader_epoch != local_.leader_epoch() ||
      own.renewal_number != request.renewal_number) {
    due_at_ = now;
    return std::nullopt;
  }
  const BootTime valid_from =
      succeeded || Planted(Bug::kValidityFromRetry) ? request.sent : request.first_sent;
  due_at_ = valid_from + tier_.validity() / 4;
  return valid_from;
}

void Renewer::RecordRenewal(BootTime valid_from, BootTime now) {
  if (!renewing_since_.has_value() || !IsRenewed(valid_from)) {
    renewing_since_ = now;
  }
  renewed_at_ = valid_from;
}

void Renewer::RenewSoon(BootTime now) {
  due_at_ = now + kRetryPause;
}

bool Renewer::IsRenewed(BootTime now) const {
  return renewed_at_.has_value() && now - *renewed_at_ <= tier_.validity() / 2;
}

std::optional<Duration> Renewer::RenewingFor(BootTime now) const {
  if (!IsRenewed(now) || !renewing_since_.has_value()) {
    return std::nullopt;
  }
  return now - *renewing_since_;
}

bool Renewer::IsOverdue(BootTime now) const {
  return !IsRenewed(now) && now - started_at_ >= tier_.validity() / 2;
}

bool Renewer::NeedsFailsafe(BootTime now) const {
  return renewed_at_.has_value() ? !IsRenewed(now) : now - started_at_ >= tier_.validity() / 4;
}

}  // namespace holdfast::region
