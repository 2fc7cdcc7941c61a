// Tests the spellings of lock names, with examples and with seeded random keys.
#include "common/base/lock_name.h"

#include <array>
#include <random>
#include <string>

#include <gtest/gtest.h>

#include "common/base/names.h"
#include "common/base/utf8.h"

namespace holdfast {
namespace {

std::string Repeat(std::string_view text, std::size_t count) {
  std::string repeated;
  for (std::size_t i = 0; i < count; ++i) {
    repeated += text;
  }
  return repeated;
}

// Returns 1 to `pieces_max` pieces, chosen so that every rule of escaping is met often.
std::string RandomKey(std::minstd_rand& random, std::size_t pieces_max) {
  constexpr std::array<std::string_view, 18> kPieces = {
      "a", "4", "1", "/",  "/",    ".",        ".", "%",  "%2f",
      "_", "A", " ", "\n", "\xff", "\xc2\x85", "я", "鍵", std::string_view("\0", 1)};
  std::string key;
  for (std::size_t left = 1 + random() % pieces_max; left > 0; --left) {
    key += kPieces.at(random() % kPieces.size());
  }
  return key;
}

std::string Parsed(std::string_view text) {
  const Result<std::string> name = ParseLockName(text);
  return name.ok() ? *name : "error: " + name.error().message;
}

TEST(LockName, EverySpellingIsParsedToTheEscapedName) {
  EXPECT_EQ(Parsed("orders/7"), "orders/7");
  EXPECT_EQ(Parsed("cus_AbC123"), "cus_%41b%43123");
  EXPECT_EQ(Parsed("cus_%41b%43123"), "cus_%41b%43123");
  EXPECT_EQ(Parsed("%61%2Fb"), "a/b");
  EXPECT_EQ(Parsed("я"), "%d1%8f");
  EXPECT_EQ(Parsed("orders/"), "orders%2f");
  EXPECT_EQ(Parsed("%2541"), "%2541");
  EXPECT_EQ(Parsed("100%"), "100%25");
  EXPECT_EQ(Parsed("%4z%-1"), "%254z%25-1");
  EXPECT_EQ(Parsed("%00%FF"), "%00%ff");
}

TEST(LockName, AnErrorSaysWhatIsWrongInPrintableText) {
  EXPECT_EQ(Parsed(""), "error: resource \"\" is empty");
  EXPECT_EQ(Parsed("a\nb"), "error: resource \"a%0ab\" has a control character");
  EXPECT_EQ(Parsed("a\xc2\x9b"), "error: resource \"a%c2%9b\" has a control character");
  EXPECT_EQ(Parsed("a\xff"), "error: resource \"a%ff\" is not UTF-8");
  EXPECT_EQ(Parsed(Repeat("鍵", 342)),
            "error: resource \"" + Repeat("鍵", 21) + "...\" is too long: it has 1026 bytes");
}

TEST(LockName, TheLimitCountsDecodedBytes) {
  for (const std::string_view byte : {"a", "A", "%41", "%"}) {
    EXPECT_TRUE(ParseLockName(Repeat(byte, 1024)).ok()) << byte;
    EXPECT_FALSE(ParseLockName(Repeat(byte, 1025)).ok()) << byte;
    EXPECT_FALSE(IsEscapedLockName(Repeat(byte, 1025))) << byte;
  }
}

TEST(LockName, AFenceHasTheFirstSpellingThatFits) {
  EXPECT_EQ(FenceOfLock(7, "orders/7"), "7@orders/7");
  EXPECT_EQ(FenceOfLock(7, "Orders"), "7@%4frders");
  EXPECT_EQ(FenceNameOfKey(Repeat("A", 85)), Repeat("%41", 85));
  EXPECT_EQ(FenceNameOfKey(Repeat("A", 86)), Repeat("A", 86));
  EXPECT_EQ(FenceNameOfKey(Repeat("A", 252) + " "), Repeat("A", 252) + "%20");
  EXPECT_TRUE(FenceNameOfKey(Repeat("A", 253) + " ").starts_with("sha256:"));
  // The digest is what `sha256sum` prints for these bytes.
  EXPECT_EQ(FenceOfLock(7, Repeat("a", 256)),
            "7@sha256:02d7160d77e18c6447be80c2e355c7ed4388545271702c50253b0914c65ce5fe");
}

TEST(LockName, AMessageAbbreviatesALongNameBetweenCharacters) {
  EXPECT_EQ(AbbreviatedLockName(Repeat("a", 255)), Repeat("a", 255));
  EXPECT_EQ(AbbreviatedLockName(Repeat("%d1%8f", 512)), Repeat("я", 127) + "...");
}

TEST(LockName, AllSpellingsOfARandomKeyNameTheSameLock) {
  std::minstd_rand random(31);
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = RandomKey(random, i % 50 == 0 ? 300 : 6);
    const std::string escaped = LockNameOfKey(key);
    const std::string readable = ReadableNameOfKey(key);
    ASSERT_TRUE(IsEscapedLockName(escaped)) << escaped;
    ASSERT_EQ(Parsed(escaped), escaped);
    ASSERT_EQ(Parsed(readable), escaped);
    ASSERT_EQ(ReadableLockName(escaped), readable);
    ASSERT_EQ(IsEscapedLockName(readable), readable == escaped) << escaped;
    ASSERT_TRUE(!names::ValidateResource(key).ok() || escaped == key) << escaped;

    const std::string fence = FenceNameOfKey(key);
    ASSERT_LE(fence.size(), kShortLockNameBytesMax);
    ASSERT_TRUE(IsUtf8(fence) && !fence.ends_with(' ')) << escaped;
    ASSERT_TRUE(fence.starts_with("sha256:") || Parsed(fence) == escaped) << escaped;
    ASSERT_EQ(FenceOfLock(1, readable), "1@" + fence);
  }
}

TEST(LockPrefix, BothSpellingsAreAccepted) {
  EXPECT_EQ(EscapedLockPrefix(""), "");
  EXPECT_EQ(EscapedLockPrefix("orders/"), "orders/");
  EXPECT_EQ(EscapedLockPrefix("Orders/"), "%4frders/");
  EXPECT_EQ(EscapedLockPrefix("%4Frders/."), "%4frders/.");
  EXPECT_EQ(EscapedLockPrefix("Sale 50%"), "%53ale%2050%25");
  EXPECT_EQ(ParseLockPrefix("a\n").error().field, "prefix");
  EXPECT_FALSE(ParseLockPrefix(Repeat("a", 1025)).ok());
}

TEST(LockPrefix, EveryBeginningOfAnEscapedNameKeepsItsMeaning) {
  std::minstd_rand random(32);
  for (int i = 0; i < 5'000; ++i) {
    const std::string escaped = LockNameOfKey(RandomKey(random, 6));
    for (std::size_t size = 0; size <= escaped.size(); ++size) {
      const Result<std::string> prefix = ParseLockPrefix(escaped.substr(0, size));
      ASSERT_TRUE(prefix.ok()) << escaped;
      ASSERT_EQ(*prefix, escaped.substr(0, size));
    }
  }
}

TEST(LockPrefix, AReadablePrefixMatchesOnlyKeysThatBeginWithIt) {
  std::minstd_rand random(33);
  for (int i = 0; i < 20'000; ++i) {
    const std::string beginning = RandomKey(random, 3);
    const std::string prefix = EscapedLockPrefix(ReadableNameOfKey(beginning));
    ASSERT_EQ(EscapedLockPrefix(prefix), prefix);
    ASSERT_TRUE(LockNameOfKey(beginning + "x" + RandomKey(random, 3)).starts_with(prefix))
        << prefix;
    const std::string other = RandomKey(random, 4);
    ASSERT_TRUE(other.starts_with(beginning) || !LockNameOfKey(other).starts_with(prefix))
        << prefix;
  }
}

}  // namespace
}  // namespace holdfast
