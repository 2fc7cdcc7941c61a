// Where an export leaves a doubt about the units that may be sold, the lower number is taken.
#include "orders/admin/stock_shop_export.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/csv/cell.h"
#include "orders/admin/stock_cells.h"

namespace holdfast::orders {
namespace {

// Returns whether a cell is empty or means yes. A spreadsheet saves TRUE in its own language.
bool IsYesOrEmpty(const std::string& cell) {
  constexpr auto kYes = std::to_array<std::string_view>(
      {"", "true", "yes", "wahr", "vrai", "verdadero", "verdadeiro", "vero", "waar"});
  return std::count(kYes.begin(), kYes.end(), Lower(cell)) > 0 ||
         ParseNumberCell("", cell, {}, 1, 1).ok();
}

// An unlisted product of Shopify can be bought by those who have its link.
bool IsPublishedRow(const csv::Row& row) {
  const std::string status = Lower(row.cells[kStatusCell]);
  return (status.empty() || status == "active" || status == "unlisted") &&
         IsYesOrEmpty(row.cells[kPublishedCell]);
}

// A file of unknown origin may use these columns for something else, so only a clear no counts.
bool MayBePublishedRow(const csv::Row& row) {
  constexpr auto kNo =
      std::to_array<std::string_view>({"draft", "archived", "private", "unpublished", "false", "no",
                                       "falsch", "faux", "falso", "onwaar"});
  return std::count(kNo.begin(), kNo.end(), Lower(row.cells[kStatusCell])) == 0 &&
         std::count(kNo.begin(), kNo.end(), Lower(row.cells[kPublishedCell])) == 0 &&
         !ParseNumberCell("", row.cells[kPublishedCell], {}, -1, 0).ok();
}

bool IsOutOfStock(const csv::Row& row) {
  return ParseNumberCell("", row.cells[kInStockCell], {}, 0, 0).ok();
}

bool HasStatus(const csv::Row& row) {
  return !row.cells[kStatusCell].empty() || !row.cells[kPublishedCell].empty();
}

bool IsNotStocked(const std::string& cell) {
  return Lower(cell) == "not stocked";
}

bool HasNoUnits(const std::string& cell) {
  return cell.empty() || IsNotStocked(cell) || Lower(cell) == "parent";
}

// Returns how the variations of a WooCommerce product name it: by its SKU, or else by its ID.
std::string GetParentName(const csv::Row& row) {
  if (!row.cells[kSkuCell].empty()) {
    return row.cells[kSkuCell];
  }
  const Result<std::int64_t> id =
      ParseNumberCell("", row.cells[kProductCell], {',', 0}, 0, kAmountMax);
  return id.ok() ? fmt::format("id:{}", *id) : "";
}

// What the rows of an export say about each other. A spreadsheet may have sorted them in any way.
class ExportSurvey {
 public:
  using RowPredicate = bool (*)(const csv::Row&);

  ExportSurvey(StockTable source, RowPredicate is_published)
      : layout_(source.layout), is_published_(is_published) {
    for (auto next = source.table.Next(); !next.ok() || next->has_value();
         next = source.table.Next()) {
      if (next.ok()) {
        AddRow(next->value_or(csv::Row()), source.locations);
      }
    }
  }

  // Returns whether neither the row nor the product to which it belongs is withheld from sale.
  bool IsPublished(const csv::Row& row) const {
    return is_published_(row) &&
           !unpublished_.contains(
               row.cells[layout_ == StockLayout::kWooCommerce ? kParentCell : kProductCell]);
  }
  // Returns whether the status of the row depends on a product that no row describes.
  bool LacksProduct(const csv::Row& row) const {
    if (layout_ == StockLayout::kWooCommerce) {
      return !row.cells[kParentCell].empty() && !described_.contains(row.cells[kParentCell]);
    }
    return !HasStatus(row) && !described_.contains(row.cells[kProductCell]);
  }
  // Returns whether the row has variations, none of which sells from the row's stock.
  bool IsUnusedParent(const csv::Row& row) const {
    const auto parent = shares_stock_.find(row.cells[kSkuCell]);
    return parent != shares_stock_.end() && !parent->second;
  }
  // These are all locations, and whether each has a quantity in any row.
  const std::map<std::string, bool>& locations() const { return locations_; }

