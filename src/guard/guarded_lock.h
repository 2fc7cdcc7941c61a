// Decides whether a fence names the lock that guards a path, and under which name that lock's
// highest token is kept (docs/guides/guards.md). No I/O.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "holdfast/fence.h"

namespace holdfast::guard {

// The lock that a route assigns to a path.
struct GuardedLock {
  // The route's text is decoded in the key, and the values from the path are not. The key is empty
  // if no lock guards the path.
  std::string key = {};
  // This is the route's text with the values filled in and nothing decoded.
  std::string verbatim = {};
};

// Returns the one name under which the lock's token is kept. That is the key, or its digest form if
// the key cannot stand in a fence or would be decoded there.
std::string StoredNameOfKey(std::string_view key);

// Returns the highest token that is kept under a stored name, or 0.
using HighestTokenLookup = std::function<std::uint64_t(const std::string& stored_name)>;

// Checks the value of a fence header. Its name may be any spelling of the lock's key, its digest
// form, or the verbatim text, and may have up to 255 bytes after decoding.
FenceCheck CheckFenceHeader(std::string_view header, const GuardedLock& lock,
                            const HighestTokenLookup& highest_token);

}  // namespace holdfast::guard
