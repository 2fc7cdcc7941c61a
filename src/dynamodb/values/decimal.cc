// Implements Decimal: parsing, exact arithmetic, comparison and the key encoding.
#include "dynamodb/values/decimal.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>

#include <fmt/format.h>

namespace holdfast::values {
namespace {

constexpr auto kPowers = [] {
  std::array<Coefficient, Decimal::kDigitsMax + 1> powers{1};
  for (std::size_t i = 1; i < powers.size(); ++i) {
    powers[i] = powers[i - 1] * 10;
  }
  return powers;
}();
constexpr Coefficient kCoefficientEnd = kPowers.back();

// A buffer that holds the digits of any coefficient.
using Digits = std::array<char, Decimal::kDigitsMax>;

Coefficient Power(std::int64_t exponent) {
  return kPowers[static_cast<std::size_t>(exponent)];
}

// Returns 0 for zero.
int CountDigits(Coefficient coefficient) {
  return static_cast<int>(std::upper_bound(kPowers.begin(), kPowers.end(), coefficient) -
                          kPowers.begin());
}

// 128-bit division is slow, so the coefficient is split once into two 64-bit halves.
std::string_view ToDigits(Coefficient coefficient, Digits& buffer) {
  constexpr int kLowDigits = 19;  // Any number with this many digits fits in 64 bits.
  const int count = CountDigits(coefficient);
  auto low = static_cast<std::uint64_t>(coefficient);
  std::uint64_t high = 0;
  if (count > kLowDigits) {
    high = static_cast<std::uint64_t>(coefficient / Power(kLowDigits));
    low = static_cast<std::uint64_t>(coefficient % Power(kLowDigits));
  }
  for (int i = count - 1; i >= 0; --i) {
    std::uint64_t& part = count - i > kLowDigits ? high : low;
    buffer[static_cast<std::size_t>(i)] = static_cast<char>('0' + part % 10);
    part /= 10;
  }
  return {buffer.data(), static_cast<std::size_t>(count)};
}

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}

// Parses the text after the `e`. Returns false if it is not a 64-bit integer, which DynamoDB
// rejects too.
bool ParseExponent(std::string_view text, std::int64_t& exponent) {
  if (text.size() > 1 && text[0] == '+' && IsDigit(text[1])) {
    text.remove_prefix(1);
  }
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, exponent);
  return error == std::errc() && stop == end;
}

}  // namespace

std::string ErrorMessage(NumberError error, std::string_view text) {
  switch (error) {
    case NumberError::kNotNumeric:
      return fmt::format("The parameter cannot be converted to a numeric value{}{}",
                         text.empty() ? "" : ": ", text);
    case NumberError::kOverflow:
      return "Number overflow. Attempting to store a number with magnitude larger than supported "
             "range";
    case NumberError::kUnderflow:
      return "Number underflow. Attempting to store a number with magnitude smaller than supported "
             "range";
    case NumberError::kTooManyDigits:
      return "Attempting to store more than 38 significant digits in a Number";
  }
  return {};
}

Decimal::Decimal(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  *this = std::get<Decimal>(Make(value < 0, value < 0 ? 0 - bits : bits, 0));
}

// Normalizes and range-checks a number. The coefficient may have trailing zeros.
std::variant<Decimal, NumberError> Decimal::Make(bool negative, Coefficient coefficient,
                                                 std::int64_t exponent) {
  Decimal result;
  if (coefficient == 0) {
    return result;
  }
  constexpr Coefficient kSmall = std::numeric_limits<std::uint64_t>::max();
  for (; coefficient > kSmall && coefficient % 10 == 0; coefficient /= 10) {
    ++exponent;
  }
  if (coefficient <= kSmall) {
    auto small = static_cast<std::uint64_t>(coefficient);
    for (; small % 10 == 0; small /= 10) {
      ++exponent;
    }
    coefficient = small;
  }
  if (coefficient >= kCoefficientEnd) {
    return NumberError::kTooManyDigits;
  }
  const std::int64_t magnitude = exponent + CountDigits(coefficient) - 1;
  if (magnitude > kMagnitudeMax) {
    return NumberError::kOverflow;
  }
  if (magnitude < kMagnitudeMin) {
    return NumberError::kUnderflow;
  }
  result.coefficient_ = coefficient;
  result.exponent_ = static_cast<std::int16_t>(exponent);
  result.negative_ = negative;
  return result;
}

