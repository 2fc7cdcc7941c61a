// Implements Map, and the comparison, size and depth of values.
#include "dynamodb/values/value.h"

#include <array>
#include <type_traits>

#include "dynamodb/values/limits.h"

namespace holdfast::values {
namespace {

constexpr std::array<std::string_view, 10> kTypeNames{"S", "N", "B",  "BOOL", "NULL",
                                                      "M", "L", "SS", "NS",   "BS"};
static_assert(kTypeNames.size() == std::variant_size_v<decltype(Value::data)>);

constexpr std::size_t kFewAttributes = 16;

std::size_t SizeOfMember(const std::string& text) {
  return text.size();
}
std::size_t SizeOfMember(const Decimal& number) {
  return number.Size();
}

struct Sizer {
  std::size_t operator()(const std::string& text) const { return text.size(); }
  std::size_t operator()(const Decimal& number) const { return number.Size(); }
  std::size_t operator()(const Binary& binary) const { return binary.bytes.size(); }
  std::size_t operator()(bool /*value*/) const { return 1; }
  std::size_t operator()(Null /*value*/) const { return 1; }
  std::size_t operator()(const Map& map) const {
    return kContainerBytes + kMemberBytes * map.size() + SizeOf(map);
  }
  std::size_t operator()(const List& list) const {
    std::size_t size = kContainerBytes + kMemberBytes * list.size();
    for (const Value& value : list) {
      size += SizeOf(value);
    }
    return size;
  }
  template <typename Set>
  std::size_t operator()(const Set& set) const {
    std::size_t size = 0;
    for (const auto& member : set.members) {
      size += SizeOfMember(member);
    }
    return size;
  }
};

struct NameBefore {
  bool operator()(const Attribute& attribute, std::string_view name) const {
    const std::string& own = attribute.name;
    return own.empty() || name.empty() || own[0] == name[0]
               ? own < name
               : std::char_traits<char>::lt(own[0], name[0]);
  }
};

}  // namespace

const char* TypeName(Type type) {
  return kTypeNames[static_cast<std::size_t>(type)].data();  // The literals end with a zero.
}

std::optional<Type> ParseType(std::string_view name) {
  const auto* const found = std::find(kTypeNames.begin(), kTypeNames.end(), name);
  if (found == kTypeNames.end()) {
    return std::nullopt;
  }
  return static_cast<Type>(found - kTypeNames.begin());
}

Map::Map(std::initializer_list<Attribute> attributes) {
  attributes_.reserve(attributes.size());
  for (const Attribute& attribute : attributes) {
    Set(attribute.name, attribute.value);
  }
}

const Value* Map::Find(std::string_view name) const {
  // A linear search is faster for few attributes: most names differ in length, which avoids memcmp.
  if (attributes_.size() <= kFewAttributes) {
    for (const Attribute& attribute : attributes_) {
      if (attribute.name == name) {
        return &attribute.value;
      }
    }
    return nullptr;
  }
  const auto found = std::lower_bound(attributes_.begin(), attributes_.end(), name, NameBefore());
  return found != attributes_.end() && found->name == name ? &found->value : nullptr;
}

Value* Map::Find(std::string_view name) {
  return const_cast<Value*>(std::as_const(*this).Find(name));
}

Value* Map::Append(std::string_view name) {
  if (!attributes_.empty() && !NameBefore()(attributes_.back(), name)) {
    return nullptr;
  }
  Attribute& added = attributes_.emplace_back();
  added.name = name;
  return &added.value;
}

Value& Map::Set(std::string_view name, Value value) {
  // Filling a map in sorted order needs no search.
  if (Value* added = Append(name)) {
    *added = std::move(value);
    return *added;
  }
  const auto place = std::lower_bound(attributes_.begin(), attributes_.end(), name, NameBefore());
  if (place->name == name) {
    place->value = std::move(value);
    return place->value;
  }
  return attributes_.insert(place, Attribute{std::string(name), std::move(value)})->value;
}

bool Map::Erase(std::string_view name) {
  const auto found = std::lower_bound(attributes_.begin(), attributes_.end(), name, NameBefore());
  if (found == attributes_.end() || found->name != name) {
    return false;
  }
  attributes_.erase(found);
  return true;
}

std::optional<std::strong_ordering> Compare(const Value& a, const Value& b) {
  if (a.type() != b.type()) {
    return std::nullopt;
  }
  if (const auto* text = a.As<std::string>()) {
    return *text <=> *b.As<std::string>();
  }
  if (const auto* number = a.As<Decimal>()) {
    return *number <=> *b.As<Decimal>();
  }
  if (const auto* binary = a.As<Binary>()) {
    return binary->bytes <=> b.As<Binary>()->bytes;
  }
  return std::nullopt;
}

std::size_t SizeOf(const Value& value) {
  return std::visit(Sizer(), value.data);
}

std::size_t SizeOf(const Map& item) {
  std::size_t size = 0;
  for (const Attribute& attribute : item) {
    size += attribute.name.size() + SizeOf(attribute.value);
  }
  return size;
}

std::size_t MemberMemoryOf(const Value& value) {
  std::size_t bytes = 0;
  if (const auto* map = value.As<Map>()) {
    for (const Attribute& attribute : *map) {
      bytes += sizeof attribute + MemberMemoryOf(attribute.value);
    }
  } else if (const auto* list = value.As<List>()) {
    for (const Value& member : *list) {
      bytes += sizeof member + MemberMemoryOf(member);
    }
  } else if (const auto* strings = value.As<StringSet>()) {
    bytes = sizeof(std::string) * strings->members.size();
  } else if (const auto* numbers = value.As<NumberSet>()) {
    bytes = sizeof(Decimal) * numbers->members.size();
  } else if (const auto* binaries = value.As<BinarySet>()) {
    bytes = sizeof(std::string) * binaries->members.size();
  }
  return bytes;
}

int DepthOf(const Value& value) {
  int depth = 0;
  if (const auto* map = value.As<Map>()) {
    for (const Attribute& attribute : *map) {
      depth = std::max(depth, 1 + DepthOf(attribute.value));
    }
  } else if (const auto* list = value.As<List>()) {
    for (const Value& member : *list) {
      depth = std::max(depth, 1 + DepthOf(member));
    }
  }
  return depth;
}

}  // namespace holdfast::values
