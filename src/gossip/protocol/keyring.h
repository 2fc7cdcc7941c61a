// The shared keys that authenticate gossip messages. The first key signs (HMAC-SHA-256, truncated
// to 128 bits), and a signature from any key is accepted. To rotate a key, add the new one on all
// members, then move it to the top, then remove the old one. Messages are not encrypted.
//
// A Keyring is immutable, so any thread may use it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::gossip {

class Keyring {
 public:
  static constexpr std::size_t kMinKeyLength = 32;
  static constexpr std::size_t kMaxKeys = 4;

  // Parses a key file with one key per line. Comments and blank lines are skipped as in
  // common/base/text_file.h. Returns kInvalidArgument with the reason if a key is unusable.
  static Result<Keyring> Parse(std::string_view text);

  // Returns the message with its signature appended.
  std::string Sign(std::string message) const;
  // Returns the message without its signature, or nullopt if none of the keys signed it.
  std::optional<std::string_view> Verify(std::string_view datagram) const;

  std::size_t size() const { return keys_.size(); }
  // Returns the fingerprint of the signing key, which is safe to log and to compare across members.
  std::string fingerprint() const;
  bool operator==(const Keyring&) const = default;

 private:
  explicit Keyring(std::vector<std::string> keys) : keys_(std::move(keys)) {}
  std::vector<std::string> keys_;
};

}  // namespace holdfast::gossip
