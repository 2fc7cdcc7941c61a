// Tests which units the exports of shop systems put on sale. The end-to-end tests import the
// samples.
#include <string>

#include <fmt/core.h>
#include <gtest/gtest.h>

#include "orders/admin/stock_file.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// Returns the first problem of a file, or else its quantities and its skipped rows.
std::string Summarize(const std::string& text, const StockFileOptions& options = {}) {
  const Result<StockFile> file = ParseStockFile(text, options);
  if (!file.ok() || !file->problems.empty()) {
    return file.ok() ? file->problems.front() : file.error().message;
  }
  std::string summary;
  for (const StockRow& row : file->rows) {
    summary += fmt::format("{}={} ", row.sku, row.quantity);
  }
  for (const auto& [reason, rows] : file->skipped) {
    summary += fmt::format("{}:{} ", NameOf(reason), rows.count);
  }
  return summary.substr(0, summary.size() - 1);
}

constexpr const char* kProducts = "Handle,Variant SKU,Variant Inventory Qty,Published,Status\n";
constexpr const char* kStates = "Handle,SKU,Location,Unavailable,Committed,Available,On hand\n";
constexpr const char* kWoo = "ID,Type,SKU,Published,In stock?,Stock,Parent\n";

TEST(ShopExport, TheStatusOfAProductAppliesToItsVariantsInAnyOrder) {
  const std::string text =
      std::string(kProducts) + "t,t2,2,,\nt,t1,1,true,draft\nu,u,3,WAHR,unlisted\nv,v,4,FALSCH,\n";
  EXPECT_EQ(Summarize(text), "u=3 unpublished:3");
  EXPECT_EQ(Summarize(text, {.include_unpublished = true}), "t2=2 t1=1 u=3 v=4");
}

std::string ListNotForSale(const std::string& text, const StockFileOptions& options = {}) {
  const Result<StockFile> file = ParseStockFile(text, options);
  std::string names;
  for (const auto& [line, sku] : file->not_for_sale) {
    names += sku;
  }
  return names;
}

TEST(ShopExport, NotesTheSkippedRowsThatAreNotForSale) {
  const std::string woo = std::string(kWoo) +
                          "1,simple,a,1,0,,\n2,simple,b,1,1,,\n3,simple,c,0,1,5,\n"
                          "4,variable,d,1,1,5,\n5,variation,e,1,0,parent,d\n";
  EXPECT_EQ(ListNotForSale(woo), "ace");
  EXPECT_EQ(ListNotForSale(woo, {.include_unpublished = true}), "ae");
  EXPECT_EQ(ListNotForSale(std::string(kStates) + "a,a,W,,,not stocked,not stocked\nb,b,W,0,0,1,1\n"
                                                  "b,b,X,,,not stocked,not stocked\n",
                           {.locations = {"W"}}),
            "a");
}

TEST(ShopExport, NotesWhatAnExportOfChosenColumnsMarksAsNotForSale) {
  EXPECT_EQ(ListNotForSale("SKU,Published,Stock\na,-1,7\nb,0,7\nc,1,7\nd,FALSE,7\n"), "abd");
  EXPECT_EQ(ListNotForSale("Artikelnummer;Vorrätig?;Bestand\na;0;7\nb;1;7\n",
                           {.headers = {{"sku", "Artikelnummer"}, {"quantity", "Bestand"}}}),
            "a");
  EXPECT_EQ(ListNotForSale("SKU,Published,Stock,Parent\na,1,7,b\nb,-1,0,\nc,1,7,\n"), "ab");
  const std::string shopify = "Handle,SKU,Qty,Status\nt,a,1,\nt,b,1,Archived\nu,c,1,active\n";
  EXPECT_EQ(ListNotForSale(shopify), "ab");
  EXPECT_EQ(ListNotForSale(shopify, {.include_unpublished = true}), "");
  EXPECT_EQ(ListNotForSale("item,on hand,committed,status\na,9,1,draft\n"), "a");
  EXPECT_EQ(ListNotForSale("sku,qty,status,published\na,1,checked,1999\n"), "");
}

