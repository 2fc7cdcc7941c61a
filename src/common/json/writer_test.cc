// Tests the exact bytes of the JSON writer, which are hashed and stored.
#include "common/json/writer.h"

#include <limits>
#include <string>

#include <gtest/gtest.h>

namespace holdfast::json {
namespace {

std::string Quote(std::string_view text, ShortEscapes escapes) {
  JsonWriter out(escapes);
  out.String(text);
  return out.Take();
}

TEST(JsonWriterTest, SeparatesValuesWithCommasOnly) {
  JsonWriter out;
  out.BeginObject();
  out.Name("a\n");
  out.BeginArray();
  out.Integer(std::numeric_limits<std::int64_t>::min());
  out.Unsigned(std::numeric_limits<std::uint64_t>::max());
  out.BeginObject();
  out.EndObject();
  out.BeginArray();
  out.EndArray();
  out.Bool(true);
  out.Null();
  out.EndArray();
  out.Name("");
  out.Raw("1.50");
  out.EndObject();
  EXPECT_EQ(out.Take(),
            R"({"a\n":[-9223372036854775808,18446744073709551615,{},[],true,null],"":1.50})");
}

TEST(JsonWriterTest, EscapesControlCharactersInTheSelectedStyle) {
  const std::string text = std::string(1, '\0') + "\b\t\n\f\r\x1f\"\\/";
  EXPECT_EQ(Quote(text, ShortEscapes::kNone),
            R"("\u0000\u0008\u0009\u000a\u000c\u000d\u001f\"\\/")");
  EXPECT_EQ(Quote(text, ShortEscapes::kCommon), R"("\u0000\u0008\t\n\u000c\r\u001f\"\\/")");
  EXPECT_EQ(Quote(text, ShortEscapes::kAll), R"("\u0000\b\t\n\f\r\u001f\"\\/")");
}

TEST(JsonWriterTest, CopiesAllOtherBytes) {
  const std::string text = "\x7f\u00e4\u2028\xff";
  EXPECT_EQ(Quote(text, ShortEscapes::kCommon), "\"" + text + "\"");
}

TEST(ReplaceInvalidUtf8Test, ReplacesBytesOrSequences) {
  const struct {
    const char* text;
    const char* per_byte;
    const char* per_sequence;
  } cases[] = {
      {"\u00e4\U0001f512", "\u00e4\U0001f512", "\u00e4\U0001f512"},
      {"x\xffz", "x\ufffdz", "x\ufffdz"},
      {"\xe2\x82z", "\ufffd\ufffdz", "\ufffdz"},                     // truncated
      {"\xf0\x9f\x94", "\ufffd\ufffd\ufffd", "\ufffd"},              // truncated at the end
      {"\xc0\x80", "\ufffd\ufffd", "\ufffd\ufffd"},                  // overlong
      {"\xed\xa0\x80", "\ufffd\ufffd\ufffd", "\ufffd\ufffd\ufffd"},  // a surrogate
  };
  for (const auto& one : cases) {
    EXPECT_EQ(ReplaceInvalidUtf8(one.text, Replacement::kPerByte), one.per_byte);
    EXPECT_EQ(ReplaceInvalidUtf8(one.text, Replacement::kPerSequence), one.per_sequence);
  }
}

TEST(JsonWriterTest, CopiesTextThatIsAlreadyEscaped) {
  JsonWriter out;
  out.BeginObject();
  out.EscapedName("a");
  out.EscapedString(R"(\u003c)");
  out.EscapedName(R"(\n)");
  out.Null();
  out.EndObject();
  EXPECT_EQ(out.Take(), R"({"a":"\u003c","\n":null})");
}

}  // namespace
}  // namespace holdfast::json
