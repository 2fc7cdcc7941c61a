// A program's part of pools of quota, kept in the background: it decides about requests in its own
// memory, and together with all other regions admits no more than the pools allow. Made by
// Client::KeepQuota. Methods are thread-safe.
#pragma once

#include <memory>
#include <string>

#include "holdfast/bucket.h"
#include "holdfast/export.h"
#include "holdfast/result.h"

namespace holdfast::client {

struct QuotaGoal {
  std::string region;          // where this program is, as the pools name it
  std::string namespace_name;  // of the pools; empty: the client's own
};

class HOLDFAST_API Quota {
 public:
  class Impl;
  explicit Quota(std::shared_ptr<Impl> impl);
  // As End, without waiting for the answer.
  ~Quota();
  Quota(const Quota&) = delete;
  Quota& operator=(const Quota&) = delete;

  // What this program has of a pool, to be used as long as this lives. A pool gets its first lease
  // soon after it was first asked for tokens: until then it admits nothing.
  Result<bucket::Share> Add(const std::string& pool);
  // The same with a token bucket of yours, which is emptied first and then kept within the lease
  // (bucket.h). Its Change is called by the client's background thread. kAlreadyExists if the pool
  // has a bucket.
  Result<bucket::Share> Add(const std::string& pool, std::shared_ptr<bucket::ForeignBucket> bucket);

  // Why the leases are not renewed, if they are not. They count until their end all the same.
  Status Renewed() const;

  // Admits nothing more, and gives the leases back. Blocks for two seconds at most. After an error
  // they end by themselves, seconds later and without their tokens.
  Status End();

 private:
  std::shared_ptr<Impl> impl_;
};

}  // namespace holdfast::client
