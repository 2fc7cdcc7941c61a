// DynamoDB's number type: an exact decimal with 38 significant digits, which is zero or has a
// magnitude from 1e-130 to below 1e126. No floating point is used.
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

enum class NumberError { kNotNumeric, kOverflow, kUnderflow, kTooManyDigits };

// Returns DynamoDB's message for the error. `text` is the number as the client sent it.
std::string ErrorMessage(NumberError error, std::string_view text);

class Decimal {
 public:
  static constexpr int kDigitsMax = 38;
  static constexpr int kMagnitudeMax = 125;   // exponent of the first digit, as in 9.9e125
  static constexpr int kMagnitudeMin = -130;  // 1e-130

  Decimal() = default;  // zero
  explicit Decimal(std::int64_t value);

  // Accepts digits with an optional sign, decimal point and exponent, but no whitespace or "0x10".
  // The time depends only on the length of the text, not on the exponent.
  static std::variant<Decimal, NumberError> Parse(std::string_view text);

  // Arithmetic never rounds. A result that needs more than 38 digits fails with kOverflow, as in
  // DynamoDB.
  static std::variant<Decimal, NumberError> Add(const Decimal& a, const Decimal& b);
  static std::variant<Decimal, NumberError> Subtract(const Decimal& a, const Decimal& b);

  // Formats the number without an exponent, as DynamoDB does: 1E125 has 126 characters.
  std::string ToString() const;
  // Returns the bytes that the number counts towards the item size limit.
  std::size_t Size() const;

  // Appends bytes that sort like the numbers. They are self-delimiting, so more bytes may follow.
  void AppendOrdered(std::string& out) const;

  // Returns false if the number has a fraction or does not fit.
  bool ToInteger(std::int64_t& out) const;

  // The value is +-coefficient * 10^exponent, where the coefficient does not end in a zero. Zero is
  // 0 * 10^0.
  Coefficient coefficient() const { return coefficient_; }
  int exponent() const { return exponent_; }
  bool negative() const { return negative_; }
  // Returns nullopt unless the arguments are the canonical parts of a number in range.
  static std::optional<Decimal> FromParts(bool negative, Coefficient coefficient,
                                          std::int64_t exponent);

  friend bool operator==(const Decimal&, const Decimal&) = default;
  friend std::strong_ordering operator<=>(const Decimal& a, const Decimal& b);

 private:
  static std::variant<Decimal, NumberError> Make(bool negative, Coefficient coefficient,
                                                 std::int64_t exponent);
  // Returns the power of ten of the first digit.
  int Magnitude() const;

  // The form is canonical, so that equal numbers have equal members: the coefficient has no
  // trailing zeros, and zero is {0, 0, false}.
  Coefficient coefficient_ = 0;
  std::int16_t exponent_ = 0;
  bool negative_ = false;
};

}  // namespace holdfast::values
