// The columns of a stock file, the checks of its rows, and its keys.
#include "orders/admin/stock_file.h"

#include <algorithm>
#include <tuple>

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/text.h"
#include "common/csv/cell.h"
#include "common/csv/encoding.h"
#include "common/csv/table.h"
#include "orders/api/input.h"

namespace holdfast::orders {
namespace {

// The positions in GetStockColumns().
enum StockColumn : std::size_t {
  kSkuCell,
  kQuantityCell,
  kCurrencyCell,
  kShardsCell,
  kNoteCell,
  kReferenceCell
};

Result<std::vector<csv::Column>> GetStockColumns(const StockFileOptions& options) {
  // "available" is not a name of the quantity, because a count includes the reserved units.
  std::vector<csv::Column> columns = {
      {{"sku", "item", "item code", "item number", "product code", "article"}, true},
      {{"quantity", "qty", "count", "counted", "stock", "on hand", "units"}, true},
      {{"currency"}},
      {{"shards"}},
      {{"note", "notes"}},
      {{"reference"}}};
  for (const auto& given : options.headers) {
    const auto column = std::find_if(columns.begin(), columns.end(), [&](const csv::Column& one) {
      return one.names.front() == given.first;
    });
    if (column == columns.end()) {
      return InvalidArgument("column", "sku, quantity, currency, shards, note or reference",
                             "there is no column " + Quoted(given.first));
    }
    *column = {{given.second}, true};
  }
  return columns;
}

Error CellError(const char* column, std::string_view cell, std::string_view what) {
  return InvalidArgument(column, "", fmt::format("{} {} {}", column, csv::QuoteCell(cell), what));
}

// Refuses the names that the API would accept, but that a spreadsheet made by accident.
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

Result<std::int64_t> ParseNumberCell(const char* column, const std::string& cell, char decimal_mark,
                                     std::int64_t min, std::int64_t max) {
  Result<std::int64_t> number = csv::ParseWholeNumber(cell, decimal_mark);
  if (!number.ok()) {
    const char* hint =
        number.error().field == "decimal" ? ", or pass --decimal point or --decimal comma" : "";
    return CellError(
        column, cell,
        cell.empty() ? "is empty: write 0, or delete the row" : number.error().message + hint);
  }
  if (*number < min || *number > max) {
    return CellError(column, cell, fmt::format("is not between {} and {}", min, max));
  }
  return number;
}

Result<StockRow> ParseStockRow(const csv::Row& from, char separator, char decimal_mark) {
  const std::vector<std::string>& cells = from.cells;
  if (const Status named = CheckSkuCell(cells[kSkuCell]); !named.ok()) {
    return named.error();
  }
  // Where the comma is the decimal separator, Excel puts semicolons between cells.
  if (decimal_mark == 0 && separator == ',' && csv::HasGroups(cells[kQuantityCell], ',')) {
    decimal_mark = '.';
  }
  const Result<std::int64_t> quantity =
      ParseNumberCell("quantity", cells[kQuantityCell], decimal_mark, 0, kQuantityMax);
  const Result<std::int64_t> shards =
      cells[kShardsCell].empty() ? 0
                                 : ParseNumberCell("shards", cells[kShardsCell], 0, 1, kShardsMax);
  if (!quantity.ok() || !shards.ok()) {
    return quantity.ok() ? shards.error() : quantity.error();
  }
  StockRow row{from.line, cells[kSkuCell], *quantity, absl::AsciiStrToUpper(cells[kCurrencyCell]),
               *shards};
  const auto make_body = [&](std::int64_t units) {
    JsonOut body;
    body("quantity", units).Maybe("currency", row.currency).Maybe("shards", row.shards);
    return body.Maybe("note", cells[kNoteCell]).Maybe("reference", cells[kReferenceCell]).Take();
  };
  // The service's own parser checks the other cells, which are the same for a count and a receipt.
  if (const Result<Request> valid = ParseRequest(Kind::kReceive, row.sku, make_body(1));
      !valid.ok()) {
    return valid.error();
  }
  row.body = make_body(row.quantity);
  return row;
}

// Rows are sent concurrently, so two rows of one item must not depend on their order.
Status CheckRepeatedSku(const StockRow& first, const StockRow& again, bool add) {
  if (!add) {
    return CellError("sku", again.sku,
                     fmt::format("is also counted in line {}: keep one row", first.line));
  }
  if (first.currency != again.currency || first.shards != again.shards) {
    return CellError("sku", again.sku,
                     fmt::format("has another currency or other shards in line {}", first.line));
  }
  return {};
}

// The keys depend only on the values, so they survive saving the file in another format or sorting
// it. Changing this function would make a repeated import take effect twice.
void AssignKeys(StockFile& file, const std::string& batch) {
  std::vector<StockRow*> sorted;
  for (StockRow& row : file.rows) {
    sorted.push_back(&row);
  }
  std::stable_sort(sorted.begin(), sorted.end(), [](const StockRow* a, const StockRow* b) {
    return std::tie(a->sku, a->body) < std::tie(b->sku, b->body);
  });
  std::string content = JsonOut()("add", file.add)("batch", batch).Take();
  for (const StockRow* row : sorted) {
    content += Quoted(row->sku) + row->body;
  }
  file.id = ToHex(Hash128(content));
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    sorted[i]->key = fmt::format("import-{}-{}", file.id, i + 1);
  }
}

Status ReadStockRows(csv::Table& table, char decimal_mark, StockFile& file) {
  std::map<std::string, std::size_t> first_rows;
  for (auto next = table.Next(); !next.ok() || next->has_value(); next = table.Next()) {
    if (file.rows.size() + file.problems.size() == kStockRowsMax) {
      return InvalidArgument("file", fmt::format("{} rows", kStockRowsMax),
                             "the file has too many rows: split it");
    }
    if (!next.ok()) {
      file.problems.push_back(next.error().message);
      continue;
    }
    Result<StockRow> row = ParseStockRow(**next, table.separator(), decimal_mark);
    Status valid = row.ok() ? Status() : row.error();
    if (valid.ok()) {
      const auto [first, is_new] = first_rows.emplace(row->sku, file.rows.size());
      valid = is_new ? Status() : CheckRepeatedSku(file.rows[first->second], *row, file.add);
    }
    if (valid.ok()) {
      file.needs_format_2 = file.needs_format_2 || !(*next)->cells[kReferenceCell].empty();
      file.rows.push_back(std::move(*row));
    } else {
      file.problems.push_back(fmt::format("line {}: {}", (*next)->line, valid.error().message));
    }
  }
  if (file.rows.empty() && file.problems.empty()) {
    return InvalidArgument("file", "at least one row", "the file has no rows below its header");
  }
  return {};
}

// Adds the flag that solves the problem to an error of the CSV reader.
Error WithFlagHint(Error error, const StockFileOptions& options) {
  if (error.field == "encoding" && options.encoding.empty()) {
    error.message += "; save it as CSV UTF-8, or name its encoding, as in --encoding windows-1252";
  } else if (error.field == "header") {
    error.message += "; rename the column, or give its name, as in --column quantity=Amount";
  }
  return error;
}

}  // namespace

Result<StockFile> ParseStockFile(std::string_view bytes, const StockFileOptions& options) {
  const Result<std::vector<csv::Column>> columns = GetStockColumns(options);
  const Result<std::string> text =
      columns.ok() ? csv::DecodeText(bytes, options.encoding) : columns.error();
  Result<csv::Table> table = text.ok() ? csv::Table::Open(*text, *columns) : text.error();
  if (!table.ok()) {
    return WithFlagHint(table.error(), options);
  }
  StockFile file;
  file.add = options.add;
  file.needs_format_2 = !options.add;
  for (const std::string& code : options.extra_currencies) {
    file.extra_currencies.push_back(absl::AsciiStrToUpper(code));
  }
  file.ignored_columns = table->GetIgnoredNames();
  if (const Status read = ReadStockRows(*table, options.decimal_mark, file); !read.ok()) {
    return read.error();
  }
  AssignKeys(file, options.batch);
  return file;
}

}  // namespace holdfast::orders