std::optional<Decimal> Decimal::FromParts(bool negative, Coefficient coefficient,
                                          std::int64_t exponent) {
  constexpr std::int64_t kExponentMin = kMagnitudeMin - kDigitsMax + 1;
  if (exponent < kExponentMin || exponent > kMagnitudeMax) {
    return std::nullopt;
  }
  const auto result = Make(negative, coefficient, exponent);
  const auto* decimal = std::get_if<Decimal>(&result);
  if (decimal == nullptr || decimal->negative_ != negative ||
      decimal->coefficient_ != coefficient || decimal->exponent_ != exponent) {
    return std::nullopt;
  }
  return *decimal;
}

std::variant<Decimal, NumberError> Decimal::Parse(std::string_view text) {
  const bool negative = text.starts_with('-');
  std::size_t at = negative || text.starts_with('+') ? 1 : 0;

  Coefficient coefficient = 0;
  std::int64_t digits = 0;    // significant digits so far, without leading or trailing zeros
  std::int64_t zeros = 0;     // zeros after the last significant digit
  std::int64_t fraction = 0;  // digits after the decimal point
  bool has_digits = false;
  bool has_point = false;
  for (; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '.' && !has_point) {
      has_point = true;
      continue;
    }
    if (!IsDigit(c)) {
      break;
    }
    has_digits = true;
    fraction += has_point ? 1 : 0;
    if (c == '0') {
      zeros += digits > 0 ? 1 : 0;
      continue;
    }
    digits += zeros + 1;
    if (digits <= kDigitsMax) {
      coefficient = coefficient * Power(zeros + 1) + static_cast<Coefficient>(c - '0');
    }
    zeros = 0;
  }

  std::int64_t exponent = 0;
  const bool at_end = at == text.size();
  if (!has_digits || (!at_end && ((text[at] != 'e' && text[at] != 'E') ||
                                  !ParseExponent(text.substr(at + 1), exponent)))) {
    return NumberError::kNotNumeric;
  }
  if (digits > kDigitsMax) {
    return NumberError::kTooManyDigits;
  }
  // Clamping prevents overflow when digit counts are added. No text is long enough to bring a
  // clamped exponent back into range.
  constexpr std::int64_t kExponentClamp = std::int64_t{1} << 60U;
  return Make(negative, coefficient,
              std::clamp(exponent, -kExponentClamp, kExponentClamp) - fraction + zeros);
}

std::variant<Decimal, NumberError> Decimal::Add(const Decimal& a, const Decimal& b) {
  if (a.coefficient_ == 0 || b.coefficient_ == 0) {
    return a.coefficient_ == 0 ? b : a;
  }
  const Decimal& high = a.exponent_ >= b.exponent_ ? a : b;
  const Decimal& low = a.exponent_ >= b.exponent_ ? b : a;
  const int shift = high.exponent_ - low.exponent_;
  // If the shifted coefficient exceeds twice the largest one, no subtraction can bring it back to
  // 38 digits. Below that bound, every sum fits in 128 bits.
  if (shift > kDigitsMax || high.coefficient_ > 2 * kCoefficientEnd / Power(shift)) {
    return NumberError::kOverflow;
  }
  const Coefficient left = high.coefficient_ * Power(shift);
  const Coefficient right = low.coefficient_;
  const bool signs_differ = high.negative_ != low.negative_;
  const bool negative = signs_differ && left < right ? low.negative_ : high.negative_;
  const Coefficient sum =
      !signs_differ ? left + right : (left < right ? right - left : left - right);
  auto result = Make(negative, sum, low.exponent_);
  const auto* error = std::get_if<NumberError>(&result);
  return error != nullptr && *error == NumberError::kTooManyDigits ? NumberError::kOverflow
                                                                   : result;
}

std::variant<Decimal, NumberError> Decimal::Subtract(const Decimal& a, const Decimal& b) {
  Decimal negated = b;
  negated.negative_ = b.coefficient_ != 0 && !b.negative_;
  return Add(a, negated);
}