TEST(ShopExport, ASkuOfSeveralVariantsGetsTheLowestQuantity) {
  EXPECT_EQ(Summarize(std::string(kProducts) + "a,'7,9,true,\nb,7,4,true,\nc,7,6,true,\n"),
            "7=4 repeated_sku:2");
}

TEST(ShopExport, RefusesRowsThatASpreadsheetHasWrappedIntoOneCell) {
  const std::string wrapped = R"("""t,x"",t1,1,false,draft")";
  EXPECT_TRUE(Summarize(kProducts + wrapped + "\nu,u,2,true,\n")
                  .starts_with("line 2: the whole row is in one cell"));
  EXPECT_TRUE(Summarize("sku,qty\na,1\n" + wrapped).starts_with("line 3: the whole row"));
  EXPECT_TRUE(Summarize(R"("ID,SKU,""In stock?"",Stock")").starts_with("line 1: the whole row"));
}

TEST(ShopExport, RefusesShortAndShiftedRows) {
  for (const char* row : {"t,t1,1,true\n", "t\n", "t,t1,1,1,true,,\n"}) {
    EXPECT_TRUE(Summarize(std::string("Title\n") + kProducts + "\nu,u,2,true,\n" + row)
                    .starts_with("line 5: the row has more or fewer cells"))
        << row;
  }
  EXPECT_TRUE(Summarize("item,on hand,committed\na,10\n").starts_with("line 2: the row has more"));
}

TEST(ShopExport, RefusesAVariantWhoseProductIsMissing) {
  const std::string text = std::string(kProducts) + "u,u,2,true,\nt,t2,2,,\n";
  EXPECT_TRUE(Summarize(text).starts_with("line 3: no row has the status"));
  EXPECT_EQ(Summarize(text, {.include_unpublished = true}), "u=2 t2=2");
  EXPECT_TRUE(Summarize(std::string(kWoo) + "2,variation,a1,1,1,2,a\n3,simple,b,1,1,,\n")
                  .starts_with("line 2: no row has the status"));
}

TEST(ShopExport, SaysWhyAFileHasNoStock) {
  EXPECT_EQ(Summarize(std::string(kProducts) + "a,,9,,\nb,,,,\n"),
            "no row has stock to import; skipped: 1 no_sku, 1 no_item");
  EXPECT_TRUE(Summarize("Handle,Variant SKU,Variant Inventory Tracker\na,a,shopify\n")
                  .ends_with("only in the inventory export"));
  EXPECT_EQ(Summarize(std::string(kProducts) + "a,a,l0,,\n"),
            "line 2: quantity \"l0\" is not a number");
}

TEST(ShopExport, CommittedAndUnavailableUnitsAreNeverPutOnSale) {
  // The second and third rows have an edited number on hand.
  EXPECT_EQ(Summarize(std::string(kStates) + "a,a,W,1,3,6,10\nb,b,W,1,3,6,8\nc,c,W,1,3,6,12\n"),
            "a=6 b=4 c=6");
  EXPECT_EQ(Summarize("Handle,SKU,Location,Available (not editable),On hand (current),On hand "
                      "(new)\na,a,W,6,10,\nb,b,W,6,10,7\nc,c,W,6,10,15\n"),
            "a=6 b=3 c=11");
  EXPECT_EQ(Summarize("item,on hand,committed\na,10,3\n"), "a=7");
}

TEST(ShopExport, AColumnThatTheUserChoosesIsUsedWithAWarning) {
  const std::string text = std::string(kStates) + "a,a,W,1,3,6,10\n";
  const StockFileOptions options{.headers = {{"quantity", "On hand"}}};
  EXPECT_EQ(Summarize(text, options), "a=10");
  EXPECT_EQ(ParseStockFile(text, options)->warnings.size(), 1U);
}