 private:
  void AddRow(const csv::Row& row, const std::vector<std::string>& location_columns) {
    const std::vector<std::string>& cells = row.cells;
    const bool is_woo = layout_ == StockLayout::kWooCommerce;
    const std::string product = is_woo ? GetParentName(row) : cells[kProductCell];
    if (!product.empty() && (is_woo || HasStatus(row))) {
      described_.insert(product);
      if (!is_published_(row)) {
        unpublished_.insert(product);
      }
    }
    if (!cells[kParentCell].empty()) {
      shares_stock_[cells[kParentCell]] |= HasNoUnits(cells[kQuantityCell]);
    }
    if (!cells[kLocationCell].empty()) {
      locations_[cells[kLocationCell]] |=
          !HasNoUnits(cells[kQuantityCell]) || !HasNoUnits(cells[kOnHandCell]);
    }
    for (std::size_t i = 0; i < location_columns.size(); ++i) {
      locations_[location_columns[i]] |= !HasNoUnits(cells[kFirstLocationCell + i]);
    }
  }

  const StockLayout layout_;
  const RowPredicate is_published_;
  std::set<std::string> described_;
  std::set<std::string> unpublished_;
  std::map<std::string, bool> shares_stock_;
  std::map<std::string, bool> locations_;
};

// Notes the row in `file` if it is marked as not for sale, and can name an item.
void NoteIfNotForSale(const csv::Row& row, const ExportSurvey& survey, bool is_stocked,
                      StockFile& file) {
  const bool is_for_sale = is_stocked && !IsOutOfStock(row) &&
                           (file.options.include_unpublished || survey.IsPublished(row));
  if (!is_for_sale && CheckSkuCell(row.cells[kSkuCell]).ok()) {
    file.not_for_sale.emplace(row.line, row.cells[kSkuCell]);
  }
}

// A location may hold returns or serve another channel, so only the user can choose among several.
Result<std::set<std::string>> ChooseLocations(const std::map<std::string, bool>& known,
                                              const std::vector<std::string>& wanted) {
  constexpr std::size_t kNamesShown = 10;
  std::set<std::string> stocked;
  std::vector<std::string> shown;
  for (const auto& [name, has_stock] : known) {
    if (has_stock && stocked.insert(name).second && shown.size() < kNamesShown) {
      shown.push_back(csv::QuoteCell(name));
    }
  }
  const std::string list =
      fmt::format("{}{}", fmt::join(shown, ", "), stocked.size() > shown.size() ? " and more" : "");
  if (wanted.empty() && stocked.size() > 1) {
    return InvalidArgument("location", "a name, or all",
                           fmt::format("the file has stock at {}: pass --location NAME for each "
                                       "location whose units may be sold, or --location all",
                                       list));
  }
  std::set<std::string> chosen;
  for (const std::string& name : wanted.empty() ? std::vector<std::string>{"all"} : wanted) {
    bool found = name == "all";
    for (const auto& location : known) {
      if (name == "all" || Lower(location.first) == Lower(name)) {
        chosen.insert(location.first);
        found = true;
      }
    }
    if (!found) {
      return InvalidArgument("location", "a name, or all",
                             fmt::format("the file has no location {}{}", csv::QuoteCell(name),
                                         list.empty() ? "" : "; it has stock at " + list));
    }
  }
  return chosen;
}

// Collects the units of each item at the chosen locations.
class ExportReader {
 public:
  ExportReader(const StockTable& source, const ExportSurvey& survey,
               std::set<std::string> locations, const StockFileOptions& options, StockFile& file)
      : source_(source),
        survey_(survey),
        locations_(std::move(locations)),
        options_(options),
        file_(file) {}

  Status AddRow(csv::Row row);
  std::vector<csv::Row> TakeRows();

 private:
  struct ItemUnits {
    // The first row that has units of the item.
    csv::Row row;
    std::map<std::string, std::int64_t> by_location = {};
  };

