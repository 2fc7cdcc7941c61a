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

// Room for a whole coefficient.
using Digits = std::array<char, Decimal::kDigitsMax>;

Coefficient Power(std::int64_t exponent) {
  return kPowers[static_cast<std::size_t>(exponent)];
}

// 0 for zero.
int CountDigits(Coefficient coefficient) {
  return static_cast<int>(std::upper_bound(kPowers.begin(), kPowers.end(), coefficient) -
                          kPowers.begin());
}

// Division of 128 bits is slow, so it is done once for many digits.
std::string_view ToDigits(Coefficient coefficient, Digits& room) {
  constexpr int kLow = 19;  // digits that fit 64 bits, whatever they are
  const int count = CountDigits(coefficient);
  auto low = static_cast<std::uint64_t>(coefficient);
  std::uint64_t high = 0;
  if (count > kLow) {
    high = static_cast<std::uint64_t>(coefficient / Power(kLow));
    low = static_cast<std::uint64_t>(coefficient % Power(kLow));
  }
  for (int i = count - 1; i >= 0; --i) {
    std::uint64_t& part = count - i > kLow ? high : low;
    room[static_cast<std::size_t>(i)] = static_cast<char>('0' + part % 10);
    part /= 10;
  }
  return {room.data(), static_cast<std::size_t>(count)};
}

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}

// What follows the `e`. False: no number, or one that even DynamoDB does not read.
bool ParseExponent(std::string_view text, std::int64_t& exponent) {
  if (text.size() > 1 && text[0] == '+' && IsDigit(text[1])) {
    text.remove_prefix(1);
  }
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, exponent);
  return error == std::errc() && stop == end;
}

}  // namespace

std::string Describe(NumberFault fault, std::string_view text) {
  switch (fault) {
    case NumberFault::kNotNumeric:
      return fmt::format("The parameter cannot be converted to a numeric value{}{}",
                         text.empty() ? "" : ": ", text);
    case NumberFault::kOverflow:
      return "Number overflow. Attempting to store a number with magnitude larger than supported "
             "range";
    case NumberFault::kUnderflow:
      return "Number underflow. Attempting to store a number with magnitude smaller than supported "
             "range";
    case NumberFault::kTooManyDigits:
      return "Attempting to store more than 38 significant digits in a Number";
  }
  return {};
}

Decimal::Decimal(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  *this = std::get<Decimal>(Make(value < 0, value < 0 ? 0 - bits : bits, 0));
}

// Takes any coefficient below 2^128, with trailing zeros too.
std::variant<Decimal, NumberFault> Decimal::Make(bool negative, Coefficient coefficient,
                                                 std::int64_t exponent) {
  Decimal made;
  if (coefficient == 0) {
    return made;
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
    return NumberFault::kTooManyDigits;
  }
  const std::int64_t magnitude = exponent + CountDigits(coefficient) - 1;
  if (magnitude > kMagnitudeMax) {
    return NumberFault::kOverflow;
  }
  if (magnitude < kMagnitudeMin) {
    return NumberFault::kUnderflow;
  }
  made.coefficient_ = coefficient;
  made.exponent_ = static_cast<std::int16_t>(exponent);
  made.negative_ = negative;
  return made;
}

std::optional<Decimal> Decimal::FromParts(bool negative, Coefficient coefficient,
                                          std::int64_t exponent) {
  constexpr std::int64_t kExponentMin = kMagnitudeMin - kDigitsMax + 1;
  if (exponent < kExponentMin || exponent > kMagnitudeMax) {
    return std::nullopt;
  }
  const auto made = Make(negative, coefficient, exponent);
  const auto* decimal = std::get_if<Decimal>(&made);
  if (decimal == nullptr || decimal->negative_ != negative ||
      decimal->coefficient_ != coefficient || decimal->exponent_ != exponent) {
    return std::nullopt;
  }
  return *decimal;
}

std::variant<Decimal, NumberFault> Decimal::Parse(std::string_view text) {
  const bool negative = text.starts_with('-');
  std::size_t at = negative || text.starts_with('+') ? 1 : 0;

  Coefficient coefficient = 0;
  std::int64_t digits = 0;    // of the coefficient, which begins and ends with another than 0
  std::int64_t zeros = 0;     // behind it
  std::int64_t fraction = 0;  // digits behind the point
  bool any = false;
  bool point = false;
  for (; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '.' && !point) {
      point = true;
      continue;
    }
    if (!IsDigit(c)) {
      break;
    }
    any = true;
    fraction += point ? 1 : 0;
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
  const bool ends = at == text.size();
  if (!any || (!ends && ((text[at] != 'e' && text[at] != 'E') ||
                         !ParseExponent(text.substr(at + 1), exponent)))) {
    return NumberFault::kNotNumeric;
  }
  if (digits > kDigitsMax) {
    return NumberFault::kTooManyDigits;
  }
  // Far beyond any text, whose length it is added to.
  constexpr std::int64_t kFar = std::int64_t{1} << 60U;
  return Make(negative, coefficient, std::clamp(exponent, -kFar, kFar) - fraction + zeros);
}

