// Tests the scanner, mostly by comparing it with ParseJson.
#include "common/json/reader/scanner.h"

#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::json {
namespace {

Json ReadTree(JsonScanner& scanner) {
  if (scanner.kind() == JsonKind::kArray) {
    JsonArray array;
    scanner.ForEachElement([&] {
      array.push_back(ReadTree(scanner));
      return true;
    });
    return {array};
  }
  if (scanner.kind() == JsonKind::kObject) {
    JsonObject object;
    scanner.ForEachMember([&](const std::string& name) {
      object.members.push_back({name, ReadTree(scanner)});
      return true;
    });
    return {object};
  }
  return scanner.ReadShallow();
}

std::string Format(const Json& json) {
  JsonWriter out;
  WriteJson(json, out);
  return out.Take();
}

void ExpectSameAsParser(const std::string& text) {
  const Result<Json> parsed = ParseJson(text);
  ASSERT_EQ(CheckJson(text).ok(), parsed.ok()) << text;
  JsonScanner scanner(text);
  const Json scanned = ReadTree(scanner);
  if (parsed.ok()) {
    EXPECT_EQ(Format(scanned), Format(*parsed)) << text;
  }
}

TEST(JsonScannerTest, AgreesWithTheParserOnDamagedTexts) {
  const std::string valid =
      R"( {"a":[1,-0,10.5e3,true,false,null,{},[ ]], "\u00e9\n":{"b":"\"\\\ud83d\ude00é"},"":0} )";
  const std::string inserted = "{}[],:\"\\ \n0-.eEtu\xff\x01";
  ExpectSameAsParser(valid);
  std::mt19937 random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string text = valid;
    for (auto edits = 1 + random() % 2; edits > 0; --edits) {
      const std::size_t at = random() % text.size();
      const std::size_t erased = random() % 3;
      const std::size_t copies = random() % 2;
      text.replace(at, erased, copies, inserted[random() % inserted.size()]);
    }
    ExpectSameAsParser(text);
  }
  for (std::size_t size = 0; size < valid.size(); ++size) {
    ExpectSameAsParser(valid.substr(0, size));
  }
  for (const char* text : {"1", "01", "1 2", "null", "1e999", "18446744073709551616", "\"\\"}) {
    ExpectSameAsParser(text);
  }
}

TEST(JsonScannerTest, LimitsDepthLikeTheParser) {
  for (std::size_t depth = kJsonDepthMax - 2; depth < kJsonDepthMax + 3; ++depth) {
    ExpectSameAsParser(std::string(depth, '[') + std::string(depth, ']'));
    ExpectSameAsParser(std::string(depth, '[') + "1" + std::string(depth, ']'));
  }
  EXPECT_FALSE(CheckJson(std::string(1'000'000, '[')).ok());
}

TEST(JsonScannerTest, SkipsWhatIsNotRead) {
  JsonScanner scanner(R"({"a":[1,{"x":2}],"b":{"y":[]},"c":3,"d":4})");
  std::vector<std::string> seen;
  EXPECT_FALSE(scanner.ForEachMember([&](const std::string& name) {
    seen.push_back(name == "b" ? std::string(scanner.Skip()) : name);
    return name != "c";
  }));
  EXPECT_EQ(seen, (std::vector<std::string>{"a", R"({"y":[]})", "c"}));
  EXPECT_TRUE(scanner.finished());
}

TEST(JsonScannerTest, AnUnparsedObjectIsWrittenAsItIs) {
  EXPECT_EQ(Format({JsonArray{{JsonObject{{}, R"({"a": 1})"}}, {true}}}), R"([{"a": 1},true])");
}

}  // namespace
}  // namespace holdfast::json
