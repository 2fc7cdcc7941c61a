// The names and numbers of a stock file.
#include "orders/admin/stock_cells.h"

#include <array>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include "common/csv/cell.h"
#include "orders/api/input.h"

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
