// The headers of plain stock files, and of the exports of Shopify and WooCommerce.
#include "orders/admin/stock_layout.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

using HeaderNames = std::vector<std::string>;
using Columns = std::vector<csv::Column>;

csv::Column AbsentColumn() {
  return {{"a column that this layout does not have"}};
}

// "available" is not a name of the quantity, because a count includes the reserved units.
HeaderNames QuantityNames() {
  return {"quantity", "qty", "count", "counted", "stock", "on hand", "units"};
}

Columns PlainColumns() {
  return {{{"sku", "item", "item code", "item number", "product code", "article"}, true},
          {QuantityNames(), true},
          {{"currency"}},
          {{"shards"}},
          {{"note", "notes"}},
          {{"reference"}}};
}

// WooCommerce translates its headers. These are English, German, French, Spanish, Italian and
// Dutch.
void NameWooColumns(Columns& columns) {
  columns[kSkuCell] = {{"SKU", "Artikelnummer", "UGS", "COD"}, true};
  columns[kQuantityCell] = {{"Stock", "Bestand", "Lager", "Inventario", "Magazzino", "Voorraad"},
                            true};
  columns[kProductCell] = {{"ID"}};
  columns[kParentCell] = {{"Parent", "Übergeordnetes Produkt", "Superior", "Genitore", "Hoofd"}};
  columns[kPublishedCell] = {
      {"Published", "Veröffentlicht", "Publié", "Publicado", "Pubblicato", "Gepubliceerd"}};
  columns[kInStockCell] = {
      {"In stock?", "Vorrätig?", "En stock ?", "¿Existencias?", "¿En inventario?", "Op voorraad?"}};
}

Columns LayoutColumns(StockLayout layout) {
  Columns columns = PlainColumns();
  if (layout != StockLayout::kPlain) {
    columns.resize(kFirstLocationCell, AbsentColumn());
  }
  switch (layout) {
    case StockLayout::kShopifyProducts:
      columns[kSkuCell] = {{"Variant SKU", "SKU"}, true};
      columns[kQuantityCell] = {{"Variant Inventory Qty", "Inventory quantity"}, true};
      columns[kProductCell] = {{"Handle", "URL handle"}};
      columns[kStatusCell] = {{"Status"}};
      columns[kPublishedCell] = {{"Published", "Published on online store"}};
      columns[kTrackerCell] = {{"Variant Inventory Tracker", "Inventory tracker"}};
      break;
    case StockLayout::kInventoryStates:
      columns[kQuantityCell] = {{"Available", "Available (not editable)"}};
      columns[kLocationCell] = {{"Location"}};
      columns[kOnHandCell] = {{"On hand", "On hand (current)"}};
      columns[kNewOnHandCell] = {{"On hand (new)"}};
      columns[kCommittedCell] = {{"Committed", "Committed (not editable)"}};
      columns[kUnavailableCell] = {{"Unavailable", "Unavailable (not editable)"}};
      break;
    case StockLayout::kShopifyLocations:
      columns[kQuantityCell] = AbsentColumn();
      columns[kProductCell] = {{"Handle"}};
      break;
    case StockLayout::kWooCommerce:
      NameWooColumns(columns);
      break;
    case StockLayout::kPlain:
      break;
  }
  return columns;
}

Result<csv::Table> OpenWithAll(std::string_view text, const std::vector<HeaderNames>& wanted) {
  Columns columns;
  for (const HeaderNames& names : wanted) {
    columns.push_back({names, true});
  }
  return csv::Table::Open(text, columns);
}

// A complete export of WooCommerce has its columns in the same order in every language, and does
// not translate their values. Returns its columns if the first row has such values.
std::optional<Columns> FindWooColumnsByPosition(std::string_view text) {
  // These are the distances from the column "Visibility in catalog".
  constexpr std::size_t kTaxStatus = 5;
  constexpr std::size_t kInStock = 7;
  constexpr std::size_t kStock = 8;
  constexpr std::size_t kParent = 26;
  const Result<csv::Table> with_id = OpenWithAll(text, {{"ID"}});
  const HeaderNames header = with_id.ok() ? with_id->GetIgnoredNames() : HeaderNames();
  // Newer releases have a column for the GTIN before it.
  for (const std::size_t at : {5U, 6U}) {
    if (header.size() <= at + kParent) {
      break;
    }
    Result<csv::Table> table = OpenWithAll(text, {{header[at]}, {header[at + kTaxStatus]}});
    const Result<std::optional<csv::Row>> first = table.ok() ? table->Next() : table.error();
    const HeaderNames cells = first.ok() ? first->value_or(csv::Row()).cells : HeaderNames();
    const auto is_one_of = [&](std::size_t cell, const HeaderNames& values) {
      return cell < cells.size() && std::count(values.begin(), values.end(), cells[cell]) > 0;
    };
    if (is_one_of(0, {"visible", "catalog", "search", "hidden"}) &&
        is_one_of(1, {"taxable", "shipping", "none"})) {
      Columns columns = LayoutColumns(StockLayout::kWooCommerce);
      columns[kSkuCell].names = {header[1]};
      columns[kPublishedCell].names = {header[at - 2]};
      columns[kInStockCell].names = {header[at + kInStock]};
      columns[kQuantityCell].names = {header[at + kStock]};
      columns[kParentCell].names.push_back(header[at + kParent]);
      return columns;
    }
  }
  return std::nullopt;
}

