// Implements the stored encoding of items and the order-preserving encoding of keys.
#include "dynamodb/values/codec.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::values {
namespace {

// The first byte of a stored value gives its type. A code is never reused.
enum Code : unsigned char {
  kCodeString = 1,
  kCodeNumber = 2,
  kCodeBinary = 3,
  kCodeFalse = 4,
  kCodeTrue = 5,
  kCodeNull = 6,
  kCodeMap = 7,
  kCodeList = 8,
  kCodeStringSet = 9,
  kCodeNumberSet = 10,
  kCodeBinarySet = 11,
};

// The limit is higher than an item's, because callers wrap items in maps of their own. It is low
// enough for any stack.
constexpr int kDecodedDepthMax = 64;

// ---- Writing.

template <typename Unsigned>
void PutVarint(Unsigned value, std::string& out) {
  for (; value >= 0x80; value >>= 7U) {
    out.push_back(static_cast<char>(static_cast<unsigned char>(value) | 0x80U));
  }
  out.push_back(static_cast<char>(value));
}

void Put(std::string_view text, std::string& out) {
  PutVarint(text.size(), out);
  out.append(text);
}

// Exponent and coefficient are zigzag varints (docs/internals/formats/encoding.md). A coefficient
// of 38 digits leaves a spare bit for the sign.
void Put(const Decimal& number, std::string& out) {
  const int exponent = number.exponent();
  PutVarint(static_cast<unsigned>(exponent < 0 ? -2 * exponent - 1 : 2 * exponent), out);
  PutVarint(2 * number.coefficient() - (number.negative() ? 1 : 0), out);
}

void Put(const Map& map, std::string& out) {
  out.push_back(kCodeMap);
  PutVarint(map.size(), out);
  for (const Attribute& attribute : map) {
    Put(attribute.name, out);
    AppendEncoded(attribute.value, out);
  }
}

struct Encoder {
  std::string& out;

  void operator()(const std::string& text) const {
    out.push_back(kCodeString);
    Put(text, out);
  }
  void operator()(const Decimal& number) const {
    out.push_back(kCodeNumber);
    Put(number, out);
  }
  void operator()(const Binary& binary) const {
    out.push_back(kCodeBinary);
    Put(binary.bytes, out);
  }
  void operator()(bool value) const { out.push_back(value ? kCodeTrue : kCodeFalse); }
  void operator()(Null /*value*/) const { out.push_back(kCodeNull); }
  void operator()(const Map& map) const { Put(map, out); }
  void operator()(const List& list) const {
    out.push_back(kCodeList);
    PutVarint(list.size(), out);
    for (const Value& value : list) {
      AppendEncoded(value, out);
    }
  }
  void operator()(const StringSet& set) const { PutSet(kCodeStringSet, set.members); }
  void operator()(const NumberSet& set) const { PutSet(kCodeNumberSet, set.members); }
  void operator()(const BinarySet& set) const { PutSet(kCodeBinarySet, set.members); }

  template <typename Member>
  void PutSet(Code code, const std::vector<Member>& members) const {
    out.push_back(static_cast<char>(code));
    PutVarint(members.size(), out);
    for (const Member& member : members) {
      Put(member, out);
    }
  }
};

// ---- Reading. Each function returns false for bytes that the encoder would not write.

class Decoder {
 public:
  explicit Decoder(std::string_view bytes)
      : position_(bytes.data()), end_(position_ + bytes.size()) {}

  bool AtEnd() const { return position_ == end_; }

  bool Read(Value& value, int depth) {
    if (AtEnd()) {
      return false;
    }
    switch (*position_++) {
      case kCodeString:
        return Read(value.data.emplace<std::string>());
      case kCodeNumber:
        return Read(value.data.emplace<Decimal>());
      case kCodeBinary:
        return Read(value.data.emplace<Binary>().bytes);
      case kCodeFalse:
        value.data = false;
        return true;
      case kCodeTrue:
        value.data = true;
        return true;
      case kCodeNull:
        value.data = Null();
        return true;
      case kCodeMap:
        return depth < kDecodedDepthMax && ReadMembers(value.data.emplace<Map>(), depth + 1);
      case kCodeList:
        return depth < kDecodedDepthMax && ReadMembers(value.data.emplace<List>(), depth + 1);
      case kCodeStringSet:
        return ReadSet(value.data.emplace<StringSet>().members);
      case kCodeNumberSet:
        return ReadSet(value.data.emplace<NumberSet>().members);
      case kCodeBinarySet:
        return ReadSet(value.data.emplace<BinarySet>().members);
      default:
        return false;
    }
  }

  bool ReadItem(Map& item) { return !AtEnd() && *position_++ == kCodeMap && ReadMembers(item, 0); }

 private:
  template <typename Unsigned>
  bool ReadVarint(Unsigned& value) {
    value = 0;
    for (unsigned shift = 0; position_ != end_; shift += 7) {
      const auto byte = static_cast<unsigned char>(*position_++);
      const Unsigned part = byte & 0x7fU;
      if (shift >= 8 * sizeof(Unsigned) || (part << shift) >> shift != part) {
        return false;
      }
      value |= part << shift;
      if (byte < 0x80) {
        return byte != 0 || shift == 0;  // A trailing zero byte is not the canonical form.
      }
    }
    return false;
  }

