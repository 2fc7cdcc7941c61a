#include "common/base/escape.h"

#include <gtest/gtest.h>

#include "common/base/log.h"

namespace holdfast {
namespace {

TEST(Escape, LeavesOrdinaryTextAlone) {
  for (const char* text :
       {"", "a \\ \"b\"", "gr\u00fc\u00dfe\u00a0", "\u05e9\u05dc", "\U0001f469\u200d\U0001f4bb"}) {
    EXPECT_EQ(EscapeLine(text), text);
    EXPECT_EQ(EscapeDocument(text), text);
  }
}

TEST(Escape, ReplacesControlsAndSeparators) {
  const char* text = "\u0085\u009b\u061c\u200f\u2028\u2029\u202e\u202c\u2066\u2069";
  const char* escaped = R"(\u0085\u009b\u061c\u200f\u2028\u2029\u202e\u202c\u2066\u2069)";
  EXPECT_EQ(EscapeLine(text), escaped);
  EXPECT_EQ(EscapeDocument(text), escaped);
}

TEST(Escape, OnlyADocumentKeepsItsLayout) {
  EXPECT_EQ(EscapeLine("a\n\tb\r\x1b\x7f"), R"(a\x0a\x09b\x0d\x1b\x7f)");
  EXPECT_EQ(EscapeDocument("a\n\tb\r\x1b\x7f"), "a\n\tb\\u000d\\u001b\\u007f");
}

TEST(Escape, ReplacesBytesThatAreNotUtf8) {
  EXPECT_EQ(EscapeLine("\x9b-\xe2\x80"), R"(\x9b-\xe2\x80)");
  EXPECT_EQ(EscapeDocument("\x9b-"), R"(\ufffd-)");
}

TEST(Escape, ALogEventIsOneLine) {
  testing::internal::CaptureStderr();
  log::Error("owner={}", "a\nb\u2028");
  const std::string line = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(line.ends_with("owner=a\\x0ab\\u2028\n")) << line;
}

}  // namespace
}  // namespace holdfast
