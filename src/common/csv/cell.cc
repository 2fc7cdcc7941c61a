// Blanks, spreadsheet errors and numbers.
#include "common/csv/cell.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/escape.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/base/value_text.h"

namespace holdfast::csv {
namespace {

constexpr auto kBlanks = std::to_array<std::string_view>(
    {" ", "\t", "\r", "\n", "\v", "\f", "\u00a0", "\u2007", "\u2009", "\u200b", "\u200e", "\u200f",
     "\u202f", "\u2060", "\u3000", "\ufeff"});
// These only ever separate thousands.
constexpr auto kGroupMarks =
    std::to_array<std::string_view>({"'", "\u2019", "\u00a0", "\u2009", "\u202f"});

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}

bool IsDigits(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), IsDigit);
}

// Returns whether the text looks like "12,34,567", as numbers are grouped in India.
bool HasIndianGroups(std::string_view text) {
  if (text.size() < 8 || text.front() == ',') {
    return false;
  }
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t after = text.size() - 1 - i;
    if (after > 0 && after % 3 == 0 ? text[i] != ',' : !IsDigit(text[i])) {
      return false;
    }
  }
  return true;
}

struct Digits {
  std::string whole;
  std::string fraction;
};

// Reads a number without a sign on the assumption that `decimal_mark` is its decimal separator.
std::optional<Digits> SplitNumber(std::string_view text, char decimal_mark) {
  const std::size_t mark = text.find(decimal_mark);
  Digits digits{std::string(text.substr(0, mark)),
                mark == std::string_view::npos ? "0" : std::string(text.substr(mark + 1))};
  for (const char between : {' ', decimal_mark == '.' ? ',' : '.'}) {
    if (HasGroups(digits.whole, between) || (between == ',' && HasIndianGroups(digits.whole))) {
      std::erase(digits.whole, between);
    }
  }
  return IsDigits(digits.whole) && IsDigits(digits.fraction) ? std::optional(digits) : std::nullopt;
}

Error NumberError(std::string message) {
  return InvalidArgument("cell", "a whole number", std::move(message));
}

// Parses a number such as 1.200E+03, unless its exponent stands for digits that were dropped.
Result<std::string> ParseScientific(std::string_view cell) {
  const std::size_t e = cell.find_first_of("Ee");
  const std::string fraction(cell.substr(2, std::max<std::size_t>(e, 2) - 2));
  const std::optional<std::uint64_t> exponent = ParseCount(cell.substr(e + 2));
  if (!exponent.has_value() || *exponent > fraction.size()) {
    return NumberError("may have been rounded: format the column as a number, and save it again");
  }
  return NormalizeNumber(
      cell[0] + fraction.substr(0, *exponent) + '.' + fraction.substr(*exponent) + '0', '.');
}

}  // namespace

std::string_view TrimBlanks(std::string_view text) {
  const auto is_visible_ascii = [](char c) { return c > ' ' && c <= '~'; };
  for (std::size_t before = 0;
       before != text.size() && !text.empty() &&
       !(is_visible_ascii(text.front()) && is_visible_ascii(text.back()));) {
    before = text.size();
    for (const std::string_view blank : kBlanks) {
      text.remove_prefix(text.starts_with(blank) ? blank.size() : 0);
      text.remove_suffix(text.ends_with(blank) ? blank.size() : 0);
    }
  }
  return text;
}

bool IsSpreadsheetError(std::string_view cell) {
  if (cell.size() < 3 || cell.front() != '#' || IsDigit(cell[1]) ||
      std::any_of(cell.begin(), cell.end(),
                  [](char c) { return c == ' ' || (c >= 'a' && c <= 'z'); })) {
    return false;
  }
  // A number or date that is too wide for its column is shown as a row of # signs.
  return cell.back() == '!' || cell.back() == '?' || cell.find('/') != std::string_view::npos ||
         cell == "#NV" || cell.find_first_not_of('#') == std::string_view::npos;
}

