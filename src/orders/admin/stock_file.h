// Reads and validates the file of `holdfast-orders import`, and derives its idempotency keys.
// docs/guides/stock-csv.md describes the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "orders/core/model.h"

namespace holdfast::orders {

inline constexpr std::size_t kStockFileBytesMax = std::size_t{256} << 20U;
inline constexpr std::size_t kStockRowsMax = 1'000'000;

struct StockFileOptions {
  // If true, the quantities were delivered. Otherwise they were counted.
  bool add = false;
  // Another name gives the same rows other keys.
  std::string batch = {};
  // The code page of a file that is not in Unicode.
  std::string encoding = {};
  // The decimal separator, or zero if it is not known.
  char decimal_mark = 0;
  // The file's own header for some of the columns.
  std::map<std::string, std::string> headers = {};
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
  // The JSON body and the idempotency key of the row's request.
  std::string body = {};
  std::string key = {};
};

struct StockFile {
  // These two are as in the options.
  bool add = false;
  std::vector<std::string> extra_currencies;
  // Whether the rows are counts or have references, which tables of format 1 cannot store.
  bool needs_format_2 = false;
  // A digest of the values of all rows, which every key contains.
  std::string id;
  // The valid rows, in the order of the file.
  std::vector<StockRow> rows;
  // One sentence for each invalid row, which begins with its line. A file that has any must not be
  // imported.
  std::vector<std::string> problems;
  std::vector<std::string> ignored_columns;
};

// Fails if the bytes are not a table with the required columns and at least one row.
Result<StockFile> ParseStockFile(std::string_view bytes, const StockFileOptions& options);

}  // namespace holdfast::orders