  // Each member takes at least one byte, which bounds `count`. `reserve` is capped, so that a
  // corrupt count cannot allocate much memory.
  bool ReadCount(std::size_t& count, std::size_t& reserve) {
    constexpr std::size_t kReserveMax = 64;
    if (!ReadVarint(count) || count > static_cast<std::size_t>(end_ - position_)) {
      return false;
    }
    reserve = std::min(count, kReserveMax);
    return true;
  }

  bool Read(std::string_view& text) {
    std::size_t size = 0;
    if (!ReadVarint(size) || size > static_cast<std::size_t>(end_ - position_)) {
      return false;
    }
    text = {position_, size};
    position_ += size;
    return true;
  }

  bool Read(std::string& text) {
    std::string_view view;
    if (!Read(view)) {
      return false;
    }
    text.assign(view);
    return true;
  }

  bool Read(Decimal& number) {
    std::uint64_t exponent = 0;
    Coefficient zigzag = 0;
    if (!ReadVarint(exponent) || !ReadVarint(zigzag)) {
      return false;
    }
    const auto half = static_cast<std::int64_t>(exponent >> 1U);
    const bool negative = (zigzag & 1U) != 0;
    const auto decimal = Decimal::FromParts(negative, (zigzag >> 1U) + (negative ? 1 : 0),
                                            (exponent & 1U) != 0 ? -half - 1 : half);
    number = decimal.value_or(Decimal());
    return decimal.has_value();
  }

  bool ReadMembers(Map& map, int depth) {
    std::size_t count = 0;
    std::size_t reserve = 0;
    if (!ReadCount(count, reserve)) {
      return false;
    }
    map.Reserve(reserve);
    for (std::size_t i = 0; i < count; ++i) {
      std::string_view name;
      Value* value = Read(name) ? map.Append(name) : nullptr;
      if (value == nullptr || !Read(*value, depth)) {
        return false;
      }
    }
    return true;
  }

  bool ReadMembers(List& list, int depth) {
    std::size_t count = 0;
    std::size_t reserve = 0;
    if (!ReadCount(count, reserve)) {
      return false;
    }
    list.reserve(reserve);
    for (std::size_t i = 0; i < count; ++i) {
      if (!Read(list.emplace_back(), depth)) {
        return false;
      }
    }
    return true;
  }

  template <typename Member>
  bool ReadSet(std::vector<Member>& members) {
    std::size_t count = 0;
    std::size_t reserve = 0;
    if (!ReadCount(count, reserve) || count == 0) {
      return false;
    }
    members.reserve(reserve);
    for (std::size_t i = 0; i < count; ++i) {
      if (!Read(members.emplace_back()) || (i > 0 && members[i] <= members[i - 1])) {
        return false;
      }
    }
    return true;
  }

  const char* position_;
  const char* end_;
};

// ---- Keys. A zero byte inside a string is followed by kEscapedNul. A zero byte followed by
// kEndOfText terminates the string, and sorts below any continuation of it.

constexpr char kNul = '\0';
constexpr char kEndOfText = '\x01';
constexpr char kEscapedNul = '\xff';

void AppendEscaped(std::string_view text, std::string& out) {
  for (std::size_t zero = text.find(kNul); zero != std::string_view::npos; zero = text.find(kNul)) {
    out.append(text.substr(0, zero + 1)).push_back(kEscapedNul);
    text.remove_prefix(zero + 1);
  }
  out.append(text);
}

const std::string& BytesOf(const Value& value) {
  const auto* text = value.As<std::string>();
  const auto* binary = value.As<Binary>();
  HF_CHECK(text != nullptr || binary != nullptr, "a key attribute is a string, number or binary");
  return text != nullptr ? *text : binary->bytes;
}

}  // namespace

std::string Encode(const Map& item, std::size_t size) {
  std::string out;
  out.reserve(size > 0 ? size + 6 * item.size() : 32 * item.size());
  Put(item, out);
  return out;
}

void AppendEncoded(const Value& value, std::string& out) {
  std::visit(Encoder{out}, value.data);
}

std::optional<Map> Decode(std::string_view bytes) {
  std::optional<Map> item(std::in_place);
  Decoder decoder(bytes);
  if (!decoder.ReadItem(*item) || !decoder.AtEnd()) {
    item.reset();
  }
  return item;
}

void AppendOrdered(const Value& value, std::string& out) {
  if (const auto* number = value.As<Decimal>()) {
    number->AppendOrdered(out);
    return;
  }
  AppendOrderedPrefix(value, out);
  out.push_back(kNul);
  out.push_back(kEndOfText);
}

void AppendOrderedPrefix(const Value& value, std::string& out) {
  AppendEscaped(BytesOf(value), out);
}

}  // namespace holdfast::values
