// The checks of the rows of a stock file, and their keys.
#include "orders/admin/stock_file.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "common/csv/cell.h"
#include "common/csv/encoding.h"
#include "common/csv/reader.h"
#include "orders/admin/stock_cells.h"
#include "orders/admin/stock_shop_export.h"
#include "orders/api/input.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

Result<StockRow> ParseStockRow(const csv::Row& from, NumberNotation notation) {
  const std::vector<std::string>& cells = from.cells;
  if (const Status named = CheckSkuCell(cells[kSkuCell]); !named.ok()) {
    return named.error();
  }
  const Result<std::int64_t> quantity =
      ParseNumberCell("quantity", cells[kQuantityCell], notation, 0, kQuantityMax);
  const Result<std::int64_t> shards =
      cells[kShardsCell].empty() ? 0
                                 : ParseNumberCell("shards", cells[kShardsCell], {}, 1, kShardsMax);
  if (!quantity.ok() || !shards.ok()) {
    return quantity.ok() ? shards.error() : quantity.error();
  }
  StockRow row{from.line,
               cells[kSkuCell],
               1,
               absl::AsciiStrToUpper(cells[kCurrencyCell]),
               *shards,
               cells[kNoteCell],
               cells[kReferenceCell]};
  // The service's own parser checks the other cells, which are the same for a count and a receipt.
  if (const Result<Request> valid = ParseRequest(Kind::kReceive, row.sku, MakeStockBody(row));
      !valid.ok()) {
    return valid.error();
  }
  row.quantity = *quantity;
  return row;
}

// The rows of one item must not depend on their order, because sorting a file keeps its keys.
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
// it. Changing them would make a repeated import take effect twice.
void AssignKeys(StockFile& file) {
  std::vector<std::pair<std::string, std::string>> values;
  for (const StockRow& row : file.rows) {
    values.emplace_back(row.sku, MakeStockBody(row));
  }
  std::vector<std::size_t> sorted(values.size());
  std::iota(sorted.begin(), sorted.end(), 0);
  std::stable_sort(sorted.begin(), sorted.end(),
                   [&](std::size_t a, std::size_t b) { return values[a] < values[b]; });
  std::string content = JsonOut()("add", file.options.add)("batch", file.options.batch).Take();
  for (const std::size_t row : sorted) {
    content += Quoted(values[row].first) + values[row].second;
  }
  file.id = ToHex(Hash128(content));
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    file.rows[sorted[i]].key = fmt::format("import-{}-{}", file.id, i + 1);
  }
}

Status ReadStockRows(StockTable& source, StockFile& file) {
  const NumberNotation notation{source.table.separator(), file.options.decimal_mark};
  std::map<std::string, std::size_t> first_rows;
  const auto parse_and_add = [&](const csv::Row& from) -> Status {
    HF_ASSIGN_OR_RETURN(StockRow row, ParseStockRow(from, notation));
    const auto [first, is_new] = first_rows.emplace(row.sku, file.rows.size());
    if (!is_new) {
      HF_RETURN_IF_ERROR(CheckRepeatedSku(file.rows[first->second], row, file.options.add));
    }
    file.rows.push_back(std::move(row));
    return {};
  };
  const auto add_row = [&](const csv::Row& from) -> Status {
    const Status added = parse_and_add(from);
    return added.ok() ? added : added.error().WithContext(fmt::format("line {}", from.line));
  };
  if (source.layout == StockLayout::kPlain) {
    return ForEachStockRow(source.table, file, add_row);
  }
  HF_ASSIGN_OR_RETURN(const std::vector<csv::Row> rows, ReadShopExport(source, file.options, file));
  for (const csv::Row& row : rows) {
    if (const Status added = add_row(row); !added.ok()) {
      file.problems.push_back(added.error().message);
    }
  }
  return {};
}

constexpr const char* kWrappedRow =
    "the whole row is in one cell, as a spreadsheet saves it after opening the file with another "
    "separator: import the original file, or open it with the right separator";

bool IsWrapped(const csv::Row& row, char separator) {
  return row.defect == nullptr && row.cells.size() == 1 &&
         row.cells.front().find(separator) != std::string::npos;
}

// The table fills a short row with empty cells, which in a shop's export would have a meaning.
void CheckRowWidths(std::string_view text, csv::Table table, StockFile& file) {
  auto first = table.Next();
  while (!first.ok()) {
    first = table.Next();
  }
  const std::size_t first_line = first->value_or(csv::Row()).line;
  // The header is the widest row above the first one.
  std::size_t width = 0;
  for (std::size_t line = 1; line < first_line; ++line, csv::TakeLine(text)) {
    if (line <= csv::kHeaderLinesMax) {
      width = std::max(width, csv::Reader(text, table.separator()).Next().cells.size());
    }
  }
  for (csv::Reader reader(text, table.separator(), first_line); width > 0 && !reader.done();) {
    const csv::Row row = reader.Next();
    if (IsWrapped(row, table.separator())) {
      file.problems.push_back(fmt::format("line {}: {}", row.line, kWrappedRow));
    } else if (file.layout != StockLayout::kPlain && row.cells.size() != width && !row.IsBlank()) {
      file.uneven_lines.push_back(row.line);
    }
  }
}

