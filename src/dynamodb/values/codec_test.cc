// Tests the encodings of items and keys against the bytes in docs/internals/formats/values.md.
#include "dynamodb/values/codec.h"

#include <gtest/gtest.h>

namespace holdfast::values {
namespace {

using namespace std::string_literals;

// Parses bytes in the notation of the documentation, such as "01 02 'a7'".
std::string Bytes(std::string_view shown) {
  std::string bytes;
  for (std::size_t i = 0; i < shown.size(); ++i) {
    if (shown[i] == '\'') {
      const std::size_t end = shown.find('\'', i + 1);
      bytes += shown.substr(i + 1, end - i - 1);
      i = end;
    } else if (shown[i] != ' ') {
      bytes += static_cast<char>(std::stoi(std::string(shown.substr(i, 2)), nullptr, 16));
      ++i;
    }
  }
  return bytes;
}

Value NumberOf(std::string_view text) {
  return Value{std::get<Decimal>(Decimal::Parse(text))};
}

// Stored data must stay readable, so these bytes must never change.
TEST(Codec, WritesEachTypeAsDocumented) {
  const std::pair<Value, std::string> kCases[] = {
      {String("abc"), "01 03 'abc'"},
      {String(""), "01 00"},
      {Number(0), "02 00 00"},
      {Number(5), "02 00 0a"},
      {Number(-5), "02 00 09"},
      {Number(100), "02 04 02"},
      {NumberOf("12.5"), "02 01 fa 01"},
      {NumberOf("1e125"), "02 fa 01 02"},
      {NumberOf(std::string(38, '9')),
       "02 00 fe ff ff ff ff 8f 91 8a 93 e8 a3 ec d0 96 d4 cc f6 ac 02"},
      {Value{Binary{"\0\xff"s}}, "03 02 00 ff"},
      {Value{false}, "04"},
      {Value{true}, "05"},
      {Value{Null()}, "06"},
      {Value{Map{{"b", Value{true}}, {"a", Value{Null()}}}}, "07 02 01 'a' 06 01 'b' 05"},
      {Value{List{String("b"), Value{List{}}}}, "08 02 01 01 'b' 08 00"},
      {Value{StringSet{{"a", "b"}}}, "09 02 01 'a' 01 'b'"},
      {Value{NumberSet{{Decimal(-1), Decimal(2)}}}, "0a 02 00 01 00 04"},
      {Value{BinarySet{{"", "b"}}}, "0b 02 00 01 'b'"},
  };
  for (const auto& [value, shown] : kCases) {
    std::string out;
    AppendEncoded(value, out);
    EXPECT_EQ(out, Bytes(shown)) << shown;
    const Map item{{"v", value}};
    EXPECT_EQ(Encode(item), Bytes("07 01 01 'v'" + shown));
    EXPECT_EQ(Decode(Bytes("07 01 01 'v'" + shown)), item) << shown;
  }
  EXPECT_EQ(Encode(Map{{"price", NumberOf("12.50")}, {"id", String("a7")}}),
            Bytes("07 02 02 'id' 01 02 'a7' 05 'price' 02 01 fa 01"));
  EXPECT_EQ(Encode(Map()), Bytes("07 00"));
  EXPECT_EQ(Decode(Bytes("07 00")), Map());
}

TEST(Codec, RejectsNonCanonicalBytes) {
  const std::pair<const char*, const char*> kCases[] = {
      {"nothing", ""},
      {"no map", "05"},
      {"more than an item", "07 00 00"},
      {"too few attributes", "07 02 01 'a' 05"},
      {"names that fall", "07 02 01 'b' 05 01 'a' 05"},
      {"a name that comes twice", "07 02 01 'a' 05 01 'a' 05"},
      {"an unknown type", "07 01 01 'a' 0c"},
      {"a long form of a short length", "07 81 00 01 'a' 05"},
      {"a string beyond the end", "07 01 01 'a' 01 05 'abcd'"},
      {"a length beyond 64 bits", "07 01 01 'a' 01 ff ff ff ff ff ff ff ff ff 02"},
      {"a length without an end", "07 01 01 'a' 01 ff ff ff ff"},
      {"a number that ends in a zero", "07 01 01 'a' 02 00 14"},
      {"a zero with an exponent", "07 01 01 'a' 02 02 00"},
      {"a number that is too large", "07 01 01 'a' 02 fc 01 02"},
      {"a number of 39 digits",
       "07 01 01 'a' 02 00 ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff 03"},
      {"a number beyond 128 bits",
       "07 01 01 'a' 02 00 ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff ff 04"},
      {"an empty set", "07 01 01 'a' 09 00"},
      {"members that fall", "07 01 01 'a' 09 02 01 'b' 01 'a'"},
      {"a member that comes twice", "07 01 01 'a' 0a 02 00 02 00 02"},
  };
  for (const auto& [what, shown] : kCases) {
    EXPECT_EQ(Decode(Bytes(shown)), std::nullopt) << what;
  }
}

TEST(Codec, LimitsDecodedDepth) {
  const auto nested = [](int depth) {
    std::string bytes = "\x07\x01\x01v";
    for (int i = 0; i < depth; ++i) {
      bytes += "\x08\x01";
    }
    return bytes + "\x05";
  };
  EXPECT_TRUE(Decode(nested(64)).has_value());
  EXPECT_FALSE(Decode(nested(65)).has_value());
  EXPECT_FALSE(Decode(nested(1'000'000)).has_value());
}

TEST(Codec, WritesKeysAsDocumented) {
  const std::pair<Value, const char*> kCases[] = {
      {String(""), "00 01"},
      {String("a"), "'a' 00 01"},
      {Value{Binary{"a\0b"s}}, "'a' 00 ff 'b' 00 01"},
      {Number(0), "02"},
      {Number(1), "03 82 14"},
      {NumberOf("12.5"), "03 83 19 64"},
      {NumberOf("-12.5"), "01 7c e6 9b"},
  };
  for (const auto& [value, shown] : kCases) {
    std::string out;
    AppendOrdered(value, out);
    EXPECT_EQ(out, Bytes(shown)) << shown;
  }
}

TEST(Codec, EncodesKeyPrefixes) {
  const auto prefix = [](const Value& value) {
    std::string out;
    AppendOrderedPrefix(value, out);
    return out;
  };
  const auto ordered = [](const std::string& text) {
    std::string out;
    AppendOrdered(String(text), out);
    return out;
  };
  EXPECT_TRUE(ordered("a").starts_with(prefix(String("a"))));
  EXPECT_TRUE(ordered("a\0b"s).starts_with(prefix(String("a"))));
  EXPECT_TRUE(ordered("a\0b"s).starts_with(prefix(String("a\0"s))));
  EXPECT_FALSE(ordered("a").starts_with(prefix(String("a\0"s))));
}

}  // namespace
}  // namespace holdfast::values
