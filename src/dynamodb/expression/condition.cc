// Evaluates conditions on items.
#include "dynamodb/expression/condition.h"

#include <algorithm>
#include <compare>
#include <cstring>
#include <string_view>

#include "common/base/overloaded.h"

namespace holdfast::expression {
namespace {

using values::Value;

// The value of an operand for one item. It points into the item or the condition, except for the
// result of size(), which it owns.
class OperandValue {
 public:
  OperandValue(const Operand& operand, const values::Map& item) {
    if (const auto* const path = std::get_if<Path>(&operand.node)) {
      value_ = Find(item, *path);
    } else if (const auto* const value = std::get_if<Value>(&operand.node)) {
      value_ = value;
    } else {
      const Value* const sized = Find(item, std::get<Operand::SizeOf>(operand.node).path);
      const std::optional<std::int64_t> length = sized == nullptr ? std::nullopt : LengthOf(*sized);
      if (length) {
        length_ = values::Number(*length);
        value_ = &length_;
      }
    }
  }
  OperandValue(const OperandValue&) = delete;
  OperandValue& operator=(const OperandValue&) = delete;

  explicit operator bool() const { return value_ != nullptr; }
  const Value& operator*() const { return *value_; }

 private:
  const Value* value_ = nullptr;
  Value length_;
};

bool Matches(const Compare& compare, const values::Map& item) {
  const OperandValue left(compare.left, item);
  const OperandValue right(compare.right, item);
  if (!left || !right) {
    return compare.op == Comparison::kNotEqual;
  }
  if (compare.op == Comparison::kEqual || compare.op == Comparison::kNotEqual) {
    return (*left == *right) == (compare.op == Comparison::kEqual);
  }
  const auto order = values::Compare(*left, *right);
  if (!order) {
    return false;
  }
  switch (compare.op) {
    case Comparison::kLess:
      return std::is_lt(*order);
    case Comparison::kLessOrEqual:
      return std::is_lteq(*order);
    case Comparison::kGreater:
      return std::is_gt(*order);
    case Comparison::kGreaterOrEqual:
      return std::is_gteq(*order);
    case Comparison::kEqual:
    case Comparison::kNotEqual:
      break;
  }
  return false;
}

bool Matches(const Between& between, const values::Map& item) {
  const OperandValue subject(between.subject, item);
  const OperandValue low(between.low, item);
  const OperandValue high(between.high, item);
  if (!subject || !low || !high) {
    return false;
  }
  const auto to_low = values::Compare(*subject, *low);
  const auto to_high = values::Compare(*subject, *high);
  return to_low && to_high && std::is_gteq(*to_low) && std::is_lteq(*to_high);
}

bool Matches(const In& in, const values::Map& item) {
  const OperandValue subject(in.subject, item);
  return subject && std::any_of(in.choices.begin(), in.choices.end(), [&](const Operand& choice) {
           const OperandValue one(choice, item);
           return one && *one == *subject;
         });
}

bool Matches(const Exists& exists, const values::Map& item) {
  return (Find(item, exists.path) != nullptr) == exists.wanted;
}

bool Matches(const HasType& has_type, const values::Map& item) {
  const OperandValue subject(has_type.subject, item);
  return subject && (*subject).type() == has_type.type;
}

// Returns the bytes of a string or binary, and nullopt for other types.
std::optional<std::string_view> BytesOf(const Value& value) {
  if (const auto* const text = value.As<std::string>()) {
    return *text;
  }
  if (const auto* const binary = value.As<values::Binary>()) {
    return binary->bytes;
  }
  return std::nullopt;
}

bool Matches(const BeginsWith& begins_with, const values::Map& item) {
  const OperandValue subject(begins_with.subject, item);
  const OperandValue prefix(begins_with.prefix, item);
  if (!subject || !prefix || (*subject).type() != (*prefix).type()) {
    return false;
  }
  const auto bytes = BytesOf(*subject);
  return bytes && bytes->starts_with(*BytesOf(*prefix));
}

template <typename T>
bool HasMember(const std::vector<T>& members, const T* wanted) {
  return wanted != nullptr && std::binary_search(members.begin(), members.end(), *wanted);
}

bool ContainsValue(const Value& whole, const Value& part) {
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
  // Unlike std::string::find, memmem takes linear time for any input.
  const std::string_view wanted = *BytesOf(part);
  return memmem(bytes->data(), bytes->size(), wanted.data(), wanted.size()) != nullptr;
}

bool Matches(const Contains& contains, const values::Map& item) {
  const OperandValue subject(contains.subject, item);
  const OperandValue part(contains.part, item);
  return subject && part && ContainsValue(*subject, *part);
}

bool Matches(const Not& inverse, const values::Map& item) {
  return !Matches(inverse.children.front(), item);
}

bool Matches(const And& all, const values::Map& item) {
  return std::all_of(all.children.begin(), all.children.end(),
                     [&](const Condition& child) { return Matches(child, item); });
}

bool Matches(const Or& any, const values::Map& item) {
  return std::any_of(any.children.begin(), any.children.end(),
                     [&](const Condition& child) { return Matches(child, item); });
}

// DynamoDB measures strings in UTF-16 code units. A four-byte UTF-8 sequence counts as two.
std::int64_t CodeUnits(std::string_view text) {
  std::int64_t units = 0;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    units += (byte & 0xC0U) == 0x80U ? 0 : byte >= 0xF0U ? 2 : 1;
  }
  return units;
}

class PathVisitor {
 public:
  explicit PathVisitor(const std::function<void(const Path&)>& visit) : visit_(visit) {}

  void Add(const Condition& condition) {
    std::visit([this](const auto& node) { Add(node); }, condition.node);
  }

 private:
  void Add(const Path& path) { visit_(path); }
  void Add(const Value& /*value*/) {}
  void Add(const Operand::SizeOf& size) { Add(size.path); }
  void Add(const Operand& operand) {
    std::visit([this](const auto& node) { Add(node); }, operand.node);
  }
  template <typename T>
  void Add(const std::vector<T>& nodes) {
    for (const T& one : nodes) {
      Add(one);
    }
  }
  template <typename First, typename Second, typename... More>
  void Add(const First& first, const Second& second, const More&... more) {
    Add(first);
    Add(second, more...);
  }
  void Add(const Compare& compare) { Add(compare.left, compare.right); }
  void Add(const Between& between) { Add(between.subject, between.low, between.high); }
  void Add(const In& in) { Add(in.subject, in.choices); }
  void Add(const Exists& exists) { Add(exists.path); }
  void Add(const HasType& has_type) { Add(has_type.subject); }
  void Add(const BeginsWith& begins_with) { Add(begins_with.subject, begins_with.prefix); }
  void Add(const Contains& contains) { Add(contains.subject, contains.part); }
  void Add(const Not& inverse) { Add(inverse.children); }
  void Add(const And& all) { Add(all.children); }
  void Add(const Or& any) { Add(any.children); }

  const std::function<void(const Path&)>& visit_;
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

bool Matches(const Condition& condition, const values::Map& item) {
  return std::visit([&item](const auto& node) { return Matches(node, item); }, condition.node);
}

void ForEachPath(const Condition& condition, const std::function<void(const Path&)>& visit) {
  PathVisitor(visit).Add(condition);
}

}  // namespace holdfast::expression
