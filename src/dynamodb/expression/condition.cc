#include "dynamodb/expression/condition.h"

#include <algorithm>
#include <compare>
#include <cstring>
#include <string_view>

#include "common/base/overloaded.h"

namespace holdfast::expression {
namespace {

using values::Value;

// The value of an operand for one item. Points into the item or the condition, but for size().
class Operated {
 public:
  Operated(const Operand& operand, const values::Map& item) {
    if (const auto* const path = std::get_if<Path>(&operand.what)) {
      value_ = Find(item, *path);
    } else if (const auto* const value = std::get_if<Value>(&operand.what)) {
      value_ = value;
    } else {
      const Value* const sized = Find(item, std::get<Operand::SizeOf>(operand.what).path);
      const std::optional<std::int64_t> length = sized == nullptr ? std::nullopt : LengthOf(*sized);
      if (length) {
        length_ = values::Number(*length);
        value_ = &length_;
      }
    }
  }
  Operated(const Operated&) = delete;
  Operated& operator=(const Operated&) = delete;

  explicit operator bool() const { return value_ != nullptr; }
  const Value& operator*() const { return *value_; }

 private:
  const Value* value_ = nullptr;
  Value length_;
};

bool Holds(const Compare& compare, const values::Map& item) {
  const Operated left(compare.left, item);
  const Operated right(compare.right, item);
  if (!left || !right) {
    return compare.how == Comparison::kNotEqual;
  }
  if (compare.how == Comparison::kEqual || compare.how == Comparison::kNotEqual) {
    return (*left == *right) == (compare.how == Comparison::kEqual);
  }
  const auto order = values::Compare(*left, *right);
  if (!order) {
    return false;
  }
  switch (compare.how) {
    case Comparison::kLess:
      return std::is_lt(*order);
    case Comparison::kAtMost:
      return std::is_lteq(*order);
    case Comparison::kGreater:
      return std::is_gt(*order);
    case Comparison::kAtLeast:
      return std::is_gteq(*order);
    case Comparison::kEqual:
    case Comparison::kNotEqual:
      break;
  }
  return false;
}

bool Holds(const Between& between, const values::Map& item) {
  const Operated what(between.what, item);
  const Operated low(between.low, item);
  const Operated high(between.high, item);
  if (!what || !low || !high) {
    return false;
  }
  const auto to_low = values::Compare(*what, *low);
  const auto to_high = values::Compare(*what, *high);
  return to_low && to_high && std::is_gteq(*to_low) && std::is_lteq(*to_high);
}

bool Holds(const In& in, const values::Map& item) {
  const Operated what(in.what, item);
  return what && std::any_of(in.choices.begin(), in.choices.end(), [&](const Operand& choice) {
           const Operated one(choice, item);
           return one && *one == *what;
         });
}

bool Holds(const Exists& exists, const values::Map& item) {
  return (Find(item, exists.path) != nullptr) == exists.wanted;
}

bool Holds(const HasType& has_type, const values::Map& item) {
  const Operated what(has_type.what, item);
  return what && (*what).type() == has_type.type;
}

// Of a string or a binary.
std::optional<std::string_view> BytesOf(const Value& value) {
  if (const auto* const text = value.As<std::string>()) {
    return *text;
  }
  if (const auto* const binary = value.As<values::Binary>()) {
    return binary->bytes;
  }
  return std::nullopt;
}

bool Holds(const BeginsWith& begins_with, const values::Map& item) {
  const Operated what(begins_with.what, item);
  const Operated prefix(begins_with.prefix, item);
  if (!what || !prefix || (*what).type() != (*prefix).type()) {
    return false;
  }
  const auto bytes = BytesOf(*what);
  return bytes && bytes->starts_with(*BytesOf(*prefix));
}

template <typename T>
bool HasMember(const std::vector<T>& members, const T* wanted) {
  return wanted != nullptr && std::binary_search(members.begin(), members.end(), *wanted);
}

bool HasPart(const Value& whole, const Value& part) {
  if (const auto* const strings = whole.As<values::StringSet>()) {
    return HasMember(strings->members, part.As<std::string>());
  }
  if (const auto* const numbers = whole.As<values::NumberSet>()) {
    return HasMember(numbers->members, part.As<values::Decimal>());
  }
  if (const auto* const binaries = whole.As<values::BinarySet>()) {
    const auto* const binary = part.As<values::Binary>();
    return HasMember(binaries->members, binary == nullptr ? nullptr : &binary->bytes);
  }
  if (const auto* const list = whole.As<values::List>()) {
    return std::find(list->begin(), list->end(), part) != list->end();
  }
  const auto bytes = BytesOf(whole);
  if (!bytes || whole.type() != part.type()) {
    return false;
  }
  // Unlike std::string::find, in linear time whatever the two are.
  const std::string_view wanted = *BytesOf(part);
  return memmem(bytes->data(), bytes->size(), wanted.data(), wanted.size()) != nullptr;
}

bool Holds(const Contains& contains, const values::Map& item) {
  const Operated what(contains.what, item);
  const Operated part(contains.part, item);
  return what && part && HasPart(*what, *part);
}

bool Holds(const Not& inverse, const values::Map& item) {
  return !Holds(inverse.inner.front(), item);
}

bool Holds(const All& all, const values::Map& item) {
  return std::all_of(all.inner.begin(), all.inner.end(),
                     [&](const Condition& inner) { return Holds(inner, item); });
}

bool Holds(const Any& any, const values::Map& item) {
  return std::any_of(any.inner.begin(), any.inner.end(),
                     [&](const Condition& inner) { return Holds(inner, item); });
}

// DynamoDB measures strings in UTF-16: two units for what takes four bytes in UTF-8.
std::int64_t CodeUnits(std::string_view text) {
  std::int64_t units = 0;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    units += (byte & 0xC0U) == 0x80U ? 0 : byte >= 0xF0U ? 2 : 1;
  }
  return units;
}

class AttributeCollector {
 public:
  void Add(const Condition& condition) {
    std::visit([this](const auto& what) { Add(what); }, condition.what);
  }
  std::set<std::string> Take() { return std::move(attributes_); }