bool IsRoundedNumber(std::string_view cell) {
  const std::size_t e = cell.find_first_of("Ee");
  if (e == std::string_view::npos || !cell.substr(e + 1).starts_with('+') ||
      !IsDigits(cell.substr(e + 2)) || !IsDigit(cell[0])) {
    return false;
  }
  return e == 1 || ((cell[1] == '.' || cell[1] == ',') && IsDigits(cell.substr(2, e - 2)));
}

bool IsSumLabel(std::string_view cell) {
  constexpr auto kLabels =
      std::to_array<std::string_view>({"total", "totals", "subtotal", "grand total", "sum"});
  cell.remove_suffix(cell.ends_with(':') ? 1 : 0);
  return std::count(kLabels.begin(), kLabels.end(), Lower(cell)) > 0;
}

std::string ReadExactText(std::string_view cell) {
  if (!cell.starts_with('\'')) {
    return std::string(cell);
  }
  std::string text;
  for (cell.remove_prefix(1); !cell.empty();) {
    unsigned char byte = 0;
    const bool is_escape =
        cell.size() >= 4 && cell.starts_with("\\x") &&
        std::from_chars(cell.data() + 2, cell.data() + 4, byte, 16).ptr == cell.data() + 4;
    text += is_escape ? static_cast<char>(byte) : cell.front();
    cell.remove_prefix(is_escape ? 4 : 1);
  }
  return text;
}

bool HasGroups(std::string_view text, char between) {
  const std::size_t head = text.find(between);
  if (head == 0 || head > 3 || text.front() == '0' || (text.size() - head) % 4 != 0) {
    return false;
  }
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool parts = i >= head && (i - head) % 4 == 0;
    if (parts ? text[i] != between : !IsDigit(text[i])) {
      return false;
    }
  }
  return true;
}

Result<std::string> NormalizeNumber(std::string_view cell, char decimal_mark) {
  HF_CHECK(decimal_mark == 0 || decimal_mark == '.' || decimal_mark == ',', "a decimal separator");
  if (IsRoundedNumber(cell)) {
    return ParseScientific(cell);
  }
  const bool negative = cell.starts_with('-');
  std::string text(cell.substr(negative || cell.starts_with('+') ? 1 : 0));
  for (const std::string_view mark : kGroupMarks) {
    for (std::size_t at = text.find(mark); at != std::string::npos; at = text.find(mark, at)) {
      text.replace(at, mark.size(), " ");
    }
  }
  const std::optional<Digits> with_point =
      decimal_mark == ',' ? std::nullopt : SplitNumber(text, '.');
  const std::optional<Digits> with_comma =
      decimal_mark == '.' ? std::nullopt : SplitNumber(text, ',');
  if (with_point.has_value() && with_comma.has_value() && with_point->whole != with_comma->whole) {
    return InvalidArgument("decimal", "a number without a thousands separator",
                           "is ambiguous: write it without a thousands separator");
  }
  const std::optional<Digits>& digits = with_point.has_value() ? with_point : with_comma;
  if (!digits.has_value()) {
    return NumberError("is not a number");
  }
  const std::string fraction =
      digits->fraction.substr(0, digits->fraction.find_last_not_of('0') + 1);
  return (negative ? "-" : "") + digits->whole + (fraction.empty() ? "" : "." + fraction);
}

Result<std::int64_t> ParseWholeNumber(std::string_view cell, char decimal_mark) {
  const Result<std::string> text = NormalizeNumber(cell, decimal_mark);
  if (!text.ok()) {
    return text.error();
  }
  if (text->find('.') != std::string::npos) {
    return NumberError("is not a whole number");
  }
  const bool negative = text->starts_with('-');
  std::int64_t number = 0;
  if (std::from_chars(text->data() + (negative ? 1 : 0), text->data() + text->size(), number).ec !=
      std::errc()) {
    return NumberError("has too many digits");
  }
  return negative ? -number : number;
}

std::string QuoteCell(std::string_view cell) {
  constexpr std::size_t kShownBytes = 40;
  std::size_t end = 0;
  while (end < std::min(cell.size(), kShownBytes)) {
    end += std::max<std::size_t>(1, Utf8Length(cell.substr(end)));
  }
  return fmt::format("\"{}{}\"", EscapeLine(cell.substr(0, end)), end < cell.size() ? "..." : "");
}

}  // namespace holdfast::csv
