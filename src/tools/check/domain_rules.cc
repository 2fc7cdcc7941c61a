// Checks that regions never serve a domain at the same time (I13), that its fencing tokens keep
// rising (I2), and that advisory leases are respected across a move (I7).
#include "tools/check/domain_rules.h"

#include <algorithm>

namespace holdfast::check {
namespace {

std::string FormatOwner(const DomainRules::Owner& owner) {
  return owner.region + " under epoch " + std::to_string(owner.epoch);
}

}  // namespace

std::string DomainRules::OnResponse(const std::string& domain, const Owner& by,
                                    const std::vector<Owner>& others) {
  const auto released = [&](const Owner& owner) {
    return released_.contains({domain, owner.epoch});
  };
  const std::string subject = "I13: " + FormatOwner(by) + " answers for " + domain;
  std::map<std::uint64_t, std::string>& regions = regions_[domain];
  if (const std::string& first = regions.emplace(by.epoch, by.region).first->second;
      first != by.region) {
    return subject + ", as " + first + " has";
  }
  if (released(by)) {
    return {};
  }
  if (const auto& [epoch, region] = *regions.rbegin(); epoch != by.epoch) {
    return subject + " after " + FormatOwner({region, epoch});
  }
  for (const Owner& other : others) {
    if (other.epoch != by.epoch && !released(other)) {
      return subject + " while " + FormatOwner(other) + " may";
    }
  }
  return {};
}

std::string DomainRules::OnGrant(const Lock& lock, std::uint64_t epoch, core::Token token,
                                 BootTime now) {
  const std::string what = lock.name_space + "/" + lock.resource + " gets token " +
                           std::to_string(token) + " under epoch " + std::to_string(epoch);
  std::map<std::uint64_t, TokenRange>& tokens =
      tokens_[std::string(core::DomainOf(lock.name_space))];
  for (const auto& [other, range] : tokens) {
    if (other < epoch ? token <= range.highest : other > epoch && token >= range.lowest) {
      return "I2: " + what + ", and epoch " + std::to_string(other) + " had " +
             std::to_string(other < epoch ? range.highest : range.lowest);
    }
  }
  TokenRange& range = tokens.emplace(epoch, TokenRange{token, token}).first->second;
  range = {std::min(range.lowest, token), std::max(range.highest, token)};
  std::vector<AdvisoryLease>& leases = advisory_leases_[lock];
  std::erase_if(leases, [&](const AdvisoryLease& earlier) {
    return earlier.until <= now || ended_leases_.contains(earlier.lease);
  });
  for (const AdvisoryLease& earlier : leases) {
    if (earlier.epoch < epoch) {
      return "I7: " + what + " while a lease of epoch " + std::to_string(earlier.epoch) + " runs";
    }
  }
  return {};
}

void DomainRules::OnAdvisoryLease(const Lock& lock, std::uint64_t epoch, const Id128& lease,
                                  BootTime until) {
  advisory_leases_[lock].push_back({epoch, lease, until});
}

}  // namespace holdfast::check
