#include "holdfast/quota.h"

#include <utility>

#include "client/library/quota_impl.h"
#include "client/library/release_quota_leases.h"

namespace holdfast::client {
namespace {

// The machine, which keeps alive what it uses.
std::shared_ptr<Leases> LeasesOf(const std::shared_ptr<Quota::Impl>& impl) {
  return {impl, &impl->leases};
}

}  // namespace

std::unique_ptr<Quota> StartQuota(Runner& runner, const QuotaGoal& goal) {
  auto impl = std::make_shared<Quota::Impl>(runner, goal);
  runner.Post([impl] { impl->runner.Add(LeasesOf(impl)); });
  impl->offers.emplace(runner, LeasesOf(impl));
  return std::make_unique<Quota>(std::move(impl));
}

Quota::Quota(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

Quota::~Quota() {
  impl_->offers.reset();
  if (!impl_->ended) {
    EndLeases(impl_->runner, LeasesOf(impl_));
  }
}

Result<bucket::Share> Quota::Add(const std::string& pool) {
  return impl_->agent.Add(impl_->leases, pool, nullptr);
}

Result<bucket::Share> Quota::Add(const std::string& pool,
                                 std::shared_ptr<bucket::ForeignBucket> bucket) {
  return impl_->agent.Add(impl_->leases, pool, std::move(bucket));
}

Status Quota::Renewed() const {
  return impl_->agent.Renewed();
}

Status Quota::End() {
  impl_->ended = true;
  return EndLeases(impl_->runner, LeasesOf(impl_)).get();
}

}  // namespace holdfast::client
