// The parameters from which a bucket computes its balance, and a way for one thread to replace them
// while others read them.
//
// Every token has a sequence number. Refills and credits produce the next numbers, and a token that
// was taken, cut or lost to overflow never returns. So the balance is not stored: it is the
// produced tokens minus the taken ones, capped at the burst. Numbers may wrap around at 2^64 and
// are compared by their difference.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

using TokenNumber = std::uint64_t;

struct BucketParams {
  std::int64_t since = 0;        // A boot time in nanoseconds.
  TokenNumber produced = 0;      // The last token that was produced by `since`.
  TokenNumber discarded_to = 0;  // Tokens up to this one are invalid, whatever the burst.
  std::uint64_t refill = 0;      // The refill speed; see Refill().
  MilliTokens burst = 0;
  MilliTokens pool_burst = kMilliTokensMax;
  std::uint64_t shadow = 0;  // 1 in shadow mode, which admits unpaid requests.

  // Returns the last token produced by `now`. A clock that steps back neither adds nor removes
  // tokens.
  TokenNumber ProducedBy(BootTime now) const {
    const std::int64_t elapsed = now.time_since_epoch().count() - since;
    return produced + ProducedIn(Duration(elapsed), refill);
  }
  // Returns the last token that was taken or has overflowed.
  TokenNumber SpentBy(TokenNumber produced_now, TokenNumber taken) const {
    const TokenNumber overflowed = produced_now - burst;
    return After(overflowed, taken) ? overflowed : taken;
  }
  // Returns whether the token after `number` may still be spent.
  bool IsSpendable(TokenNumber number, TokenNumber produced_now) const {
    return !After(produced_now - burst, number) && !After(discarded_to, number);
  }

  static bool After(TokenNumber a, TokenNumber b) { return static_cast<std::int64_t>(a - b) > 0; }

  // Converts a rate to a refill speed in 2^-40 MilliTokens per nanosecond. The speed is 0.1 % low,
  // to allow for a fast clock. Rounding up adds less than that, even at the lowest rate.
  static std::uint64_t Refill(MilliTokens rate) {
    constexpr std::uint64_t kUnit = 1'000'000'000'000;
    return static_cast<std::uint64_t>(((static_cast<Wide>(rate) * 999 << kRefillBits) + kUnit - 1) /
                                      kUnit);
  }
  static std::uint64_t ProducedIn(Duration elapsed, std::uint64_t refill) {
    const auto nanoseconds = static_cast<std::uint64_t>(std::max<std::int64_t>(elapsed.count(), 0));
    return static_cast<std::uint64_t>(static_cast<Wide>(nanoseconds) * refill >> kRefillBits);
  }
  static constexpr unsigned kRefillBits = 40;

 private:
  __extension__ using Wide = unsigned __int128;
};

// Lets one thread publish parameters that any thread reads, without locks. There are two copies,
// and the writer overwrites the one not in use. A reader retries if the version changed while it
// was reading.
class PublishedParams {
 public:
  struct View {
    std::uint64_t version = 0;
    BucketParams params;
  };

  View Read() const {
    for (;;) {
      const std::uint64_t version = version_.load(std::memory_order_acquire);
      Words words{};
      const auto& from = words_[version % 2];
      for (std::size_t i = 0; i < words.size(); ++i) {
        words[i] = from[i].load(std::memory_order_acquire);
      }
      if (version_.load(std::memory_order_relaxed) == version) {
        return {version, std::bit_cast<BucketParams>(words)};
      }
    }
  }
  bool IsCurrent(const View& view) const {
    return version_.load(std::memory_order_acquire) == view.version;
  }

  void Publish(const BucketParams& params) {
    const std::uint64_t version = version_.load(std::memory_order_relaxed) + 1;
    const auto words = std::bit_cast<Words>(params);
    auto& to = words_[version % 2];
    for (std::size_t i = 0; i < words.size(); ++i) {
      to[i].store(words[i], std::memory_order_release);
    }
    version_.store(version, std::memory_order_release);
  }

 private:
  using Words = std::array<std::uint64_t, sizeof(BucketParams) / sizeof(std::uint64_t)>;

  std::atomic<std::uint64_t> version_{0};
  std::array<std::array<std::atomic<std::uint64_t>, sizeof(BucketParams) / sizeof(std::uint64_t)>,
             2>
      words_{};
};

}  // namespace holdfast::bucket