// These rows may put a draft on sale.
void ReportDoubtfulRows(StockFile& file) {
  if (!file.uneven_lines.empty()) {
    file.problems.push_back(
        DescribeLines(file.uneven_lines) +
        ": the row has more or fewer cells than the header, so its values may be in "
        "the wrong columns: correct it, or export the file again");
  } else if (!file.orphan_lines.empty()) {
    file.problems.push_back(
        DescribeLines(file.orphan_lines) +
        ": no row has the status of this variant's product, which may be a draft: "
        "add the product's first row, or pass --include-unpublished");
  }
}

// Reads the rows in one layout, with their names as they are written.
Result<StockFile> ReadInLayout(std::string_view text, StockLayout layout,
                               const StockFileOptions& options) {
  Result<StockTable> source = OpenStockTable(text, layout, options.headers);
  if (!source.ok()) {
    return source.error();
  }
  StockFile file;
  file.options = options;
  file.layout = layout;
  if (layout == StockLayout::kPlain) {
    file.ignored_columns = source->table.GetIgnoredNames();
  }
  CheckRowWidths(text, source->table, file);
  if (const Status read = file.problems.empty() ? ReadStockRows(*source, file) : Status();
      !read.ok()) {
    return read.error();
  }
  AssignKeys(file);
  return file;
}

// Release 0.2.0 read every file as a plain one. Notes the keys under which it may have booked rows.
void AddReleasedKeys(std::string_view text, StockFile& file) {
  const Result<StockFile> released = ReadInLayout(text, StockLayout::kPlain, file.options);
  const bool imported = released.ok() && released->problems.empty();
  std::size_t same = 0;
  for (std::size_t i = 0; imported && i < released->rows.size() && same < file.rows.size(); ++i) {
    if (released->rows[i].line == file.rows[same].line) {
      file.rows[same++].released_key = released->rows[i].key;
    }
  }
}

// A spreadsheet may drop the apostrophes, so the keys are made from the names without them.
void UnescapeNames(StockFile& file) {
  bool changed = false;
  for (StockRow& row : file.rows) {
    if (file.layout == StockLayout::kPlain) {
      row.released_key = row.key;
    }
    if (std::string plain = UnescapeSku(row.sku, file.is_from_shopify()); plain != row.sku) {
      row.escaped_sku = std::exchange(row.sku, std::move(plain));
      changed = true;
    }
  }
  if (changed) {
    AssignKeys(file);
  }
  for (StockRow& row : file.rows) {
    if (row.released_key == row.key) {
      std::string().swap(row.released_key);
    }
  }
}

void WarnOfColumns(StockFile& file) {
  const auto state =
      std::find_if(file.ignored_columns.begin(), file.ignored_columns.end(), NamesStockState);
  const bool chosen = file.options.headers.contains("quantity");
  if (state != file.ignored_columns.end() && !chosen && !file.options.add) {
    file.warnings.push_back(
        fmt::format("the column {} is ignored: if the quantity includes units that may not be "
                    "sold, choose another with --column quantity=NAME",
                    csv::QuoteCell(*state)));
  }
  if (file.layout == StockLayout::kInventoryStates && chosen) {
    file.warnings.emplace_back(
        "--column replaces the available units: committed or unavailable units in that column are "
        "put on sale");
  }
}

// Adds the flag that solves the problem to an error of the CSV reader.
Error WithFlagHint(Error error, const StockFileOptions& options, StockLayout layout) {
  if (error.field == "encoding" && options.encoding.empty()) {
    error.message += "; save it as CSV UTF-8, or name its encoding, as in --encoding windows-1252";
  } else if (error.field == "header" && layout == StockLayout::kShopifyProducts) {
    error.message +=
        "; a Shopify store with several locations has its stock only in the "
        "inventory export";
  } else if (error.field == "header") {
    error.message += "; rename the column, or give its name, as in --column quantity=Amount";
  }
  return error;
}

Result<StockFileOptions> NormalizeOptions(StockFileOptions options) {
  if (options.correct && (!options.add || options.batch.empty())) {
    return InvalidArgument("correct", "--add and --batch",
                           "--correct needs --add, and the --batch of the delivery");
  }
  if (options.as_of.has_value() && options.add) {
    return InvalidArgument("as-of", "a count", "--as-of cannot be combined with --add");
  }
  if (!options.currency.empty() && ParseCurrency(options.currency).empty()) {
    return InvalidArgument("currency", "three letters", "--currency must be a code such as EUR");
  }
  options.currency = ParseCurrency(options.currency);
  for (std::string& code : options.extra_currencies) {
    absl::AsciiStrToUpper(&code);
  }
  return options;
}

