// Tests the JSON parser, and writing what it has parsed.
#include "common/json/reader/reader.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace holdfast::json {
namespace {

// Parses the text and writes it again.
std::string RoundTrip(const std::string& text) {
  const Result<Json> json = ParseJson(text);
  if (!json.ok()) {
    return "rejected";
  }
  JsonWriter out;
  WriteJson(*json, out);
  return out.Take();
}

TEST(JsonReaderTest, WritesWhatItParsed) {
  const std::pair<std::string, std::string> cases[] = {
      {" { \"a\" : [ 1 , true , false , null , { } , [ ] ] ,\n\"\" : \"\" }\t\r",
       R"({"a":[1,true,false,null,{},[]],"":""})"},
      {R"([0,-12,18446744073709551615,1.5,1.0])", R"([0,-12,18446744073709551615,1.5,1.0])"},
      {R"("\"\\\/\n\r\t")", R"("\"\\/\n\r\t")"},
      {R"("\u0041\u00e9\u0000")", "\"A\u00e9\\u0000\""},
      {R"({"a":1,"a":2})", R"({"a":1,"a":2})"},
      {"\"" + std::string(100'000, 'x') + "\"", "\"" + std::string(100'000, 'x') + "\""},
  };
  for (const auto& [text, written] : cases) {
    EXPECT_EQ(RoundTrip(text), written) << text.substr(0, 80);
  }
}

TEST(JsonReaderTest, RejectsInvalidJson) {
  for (const char* text :
       {"",     "{",      "{]",       "{\"a\"}",  "{\"a\":1,}", "{a:1}",      "[1 2]",
        "[1,]", "1 2",    "01",       "-",        "1.",         "+1",         "truth",
        "\"a",  "\"\n\"", "\"\xff\"", "\"\xc3\"", "'a'",        "\"\\ud83d\""}) {
    EXPECT_EQ(RoundTrip(text), "rejected") << text;
  }
}

TEST(JsonReaderTest, LimitsDepth) {
  const auto nested = [](std::size_t depth) {
    return std::string(depth, '[') + std::string(depth, ']');
  };
  EXPECT_TRUE(ParseJson(nested(kJsonDepthMax - 1)).ok());
  EXPECT_FALSE(ParseJson(nested(kJsonDepthMax + 1)).ok());
  EXPECT_FALSE(ParseJson(std::string(1'000'000, '[')).ok());
}

TEST(JsonReaderTest, FindsTheLastOfDuplicateNames) {
  const Result<Json> json = ParseJson(R"({"a":"1","b":"2","a":"3"})");
  ASSERT_TRUE(json.ok());
  EXPECT_EQ(*json->As<JsonObject>()->Find("a")->As<std::string>(), "3");
}

}  // namespace
}  // namespace holdfast::json
