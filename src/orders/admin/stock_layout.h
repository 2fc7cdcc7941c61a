// Recognizes by its header which program wrote a stock file, and finds the file's columns.
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/csv/table.h"
#include "holdfast/result.h"

namespace holdfast::orders {

enum class StockLayout {
  // Every row names an item and its quantity.
  kPlain,
  kShopifyProducts,
  // There are columns for available, committed and other units, and a row for each location.
  // Shopify calls this export "all states".
  kInventoryStates,
  // Each location has a column of its available units.
  kShopifyLocations,
  kWooCommerce
};
constexpr auto NamesOf(StockLayout /*any*/) {
  return std::array{"plain", "shopify-products", "inventory-states", "shopify-locations",
                    "woocommerce"};
}

// The positions of the cells in a row of StockTable. A column that the file lacks has empty cells.
enum StockColumn : std::size_t {
  kSkuCell,
  kQuantityCell,
  kCurrencyCell,
  kShardsCell,
  kNoteCell,
  kReferenceCell,
  // A plain table ends here. The next cell is Shopify's handle, or WooCommerce's ID.
  kProductCell,
  kParentCell,
  kStatusCell,
  kPublishedCell,
  kTrackerCell,
  kInStockCell,
  kLocationCell,
  kOnHandCell,
  kNewOnHandCell,
  kCommittedCell,
  kUnavailableCell,
  // The columns of StockTable::locations begin here.
  kFirstLocationCell
};

struct StockTable {
  StockLayout layout;
  csv::Table table;
  // The locations that have a column of their own.
  std::vector<std::string> locations = {};
};

// The user's own header for some of the columns, by their usual names.
using StockHeaders = std::map<std::string, std::string>;

// Returns the layout that the header of `text` has.
StockLayout DetectStockLayout(std::string_view text, const StockHeaders& headers);

// Fails if `text` lacks a column that the layout needs. `text` must outlive the result.
Result<StockTable> OpenStockTable(std::string_view text, StockLayout layout,
                                  const StockHeaders& headers);

// Opens a table whose layout has no columns that mark a product as not for sale, and looks for
// those of both shops, because an export of chosen columns is not recognized as theirs.
Result<csv::Table> OpenWithSaleColumns(std::string_view text, StockLayout layout,
                                       const StockHeaders& headers);

// Returns whether the header of a column suggests that some of an item's units are not for sale.
bool NamesStockState(const std::string& header);

}  // namespace holdfast::orders
