// The terms of access control that the configuration, the log and the links of agents share.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/hex.h"
#include "common/base/names.h"

namespace holdfast::auth {

// A reader may read but not change anything.
enum class Role : std::uint8_t { kReader, kUser, kAdmin };

constexpr bool EnumInRange(Role role) {
  return role <= Role::kAdmin;
}

// Returns the role as it is written in a configuration file.
constexpr std::string_view NameOf(Role role) {
  if (role == Role::kReader) {
    return "reader";
  }
  return role == Role::kUser ? "user" : "admin";
}

// What an identity may do with the resources whose names begin with `prefix`.
struct Right {
  std::string prefix;
  bool locks = true;  // If false, the identity may only read them.
  bool operator==(const Right&) const = default;
};

template <typename A>
void Archive(A& a, Right& right) {
  a(right.prefix, right.locks);
}

// The name of every caller of a server without authentication.
inline constexpr std::string_view kAnonymous = "anonymous";
inline constexpr const char* kIdentityNameRule = "1 .. 255 characters [!-~], not \"anonymous\"";

// Names are restricted because they appear in logs, views and audit lines.
inline bool IsIdentityName(std::string_view name) {
  return !name.empty() && name.size() <= names::kPrincipalBytesMax && name != kAnonymous &&
         std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
}

// The SHA-256 of a token.
using TokenHash = std::array<std::uint8_t, 32>;

inline std::string FormatTokenHash(const TokenHash& hash) {
  std::string digits(2 * hash.size(), '0');
  EncodeHex(hash, digits.data());
  return digits;
}

// Lists and logs name a token by the first digits of its hash.
inline constexpr std::size_t kTokenIdDigits = 12;
inline std::string TokenIdOf(const TokenHash& hash) {
  return FormatTokenHash(hash).substr(0, kTokenIdDigits);
}

}  // namespace holdfast::auth
