// Tests parsing, arithmetic, size and ordering of Decimal.
#include "dynamodb/values/decimal.h"

#include <limits>
#include <ostream>

#include <gtest/gtest.h>

namespace holdfast::values {
namespace {

const std::string kNines(38, '9');

Decimal MakeDecimal(std::string_view text) {
  const auto parsed = Decimal::Parse(text);
  EXPECT_TRUE(std::holds_alternative<Decimal>(parsed)) << text;
  return std::holds_alternative<Decimal>(parsed) ? std::get<Decimal>(parsed) : Decimal();
}

// Returns the number as text, or DynamoDB's error message.
std::string Show(const std::variant<Decimal, NumberError>& result, std::string_view text = {}) {
  const auto* decimal = std::get_if<Decimal>(&result);
  return decimal != nullptr ? decimal->ToString()
                            : ErrorMessage(std::get<NumberError>(result), text);
}

const std::string kOverflow =
    "Number overflow. Attempting to store a number with magnitude larger than supported range";
const std::string kUnderflow =
    "Number underflow. Attempting to store a number with magnitude smaller than supported range";
const std::string kTooMany = "Attempting to store more than 38 significant digits in a Number";

TEST(Decimal, ParsesAndFormatsLikeDynamoDb) {
  const std::pair<std::string, std::string> kCases[] = {
      {"0", "0"},
      {"-0", "0"},
      {"0.00", "0"},
      {"+3", "3"},
      {"5.", "5"},
      {".5", "0.5"},
      {"-7.1234", "-7.1234"},
      {"0042.1200", "42.12"},
      {"-17e5", "-1700000"},
      {"-17.4E37", "-174" + std::string(36, '0')},
      {"1e+5", "100000"},
      {"1e-05", "0.00001"},
      {"12.5e1", "125"},
      {"12345e-2", "123.45"},
      {"1E125", "1" + std::string(125, '0')},
      {"0.1e126", "1" + std::string(125, '0')},
      {"9.9e125", "99" + std::string(124, '0')},
      {"1e-130", "0." + std::string(129, '0') + "1"},
      {"-1.5e-130", "-0." + std::string(129, '0') + "15"},
      {kNines, kNines},
      {"0." + kNines, "0." + kNines},
      {std::string(1000, '0') + "7" + std::string(90, '0'), "7" + std::string(90, '0')},
      {"0." + std::string(1000, '0') + "7e1001", "7"},
      {"7" + std::string(1000, '0') + "e-1000", "7"},
      {"0e126", "0"},
      {"0e-99999", "0"},
      {"1e126", kOverflow},
      {"11e125", kOverflow},
      {"1.0e100000000", kOverflow},
      {"1e9223372036854775807", kOverflow},
      {"1e-131", kUnderflow},
      {"0.9e-130", kUnderflow},
      {"-1e-99999999999", kUnderflow},
      {"1" + kNines, kTooMany},
      {"0.1" + kNines, kTooMany},
      {"1" + std::string(37, '0') + "1e500", kTooMany},
  };
  for (const auto& [text, shown] : kCases) {
    EXPECT_EQ(Show(Decimal::Parse(text), text), shown) << text;
  }
}

TEST(Decimal, RejectsInvalidNumbers) {
  for (const std::string text :
       {"abc",   "-",    "+",  ".",   "-.",       " 1",        "1 ",
        "1_000", "0x10", "1e", "1e+", "1e+-5",    "1e5.",      "e5",
        "1.2.3", "++5",  "1-", "NaN", "Infinity", "-Infinity", "1e9223372036854775808"}) {
    EXPECT_EQ(Show(Decimal::Parse(text), text),
              "The parameter cannot be converted to a numeric value: " + text);
  }
  EXPECT_EQ(Show(Decimal::Parse("")), "The parameter cannot be converted to a numeric value");
  EXPECT_EQ(Show(Decimal::Parse(std::string_view("1\0", 2))),
            "The parameter cannot be converted to a numeric value");
}

TEST(Decimal, AddsAndSubtractsExactly) {
  struct Case {
    std::string a, b, sum, difference;
  };
  const Case kCases[] = {
      {"0.1", "0.2", "0.3", "-0.1"},
      {"1", "-1", "0", "2"},
      {"0", "1e50", "1" + std::string(50, '0'), "-1" + std::string(50, '0')},
      {"1e22", "1", "10000000000000000000001", "9999999999999999999999"},
      {kNines, "1", "1" + std::string(38, '0'), std::string(37, '9') + "8"},
      {kNines, "-1", std::string(37, '9') + "8", "1" + std::string(38, '0')},
      {"1e38", "1", kOverflow, kNines},
      {"1e38", "2", kOverflow, std::string(37, '9') + "8"},
      {"-1e38", "-1", kOverflow, "-" + kNines},
      {"2e38", "1", kOverflow, kOverflow},
      {"1e50", "1", kOverflow, kOverflow},
      {"1", "1e125", kOverflow, kOverflow},
      {kNines, kNines, kOverflow, "0"},
      {kNines, "0.1", kOverflow, kOverflow},
      {"9e125", "9e125", kOverflow, "0"},
      {"-9e125", "9e125", "0", kOverflow},
      {"1.1e-130", "1e-130", "0." + std::string(129, '0') + "21", kUnderflow},
  };
  for (const Case& c : kCases) {
    EXPECT_EQ(Show(Decimal::Add(MakeDecimal(c.a), MakeDecimal(c.b))), c.sum) << c.a << " + " << c.b;
    EXPECT_EQ(Show(Decimal::Add(MakeDecimal(c.b), MakeDecimal(c.a))), c.sum) << c.b << " + " << c.a;
    EXPECT_EQ(Show(Decimal::Subtract(MakeDecimal(c.a), MakeDecimal(c.b))), c.difference)
        << c.a << " - " << c.b;
  }
}

// The size does not depend on the length of the text: 1E125 is as small as 1.
TEST(Decimal, CountsItsSizeByDigitsOnEitherSideOfThePoint) {
  const std::pair<std::string, std::size_t> kCases[] = {
      {"0", 1},      {"-0", 1},      {"1", 2},     {"42", 2},     {"-42", 3},
      {"123456", 4}, {"3.14159", 5}, {"1E125", 2}, {"1e-130", 2}, {"0.001", 2},
      {"100", 2},    {"-1.5", 4},    {kNines, 20}, {"12.34", 3},  {"120.5", 4},
  };
  for (const auto& [text, size] : kCases) {
    EXPECT_EQ(MakeDecimal(text).Size(), size) << text;
  }
}

TEST(Decimal, ConvertsToAndFromIntegers) {
  constexpr std::int64_t kMin = std::numeric_limits<std::int64_t>::min();
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  for (const std::int64_t value : {std::int64_t{0}, std::int64_t{-1000}, kMin, kMin + 1, kMax}) {
    std::int64_t back = 1;
    EXPECT_EQ(Decimal(value).ToString(), std::to_string(value));
    EXPECT_TRUE(Decimal(value).ToInteger(back));
    EXPECT_EQ(back, value);
  }
  for (const char* text :
       {"0.5", "-1.01", "9223372036854775808", "-9223372036854775809", "1e19", "1e125", "1e-130"}) {
    std::int64_t unused = 0;
    EXPECT_FALSE(MakeDecimal(text).ToInteger(unused)) << text;
  }
}

TEST(Decimal, KeyEncodingSortsByValue) {
  const std::string kAscending[] = {
      "-9.9e125", "-1e125", "-" + kNines, "-12.1", "-12",    "-11.99",   "-2",  "-1.1",
      "-1",       "-0.9",   "-1e-130",    "0",     "1e-130", "1.1e-130", "0.9", "1",
      "1.1",      "1.11",   "2",          "11.99", "12",     "12.1",     "100", "101",
      "1e37",     kNines,   "1e38",       "1e125", "9.9e125"};
  std::string before;
  for (const std::string& text : kAscending) {
    std::string bytes;
    MakeDecimal(text).AppendOrdered(bytes);
    EXPECT_LT(before, bytes) << text;
    before = bytes;
    for (const std::string& other : kAscending) {
      EXPECT_EQ(MakeDecimal(text) <=> MakeDecimal(other), &text <=> &other)
          << text << " and " << other;
    }
  }
}

}  // namespace
}  // namespace holdfast::values
