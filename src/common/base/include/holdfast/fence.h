// What a writer shows to a guard: TOKEN@LOCK, such as 42@orders/17 (docs/guides/guards.md).
// Header only.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast {

struct Fence {
  std::uint64_t token = 0;  // 1 to 2^53 - 1
  std::string lock = {};    // 1 to 255 bytes without control characters

  std::string Text() const { return std::to_string(token) + '@' + lock; }

  static std::optional<Fence> Parse(std::string_view text) {
    Fence fence;
    const char* end = text.data() + text.size();
    const char* at = std::from_chars(text.data(), end, fence.token).ptr;
    if (fence.token == 0 || fence.token >> 53U != 0 || text.front() == '0' || end - at < 2 ||
        end - at > 256 || *at != '@' ||
        std::any_of(at, end, [](unsigned char c) { return c < 0x20 || c == 0x7f; })) {
      return std::nullopt;
    }
    fence.lock.assign(at + 1, end);
    return fence;
  }

  // Returns whether two names are spellings of one lock, such as orders/%41 and orders/A. Each %XX
  // stands for one byte, and any other % stands for itself.
  static bool IsSameLock(std::string_view first, std::string_view second) {
    if (first == second) {
      return true;
    }
    const auto take_byte = [](std::string_view& name) {
      const char* start = name.data();
      unsigned char byte = 0;
      const bool is_escape = name.size() >= 3 && *start == '%' &&
                             std::from_chars(start + 1, start + 3, byte, 16).ptr == start + 3;
      name.remove_prefix(is_escape ? 3 : 1);
      return is_escape ? static_cast<char>(byte) : *start;
    };
    while (!first.empty() && !second.empty()) {
      if (take_byte(first) != take_byte(second)) {
        return false;
      }
    }
    return first.empty() && second.empty();
  }
};

enum class FenceVerdict { kAccepted, kMissing, kMalformed, kOtherLock, kStale };

inline const char* FenceVerdictName(FenceVerdict verdict) {
  constexpr std::array kNames = {"ACCEPTED", "FENCE_MISSING", "FENCE_MALFORMED", "FENCE_OTHER_LOCK",
                                 "FENCE_STALE"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

// The contract of every guard.
struct FenceCheck {
  FenceVerdict verdict = FenceVerdict::kMissing;
  Fence offered = {};
  Fence highest = {};  // before this check; without a lock, any will do

  static FenceCheck Of(std::string_view offered, const Fence& highest) {
    const std::optional<Fence> fence = Fence::Parse(offered);
    if (!fence.has_value()) {
      return {offered.empty() ? FenceVerdict::kMissing : FenceVerdict::kMalformed, {}, highest};
    }
    if (!highest.lock.empty() && !Fence::IsSameLock(highest.lock, fence->lock)) {
      return {FenceVerdict::kOtherLock, *fence, highest};
    }
    return {fence->token < highest.token ? FenceVerdict::kStale : FenceVerdict::kAccepted, *fence,
            highest};
  }

  std::string Explanation() const {
    const std::string token = "token " + std::to_string(offered.token) + " of " + offered.lock;
    switch (verdict) {
      case FenceVerdict::kMissing:
        return "a write needs a fence, TOKEN@LOCK";
      case FenceVerdict::kMalformed:
        return "a fence is TOKEN@LOCK, such as 42@orders/17";
      case FenceVerdict::kOtherLock:
        return "this is guarded by the lock " + highest.lock + ", not by " + offered.lock;
      case FenceVerdict::kStale:
        return token + " is below " + std::to_string(highest.token);
      case FenceVerdict::kAccepted:
        break;
    }
    return token + " is accepted";
  }
};

}  // namespace holdfast