TEST(ShopExport, AFileWithAQuantityOfItsOwnStaysPlain) {
  const std::string text = "sku,quantity,on hand,committed\na,5,10,3\na,1,10,3\n";
  EXPECT_EQ(Summarize(text, {.add = true}), "a=5 a=1");
  EXPECT_EQ(ParseStockFile("sku,stock,available\na,5,3\n", {})->warnings.size(), 1U);
  EXPECT_EQ(Summarize(std::string(kWoo) + "1,simple,a,-1,1,5,\n", {.layout = StockLayout::kPlain}),
            "a=5");
}

TEST(ShopExport, OnlyTheUserChoosesAmongLocations) {
  const std::string text = std::string(kStates) + "a,a,W,0,0,6,6\na,a,Returns,0,0,2,2\n";
  EXPECT_TRUE(Summarize(text).starts_with(R"(the file has stock at "Returns", "W": pass --loc)"));
  EXPECT_EQ(Summarize(text, {.locations = {"w"}}), "a=6 other_location:1");
  EXPECT_EQ(Summarize(text, {.locations = {"W", "Returns"}}), "a=8 summed:1");
  EXPECT_TRUE(Summarize(text, {.locations = {"X"}}).starts_with("the file has no location \"X\""));
  const std::string columns = "Handle,SKU,COO,W,Closed\na,a,,6,not stocked\nb,b,,not stocked,\n";
  EXPECT_EQ(Summarize(columns), "a=6 not_stocked:1");
}

TEST(ShopExport, AParentsStockIsImportedOnlyIfAVariationSellsFromIt) {
  EXPECT_EQ(Summarize(std::string(kWoo) +
                      "1,variable,a,1,1,9,\n2,variation,a1,1,1,2,a\n"
                      "3,variable,b,1,1,8,\n4,variation,b1,1,1,,b\n5,simple,c,1,0,2,\n"),
            "a1=2 b=8 c=0 not_tracked:1 parent:1");
}

TEST(ShopExport, ReadsNumbersAsSpreadsheetsFormatThem) {
  EXPECT_EQ(Summarize("Handle;SKU;COO;A;B\na;a;;9;\u22122\nb;b;;9;(2)\nc;c;;9;2-\nd;d;;9;-2E+00\n",
                      {.locations = {"all"}}),
            "a=7 b=7 c=7 d=7");
  EXPECT_EQ(Summarize(std::string(kWoo) + "1.0,variable,,0.0,1,,\n2.0,variation,a,1.0,1,2.0,id:1\n"
                                          "3.0,simple,b,1.0,1.0,2.0,\n"),
            "b=2 unpublished:1 no_item:1");
}

TEST(ShopExport, ReadsTheTranslatedHeadersOfWooCommerce) {
  EXPECT_EQ(Summarize("ID;Typ;Artikelnummer;Veröffentlicht;Vorrätig?;Bestand\n"
                      "1;simple;'-a;1;1;3\n2;simple;b;'-1;1;4\n"),
            "-a=3 unpublished:1");
  std::string header = "ID";
  for (int column = 1; column < 39; ++column) {
    header += fmt::format(",столбец {}", column);
  }
  const std::string rest(24, ',');
  EXPECT_EQ(Summarize(header + "\n1,simple,a,A,1,0,visible,,,,,taxable,,1,7" + rest +
                      "\n2,simple,b,B,0,0,hidden,,,,,none,,1,8" + rest),
            "a=7 unpublished:1");
}

TEST(ShopExport, KeepsTheKeysOfWhatTheReleaseReadAsAPlainFile) {
  const std::string text = std::string(kStates) + "a,a,W,1,3,6,10\nb,'7,W,0,0,1,1\n";
  const Result<StockFile> file = ParseStockFile(text, {});
  const Result<StockFile> plain = ParseStockFile("sku,quantity\na,10\n'7,1\n", {});
  EXPECT_EQ(file->rows[0].released_key, plain->rows[0].released_key);
  EXPECT_EQ(file->rows[1].released_key, plain->rows[1].released_key);
}

}  // namespace
}  // namespace holdfast::orders
