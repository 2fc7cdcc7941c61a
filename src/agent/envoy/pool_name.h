// The template for a rule's pool name: fixed text, and placeholders for the values in a request. A
// value can contain any byte while a pool name cannot, so other bytes are written as ":" and two
// hexadecimal digits. Different values never give the same pool. The same class serves as the
// template for the key of a per-key pool.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::envoy {

// One key and value of a descriptor.
struct Entry {
  std::string_view key;
  std::string_view value;
};

class PoolName {
 public:
  // Parses a template such as "tenants/{tenant}", where {KEY} stands for the value of that key.
  // `keys` are the keys of the rule's descriptor, in order.
  static Result<PoolName> Parse(std::string_view text, const std::vector<std::string>& keys);
  // Parses the template of a key, such as "{user}", in which any text is allowed.
  static Result<PoolName> ParseKey(std::string_view text, const std::vector<std::string>& keys);

  // These append fixed text, either as it is or escaped.
  void AddText(std::string_view text);
  void AddEscaped(std::string_view value);
  // Appends a placeholder for the value of the request's entry with this index. `key` is used only
  // by ToString().
  void AddValue(std::size_t entry, std::string_view key);

  // Fills in the placeholders, each of which must have an entry. Returns an empty string if the
  // name is too long, in which case no such pool can exist.
  std::string Expand(const std::vector<Entry>& entries) const;
  // Fills in the placeholders of a key. Several values are prefixed with their lengths, so that
  // different values never give the same key. The result is normalized, and it is empty only if the
  // template is.
  std::string ExpandKey(const std::vector<Entry>& entries) const;

  // Returns whether the name is the same for all requests.
  bool IsFixed() const { return placeholders_.empty(); }
  // Returns the template in the syntax of Parse().
  std::string ToString() const;

 private:
  struct Placeholder {
    std::string before;  // The fixed text before the placeholder.
    std::size_t entry = 0;
    std::string key;
  };
  std::vector<Placeholder> placeholders_;
  std::string end_;
};

}  // namespace holdfast::envoy