  std::vector<std::size_t> GetUnitCells() const;
  std::optional<SkipReason> FindSkipReason(const csv::Row& row) const;
  Result<std::int64_t> ReadUnits(const csv::Row& row, std::size_t cell) const;
  Result<std::int64_t> ReadSellableUnits(const csv::Row& row) const;

  const StockTable& source_;
  const ExportSurvey& survey_;
  const std::set<std::string> locations_;
  const StockFileOptions& options_;
  StockFile& file_;
  const std::vector<std::size_t> unit_cells_ = GetUnitCells();
  std::vector<ItemUnits> items_;
  std::map<std::string, std::size_t> positions_;
};

// Returns the cells in which a row can have the units of a chosen location.
std::vector<std::size_t> ExportReader::GetUnitCells() const {
  if (source_.locations.empty()) {
    return {source_.table.HasColumn(kQuantityCell) ? kQuantityCell : kOnHandCell};
  }
  std::vector<std::size_t> cells;
  for (std::size_t i = 0; i < source_.locations.size(); ++i) {
    if (locations_.contains(source_.locations[i])) {
      cells.push_back(kFirstLocationCell + i);
    }
  }
  return cells;
}

std::optional<SkipReason> ExportReader::FindSkipReason(const csv::Row& row) const {
  const std::vector<std::string>& cells = row.cells;
  const auto count_cells = [&](auto matches) {
    return static_cast<std::size_t>(std::count_if(unit_cells_.begin(), unit_cells_.end(),
                                                  [&](auto i) { return matches(cells[i]); }));
  };
  const bool has_units = count_cells(HasNoUnits) < unit_cells_.size();
  if (!cells[kLocationCell].empty() && !locations_.contains(cells[kLocationCell])) {
    return SkipReason::kOtherLocation;
  }
  if (cells[kSkuCell].empty()) {
    return has_units ? SkipReason::kNoSku : SkipReason::kNoItem;
  }
  if (survey_.IsUnusedParent(row)) {
    return SkipReason::kParent;
  }
  if (!has_units) {
    return count_cells(IsNotStocked) > 0  ? SkipReason::kNotStocked
           : cells[kQuantityCell].empty() ? SkipReason::kNotTracked
                                          : SkipReason::kStockOfParent;
  }
  if (source_.table.HasColumn(kTrackerCell) && cells[kTrackerCell].empty()) {
    return SkipReason::kNotTracked;
  }
  if (!options_.include_unpublished && !survey_.IsPublished(row)) {
    return SkipReason::kUnpublished;
  }
  return std::nullopt;
}

// Returns the number in a cell, which is zero if the cell has none.
Result<std::int64_t> ExportReader::ReadUnits(const csv::Row& row, std::size_t cell) const {
  if (HasNoUnits(row.cells[cell])) {
    return 0;
  }
  return ParseNumberCell("quantity", row.cells[cell],
                         {source_.table.separator(), options_.decimal_mark}, -kQuantityMax,
                         kQuantityMax);
}

Result<std::int64_t> ExportReader::ReadSellableUnits(const csv::Row& row) const {
  std::array<std::int64_t, kFirstLocationCell> units{};
  for (const StockColumn cell :
       {kQuantityCell, kOnHandCell, kNewOnHandCell, kCommittedCell, kUnavailableCell}) {
    const Result<std::int64_t> number = ReadUnits(row, cell);
    if (!number.ok()) {
      return number.error();
    }
    units[cell] = *number;
  }
  // WooCommerce stops selling at a threshold, which can be above zero.
  if (IsOutOfStock(row)) {
    return std::min<std::int64_t>(0, units[kQuantityCell]);
  }
  const bool recounted = !row.cells[kNewOnHandCell].empty();
  if (HasNoUnits(row.cells[kOnHandCell])) {
    return recounted ? std::min(units[kQuantityCell], units[kNewOnHandCell]) : units[kQuantityCell];
  }
  // The units on hand include those that are committed to orders, and those that are unavailable.
  std::int64_t withheld = units[kCommittedCell] + units[kUnavailableCell];
  if (!HasNoUnits(row.cells[kQuantityCell])) {
    withheld = std::max(withheld, units[kOnHandCell] - units[kQuantityCell]);
  }
  return units[recounted ? kNewOnHandCell : kOnHandCell] - withheld;
}

Status ExportReader::AddRow(csv::Row row) {
  if (const std::optional<SkipReason> reason = FindSkipReason(row); reason.has_value()) {
    file_.Skip(*reason, row.line);
    NoteIfNotForSale(row, survey_, *reason != SkipReason::kNotStocked, file_);
    return {};
  }
  std::int64_t units = 0;
  for (const std::size_t cell : unit_cells_) {
    const Result<std::int64_t> more =
        source_.locations.empty() ? ReadSellableUnits(row) : ReadUnits(row, cell);
    if (!more.ok()) {
      return more.error().WithContext(fmt::format("line {}", row.line));
    }
    units += *more;
  }
  const std::size_t line = row.line;
  if (units > 0 && !options_.include_unpublished && survey_.LacksProduct(row) &&
      (source_.table.HasColumn(kStatusCell) || source_.table.HasColumn(kPublishedCell))) {
    file_.orphan_lines.push_back(line);
  }
  const std::string location = row.cells[kLocationCell];
  const auto [position, is_new] =
      positions_.emplace(UnescapeSku(row.cells[kSkuCell], file_.is_from_shopify()), items_.size());
  if (is_new) {
    const auto first = std::make_move_iterator(row.cells.begin());
    items_.push_back({{.line = line, .cells = {first, first + kProductCell}}});
  }
  // Two variants with one SKU may be separate units, or may both show the same units.
  const auto [known, is_first] = items_[position->second].by_location.emplace(location, units);
  known->second = std::min(known->second, units);
  if (!is_new) {
    file_.Skip(is_first ? SkipReason::kSummed : SkipReason::kRepeated, line);
  }
  return {};
}

std::vector<csv::Row> ExportReader::TakeRows() {
  std::vector<csv::Row> rows;
  std::vector<std::size_t> oversold;
  for (ItemUnits& item : items_) {
    std::int64_t sum = 0;
    for (const auto& [location, units] : item.by_location) {
      sum += units;
    }
    if (sum < 0) {
      oversold.push_back(item.row.line);
    }
    item.row.cells[kQuantityCell] = std::to_string(std::max<std::int64_t>(0, sum));
    rows.push_back(std::move(item.row));
  }
  if (!oversold.empty()) {
    file_.warnings.push_back(
        fmt::format("a stock below zero is taken as 0 ({})", DescribeLines(oversold)));
  }
  return rows;
}

}  // namespace

Result<std::vector<csv::Row>> ReadShopExport(StockTable& source, const StockFileOptions& options,
                                             StockFile& file) {
  HF_CHECK(source.layout != StockLayout::kPlain, "the rows have the cells of an export");
  const ExportSurvey survey(source, IsPublishedRow);
  Result<std::set<std::string>> locations = ChooseLocations(survey.locations(), options.locations);
  if (!locations.ok()) {
    return locations.error();
  }
  ExportReader reader(source, survey, std::move(*locations), options, file);
  const Status read = ForEachStockRow(source.table, file,
                                      [&](csv::Row row) { return reader.AddRow(std::move(row)); });
  if (!read.ok()) {
    return read.error();
  }
  return reader.TakeRows();
}

void FindIgnoredSaleMarks(std::string_view text, StockFile& file) {
  Result<csv::Table> table = OpenWithSaleColumns(text, file.layout, file.options.headers);
  if (!table.ok() || !(table->HasColumn(kStatusCell) || table->HasColumn(kPublishedCell) ||
                       table->HasColumn(kInStockCell))) {
    return;
  }
  const StockLayout shop =
      table->HasColumn(kParentCell) ? StockLayout::kWooCommerce : StockLayout::kShopifyProducts;
  const ExportSurvey survey({shop, *table}, MayBePublishedRow);
  for (auto next = table->Next(); next.ok() && next->has_value(); next = table->Next()) {
    NoteIfNotForSale(next->value_or(csv::Row()), survey, true, file);
  }
}

}  // namespace holdfast::orders
