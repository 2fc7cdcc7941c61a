// The agent of one region in a rehearsal: the keeper and the bucket of the real one, and requests
// that ask it for tokens.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/bucket/lease_manager.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/quota/coordinator.h"
#include "service/quota/fair_share.h"
#include "tools/quota_sim/drifting_clock.h"

namespace holdfast::rehearsal {

// In milli-tokens, since the beginning.
struct Counts {
  MilliTokens asked = 0;
  MilliTokens admitted = 0;  // paid for by the bucket: in shadow mode the others are let through
  MilliTokens of_reserve = 0;
  MilliTokens refused() const { return asked - admitted; }
};

class Agent {
 public:
  Agent(std::string name, std::int32_t clock_error, std::uint64_t seed, BootTime truth);

  const std::string& name() const { return name_; }
  const Counts& counts() const { return counts_; }

  // Requests of that cost come evenly from now on, so many tokens a second.
  void SetLoad(MilliTokens per_second, MilliTokens cost);
  // One more request, which is tried again as it is told, until it is admitted.
  void Ask(MilliTokens cost) { asked_ = cost; }
  bool asks() const { return asked_ > 0; }

  // The process is gone, and its successor has nothing but the number of the start.
  void Kill(BootTime truth);

  // Serves what is asked for from one moment to another, with `part` hundredths of the load, and
  // says how much it admitted.
  MilliTokens Serve(BootTime from, BootTime to, std::uint64_t part);

  // At NextWake: the renewal to send.
  std::optional<bucket::Renew> Poll(BootTime truth);
  BootTime NextWake() const;
  // What it says of its pool with a renewal.
  std::vector<quota::DemandReport> Report(const bucket::Renew& renew, BootTime truth);
  void Take(const bucket::Answer& answer, BootTime truth);
  void Nudge() { keeper_->Nudge(); }

  // What it would admit by at that moment; nothing when its leases have ended.
  QuotaSize Size(BootTime truth) const;
  // The burst that it may spend when they have.
  MilliTokens Reserve(BootTime truth) const;
  // Without a reserve that cannot be spent yet.
  MilliTokens Balance(BootTime truth);

 private:
  void Begin(BootTime truth);
  MilliTokens ServeAt(BootTime truth, std::uint64_t requests);
  MilliTokens TryAgain(BootTime truth);

  const std::string name_;
  OwnClock clock_;
  const std::uint64_t seed_;
  std::uint64_t start_ = 0;  // in its file
  std::unique_ptr<bucket::Keeper> keeper_;
  BootTime reserve_until_{};  // of an older start, which counts until there is a new offer
  bucket::Bucket* bucket_ = nullptr;

  MilliTokens load_ = 0;
  MilliTokens cost_ = kOneToken;
  quota::Wide arrived_ = 0;  // of the next request, times nanoseconds
  MilliTokens asked_ = 0;
  BootTime ask_at_{};
  Counts counts_;
};

}  // namespace holdfast::rehearsal
