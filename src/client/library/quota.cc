// Implements the installed Quota class, which keeps quota leases on the client's background thread.
#include "holdfast/quota.h"

#include <utility>

#include "client/library/quota_impl.h"
#include "client/library/release_quota_leases.h"

namespace holdfast::client {
namespace {

// Returns a pointer to the leases that keeps the whole Impl alive.
std::shared_ptr<QuotaLeases> LeasesOf(const std::shared_ptr<Quota::Impl>& impl) {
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
    ReleaseQuotaLeases(impl_->runner, LeasesOf(impl_));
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
  return ReleaseQuotaLeases(impl_->runner, LeasesOf(impl_)).get();
}

}  // namespace holdfast::client
