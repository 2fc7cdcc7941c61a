// Numbers as DynamoDB has them: decimal, 38 significant digits, magnitudes from 1e-130 up to below
// 1e126, and zero. Exact: no floating point anywhere.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace holdfast::values {

__extension__ using Coefficient = unsigned __int128;

enum class NumberFault { kNotNumeric, kOverflow, kUnderflow, kTooManyDigits };

// What DynamoDB says of it; `text` is the number as it was sent.
std::string Describe(NumberFault fault, std::string_view text);

class Decimal {
 public:
  static constexpr int kDigitsMax = 38;
  static constexpr int kMagnitudeMax = 125;   // of the first digit: 9.9e125
  static constexpr int kMagnitudeMin = -130;  // 1e-130

  Decimal() = default;  // zero
  explicit Decimal(std::int64_t value);

  // Digits with an optional sign, point and exponent, and nothing else: no blanks, no "0x10". Takes
  // time by its length only, whatever the exponent.
  static std::variant<Decimal, NumberFault> Parse(std::string_view text);

  // Exact, or refused. A sum that needs more than 38 digits is kOverflow: so DynamoDB calls it.
  static std::variant<Decimal, NumberFault> Add(const Decimal& a, const Decimal& b);
  static std::variant<Decimal, NumberFault> Subtract(const Decimal& a, const Decimal& b);

  // All digits and no exponent, as DynamoDB answers: 1E125 has 126 characters.
  std::string Text() const;
  // As DynamoDB counts it against the limits of an item.
  std::size_t Size() const;

  // Bytes that sort as the numbers do, and end by themselves: more may follow.
  void AppendOrdered(std::string& out) const;
  // Takes them off the front; false: they are not of a number.
  static bool TakeOrdered(std::string_view& bytes, Decimal& out);

  // False, if it has a fraction or does not fit.
  bool ToInteger(std::int64_t& out) const;

  // Of what it is made: +-coefficient * 10^exponent, where the coefficient does not end in a zero.
  // Zero is 0 * 10^0.
  Coefficient coefficient() const { return coefficient_; }
  int exponent() const { return exponent_; }
  bool negative() const { return negative_; }
  // Nothing, unless they are what a number answers.
  static std::optional<Decimal> FromParts(bool negative, Coefficient coefficient,
                                          std::int64_t exponent);

  friend bool operator==(const Decimal&, const Decimal&) = default;
  friend std::strong_ordering operator<=>(const Decimal& a, const Decimal& b);

 private:
  static std::variant<Decimal, NumberFault> Make(bool negative, Coefficient coefficient,
                                                 std::int64_t exponent);
  // The power of ten of its first digit.
  int Magnitude() const;

  // Canonical, so that equal numbers have equal members: the coefficient has no trailing zeros, and
  // zero is {0, 0, false}.
  Coefficient coefficient_ = 0;
  std::int16_t exponent_ = 0;
  bool negative_ = false;
};

}  // namespace holdfast::values
