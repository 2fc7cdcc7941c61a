// The spellings of a lock's name. docs/reference/semantics.md describes them for users.
//
// - The *key* is the bytes that identify the lock. It is also the lock's Redis key.
// - The *escaped name* is what the service stores and replicates. Each byte of the key that is not
//   allowed at its position is written as %xx, so no two keys have the same name.
// - The *readable name* is what people see. It escapes only what cannot be typed or printed.
// - The *fence name* follows the @ of a fence, and has at most 255 bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast {

inline constexpr std::size_t kLockKeyBytesMax = 1024;
// The escaped name of the longest key can be this long.
inline constexpr std::size_t kLockNameBytesMax = 3 * kLockKeyBytesMax;
// Escaped names of up to this length work with every guard.
inline constexpr std::size_t kShortLockNameBytesMax = 255;

// Returns the escaped name. The result may be longer than a name is allowed to be.
std::string LockNameOfKey(std::string_view key);
// Reverses LockNameOfKey() and ReadableNameOfKey(). A % without two hexadecimal digits after it is
// kept.
std::string KeyOfLockName(std::string_view name);
// Returns the key with each %, control character and byte that is not UTF-8 written as %xx.
std::string ReadableNameOfKey(std::string_view key);
// Returns the first of these that has at most 255 bytes: the escaped name, the readable name with
// a trailing space escaped, and the result of DigestNameOfKey().
std::string FenceNameOfKey(std::string_view key);
// Returns "sha256:" followed by the hexadecimal SHA-256 of the key.
std::string DigestNameOfKey(std::string_view key);

// Returns whether `name` is the escaped name of a key of 1 to kLockKeyBytesMax bytes.
bool IsEscapedLockName(std::string_view name);

// Returns the escaped name of a name that a user wrote in any spelling. An escaped name is returned
// unchanged. Fails with kInvalidArgument for `field` if the text is empty, is not UTF-8, has a
// control character, or stands for more than kLockKeyBytesMax bytes.
Result<std::string> ParseLockName(std::string_view text, const char* field = "resource");
// Does the same for a prefix, which may be empty. The result is to be compared with the beginning
// of escaped names. A text that is already the beginning of an escaped name is returned unchanged.
Result<std::string> ParseLockPrefix(std::string_view text, const char* field = "prefix");

// The following functions accept a name in any spelling.

// Returns the escaped name, or the text itself if ParseLockName() rejects it.
std::string EscapedLockName(std::string_view name);
// Returns the escaped prefix, or the text itself if ParseLockPrefix() rejects it.
std::string EscapedLockPrefix(std::string_view prefix);
// Returns the readable name.
std::string ReadableLockName(std::string_view name);
// Returns the readable name for an error message, which must fit into a header. A name of more than
// 255 bytes is cut and ends with "...".
std::string AbbreviatedLockName(std::string_view name);
// Returns the fence of a grant: the token, an @, and the fence name.
std::string FenceOfLock(std::uint64_t token, std::string_view name);
// Returns the fence for one slot of a semaphore, whose name is the lock's, a slash and the number.
std::string FenceOfSlot(std::uint64_t token, std::string_view name, std::uint32_t slot);

}  // namespace holdfast
