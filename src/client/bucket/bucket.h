// The local token bucket of one pool. Any thread asks it, one thread (the keeper's) changes it, and
// nobody waits for anybody: no locks, no allocation, no I/O.
//
// Why no token is made while threads take, refill runs and another size is applied: every token has
// a number (terms.h), `taken_` only rises, and whoever moves it from a to b owns the tokens
// between, once and for all. At its moment `at` each admitted token is among the last `burst` that
// were made by then. So what is admitted from s to t lies between made(s) - burst and made(t),
// which are burst + rate * (t - s) numbers. Another size continues the numbers; it raises `taken_`
// over what it cuts before it says how much that was, so nobody else has it.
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
  // The validity is that of the agent and outlives the bucket.
  explicit Bucket(const Validity& validity);
  Bucket(const Bucket&) = delete;
  Bucket& operator=(const Bucket&) = delete;

  Decision TryTake(MilliTokens cost, Clock& clock) override;
  MilliTokens Resize(const Offer& offer, BootTime now) override;
  void Void(BootTime now) override;
  Usage Tend(BootTime now) override;
  MilliTokens TakeAll(BootTime now) override;

  // Any thread, for tests: as if threads had got in each other's way, until the next Tend.
  void Crowd();

 private:
  // Tokens that a thread has taken for later, because others were in its way: when they fight for
  // `taken_`, each takes a whole block and comes back when it is used up. Blocks end at multiples
  // of their size, so one number says what is left of one.
  static constexpr std::uint64_t kBlock = 1U << 16U;  // 65.5 tokens
  static constexpr std::uint64_t kLanes = 4;
  // With less than that in the balance nobody takes tokens for later.
  static constexpr std::uint64_t kPlenty = kBlock * kLanes * 16;
  // Tokens that would overflow so soon are not worth to be taken for later.
  static constexpr Duration kBlockLife = std::chrono::microseconds(100);
  // Who was stopped for longer between two looks at the clock looks again whether its tokens count.
  static constexpr Duration kPromptly = Millis(1);

  struct alignas(64) Lane {
    std::atomic<TokenNumber> taken{0};  // within its block; a multiple of kBlock: none is left
    std::atomic<bool> refilling{false};
    Asked asked;
  };

  // Tokens that are taken for a request that is not admitted yet.
  struct Payment {
    TokenNumber first = 0;  // the number before the oldest of them
    BootTime at{};          // when they were seen to count
    bool counted = false;   // whether they were
  };

  static Lane& LaneOfThread(std::array<Lane, kLanes>& lanes);
  static std::uint64_t LeftOfBlock(TokenNumber taken) { return (0 - taken) % kBlock; }

  bool PayFromLane(Lane& lane, MilliTokens cost, Payment& payment);
  bool PayFromBalance(Lane& lane, const Terms& terms, MilliTokens cost, Payment& payment);
  bool PayFromBlock(Lane& lane, const Terms& terms, TokenNumber made, MilliTokens cost,
                    Payment& payment);
  MilliTokens Left(const Terms& terms, BootTime now) const;

  Decision Paid(Lane& lane, const Terms& terms, MilliTokens cost, BootTime now, BootTime at);
  Decision WithoutLease(Lane& lane, const Terms& terms, MilliTokens cost, Clock& clock);
  Decision Unpaid(Lane& lane, const Terms& terms, MilliTokens cost, Verdict verdict, BootTime now);

  Terms TermsAt(BootTime now) const;
  MilliTokens Cut(const Terms& terms, MilliTokens fits);
  void FillReserve(BootTime now);
  void Publish(Terms terms);

  const Validity& validity_;
  PublishedTerms terms_;

  Reserve reserve_;
  MilliTokens rate_ = 0;  // for the keeper's thread

  alignas(64) std::atomic<TokenNumber> taken_{0};
  std::array<Lane, kLanes> lanes_;
};

}  // namespace holdfast::bucket
