// The interfaces that the owner of a QuotaLeases object implements.
#pragma once

#include <cstdint>

#include "holdfast/result.h"

namespace holdfast::client {

// Numbers the incarnations of an agent. The service ignores an incarnation once it has seen a
// higher one (Q7 in docs/internals/protocols/quota.md).
class IncarnationCounter {
 public:
  virtual ~IncarnationCounter() = default;
  // Returns the number of the current incarnation, or 0 before the first.
  virtual std::uint64_t start() const = 0;
  // Begins an incarnation whose number is higher than all before, even across crashes. On error,
  // none has begun.
  virtual Status BeginIncarnation() = 0;
};

// Receives changes in the state of the leases, on the client's background thread.
class QuotaLeaseListener {
 public:
  virtual ~QuotaLeaseListener() = default;
  // Called after the first successful renewal, and after the first success that follows a failure.
  virtual void OnRenewed() = 0;
  // Called when a renewal fails with another error code than the last. The renewal is retried
  // automatically.
  virtual void OnRenewalFailed(const Error& error) = 0;
  // Called when the leases had expired and a new incarnation begins without their tokens.
  virtual void OnNewIncarnation(std::uint64_t start) = 0;
  // Called when the agent cannot continue. The owner must still release the leases.
  virtual void OnFatal(const Error& error) = 0;
};

}  // namespace holdfast::client