std::variant<Decimal, NumberFault> Decimal::Add(const Decimal& a, const Decimal& b) {
  if (a.coefficient_ == 0 || b.coefficient_ == 0) {
    return a.coefficient_ == 0 ? b : a;
  }
  const Decimal& high = a.exponent_ >= b.exponent_ ? a : b;
  const Decimal& low = a.exponent_ >= b.exponent_ ? b : a;
  const int shift = high.exponent_ - low.exponent_;
  // From twice the largest coefficient on, nothing that is taken away leaves 38 digits; below, all
  // sums fit 128 bits.
  if (shift > kDigitsMax || high.coefficient_ > 2 * kCoefficientEnd / Power(shift)) {
    return NumberFault::kOverflow;
  }
  const Coefficient left = high.coefficient_ * Power(shift);
  const Coefficient right = low.coefficient_;
  const bool apart = high.negative_ != low.negative_;
  const bool negative = apart && left < right ? low.negative_ : high.negative_;
  const Coefficient sum = !apart ? left + right : (left < right ? right - left : left - right);
  auto made = Make(negative, sum, low.exponent_);
  const auto* fault = std::get_if<NumberFault>(&made);
  return fault != nullptr && *fault == NumberFault::kTooManyDigits ? NumberFault::kOverflow : made;
}

std::variant<Decimal, NumberFault> Decimal::Subtract(const Decimal& a, const Decimal& b) {
  Decimal negated = b;
  negated.negative_ = b.coefficient_ != 0 && !b.negative_;
  return Add(a, negated);
}

int Decimal::Magnitude() const {
  return exponent_ + CountDigits(coefficient_) - 1;
}

std::string Decimal::Text() const {
  if (coefficient_ == 0) {
    return "0";
  }
  Digits room;
  const std::string_view digits = ToDigits(coefficient_, room);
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
  // Two digits a byte, on either side of the point.
  const int digits = CountDigits(coefficient_);
  const int whole = std::clamp(exponent_ + digits, 0, digits);
  const int size = 1 + (whole + 1) / 2 + (digits - whole + 1) / 2 + (negative_ ? 1 : 0);
  return static_cast<std::size_t>(size);
}

bool Decimal::ToInteger(std::int64_t& out) const {
  // No more than 19 digits, so that the product fits.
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
  const Decimal& low = a.negative_ ? b : a;  // in their distance from zero, if a < b
  const Decimal& high = a.negative_ ? a : b;
  if (const auto order = low.Magnitude() <=> high.Magnitude(); std::is_neq(order)) {
    return order;
  }
  // As many digits before the point: the one with the lower exponent has more of them in all.
  const int shift = low.exponent_ - high.exponent_;
  return low.coefficient_ * Power(std::max(shift, 0)) <=>
         high.coefficient_ * Power(std::max(-shift, 0));
}

// ---- Ordered bytes: the sign; the magnitude; two digits a byte, with a bit that says whether more
// follow. All but the sign is inverted below zero. docs/formats/values.md.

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
  Digits room;
  const std::string_view digits = ToDigits(coefficient_, room);
  out.push_back(negative_ ? kBelowZero : kAboveZero);
  put(exponent_ + static_cast<int>(digits.size()) - 1 - kMagnitudeMin);
  for (std::size_t i = 0; i < digits.size(); i += 2) {
    const int tens = digits[i] - '0';
    const int ones = i + 1 < digits.size() ? digits[i + 1] - '0' : 0;
    put((tens * 10 + ones) * 2 + (i + 2 < digits.size() ? 1 : 0));
  }
}

bool Decimal::TakeOrdered(std::string_view& bytes, Decimal& out) {
  if (bytes.starts_with(static_cast<char>(kZero))) {
    bytes.remove_prefix(1);
    out = Decimal();
    return true;
  }
  const bool negative = bytes.starts_with(static_cast<char>(kBelowZero));
  if (bytes.size() < 3 || (!negative && bytes[0] != static_cast<char>(kAboveZero))) {
    return false;
  }
  const unsigned mask = negative ? 0xffU : 0;
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(bytes[i]) ^ mask; };
  if (byte(2) < 20) {  // begins with a zero
    return false;
  }
  Coefficient coefficient = 0;
  std::size_t at = 2;
  bool more = true;
  for (int digits = 0; more; digits += 2, ++at) {
    if (at == bytes.size() || digits == kDigitsMax || byte(at) >= 200) {
      return false;
    }
    coefficient = coefficient * 100 + byte(at) / 2;
    more = (byte(at) & 1U) != 0;
  }
  const int pairs = static_cast<int>(at) - 2;
  int exponent = static_cast<int>(byte(1)) + kMagnitudeMin - 2 * pairs + 1;
  if (coefficient % 10 == 0) {  // the second half of the last byte may be empty
    coefficient /= 10;
    ++exponent;
  }
  const auto made = FromParts(negative, coefficient, exponent);
  if (!made) {
    return false;
  }
  out = *made;
  bytes.remove_prefix(at);
  return true;
}

}  // namespace holdfast::values
