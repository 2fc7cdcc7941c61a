// The names and numbers of a stock file.
#include "orders/admin/stock_cells.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include "common/base/text.h"
#include "common/csv/cell.h"
#include "orders/api/input.h"
#include "orders/core/new_item.h"

namespace holdfast::orders {
namespace {

// Removes the sign of a negative number in any of the ways in which spreadsheets write it, and
// returns whether there was one.
bool RemoveMinus(std::string_view& text) {
  constexpr auto kNotations = std::to_array<std::pair<std::string_view, std::string_view>>(
      {{"-", ""}, {"\u2212", ""}, {"(", ")"}, {"", "-"}});
  for (const auto& [before, after] : kNotations) {
    if (text.size() > before.size() + after.size() && text.starts_with(before) &&
        text.ends_with(after) &&
        absl::ascii_isdigit(static_cast<unsigned char>(text[before.size()]))) {
      text = text.substr(before.size(), text.size() - before.size() - after.size());
      return true;
    }
  }
  return false;
}

bool IsOneOf(std::string_view text, std::initializer_list<std::string_view> choices) {
  return std::find(choices.begin(), choices.end(), text) != choices.end();
}

// Writes d for one or two digits, y for four, M for a month, and ? for any other word or number.
std::string GetDateShape(std::string_view text) {
  constexpr std::string_view kMonths =
      " jan feb mar apr may jun jul aug sep oct nov dec mrz mär mai okt dez janv févr mars avr juin"
      " juil août sept déc ene abr dic mrt mei ";
  std::string shape;
  while (!text.empty()) {
    const std::string word(text.substr(0, std::max<std::size_t>(1, text.find_first_of(" ./-"))));
    text.remove_prefix(word.size());
    if (word.find_first_not_of("0123456789") == std::string::npos) {
      shape += word.size() <= 2 ? 'd' : word.size() == 4 ? 'y' : '?';
    } else if (IsOneOf(word, {" ", ".", "/", "-"})) {
      shape += word;
    } else {
      // A spreadsheet does not write a month in capitals, but a name such as 10-MAR may have them.
      const bool is_month = kMonths.find(' ' + Lower(word) + ' ') != std::string_view::npos;
      shape += is_month && word != absl::AsciiStrToUpper(word) ? 'M' : '?';
    }
  }
  return shape;
}

}  // namespace

Error CellError(const char* column, std::string_view cell, std::string_view what) {
  return InvalidArgument(column, "", fmt::format("{} {} {}", column, csv::QuoteCell(cell), what));
}

Status CheckSkuCell(const std::string& sku) {
  if (csv::IsSpreadsheetError(sku)) {
    return CellError("sku", sku, "is a spreadsheet error: correct the cell, or delete the row");
  }
  if (csv::IsRoundedNumber(sku)) {
    return CellError("sku", sku, "was rounded by a spreadsheet: format the column as text");
  }
  if (csv::IsSumLabel(sku)) {
    return CellError("sku", sku, "looks like the sum of other rows: delete the row");
  }
  if (sku == "." || sku == "..") {
    return CellError("sku", sku, "cannot be part of a URL");
  }
  return CheckName("sku", sku);
}

Status CheckNewSkuCell(const std::string& sku) {
  if (IsOneOf(Lower(sku.substr(0, sku.find_last_not_of(':') + 1)),
              {"summe", "gesamt", "gesamtsumme", "gesamtergebnis", "ergebnis", "zwischensumme",
               "somme", "sous-total", "total général", "suma", "total general", "total geral",
               "totale", "totale complessivo", "totaal", "eindtotaal"})) {
    return CellError("sku", sku, "looks like the sum of other rows: delete the row");
  }
  if (IsOneOf(GetDateShape(sku),
              {"d. M", "d.M", "d-M", "d-M.", "d/M", "d-M-d", "d-M-y", "d. M d", "d. M y"})) {
    return CellError("sku", sku,
                     "was turned into a date by a spreadsheet: format the column as text");
  }
  return CheckNewItemName(sku);
}

bool MayBeDate(std::string_view sku) {
  return IsOneOf(GetDateShape(sku), {"M-d", "M d", "d.d.y", "d/d/y", "d/d/d", "y-d-d"});
}

std::string UnescapeSku(const std::string& sku, bool always) {
  if (!sku.starts_with('\'')) {
    return sku;
  }
  std::string rest = sku.substr(1);
  const bool is_formula = rest.find_first_of("=+-@") == 0;
  const bool is_number = rest.find_first_of("0123456789") == 0 &&
                         rest.find_first_not_of("0123456789.,-/: Ee") == std::string::npos;
  if ((always || is_formula || is_number) && CheckSkuCell(rest).ok()) {
    return rest;
  }
  return sku;
}

Result<std::int64_t> ParseNumberCell(const char* column, std::string_view cell,
                                     NumberNotation notation, std::int64_t min, std::int64_t max) {
  // WooCommerce writes a negative number as '-3.
  std::string_view text = cell.substr(cell.starts_with('\'') ? 1 : 0);
  const bool negative = RemoveMinus(text);
  // Where the comma is the decimal separator, Excel puts semicolons between cells.
  if (notation.decimal_mark == 0 && notation.separator == ',' && csv::HasGroups(text, ',')) {
    notation.decimal_mark = '.';
  }
  Result<std::int64_t> number = csv::ParseWholeNumber(text, notation.decimal_mark);
  if (!number.ok()) {
    const char* hint =
        number.error().field == "decimal" ? ", or pass --decimal point or --decimal comma" : "";
    return CellError(
        column, cell,
        cell.empty() ? "is empty: write 0, or delete the row" : number.error().message + hint);
  }
  *number *= negative ? -1 : 1;
  if (*number < min || *number > max) {
    return CellError(column, cell, fmt::format("is not between {} and {}", min, max));
  }
  return number;
}

}  // namespace holdfast::orders