int Decimal::Magnitude() const {
  return exponent_ + CountDigits(coefficient_) - 1;
}

std::string Decimal::ToString() const {
  if (coefficient_ == 0) {
    return "0";
  }
  Digits buffer;
  const std::string_view digits = ToDigits(coefficient_, buffer);
  const int whole = exponent_ + static_cast<int>(digits.size());  // digits before the point
  std::string text(negative_ ? "-" : "");
  if (exponent_ >= 0) {
    text.append(digits).append(static_cast<std::size_t>(exponent_), '0');
  } else if (whole > 0) {
    const auto split = static_cast<std::size_t>(whole);
    text.append(digits.substr(0, split)).append(".").append(digits.substr(split));
  } else {
    text.append("0.").append(static_cast<std::size_t>(-whole), '0').append(digits);
  }
  return text;
}

std::size_t Decimal::Size() const {
  // DynamoDB counts one byte for every two digits, separately on each side of the decimal point.
  const int digits = CountDigits(coefficient_);
  const int whole = std::clamp(exponent_ + digits, 0, digits);
  const int size = 1 + (whole + 1) / 2 + (digits - whole + 1) / 2 + (negative_ ? 1 : 0);
  return static_cast<std::size_t>(size);
}

bool Decimal::ToInteger(std::int64_t& out) const {
  // The limit of 19 digits keeps the product below from overflowing.
  if (exponent_ < 0 || Magnitude() > 18) {
    return false;
  }
  const Coefficient size = coefficient_ * Power(exponent_);
  const Coefficient limit = std::numeric_limits<std::int64_t>::max();
  if (size > limit + (negative_ ? 1 : 0)) {
    return false;
  }
  const auto bits = static_cast<std::uint64_t>(size);
  out = static_cast<std::int64_t>(negative_ ? 0 - bits : bits);
  return true;
}

std::strong_ordering operator<=>(const Decimal& a, const Decimal& b) {
  const auto sign = [](const Decimal& d) { return d.coefficient_ == 0 ? 0 : d.negative_ ? -1 : 1; };
  if (sign(a) != sign(b) || sign(a) == 0) {
    return sign(a) <=> sign(b);
  }
  const Decimal& low = a.negative_ ? b : a;  // If a < b, then `low` is closer to zero than `high`.
  const Decimal& high = a.negative_ ? a : b;
  if (const auto order = low.Magnitude() <=> high.Magnitude(); std::is_neq(order)) {
    return order;
  }
  // The magnitudes are equal, so scaling both to the lower exponent cannot overflow.
  const int shift = low.exponent_ - high.exponent_;
  return low.coefficient_ * Power(std::max(shift, 0)) <=>
         high.coefficient_ * Power(std::max(-shift, 0));
}

// ---- The key encoding (docs/internals/formats/values.md) consists of the sign, the magnitude, and
// two digits per byte with a bit that says whether more follow. For negative numbers, all bytes
// after the sign are inverted.

namespace {
enum Sign : unsigned char { kBelowZero = 1, kZero = 2, kAboveZero = 3 };
}  // namespace

void Decimal::AppendOrdered(std::string& out) const {
  if (coefficient_ == 0) {
    out.push_back(kZero);
    return;
  }
  const unsigned mask = negative_ ? 0xffU : 0;
  const auto put = [&](int byte) {
    out.push_back(static_cast<char>(static_cast<unsigned>(byte) ^ mask));
  };
  Digits buffer;
  const std::string_view digits = ToDigits(coefficient_, buffer);
  out.push_back(negative_ ? kBelowZero : kAboveZero);
  put(exponent_ + static_cast<int>(digits.size()) - 1 - kMagnitudeMin);
  for (std::size_t i = 0; i < digits.size(); i += 2) {
    const int tens = digits[i] - '0';
    const int ones = i + 1 < digits.size() ? digits[i + 1] - '0' : 0;
    put((tens * 10 + ones) * 2 + (i + 2 < digits.size() ? 1 : 0));
  }
}

}  // namespace holdfast::values