Error NoRowsError(const StockFile& file) {
  std::string reasons;
  for (const auto& [reason, rows] : file.skipped) {
    reasons += fmt::format("{}{} {}", reasons.empty() ? "" : ", ", rows.count, NameOf(reason));
  }
  if (!file.not_for_sale.empty()) {
    reasons += "; to take items off sale, count them as 0";
  }
  return InvalidArgument("file", "at least one row",
                         reasons.empty() ? "the file has no rows below its header"
                                         : "no row has stock to import; skipped: " + reasons);
}

}  // namespace

void StockFile::Skip(SkipReason reason, std::size_t line) {
  ++skipped.try_emplace(reason, SkippedRows{0, line}).first->second.count;
}

Result<StockFile> ParseStockFile(std::string_view bytes, const StockFileOptions& options) {
  const Result<StockFileOptions> valid = NormalizeOptions(options);
  const Result<std::string> text =
      valid.ok() ? csv::DecodeText(bytes, options.encoding) : valid.error();
  if (!text.ok()) {
    return WithFlagHint(text.error(), options, StockLayout::kPlain);
  }
  const StockLayout layout =
      options.layout.has_value() ? *options.layout : DetectStockLayout(*text, options.headers);
  if (layout == StockLayout::kPlain && !options.locations.empty()) {
    return InvalidArgument("location", "an inventory export",
                           "--location needs an inventory export, and this is a plain file");
  }
  Result<StockFile> file = ReadInLayout(*text, layout, *valid);
  if (!file.ok()) {
    const bool lacks_header = file.error().field == "header";
    const csv::Row top = lacks_header ? csv::Reader(*text, ',').Next() : csv::Row();
    if (IsWrapped(top, ',') && top.cells.front().find(",\"") != std::string::npos) {
      return InvalidArgument("header", "a cell for each column",
                             fmt::format("line 1: {}", kWrappedRow));
    }
    return WithFlagHint(file.error(), options, layout);
  }
  if (layout != StockLayout::kPlain && file->problems.empty()) {
    AddReleasedKeys(*text, *file);
    ReportDoubtfulRows(*file);
  }
  if (file->rows.empty() && file->problems.empty()) {
    return NoRowsError(*file);
  }
  if (layout != StockLayout::kShopifyProducts && layout != StockLayout::kWooCommerce) {
    FindIgnoredSaleMarks(*text, *file);
  }
  UnescapeNames(*file);
  WarnOfColumns(*file);
  return file;
}

Status ForEachStockRow(csv::Table& table, StockFile& file,
                       const std::function<Status(csv::Row)>& visit) {
  std::size_t rows = 0;
  for (auto next = table.Next(); !next.ok() || next->has_value(); next = table.Next()) {
    if (++rows > kStockRowsMax) {
      return InvalidArgument("file", fmt::format("{} rows", kStockRowsMax),
                             "the file has too many rows: split it");
    }
    if (const Status read = next.ok() ? visit(std::move(**next)) : next.error(); !read.ok()) {
      file.problems.push_back(read.error().message);
    }
  }
  return {};
}

std::string MakeStockBody(const StockRow& row, const Metadata& metadata) {
  JsonOut body;
  body("quantity", row.quantity).Maybe("currency", row.currency).Maybe("shards", row.shards);
  body.Maybe("note", row.note).Maybe("reference", row.reference);
  return body.Maybe("metadata", metadata).Take();
}

std::string MakeTimedKey(const StockFileOptions& options, const StockRow& row) {
  HF_CHECK(options.as_of.has_value(), "the count has a time");
  const WallTime time = options.has_time() ? *options.as_of : options.started_at;
  return fmt::format("{}-{}-{}", row.key, options.has_time() ? "at" : "now",
                     time.time_since_epoch().count());
}

std::string MakeBatchKey(const StockFileOptions& options, const std::string& sku,
                         std::size_t number) {
  HF_CHECK(!options.batch.empty() && number > 0, "the operations of a named batch are numbered");
  const std::string name = JsonOut()("add", options.add)("batch", options.batch)("sku", sku).Take();
  return fmt::format("batch-{}-{}", ToHex(Hash128(name)), number);
}

std::string DescribeLines(const std::vector<std::size_t>& lines) {
  HF_CHECK(!lines.empty(), "there is a line to describe");
  return lines.size() == 1 ? fmt::format("line {}", lines.front())
                           : fmt::format("line {} and {} more", lines.front(), lines.size() - 1);
}

}  // namespace holdfast::orders
