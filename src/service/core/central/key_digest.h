// Stands for a key of a limit in tables, so that every key costs the same memory whatever its
// length. A short key is stored as it is, which saves computing a hash for most user IDs and for
// IPv4 addresses. A longer key is replaced by 127 bits of its SHA-256.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/base/id.h"

namespace holdfast::core {

struct KeyDigest {
  std::uint64_t first = 0;
  std::uint64_t second = 0;

  static KeyDigest Of(std::string_view key) {
    // The last byte tells the two forms apart: it is the length, or it has its highest bit set.
    Id128 bytes{};
    if (key.size() < bytes.size()) {
      key.copy(reinterpret_cast<char*>(bytes.data()), key.size());
      bytes.back() = static_cast<std::uint8_t>(key.size());
    } else {
      bytes = Hash128(key);
      bytes.back() |= 0x80U;
    }
    return FromBytes(bytes);
  }

  static KeyDigest FromBytes(const Id128& bytes) {
    KeyDigest digest;
    std::memcpy(&digest.first, bytes.data(), sizeof digest.first);
    std::memcpy(&digest.second, bytes.data() + sizeof digest.first, sizeof digest.second);
    return digest;
  }

  Id128 ToBytes() const {
    Id128 bytes{};
    std::memcpy(bytes.data(), &first, sizeof first);
    std::memcpy(bytes.data() + sizeof first, &second, sizeof second);
    return bytes;
  }

  bool IsHash() const { return ToBytes().back() >= sizeof(Id128); }

  // Returns the key itself, or an empty text if this is a hash of it.
  std::string ShortKey() const {
    const Id128 bytes = ToBytes();
    return {bytes.begin(), bytes.begin() + (IsHash() ? 0 : bytes.back())};
  }

  friend bool operator==(const KeyDigest&, const KeyDigest&) = default;
  friend bool operator<(const KeyDigest& a, const KeyDigest& b) {
    return a.first != b.first ? a.first < b.first : a.second < b.second;
  }
};

template <typename A>
void Archive(A& a, KeyDigest& key) {
  a(key.first, key.second);
}

}  // namespace holdfast::core
