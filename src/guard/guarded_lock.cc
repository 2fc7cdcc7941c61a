// Compares the spellings of a lock's name.
#include "guard/guarded_lock.h"

#include <algorithm>
#include <optional>

#include "common/base/lock_name.h"

namespace holdfast::guard {
namespace {

bool HasControlCharacter(std::string_view text) {
  return std::any_of(text.begin(), text.end(),
                     [](unsigned char c) { return c < 0x20 || c == 0x7f; });
}

// Like Fence::Parse, but the limit applies to the decoded name, because HTTP libraries need the
// bytes above ASCII to be escaped.
std::optional<Fence> ParseFenceHeader(std::string_view header) {
  if (std::optional<Fence> fence = Fence::Parse(header)) {
    return fence;
  }
  const std::size_t at = header.find('@');
  if (at == std::string_view::npos) {
    return std::nullopt;
  }
  // The first byte of the name is enough to have the token validated.
  std::optional<Fence> fence = Fence::Parse(header.substr(0, at + 2));
  const std::string_view name = header.substr(at + 1);
  if (!fence.has_value() || HasControlCharacter(name) ||
      KeyOfLockName(name).size() > kShortLockNameBytesMax) {
    return std::nullopt;
  }
  fence->lock = name;
  return fence;
}

bool NamesKey(const std::string& name, const std::string& key) {
  const std::string decoded = KeyOfLockName(name);
  return decoded == key || (decoded.starts_with("sha256:") && decoded == DigestNameOfKey(key));
}

}  // namespace

std::string StoredNameOfKey(std::string_view key) {
  const bool is_its_own_name =
      key.size() <= kShortLockNameBytesMax && !HasControlCharacter(key) &&
      (key.find('%') == std::string_view::npos || KeyOfLockName(key) == key);
  return is_its_own_name ? std::string(key) : DigestNameOfKey(key);
}

FenceCheck CheckFenceHeader(std::string_view header, const GuardedLock& lock,
                            const HighestTokenLookup& highest_token) {
  Fence highest{highest_token(StoredNameOfKey(lock.key)), lock.verbatim};
  std::optional<Fence> fence = ParseFenceHeader(header);
  if (!fence.has_value()) {
    return {header.empty() ? FenceVerdict::kMissing : FenceVerdict::kMalformed, {}, highest};
  }
  const bool is_verbatim = fence->lock == lock.verbatim;
  if (!(is_verbatim && fence->lock == lock.key) && !NamesKey(fence->lock, lock.key)) {
    if (!is_verbatim) {
      return {FenceVerdict::kOtherLock, std::move(*fence), std::move(highest)};
    }
    // Both the route and a value contain %XX. An earlier release's token counts for the decoded
    // name.
    highest.token =
        std::max(highest.token, highest_token(StoredNameOfKey(KeyOfLockName(fence->lock))));
  }
  const FenceVerdict verdict =
      fence->token < highest.token ? FenceVerdict::kStale : FenceVerdict::kAccepted;
  return {verdict, std::move(*fence), std::move(highest)};
}

}  // namespace holdfast::guard
