// What a bucket reckons with, and how one thread replaces it while others reckon.
//
// Every token has a number. Refill and credits make the next ones, and a token that was taken,
// cut or has overflowed is never there again. So a balance is not stored: it is what was made less
// what was taken, and at most the burst, because older tokens have overflowed. Numbers may pass
// 2^64 and are compared by their difference.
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

struct Terms {
  std::int64_t since = 0;    // boot time in nanoseconds
  TokenNumber made = 0;      // the last token that was made by then
  TokenNumber void_to = 0;   // this token and older ones do not count, however large the burst is
  std::uint64_t refill = 0;  // see Refill
  MilliTokens burst = 0;
  MilliTokens pool_burst = kMilliTokensMax;
  std::uint64_t shadow = 0;  // 1: what is not paid for is let through

  // The last token that is made by `now`. A clock that steps back makes none, and takes none.
  TokenNumber MadeBy(BootTime now) const {
    const std::int64_t elapsed = now.time_since_epoch().count() - since;
    return made + MadeIn(Duration(elapsed), refill);
  }
  // The last token that is taken or has overflowed.
  TokenNumber SpentBy(TokenNumber made_now, TokenNumber taken) const {
    const TokenNumber overflowed = made_now - burst;
    return After(overflowed, taken) ? overflowed : taken;
  }
  // Whether the token after `number` counts.
  bool Counts(TokenNumber number, TokenNumber made_now) const {
    return !After(made_now - burst, number) && !After(void_to, number);
  }

  static bool After(TokenNumber a, TokenNumber b) { return static_cast<std::int64_t>(a - b) > 0; }

  // How fast a rate refills, in 2^-40 milli-tokens for a nanosecond: 0.1 % low, for a clock that is
  // fast. Rounded up, which is less than that even for the lowest rate.
  static std::uint64_t Refill(MilliTokens rate) {
    constexpr std::uint64_t kUnit = 1'000'000'000'000;
    return static_cast<std::uint64_t>(((static_cast<Wide>(rate) * 999 << kRefillBits) + kUnit - 1) /
                                      kUnit);
  }
  static std::uint64_t MadeIn(Duration elapsed, std::uint64_t refill) {
    const auto nanoseconds = static_cast<std::uint64_t>(std::max<std::int64_t>(elapsed.count(), 0));
    return static_cast<std::uint64_t>(static_cast<Wide>(nanoseconds) * refill >> kRefillBits);
  }
  static constexpr unsigned kRefillBits = 40;

 private:
  __extension__ using Wide = unsigned __int128;
};

// One thread publishes, any thread reads. Nobody waits: the terms that are not in force are the
// ones that are overwritten, and a reader that was stopped for so long reads again.
class PublishedTerms {
 public:
  struct View {
    std::uint64_t version = 0;
    Terms terms;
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
        return {version, std::bit_cast<Terms>(words)};
      }
    }
  }
  bool IsCurrent(const View& view) const {
    return version_.load(std::memory_order_acquire) == view.version;
  }

  void Publish(const Terms& terms) {
    const std::uint64_t version = version_.load(std::memory_order_relaxed) + 1;
    const auto words = std::bit_cast<Words>(terms);
    auto& to = words_[version % 2];
    for (std::size_t i = 0; i < words.size(); ++i) {
      to[i].store(words[i], std::memory_order_release);
    }
    version_.store(version, std::memory_order_release);
  }

 private:
  using Words = std::array<std::uint64_t, sizeof(Terms) / sizeof(std::uint64_t)>;

  std::atomic<std::uint64_t> version_{0};
  std::array<std::array<std::atomic<std::uint64_t>, sizeof(Terms) / sizeof(std::uint64_t)>, 2>
      words_{};
};

}  // namespace holdfast::bucket
