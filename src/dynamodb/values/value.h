// DynamoDB's ten attribute types. A Value is always in canonical form, so == compares numbers by
// value, and sets and maps regardless of the order in which they were sent.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "dynamodb/values/decimal.h"

namespace holdfast::values {

// The order matches the alternatives of Value::data.
enum class Type : std::uint8_t {
  kString,
  kNumber,
  kBinary,
  kBool,
  kNull,
  kMap,
  kList,
  kStringSet,
  kNumberSet,
  kBinarySet,
};
// Converts to and from the wire names: "S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS".
const char* TypeName(Type type);
std::optional<Type> ParseType(std::string_view name);

class Value;
struct Attribute;

struct Binary {
  std::string bytes;
  friend bool operator==(const Binary&, const Binary&) = default;
};
struct Null {
  friend bool operator==(const Null&, const Null&) = default;
};
using List = std::vector<Value>;

// Attributes sorted by the bytes of their names. An item is a Map.
class Map {
 public:
  Map() = default;
  Map(std::initializer_list<Attribute> attributes);

  // Returns null if there is no such attribute.
  const Value* Find(std::string_view name) const;
  Value* Find(std::string_view name);
  // Inserts the attribute, or replaces its value.
  Value& Set(std::string_view name, Value value);
  // Adds an attribute at the end and returns its value for the caller to fill. Returns null unless
  // `name` sorts after all existing names.
  Value* Append(std::string_view name);
  // Returns false if there was no such attribute.
  bool Erase(std::string_view name);
  void Reserve(std::size_t attributes);

  std::size_t size() const;
  bool empty() const;
  const Attribute* begin() const;
  const Attribute* end() const;

  friend bool operator==(const Map& a, const Map& b);

 private:
  std::vector<Attribute> attributes_;
};

// The members of a set are sorted (strings and binaries by their bytes) and unique, and there is at
// least one. SortMembers establishes this form.
struct StringSet {
  std::vector<std::string> members;
  friend bool operator==(const StringSet&, const StringSet&) = default;
};
struct NumberSet {
  std::vector<Decimal> members;
  friend bool operator==(const NumberSet&, const NumberSet&) = default;
};
struct BinarySet {
  std::vector<std::string> members;
  friend bool operator==(const BinarySet&, const BinarySet&) = default;
};

// An attribute value of any type. As<T>() returns null if the value has another type.
class Value {
 public:
  std::variant<std::string, Decimal, Binary, bool, Null, Map, List, StringSet, NumberSet, BinarySet>
      data;

  Type type() const { return static_cast<Type>(data.index()); }
  template <typename T>
  const T* As() const {
    return std::get_if<T>(&data);
  }
  template <typename T>
  T* As() {
    return std::get_if<T>(&data);
  }

  friend bool operator==(const Value& a, const Value& b) { return a.data == b.data; }
};

struct Attribute {
  std::string name;
  Value value;
  friend bool operator==(const Attribute&, const Attribute&) = default;
};

inline void Map::Reserve(std::size_t attributes) {
  attributes_.reserve(attributes);
}
inline std::size_t Map::size() const {
  return attributes_.size();
}
inline bool Map::empty() const {
  return attributes_.empty();
}
inline const Attribute* Map::begin() const {
  return attributes_.data();
}
inline const Attribute* Map::end() const {
  return attributes_.data() + attributes_.size();
}
inline bool operator==(const Map& a, const Map& b) {
  return a.attributes_ == b.attributes_;
}

inline Value String(std::string text) {
  return Value{std::move(text)};
}
inline Value Number(std::int64_t number) {
  return Value{Decimal(number)};
}

// Sorts the members of a set. Returns false if there are duplicates or no members.
template <typename T>
bool SortMembers(std::vector<T>& members) {
  std::sort(members.begin(), members.end());
  return !members.empty() && std::adjacent_find(members.begin(), members.end()) == members.end();
}

// Returns nullopt unless both are strings, both numbers or both binaries. Other types are
// unordered.
std::optional<std::strong_ordering> Compare(const Value& a, const Value& b);

// Returns the bytes of names and values that DynamoDB counts towards the item size limit.
std::size_t SizeOf(const Value& value);
std::size_t SizeOf(const Map& item);

// Returns how many maps and lists enclose the innermost value, which is 0 for a scalar.
int DepthOf(const Value& value);
// DynamoDB's limits for the nesting of a value and the size of an item.
constexpr int kDepthMax = 31;
constexpr std::size_t kItemBytesMax = 409'600;

}  // namespace holdfast::values