// Returns the headers of a Shopify inventory export that do not describe the variant.
HeaderNames FindLocationColumns(const csv::Table& table) {
  HeaderNames names = table.GetIgnoredNames();
  std::erase_if(names, [](const std::string& name) {
    std::string plain = Lower(name);
    std::erase_if(plain, [](char c) { return c == ' ' || c == '_' || c == '-'; });
    return plain == "title" || plain == "hscode" || plain == "coo" || plain == "binname" ||
           plain.starts_with("option") || plain.starts_with("variant");
  });
  return names;
}

Status ApplyHeaders(const StockHeaders& headers, Columns& columns) {
  const Columns usual = PlainColumns();
  for (const auto& given : headers) {
    const auto column = std::find_if(usual.begin(), usual.end(), [&](const csv::Column& one) {
      return one.names.front() == given.first;
    });
    if (column == usual.end()) {
      return InvalidArgument("column", "sku, quantity, currency, shards, note or reference",
                             "there is no column " + Quoted(given.first));
    }
    columns[static_cast<std::size_t>(column - usual.begin())] = {{given.second}, true};
  }
  // The user's column is the quantity, so the other states must not change it.
  for (std::size_t i = kOnHandCell; i < columns.size() && headers.contains("quantity"); ++i) {
    columns[i] = AbsentColumn();
  }
  return {};
}

}  // namespace

StockLayout DetectStockLayout(std::string_view text, const StockHeaders& headers) {
  const auto has = [&](const std::vector<HeaderNames>& wanted) {
    return OpenWithAll(text, wanted).ok();
  };
  const bool fits_plain = OpenStockTable(text, StockLayout::kPlain, headers).ok();
  const Columns products = LayoutColumns(StockLayout::kShopifyProducts);
  const HeaderNames& variant = products[kSkuCell].names;
  if (has({variant, products[kQuantityCell].names, products[kProductCell].names}) ||
      (!fits_plain && (has({variant, products[kQuantityCell].names}) ||
                       has({variant, products[kTrackerCell].names})))) {
    return StockLayout::kShopifyProducts;
  }
  const Columns states = LayoutColumns(StockLayout::kInventoryStates);
  const HeaderNames& sku = states[kSkuCell].names;
  const HeaderNames& available = states[kQuantityCell].names;
  const HeaderNames& committed = states[kCommittedCell].names;
  // A list that has a quantity of its own may show the states of the stock beside it.
  HeaderNames own = QuantityNames();
  std::erase(own, "on hand");
  if (has({{"Handle"}, sku, {"Location"}, available}) ||
      (!headers.contains("quantity") && !has({sku, own}) &&
       (has({sku, committed, available}) || has({sku, committed, states[kOnHandCell].names}) ||
        has({sku, states[kUnavailableCell].names, available})))) {
    return StockLayout::kInventoryStates;
  }
  if (!has({sku, {"Location"}}) &&
      (has({{"Handle"}, sku, {"COO"}}) ||
       (!fits_plain && has({{"Handle"}, {"SKU"}, {"Option1 Value"}})))) {
    return StockLayout::kShopifyLocations;
  }
  const Columns woo = LayoutColumns(StockLayout::kWooCommerce);
  const HeaderNames type = {"Type", "Typ", "Tipo"};
  const bool is_woo = has({woo[kSkuCell].names, type, woo[kParentCell].names}) ||
                      has({{"ID"}, type, woo[kPublishedCell].names}) ||
                      has({woo[kPublishedCell].names, woo[kInStockCell].names}) ||
                      FindWooColumnsByPosition(text).has_value();
  return is_woo && (!fits_plain || OpenStockTable(text, StockLayout::kWooCommerce, headers).ok())
             ? StockLayout::kWooCommerce
             : StockLayout::kPlain;
}

Result<StockTable> OpenStockTable(std::string_view text, StockLayout layout,
                                  const StockHeaders& headers) {
  Columns columns = LayoutColumns(layout);
  if (layout == StockLayout::kWooCommerce) {
    columns = FindWooColumnsByPosition(text).value_or(columns);
  }
  HF_RETURN_IF_ERROR(ApplyHeaders(headers, columns));
  HF_ASSIGN_OR_RETURN(csv::Table table, csv::Table::Open(text, columns));
  HeaderNames locations;
  if (layout == StockLayout::kShopifyLocations && !headers.contains("quantity")) {
    locations = FindLocationColumns(table);
    for (const std::string& name : locations) {
      columns.push_back({{name}, true});
    }
    HF_ASSIGN_OR_RETURN(table, csv::Table::Open(text, columns));
  }
  return StockTable{layout, std::move(table), std::move(locations)};
}

Result<csv::Table> OpenWithSaleColumns(std::string_view text, StockLayout layout,
                                       const StockHeaders& headers) {
  const Columns own = LayoutColumns(layout);
  Columns columns = LayoutColumns(StockLayout::kWooCommerce);
  columns[kSkuCell] = own[kSkuCell];
  columns[kQuantityCell] = own[kQuantityCell];
  columns[kProductCell] = {{"Handle", "URL handle", "ID"}};
  columns[kStatusCell] = {{"Status"}};
  columns[kPublishedCell].names.emplace_back("Published on online store");
  HF_RETURN_IF_ERROR(ApplyHeaders(headers, columns));
  return csv::Table::Open(text, columns);
}

bool NamesStockState(const std::string& header) {
  constexpr auto kStates = std::to_array<std::string_view>(
      {"available", "committed", "allocated", "damaged", "unfulfilled", "sellable", "salable"});
  const std::string name = Lower(header);
  return std::any_of(kStates.begin(), kStates.end(),
                     [&](std::string_view state) { return name.find(state) != std::string::npos; });
}

}  // namespace holdfast::orders
