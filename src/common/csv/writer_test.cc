// Tests the writer, and the properties that it shares with the reader.
#include "common/csv/writer.h"

#include <array>
#include <random>

#include <gtest/gtest.h>

#include "common/csv/cell.h"
#include "common/csv/properties.h"

namespace holdfast::csv {
namespace {

std::string WriteCell(std::string_view text) {
  Writer writer;
  writer.Text(text).EndRow();
  const std::string row = writer.Take();
  return row.substr(0, row.size() - 2);
}

TEST(Writer, QuotesTextAndLeavesNumbersBare) {
  Writer writer(';');
  writer.Text("a").Number(-5).Text("").Text("b;\"c\"\nd").EndRow();
  EXPECT_EQ(writer.Take(), "a;-5;;\"b;\"\"c\"\"\nd\"\r\n");
  EXPECT_EQ(writer.Take(), "");
}

TEST(Writer, TextNeverBecomesAFormula) {
  EXPECT_EQ(WriteCell("=1+1"), "'=1+1");
  EXPECT_EQ(WriteCell("-5"), "'-5");
  EXPECT_EQ(WriteCell(" @A1"), " '@A1");
  EXPECT_EQ(WriteCell("\uff1d1"), "'\uff1d1");
  EXPECT_EQ(WriteCell("\t+1"), "\"\t'+1\"");
  EXPECT_EQ(WriteCell("\r=1"), "\\u000d=1");
  EXPECT_EQ(WriteCell("a;=1"), "\"a;'=1\"");
  EXPECT_EQ(WriteCell("a-b@c, -1"), "\"a-b@c, -1\"");
}

TEST(Writer, ExactTextIsMarkedOnlyIfItCouldChange) {
  for (const auto& [text, cell] : {std::pair{"acme", "acme"},
                                   {"4711", "4711"},
                                   {"10.0.0.1", "10.0.0.1"},
                                   {"a\\x41", "a\\x41"},
                                   {"007", "'007"},
                                   {"1234567890123456", "'1234567890123456"},
                                   {"1e5", "'1e5"},
                                   {"+4930", "'+4930"},
                                   {"'a", "''a"},
                                   {"\t=1;\\ ", R"('\x09=1\x3b\x5c\x20)"}}) {
    Writer writer;
    writer.ExactText(text).EndRow();
    EXPECT_EQ(writer.Take(), std::string(cell) + "\r\n");
    EXPECT_EQ(ReadExactText(cell), text);
  }
}

TEST(Properties, HoldForSeededRandomFiles) {
  constexpr auto kPieces = std::to_array<std::string_view>(
      {"a",      "b",        "c",      ",",    ",",
       ";",      "\t",       "\"",     "\"",   "\n",
       "\r",     " ",        "=",      "-",    "'",
       ".",      "1",        "000",    "sep=", "\u00a0",
       "\u00e4", "\xff\xfe", "\ufeff", "E+",   std::string_view("\0", 1)});
  for (std::uint32_t seed = 1; seed <= 5000; ++seed) {
    std::minstd_rand random(seed);
    std::string bytes;
    for (auto pieces = random() % 24; pieces > 0; --pieces) {
      bytes += kPieces[random() % kPieces.size()];
    }
    CheckProperties(bytes);
  }
}

}  // namespace
}  // namespace holdfast::csv
