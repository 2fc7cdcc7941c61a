// One client of a run: takes locks in all the ways that the library offers, uses them well and
// badly, and leaves nothing behind.
#pragma once

#include <array>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "client/library/seeded_random.h"
#include "tools/verify/recorded_client.h"

namespace holdfast::verify {

// Ends all pauses at once. Thread-safe.
class StopSign {
 public:
  void Raise();
  bool raised() const;
  // False: it was raised.
  bool Pause(Duration duration);

 private:
  mutable std::mutex mutex_;
  std::condition_variable raised_now_;
  bool raised_ = false;  // under mutex_
};

class Worker {
 public:
  struct Options {
    std::string prefix;  // of the resources of this run
    std::uint64_t resources = 8;
    Duration ttl = Seconds(3);
    std::uint64_t seed = 1;
    bool shared = false;  // Whether it also works on resources that are shared.
  };

  Worker(std::unique_ptr<RecordedClient> client, StopSign& stop, const Options& options)
      : owned_client_(std::move(client)),
        client_(*owned_client_),
        stop_(stop),
        options_(options),
        dice_(options.seed) {}

  // Until the stop sign is raised; then ends what it has begun.
  void Run();
  // Requests of which it never heard.
  std::size_t unresolved() const { return open_.size(); }

 private:
  void PlainLock();
  void WorkUnder(HeldNow& lease);
  void GiveBack(HeldNow& lease);
  void TryOldLease(HeldNow lease);
  void LibraryLock();
  void LibrarySession();
  void UseHold(client::Hold& hold, check::ClientOp acquire, bool leaves_it);
  void RawSession();
  void WaitAndCancel();
  // If a lease was granted, confirms it, works under it and releases it.
  void UseAndRelease(RecordedClient::Asked& asked);
  void WriterAmongReaders();
  void TryToOvertake(const client::AcquireRequest& writer);
  void Election();
  void Finish();

  // Returns an exclusive request.
  client::AcquireRequest NewRequest(const std::string& resource);
  // Returns a request for any resource, in a mode that the resource is used in.
  client::AcquireRequest AnyRequest(bool restless = false);
  std::string AnyResource();
  // There, leases are let expire now and then: with a lock-delay it is often not to be had.
  std::string RestlessResource();
  // Returns a resource that is used in both modes. There are few, so that holds overlap.
  std::string SharedResource(bool restless);
  // Asks; what stays unknown is asked again at the end.
  RecordedClient::Asked Ask(const client::AcquireRequest& request);
  client::LockCallback NoteHold(const std::string& request_id);
  bool OneIn(std::uint64_t n) { return dice_.OneIn(n); }
  bool Pause(Duration at_most) { return stop_.Pause(dice_.Between(Duration{}, at_most)); }

  const std::unique_ptr<RecordedClient> owned_client_;
  RecordedClient& client_;
  StopSign& stop_;
  const Options options_;
  client::SeededRandom dice_;
  std::vector<client::AcquireRequest> open_;  // it is not known what became of them
  std::vector<HeldNow> left_;                 // to be given back at the end
  std::array<HeldNow, 8> old_;                // were given back
};

}  // namespace holdfast::verify
