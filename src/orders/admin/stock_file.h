// Reads and validates the file of `holdfast-orders import`, and derives its idempotency keys.
// docs/guides/stock-csv.md describes the file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "common/csv/table.h"
#include "holdfast/result.h"
#include "orders/admin/stock_layout.h"
#include "orders/core/model.h"

namespace holdfast::orders {

inline constexpr std::size_t kStockFileBytesMax = std::size_t{256} << 20U;
inline constexpr std::size_t kStockRowsMax = 1'000'000;

struct StockFileOptions {
  // Returns whether `as_of` is a time, so that later entries of the ledger apply to the counts.
  bool has_time() const { return as_of.value_or(kEndOfTime) < kEndOfTime; }

  // If true, the quantities were delivered. Otherwise they were counted.
  bool add = false;
  // The name of the count or the delivery.
  std::string batch = {};
  // Whether to book the difference where the delivery has booked another quantity of an item.
  bool correct = false;
  // The time after which the counts do not reflect the service's sales. kEndOfTime means that they
  // reflect all of them.
  std::optional<WallTime> as_of = {};
  // The start of the command, which identifies a count whose `as_of` is kEndOfTime.
  WallTime started_at = {};
  // The code page of a file that is not in Unicode.
  std::string encoding = {};
  // The decimal separator, or zero if it is not known.
  char decimal_mark = 0;
  // The file's layout, if it is not to be recognized by its header.
  std::optional<StockLayout> layout = {};
  StockHeaders headers = {};
  // The locations whose units may be sold, or "all".
  std::vector<std::string> locations = {};
  // Whether to import the products that the shop does not offer.
  bool include_unpublished = false;
  // The currency of the new items whose rows have none.
  std::string currency = {};
  // The currencies outside of ISO 4217 that the service accepts.
  std::vector<std::string> extra_currencies = {};
};

struct StockRow {
  std::size_t line = 0;
  std::string sku = {};
  std::int64_t quantity = 0;
  // These are empty or zero if the row does not give them.
  std::string currency = {};
  std::int64_t shards = 0;
  std::string note = {};
  std::string reference = {};
  // The name as it is written, if an apostrophe was removed from it.
  std::string escaped_sku = {};
  // The idempotency key that follows from the values of the whole file.
  std::string key = {};
  // The key that release 0.2.0 gave this line, if it could import the file and read other values.
  std::string released_key = {};
};

// Why a row of the file becomes no operation.
enum class SkipReason {
  kNoSku,
  kUnpublished,
  kRepeated,
  kNotTracked,
  kStockOfParent,
  kParent,
  kNotStocked,
  kOtherLocation,
  kSummed,
  kNoItem,
  kAddsNothing,
  kOvertaken
};
constexpr auto NamesOf(SkipReason /*any*/) {
  return std::array{"no_sku",          "unpublished", "repeated_sku", "not_tracked",
                    "stock_of_parent", "parent",      "not_stocked",  "other_location",
                    "summed",          "no_item",     "adds_nothing", "overtaken"};
}

struct SkippedRows {
  std::size_t count = 0;
  std::size_t first_line = 0;
};

struct StockFile {
  // Counts a line that has no StockRow.
  void Skip(SkipReason reason, std::size_t line);
  bool is_from_shopify() const {
    return layout != StockLayout::kPlain && layout != StockLayout::kWooCommerce;
  }

  // The currencies of these options are in upper case.
  StockFileOptions options;
  StockLayout layout = StockLayout::kPlain;
  // A digest of the values of all rows, which the key of each row contains.
  std::string id;
  // The valid rows, in the order of the file.
  std::vector<StockRow> rows;
  std::map<SkipReason, SkippedRows> skipped;
  // One sentence for each invalid row, which begins with its line. A file that has any must not be
  // imported.
  std::vector<std::string> problems;
  // The lines of a shop's export that have more or fewer cells than the header, and those of
  // variants whose product is not in the file.
  std::vector<std::size_t> uneven_lines;
  std::vector<std::size_t> orphan_lines;
  // The rows that the file marks as not for sale, each as its line and its name as it is written.
  std::map<std::size_t, std::string> not_for_sale;
  // These sentences do not prevent the import.
  std::vector<std::string> warnings;
  // This is empty for the export of a shop, most of whose columns are not about stock.
  std::vector<std::string> ignored_columns;
};

// Fails if the bytes are not a table with the required columns and at least one row with stock.
Result<StockFile> ParseStockFile(std::string_view bytes, const StockFileOptions& options);

// Calls `visit` for each row of the table. Its errors, and the rows that cannot be split into
// cells, become problems of `file`. Fails if there are too many rows.
Status ForEachStockRow(csv::Table& table, StockFile& file,
                       const std::function<Status(csv::Row)>& visit);

// Returns the JSON body of a request for the row, with `metadata` unless that is empty.
std::string MakeStockBody(const StockRow& row, const Metadata& metadata = {});

// Returns the key of a row that was counted under its own key before, with another time or none.
std::string MakeTimedKey(const StockFileOptions& options, const StockRow& row);
// Returns the key of the operation with that number among those of a named batch on one item. The
// numbers begin at 1 and have no gaps, so the keys reveal what the batch has booked.
std::string MakeBatchKey(const StockFileOptions& options, const std::string& sku,
                         std::size_t number);

// Returns a text such as "line 4" or "line 4 and 2 more". There must be a line.
std::string DescribeLines(const std::vector<std::size_t>& lines);

}  // namespace holdfast::orders