 private:
  void Add(const Path& path) { attributes_.insert(path.attribute); }
  void Add(const Value& /*value*/) {}
  void Add(const Operand::SizeOf& size) { Add(size.path); }
  void Add(const Operand& operand) {
    std::visit([this](const auto& what) { Add(what); }, operand.what);
  }
  template <typename T>
  void Add(const std::vector<T>& several) {
    for (const T& one : several) {
      Add(one);
    }
  }
  template <typename First, typename Second, typename... More>
  void Add(const First& first, const Second& second, const More&... more) {
    Add(first);
    Add(second, more...);
  }
  void Add(const Compare& compare) { Add(compare.left, compare.right); }
  void Add(const Between& between) { Add(between.what, between.low, between.high); }
  void Add(const In& in) { Add(in.what, in.choices); }
  void Add(const Exists& exists) { Add(exists.path); }
  void Add(const HasType& has_type) { Add(has_type.what); }
  void Add(const BeginsWith& begins_with) { Add(begins_with.what, begins_with.prefix); }
  void Add(const Contains& contains) { Add(contains.what, contains.part); }
  void Add(const Not& inverse) { Add(inverse.inner); }
  void Add(const All& all) { Add(all.inner); }
  void Add(const Any& any) { Add(any.inner); }

  std::set<std::string> attributes_;
};

}  // namespace

std::optional<std::int64_t> LengthOf(const Value& value) {
  using Length = std::optional<std::int64_t>;
  const auto size = [](const auto& sized) { return static_cast<std::int64_t>(sized.size()); };
  return std::visit(Overloaded{
                        [](const std::string& text) -> Length { return CodeUnits(text); },
                        [&](const values::Binary& binary) -> Length { return size(binary.bytes); },
                        [&](const values::Map& map) -> Length { return size(map); },
                        [&](const values::List& list) -> Length { return size(list); },
                        [&](const values::StringSet& set) -> Length { return size(set.members); },
                        [&](const values::NumberSet& set) -> Length { return size(set.members); },
                        [&](const values::BinarySet& set) -> Length { return size(set.members); },
                        [](const auto& /*scalar*/) -> Length { return std::nullopt; },
                    },
                    value.data);
}

bool Holds(const Condition& condition, const values::Map& item) {
  return std::visit([&item](const auto& what) { return Holds(what, item); }, condition.what);
}

std::set<std::string> AttributesOf(const Condition& condition) {
  AttributeCollector collector;
  collector.Add(condition);
  return collector.Take();
}

}  // namespace holdfast::expression
