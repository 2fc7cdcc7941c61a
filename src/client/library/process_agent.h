// The identity under which a process leases quota directly, without `holdfast agent`. To the
// service it is an agent that lives as long as the process. It has a random id, counts its starts
// in memory, and remembers whether its leases are being renewed.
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

  // Returns this agent's share of a pool. Its tokens go into `bucket`, or into a bucket of the
  // library if that is null. Thread-safe.

  Result<bucket::Share> Add(QuotaLeases& leases, const std::string& pool,
                            std::shared_ptr<bucket::ForeignBucket> bucket);
  // Returns OK if the latest renewal succeeded, and otherwise the reason. Thread-safe.
  Status Renewed() const;

  // Only `Leases` calls the methods below.
  std::uint64_t start() const override { return start_; }
  Status BeginIncarnation() override;
  void OnRenewed() override { SetError(std::nullopt); }
  void OnRenewalFailed(const Error& error) override { SetError(error); }
  void OnNewIncarnation(std::uint64_t /*start*/) override {}
  void OnFatal(const Error& error) override { SetError(error); }

 private:
  void SetError(std::optional<Error> error);

  const std::string id_;
  SystemClock clock_;
  std::uint64_t start_ = 1;

  mutable std::mutex mutex_;
  std::optional<Error> error_;  // Guarded by mutex_.
};

}  // namespace holdfast::client
