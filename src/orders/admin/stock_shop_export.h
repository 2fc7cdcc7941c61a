// Reduces the export of a shop system to one row for each item, with the units that may be sold.
#pragma once

#include <string_view>
#include <vector>

#include "common/csv/reader.h"
#include "holdfast/result.h"
#include "orders/admin/stock_file.h"
#include "orders/admin/stock_layout.h"

namespace holdfast::orders {

// Returns the rows in the order of the file, with the cells of a plain table. Adds what it leaves
// out to the problems, the skipped rows and the warnings of `file`. Fails if the options do not say
// which of several locations to use.
Result<std::vector<csv::Row>> ReadShopExport(StockTable& source, const StockFileOptions& options,
                                             StockFile& file);

// Adds the rows to `file.not_for_sale` that the file marks so in columns that its layout ignores.
void FindIgnoredSaleMarks(std::string_view text, StockFile& file);

}  // namespace holdfast::orders
