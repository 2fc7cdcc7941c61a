// Leases on pools of quota for a program that reaches the service by a transport of its own: this
// says what to send and when, and takes what comes back, late, again or never. No I/O and no
// threads. Who can spare a thread has all of it done by Client::KeepQuota (quota.h).
//
//   LeaseKeeper keeper(options);
//   const auto api = keeper.Add("api");      // any thread asks api->TryTake()
//   while (serving) {
//     if (const auto message = keeper.Poll()) {
//       Send(*message);                      // and does not wait for its answer
//     }
//     WaitFor(keeper.TimeToWait());          // or for an answer: keeper.Take(id, answer)
//   }
//   Send(keeper.End());
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "holdfast/bucket.h"
#include "holdfast/export.h"
#include "holdfast/result.h"
#include "holdfast/time.h"

namespace holdfast::client {

struct LeaseKeeperOptions {
  std::string namespace_name;  // of the pools; empty: "default"
  std::string region;          // where this program is, as the pools name it
};

// One unary call of gRPC.
struct LeaseMessage {
  std::uint64_t id = 0;
  std::string method;  // "/holdfast.v1.Quota/Renew"
  std::string body;    // a serialized message of quota.proto
};

// Each one is an agent of its own: its leases end with it. Add, Renewed and the shares are for any
// thread; the rest is for one thread at a time.
class HOLDFAST_API LeaseKeeper {
 public:
  explicit LeaseKeeper(const LeaseKeeperOptions& options);
  ~LeaseKeeper();
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;

  // What this program has of a pool, to be used as long as the keeper lives. A pool gets its first
  // lease soon after it was first asked for tokens.
  Result<bucket::Share> Add(const std::string& pool);
  // The same with a bucket of yours, which is emptied first. kAlreadyExists if the pool has one.
  Result<bucket::Share> Add(const std::string& pool, std::shared_ptr<bucket::ForeignBucket> bucket);

  // The message to send now, if one is due. It comes again by itself if it is not answered.
  std::optional<LeaseMessage> Poll();
  Duration TimeToWait() const;
  // The answer to the message with that id; one that is late is ignored.
  void Take(std::uint64_t id, std::string_view answer);
  // From here on nothing is admitted. This message gives the leases back at once, if it arrives.
  LeaseMessage End();

  // Why the leases are not renewed, if they are not. They count until their end all the same.
  Status Renewed() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::client
