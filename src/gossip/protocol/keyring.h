// The shared keys of gossip. The first one signs (HMAC-SHA-256, cut to 128 bits), any of them is
// taken: so a key is changed by adding the new one everywhere, moving it to the top, and removing
// the old one. Messages are not secret. Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::gossip {

class Keys {
 public:
  static constexpr std::size_t kShortest = 32;
  static constexpr std::size_t kMost = 4;

  // One key in each line, as common/base/text_file.h reads tokens. kInvalidArgument says what is
  // wrong.
  static Result<Keys> Parse(std::string_view text);

  std::string Sign(std::string message) const;
  // Nothing if none of the keys has signed it.
  std::optional<std::string_view> Verify(std::string_view datagram) const;

  std::size_t size() const { return keys_.size(); }
  // Of the one that signs, to compare in logs.
  std::string fingerprint() const;
  bool operator==(const Keys&) const = default;

 private:
  explicit Keys(std::vector<std::string> keys) : keys_(std::move(keys)) {}
  std::vector<std::string> keys_;
};

}  // namespace holdfast::gossip
