// The arithmetic of one limit, for any number of keys. Central pools and an agent's local limits
// both use it.
//
// The meter has one counter of all tokens that have been refilled so far. The whole state of a
// bucket is the counter value at which it is full, called `full_at`. What a bucket has spent is
// therefore `full_at` minus the counter. Neither time nor a new rate changes the state of any key,
// and a bucket whose `full_at` has been reached needs no state (C3).
//
// The counter of a window stays at 0. Advance() tells the owner when to forget all buckets (C4).
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "common/base/archive.h"
#include "service/core/central/limit_spec.h"
#include "service/core/saver.h"

namespace holdfast::core {

// Billionths of a MilliToken. With this resolution even the slowest rate is exact.
__extension__ using FineTokens = unsigned __int128;

void SaveFineTokens(Saver& saver, FineTokens tokens);
FineTokens LoadFineTokens(ArchiveReader& reader);

// Everything that one request does to one bucket.
struct BucketChange {
  MilliTokens take = 0;
  MilliTokens check = 0;
  MilliTokens charge = 0;
  MilliTokens refund = 0;
  bool needs_tokens = false;    // The request has a take or a check, and may be refused.
  bool creates_tokens = false;  // The request has a refund or a reset.
  bool reset = false;

  // Adds one line of the request. Costs of the same action are summed.
  void Add(TakeAction action, MilliTokens cost);
};

// Returns the verdict for a request that no bucket of this limit could admit, or kOk.
TakeVerdict FindMistake(const LimitSpec& spec, bool has_key, const BucketChange& change);

class LimitMeter {
 public:
  // A clock that stays in an earlier window for this long is believed (C4).
  static constexpr Duration kAdoptEarlierWindowAfter = Seconds(60);

  LimitMeter() = default;
  // `spec` must pass Check().
  LimitMeter(const LimitSpec& spec, Timestamp now) : spec_(spec), settled_at_(now), now_(now) {}

  const LimitSpec& spec() const { return spec_; }
  // Changes the limit. Every bucket keeps what it has spent. No immutable field may differ.
  void SetSpec(const LimitSpec& spec, Timestamp now);

  // Moves to the time of a request. `now` never falls, but `wall` may. Returns true if a new window
  // has begun, in which case the owner must forget all buckets.
  [[nodiscard]] bool Advance(Timestamp now, WallTime wall);

  // A bucket is full if its `full_at` is at most the counter. The first method refers to the time
  // of the last Advance().
  FineTokens counter() const { return counter_; }
  FineTokens CounterAt(Timestamp now) const;
  // Returns how long after `now` a bucket is certain to be full, whatever the wall clock says.
  Duration TimeUntilFull(FineTokens full_at, Timestamp now) const;

  struct Decision {
    TakeVerdict verdict = TakeVerdict::kOk;
    FineTokens full_at = 0;  // The bucket's new state. It is unchanged unless the verdict is kOk.
    MilliTokens capped = 0;
  };
  // Decides what a request would do to a bucket. A bucket without state has a `full_at` of 0.
  Decision Decide(FineTokens full_at, bool has_key, const BucketChange& change) const;
  // Describes a bucket after a request. The caller sets `admitted` and `capped`.
  TakeResult Describe(FineTokens full_at, TakeVerdict verdict, const BucketChange& change) const;

  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader);

 private:
  static constexpr std::int64_t kNoWindow = std::numeric_limits<std::int64_t>::min();

  FineTokens Spent(FineTokens full_at) const { return full_at > counter_ ? full_at - counter_ : 0; }
  Duration TimeToRefill(FineTokens tokens) const;
  Duration TimeUntilNextWindow() const;
  bool AdvanceWindow();

  LimitSpec spec_;
  // The counter had this value when the rate was last changed.
  FineTokens settled_ = 0;
  Timestamp settled_at_{};
  std::int64_t window_ = kNoWindow;  // The number of the window that the counts belong to.
  // Since when requests have been stamped with an earlier window.
  std::optional<Timestamp> behind_since_;

  // These describe the last Advance(), and are not part of the stored state.
  Timestamp now_{};
  WallTime wall_{};
  FineTokens counter_ = 0;
};

}  // namespace holdfast::core
