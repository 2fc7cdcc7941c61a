// An agent of quotas that lives as long as its process: an id by chance, starts that are counted in
// memory, and what has become of its leases for whoever asks.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "client/library/quota_leases.h"
#include "common/base/clock.h"
#include "holdfast/bucket.h"
#include "holdfast/result.h"

namespace holdfast::client {

class ProcessAgent final : public IncarnationCounter, public QuotaLeaseListener {
 public:
  ProcessAgent();

  const std::string& id() const { return id_; }

  // Any thread. What this agent has of a pool, in a bucket of ours or in `bucket`.
  Result<bucket::Share> Add(QuotaLeases& leases, const std::string& pool,
                            std::shared_ptr<bucket::ForeignBucket> bucket);
  // Any thread. Why the leases are not renewed, if they are not.
  Status Renewed() const;

  // For the leases.
  std::uint64_t start() const override { return start_; }
  Status BeginIncarnation() override;
  void OnRenewed() override { Tell(std::nullopt); }
  void OnRenewalFailed(const Error& error) override { Tell(error); }
  void OnNewIncarnation(std::uint64_t /*start*/) override {}
  void OnFatal(const Error& error) override { Tell(error); }

 private:
  void Tell(std::optional<Error> trouble);

  const std::string id_;
  SystemClock clock_;
  std::uint64_t start_ = 1;

  mutable std::mutex mutex_;
  std::optional<Error> trouble_;  // guarded by mutex_
};

}  // namespace holdfast::client
