#include "dynamodb/server/content_coding.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

constexpr std::size_t kPlenty = 1'000'000;

TEST(ContentCoding, WhatIsPackedUnpacks) {
  const std::string plain = std::string(50'000, 'x') + "and an end";
  for (const Coding coding : {Coding::kGzip, Coding::kDeflate}) {
    const std::string packed = Compress(plain, coding);
    EXPECT_LT(packed.size(), 1000U);
    EXPECT_EQ(Decompress(packed, coding, kPlenty), plain);
    EXPECT_EQ(Decompress(packed, coding, plain.size()), plain);
    EXPECT_FALSE(Decompress(packed, coding, plain.size() - 1).has_value());
    EXPECT_FALSE(Decompress(packed.substr(0, packed.size() - 1), coding, kPlenty).has_value());
    EXPECT_FALSE(Decompress(packed + "junk", coding, kPlenty).has_value());
    EXPECT_FALSE(Decompress(plain, coding, kPlenty).has_value());
    EXPECT_FALSE(Decompress("", coding, kPlenty).has_value());
    EXPECT_EQ(Decompress(Compress("", coding), coding, kPlenty), "");
  }
}

TEST(ContentCoding, GzipMayHaveSeveralParts) {
  const std::string parts = Compress("one ", Coding::kGzip) + Compress("two", Coding::kGzip);
  EXPECT_EQ(Decompress(parts, Coding::kGzip, kPlenty), "one two");
}

// What DynamoDB was seen to choose.
TEST(ContentCoding, TheClientChooses) {
  const std::vector<std::pair<std::string, Coding>> cases = {
      {"", Coding::kNone},
      {"identity", Coding::kNone},
      {"br", Coding::kNone},
      {"x-gzip", Coding::kNone},
      {"gzip br", Coding::kNone},
      {"\"gzip\"", Coding::kNone},
      {"gzip ;q=0", Coding::kNone},
      {"gzip;q= 0;q=1", Coding::kNone},
      {"*;q=0", Coding::kNone},
      {"br;q=0.8,identity;q=0.5,*;q=0", Coding::kNone},
      {"gzip, deflate", Coding::kGzip},
      {"br, identity, deflate, gzip", Coding::kDeflate},
      {"dog, GZIP ,, cat", Coding::kGzip},
      {"gzip;q=0.8, deflate;q=0.5", Coding::kGzip},
      {"br, gzip;q=0, deflate; q = 0.5 , identity;q=0", Coding::kDeflate},
      {"*", Coding::kGzip},
      {"*, deflate;q=0.5", Coding::kGzip},
      {"*, deflate", Coding::kDeflate},
      {"*, gzip;q=0.5", Coding::kDeflate},
      {"gzip;q=31,deflate;q=51", Coding::kGzip},
      {"deflate;q=0.5, gzip;q=1;q=0.2", Coding::kGzip},
      {"deflate;q=0.5,gzip;q=0.", Coding::kDeflate},
      {"deflate;q=0.5,gzip;q=0.x", Coding::kGzip},
      {"deflate;q=-0.5,gzip;q=0.2", Coding::kGzip},
      {"gzip;q=0, gzip;q=1, gzip;q=0", Coding::kGzip},
      {"br,identity;q=0.5,gzip;q=0.0001", Coding::kGzip},
  };
  for (const auto& [accepted, coding] : cases) {
    EXPECT_EQ(ChooseCoding(accepted, 5000), coding) << accepted;
  }
  EXPECT_EQ(ChooseCoding("gzip", 4096), Coding::kNone);
}

TEST(ContentCoding, ChecksumIsThatOfZip) {
  EXPECT_EQ(Crc32("123456789"), 0xCBF43926U);
  EXPECT_EQ(Crc32("{}"), 2745614147U);  // as boto3 wants it
}

}  // namespace
}  // namespace holdfast::dynamodb_server
