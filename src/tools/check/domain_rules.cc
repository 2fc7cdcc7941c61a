#include "tools/check/domain_rules.h"

#include <algorithm>

namespace holdfast::check {
namespace {

std::string Shown(const DomainRules::Tenant& tenant) {
  return tenant.region + " under epoch " + std::to_string(tenant.epoch);
}

}  // namespace

std::string DomainRules::OnAnswer(const std::string& domain, const Tenant& by,
                                  const std::vector<Tenant>& others) {
  const auto released = [&](const Tenant& tenant) {
    return released_.contains({domain, tenant.epoch});
  };
  const std::string answers = "I13: " + Shown(by) + " answers for " + domain;
  std::map<std::uint64_t, std::string>& regions = regions_[domain];
  if (const std::string& first = regions.emplace(by.epoch, by.region).first->second;
      first != by.region) {
    return answers + ", as " + first + " has";
  }
  if (released(by)) {
    return {};
  }
  if (const auto& [epoch, region] = *regions.rbegin(); epoch != by.epoch) {
    return answers + " after " + Shown({region, epoch});
  }
  for (const Tenant& other : others) {
    if (other.epoch != by.epoch && !released(other)) {
      return answers + " while " + Shown(other) + " may";
    }
  }
  return {};
}

std::string DomainRules::OnGrant(const Lock& lock, std::uint64_t epoch, core::Token token,
                                 BootTime now) {
  const std::string what = lock.name_space + "/" + lock.resource + " gets token " +
                           std::to_string(token) + " under epoch " + std::to_string(epoch);
  std::map<std::uint64_t, Tokens>& tokens = tokens_[std::string(core::DomainOf(lock.name_space))];
  for (const auto& [other, range] : tokens) {
    if (other < epoch ? token <= range.highest : other > epoch && token >= range.lowest) {
      return "I2: " + what + ", and epoch " + std::to_string(other) + " had " +
             std::to_string(other < epoch ? range.highest : range.lowest);
    }
  }
  Tokens& range = tokens.emplace(epoch, Tokens{token, token}).first->second;
  range = {std::min(range.lowest, token), std::max(range.highest, token)};
  std::vector<Promise>& promises = promises_[lock];
  std::erase_if(promises, [&](const Promise& promise) {
    return promise.until <= now || let_go_.contains(promise.lease);
  });
  for (const Promise& promise : promises) {
    if (promise.epoch < epoch) {
      return "I7: " + what + " while a promise of epoch " + std::to_string(promise.epoch) + " runs";
    }
  }
  return {};
}

void DomainRules::OnPromise(const Lock& lock, std::uint64_t epoch, const Id128& lease,
                            BootTime until) {
  promises_[lock].push_back({epoch, lease, until});
}

}  // namespace holdfast::check
