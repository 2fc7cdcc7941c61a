// Tests the conversion between attribute values and DynamoDB's JSON.
#include "dynamodb/protocol/value_json.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast::dynamodb {
namespace {

std::string ToJsonText(const values::Value& value) {
  JsonWriter out;
  WriteValue(value, out);
  return out.Take();
}

// Parses a value and returns it as JSON again, or returns the error message.
std::string ReadValueText(const std::string& text, MessageStyle style = MessageStyle::kCurrent) {
  const auto json = ParseJson(text);
  if (!json.ok()) {
    return json.error().message;
  }
  const auto value = ValueFromJson(*json, style);
  return value.ok() ? ToJsonText(*value) : value.error().message;
}

std::string Nested(int maps) {
  std::string text = R"({"S":"leaf"})";
  for (int i = 0; i < maps; ++i) {
    text = R"({"M":{"n":)" + text + "}}";
  }
  return text;
}

TEST(ValueJson, ValuesRoundTripToCanonicalForm) {
  const std::pair<std::string, std::string> cases[] = {
      {R"({"S":""})", R"({"S":""})"},
      {R"({"S":"a\"\u00e9\n"})", "{\"S\":\"a\\\"\u00e9\\n\"}"},
      {R"({"N":"0042.1200"})", R"({"N":"42.12"})"},
      {R"({"N":"-0"})", R"({"N":"0"})"},
      {R"({"N":"1e3"})", R"({"N":"1000"})"},
      {R"({"B":""})", R"({"B":""})"},
      {R"({"B":"AP8="})", R"({"B":"AP8="})"},
      {R"({"B":"YWJj"})", R"({"B":"YWJj"})"},
      {R"({"BOOL":false})", R"({"BOOL":false})"},
      {R"({"NULL":true})", R"({"NULL":true})"},
      {R"({"M":{"b":{"N":"1"},"a":{"L":[]}}})", R"({"M":{"a":{"L":[]},"b":{"N":"1"}}})"},
      {R"({"L":[{"M":{}},{"S":"x"}]})", R"({"L":[{"M":{}},{"S":"x"}]})"},
      {R"({"SS":["b","","a"]})", R"({"SS":["","a","b"]})"},
      {R"({"NS":["10","9.0"]})", R"({"NS":["9","10"]})"},
      {R"({"BS":["/w==","AA=="]})", R"({"BS":["AA==","/w=="]})"},
      {R"({"S":null,"N":"1"})", R"({"N":"1"})"},
  };
  for (const auto& [sent, formatted] : cases) {
    EXPECT_EQ(ReadValueText(sent), formatted) << sent;
  }
}

TEST(ValueJson, ErrorMessagesMatchDynamoDb) {
  const std::string invalid = "One or more parameter values were invalid: ";
  const std::string none =
      "Supplied AttributeValue is empty, must contain exactly one of the supported datatypes";
  const std::pair<std::string, std::string> cases[] = {
      {"{}", none},
      {R"({"dog":"cat"})", none},
      {R"({"S":null})", none},
      {R"({"L":[{}]})", none},
      {R"({"S":"a","N":"1"})",
       "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the "
       "supported datatypes"},
      {R"({"NULL":false})", invalid + "Null attribute value types must have the value of true"},
      {R"({"SS":[]})", invalid + "An string set  may not be empty"},
      {R"({"NS":[]})", invalid + "An number set  may not be empty"},
      {R"({"BS":[]})", invalid + "Binary sets should not be empty"},
      {R"({"N":"abc"})", "The parameter cannot be converted to a numeric value: abc"},
      {R"({"N":""})", "The parameter cannot be converted to a numeric value: "},
      {R"({"NS":["1","1e126"]})",
       "Number overflow. Attempting to store a number with magnitude larger than supported range"},
      {R"({"M":{"":{"S":"x"}}})", "Empty attribute name"},
      {R"({"SS":["b","a","b"]})",
       invalid + R"(Input collection ["a", "b", "b"] contains duplicates.)"},
      {R"({"BS":["/w==","AA==","AA=="]})",
       invalid + R"(Input collection ["AA==","/w==","AA=="]of type BS contains duplicates.)"},
      {R"({"NS":["2","1","2.0"]})", invalid + "Input collection contains duplicates."},
  };
  for (const auto& [sent, error] : cases) {
    EXPECT_EQ(ReadValueText(sent), error) << sent;
  }
}

TEST(ValueJson, TheOlderStyleHasOtherMessages) {
  const std::string invalid = "One or more parameter values were invalid: ";
  const std::pair<std::string, std::string> cases[] = {
      {R"({"N":""})", "The parameter cannot be converted to a numeric value"},
      {R"({"SS":["b","a","b"]})", invalid + "Input collection [b, a, b] contains duplicates."},
      {R"({"BS":["/w==","AA==","AA=="]})",
       invalid + "Input collection [/w==, AA==, AA==]of type BS contains duplicates."},
      {R"({"NS":["2","1","2"]})", "Input collection contains duplicates"},
  };
  for (const auto& [sent, error] : cases) {
    EXPECT_EQ(ReadValueText(sent, MessageStyle::kOlder), error) << sent;
  }
}

TEST(ValueJson, NestingIsLimitedTo31Levels) {
  EXPECT_EQ(ReadValueText(Nested(31)), Nested(31));
  EXPECT_EQ(ReadValueText(Nested(32)),
            "Nesting Levels have exceeded supported limits: Attributes in the item have nested "
            "levels beyond supported limit");
}

TEST(ValueJson, TheLastDuplicateAttributeWins) {
  EXPECT_EQ(ReadValueText(R"({"M":{"a":{"N":"1"},"b":{"N":"2"},"a":{"N":"3"}}})"),
            R"({"M":{"a":{"N":"3"},"b":{"N":"2"}}})");
}

TEST(ValueJson, Base64IsStrict) {
  const std::string unpadded =
      "Base64 encoded length is expected a multiple of 4 bytes but found: ";
  const std::string invalid = "Invalid last non-pad Base64 character dectected";
  const std::pair<std::string, std::string> cases[] = {
      {"", ""},
      {"YQ==", ""},
      {"YWE=", ""},
      {"a", "Buffer is too short for base64 encoding"},
      {"YWJjZGVmZ2g", unpadded + "11"},
      {"YWJj?"
       "?!!",
       invalid},
      {"YR==", invalid},  // An unused bit is set.
      {"Y===", invalid},
      {"====", invalid},
      {"YQ==YQ==", invalid},
      {"\xff"
       "dog",
       invalid},
  };
  for (const auto& [text, error] : cases) {
    const Status status = CheckBase64(text);
    EXPECT_EQ(status.ok() ? "" : status.error().message, error) << text;
  }
}

}  // namespace
}  // namespace holdfast::dynamodb
