// The built-in token bucket for one pool. Any thread takes tokens while one thread (the
// LeaseManager's) changes its size. No call blocks, allocates or does I/O.
//
// No token is ever spent twice, even while takes, refills and resizes race. Every token has a
// sequence number (bucket_params.h). `taken_` only rises, and the thread that moves it from a to b
// owns the tokens in between. At the time `at` of a decision, each admitted token is among the last
// `burst` tokens produced. So the tokens admitted from time s to t lie between produced(s) - burst
// and produced(t), which are burst + rate * (t - s) numbers. A resize continues the numbering. It
// raises `taken_` past the tokens that it cuts before it reports them, so no thread can spend
// those.
//
// A charge may raise `taken_` past the last token produced. The difference is the debt, which the
// next tokens pay before any can be spent.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/bucket_params.h"
#include "client/bucket/lease_validity.h"
#include "client/bucket/refusal.h"
#include "client/bucket/reserve.h"

namespace holdfast::bucket {

class Bucket final : public AnyBucket {
 public:
  // `validity` is shared by all buckets of the agent and must outlive this one.
  explicit Bucket(const LeaseValidity& validity);
  Bucket(const Bucket&) = delete;
  Bucket& operator=(const Bucket&) = delete;

  Decision TryTake(MilliTokens cost, Clock& clock) override;
  ChargeResult Charge(MilliTokens cost, Clock& clock) override;
  MilliTokens Debt(Clock& clock) const override;
  bool shadow() const override { return params_.Read().params.shadow != 0; }
  MilliTokens Resize(const Offer& offer, BootTime now) override;
  void DiscardBalance(BootTime now) override;
  Usage Refresh(BootTime now) override;
  MilliTokens TakeAll(BootTime now) override;

  // For tests: makes all threads behave as under contention, until the next Refresh(). It is
  // thread-safe.
  void SimulateContention();

 private:
  // When threads contend for `taken_`, each takes a whole block of tokens into its lane and returns
  // only when the block is used up. Blocks end at multiples of their size, so one number describes
  // what is left of a block.
  static constexpr std::uint64_t kBlock = 1U << 16U;  // 65.5 tokens.
  static constexpr std::uint64_t kLanes = 4;
  // No thread takes a block while the balance is below this.
  static constexpr std::uint64_t kMinBalanceForBlocks = kBlock * kLanes * 16;
  // Tokens that would overflow within this time are not put into a block.
  static constexpr Duration kBlockLife = std::chrono::microseconds(100);
  // A thread that was paused for longer between two clock readings checks its tokens again.
  static constexpr Duration kMaxPause = Millis(1);

  struct alignas(64) Lane {
    // The position in the block. A multiple of kBlock means that it is used up.
    std::atomic<TokenNumber> taken{0};
    std::atomic<bool> refilling{false};
    RequestCounters counters;
  };

  // The tokens that were taken for a request that is not admitted yet.
  struct Payment {
    TokenNumber first = 0;  // The number just before the oldest token.
    BootTime at{};          // When the tokens were seen to be valid.
    bool checked = false;   // Whether they were checked at all.
  };

  static Lane& LaneOfThread(std::array<Lane, kLanes>& lanes);
  static std::uint64_t LeftOfBlock(TokenNumber taken) { return (0 - taken) % kBlock; }

  bool PayFromLane(Lane& lane, MilliTokens cost, Payment& payment);
  bool PayFromBalance(Lane& lane, const BucketParams& params, MilliTokens cost, Payment& payment);
  bool PayFromBlock(Lane& lane, const BucketParams& params, TokenNumber produced, MilliTokens cost,
                    Payment& payment);
  // Like params.ProducedBy(), but an expired lease produces nothing, so that it pays no debt.
  TokenNumber LeasedBy(const BucketParams& params, BootTime now) const;
  MilliTokens BalanceAt(const BucketParams& params, BootTime now) const;
  MilliTokens DebtAt(const BucketParams& params, BootTime now) const;
  // Uses up the blocks of all lanes, and returns how many valid tokens they held.
  MilliTokens EmptyLanes(const BucketParams& params, TokenNumber produced);

  Decision Admit(Lane& lane, const BucketParams& params, MilliTokens cost, BootTime now,
                 BootTime at);
  Decision TakeFromReserve(Lane& lane, const BucketParams& params, MilliTokens cost, Clock& clock);
  Decision RefuseRequest(Lane& lane, const BucketParams& params, MilliTokens cost, Verdict verdict,
                         BootTime now);

  BucketParams ParamsAt(BootTime now) const;
  // Removes the balance above `fits`, and returns how much that was.
  MilliTokens Cut(const BucketParams& params, MilliTokens fits);
  void FillReserve(BootTime now);
  void Publish(BucketParams params);

  const LeaseValidity& validity_;
  PublishedParams params_;

  // Whether a charge has ever left a debt. Without one, `taken_` is ahead of the tokens produced
  // only for a thread whose clock reading is older than another's.
  std::atomic<bool> indebted_{false};

  Reserve reserve_;
  MilliTokens rate_ = 0;  // Only the LeaseManager's thread uses this.

  alignas(64) std::atomic<TokenNumber> taken_{0};
  std::array<Lane, kLanes> lanes_;
};

}  // namespace holdfast::bucket
