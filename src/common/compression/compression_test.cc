#include "common/compression/compression.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast {
namespace {

TEST(CompressionTest, WhatWasCompressedComesBack) {
  for (const std::string& bytes : {std::string(), std::string("a"), std::string(300'000, 'x')}) {
    EXPECT_EQ(Decompress(Compress(bytes), bytes.size()), bytes);
  }
  EXPECT_LT(Compress(std::string(300'000, 'x')).size(), 100U);
}

TEST(CompressionTest, AFrameAboveTheLimitIsRefused) {
  EXPECT_EQ(Decompress(Compress(std::string(1000, 'x')), 999), std::nullopt);
}

TEST(CompressionTest, AnythingButOneWholeFrameIsRefused) {
  const std::string frame = Compress(std::string(1000, 'x'));
  for (std::size_t size = 0; size < frame.size(); ++size) {
    EXPECT_EQ(Decompress(frame.substr(0, size), 1000), std::nullopt) << size;
  }
  EXPECT_EQ(Decompress(frame + "x", 2000), std::nullopt);
  EXPECT_EQ(Decompress(frame + Compress(""), 2000), std::nullopt);
}

}  // namespace
}  // namespace holdfast
