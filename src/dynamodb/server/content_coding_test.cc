// Tests compression and the negotiation of content codings.
#include "dynamodb/server/content_coding.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

using http::DecompressError;
using Outcome = std::variant<std::string, DecompressError>;

constexpr std::size_t kPlenty = 1'000'000;

TEST(ContentCoding, CompressionRoundTrips) {
  const std::string plain = std::string(50'000, 'x') + "and an end";
  for (const Coding coding : {Coding::kGzip, Coding::kDeflate}) {
    const std::string compressed = Compress(plain, coding);
    EXPECT_LT(compressed.size(), 1000U);
    EXPECT_EQ(Decompress(compressed, coding, kPlenty), Outcome(plain));
    EXPECT_EQ(Decompress(compressed, coding, plain.size()), Outcome(plain));
    EXPECT_EQ(Decompress(compressed, coding, plain.size() - 1),
              Outcome(DecompressError::kTooLarge));
    EXPECT_EQ(Decompress(compressed.substr(0, compressed.size() - 1), coding, kPlenty),
              Outcome(DecompressError::kCorrupt));
    EXPECT_EQ(Decompress(compressed + "junk", coding, kPlenty), Outcome(DecompressError::kCorrupt));
    EXPECT_EQ(Decompress(plain, coding, kPlenty), Outcome(DecompressError::kCorrupt));
    EXPECT_EQ(Decompress("", coding, kPlenty), Outcome(DecompressError::kCorrupt));
    EXPECT_EQ(Decompress(Compress("", coding), coding, kPlenty), Outcome(""));
  }
}

TEST(ContentCoding, GzipMayHaveSeveralMembers) {
  const std::string parts = Compress("one ", Coding::kGzip) + Compress("two", Coding::kGzip);
  EXPECT_EQ(Decompress(parts, Coding::kGzip, kPlenty), Outcome("one two"));
}

// The expected codings are those that DynamoDB was observed to choose.
TEST(ContentCoding, FollowsAcceptEncoding) {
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

TEST(ContentCoding, ChecksumIsCrc32) {
  EXPECT_EQ(Crc32("123456789"), 0xCBF43926U);
  EXPECT_EQ(Crc32("{}"), 2745614147U);  // the value that boto3 expects
}

}  // namespace
}  // namespace holdfast::dynamodb_server
