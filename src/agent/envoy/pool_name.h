// How the pool of a rule is called: fixed text, and places for the values that a request has. A
// value can be any text and a name has few characters, so others are written as ":" with two
// hexadecimal digits. Different values never give the same pool.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::envoy {

// One step of a descriptor.
struct Entry {
  std::string_view key;
  std::string_view value;
};

class PoolName {
 public:
  // "tenants/{tenant}": {KEY} stands for the value of this key. `keys` are those of the rule's
  // descriptor, in their order.
  static Result<PoolName> Parse(std::string_view text, const std::vector<std::string>& keys);

  void AddText(std::string_view text);
  void AddEscaped(std::string_view value);
  // The value of a request's entry with this number. `key` is only for Shown.
  void AddValue(std::size_t entry, std::string_view key);

  // Empty if it is too long: then nobody can have made this pool. There must be an entry for each
  // place.
  std::string For(const std::vector<Entry>& entries) const;

  // The same for all requests.
  bool IsFixed() const { return places_.empty(); }
  // As Parse takes it.
  std::string Shown() const;

 private:
  struct Place {
    std::string before;  // the text in front of it
    std::size_t entry = 0;
    std::string key;
  };
  std::vector<Place> places_;
  std::string end_;
};

}  // namespace holdfast::envoy
