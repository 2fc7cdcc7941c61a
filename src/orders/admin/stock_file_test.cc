// Tests the validation of stock files, and what their idempotency keys depend on.
#include "orders/admin/stock_file.h"

#include <set>

#include <gtest/gtest.h>

namespace holdfast::orders {
namespace {

// Returns the first problem of a file, or else the body of its first row.
std::string FirstResult(const std::string& text, const StockFileOptions& options = {}) {
  const Result<StockFile> file = ParseStockFile(text, options);
  if (!file.ok()) {
    return file.error().message;
  }
  return file->problems.empty() ? MakeStockBody(file->rows.front()) : file->problems.front();
}

std::set<std::string> KeysOf(const std::string& text, const StockFileOptions& options = {}) {
  std::set<std::string> keys;
  const Result<StockFile> file = ParseStockFile(text, options);
  for (const StockRow& row : file->rows) {
    keys.insert(row.sku + ' ' + row.key);
  }
  return keys;
}

TEST(StockFile, ARowBecomesARequestBody) {
  EXPECT_EQ(FirstResult("Note;Item;On hand;Shards;Currency\nshelf 3;rope;12,0;4;eur\n"),
            R"({"quantity":12,"currency":"EUR","shards":4,"note":"shelf 3"})");
  EXPECT_EQ(FirstResult("Artikel;Menge;qty\nrope;0;7\n",
                        {.headers = {{"sku", "Artikel"}, {"quantity", "Menge"}}}),
            R"({"quantity":0})");
}

TEST(StockFile, AThousandsSeparatorIsNeverGuessed) {
  EXPECT_EQ(FirstResult("sku,qty\na,\"1,000\"\n"), R"({"quantity":1000})");
  EXPECT_NE(FirstResult("sku;qty\na;1.000\n").find("--decimal comma"), std::string::npos);
  EXPECT_EQ(FirstResult("sku;qty\na;1.000\n", {.decimal_mark = ','}), R"({"quantity":1000})");
  EXPECT_EQ(FirstResult("sku,qty\na,\"1,000\"\n", {.decimal_mark = ','}), R"({"quantity":1})");
}

TEST(StockFile, NamesTheLineAndTheCause) {
  for (const auto& [rows, message] : std::vector<std::pair<std::string, std::string>>{
           {"", "the file has no rows below its header"},
           {",1", "line 2: sku is empty"},
           {"a,", "line 2: quantity \"\" is empty: write 0"},
           {"a,-1", "line 2: quantity \"-1\" is not between 0 and 1000000000"},
           {"a,1.5", "line 2: quantity \"1.5\" is not a whole number"},
           {"a,1,euro", "line 2: currency must be a three-letter currency code"},
           {"a,1,,65", "line 2: shards \"65\" is not between 1 and 64"},
           {"a,1,,," + std::string(257, 'x'), "line 2: note is too long"},
           {"#REF!,1", "line 2: sku \"#REF!\" is a spreadsheet error"},
           {"4.00638E+12,1", "line 2: sku \"4.00638E+12\" was rounded"},
           {"..,1", "line 2: sku \"..\" cannot be part of a URL"},
           {"a,1\nTotal:,1", "line 3: sku \"Total:\" looks like the sum"},
           {"a,1\n\n a,2", "line 4: sku \"a\" is also counted in line 2"}}) {
    EXPECT_EQ(FirstResult("sku,quantity,currency,shards,note\n" + rows).substr(0, message.size()),
              message);
  }
}

TEST(StockFile, ADeliveryMayRepeatAnItemWithTheSameDefinition) {
  EXPECT_EQ(KeysOf("sku,qty\na,1\na,1\n", {.add = true}).size(), 2U);
  EXPECT_EQ(FirstResult("sku,qty,currency\na,1,EUR\na,1,\n", {.add = true}),
            "line 3: sku \"a\" has another currency or other shards in line 2");
}

TEST(StockFile, KeysDependOnValuesModeAndBatchOnly) {
  const std::string text = "sku,qty\na,1\nb,2\n";
  const std::set<std::string> keys = KeysOf(text);
  EXPECT_EQ(KeysOf("Title\r\nQty;SKU;Price\r\n2,0;b;9\r\n\r\n1;a;8\r\n"), keys);
  for (const auto& others :
       {KeysOf("sku,qty\na,1\nb,3\n"), KeysOf(text, {.add = true}), KeysOf(text, {.batch = "2"})}) {
    EXPECT_FALSE(others.contains(*keys.begin()));
  }
  // An import that one release began must be resumed by the next.
  EXPECT_EQ(*keys.begin(), "a import-5e0d7beaeb325349d64c462e6515abd4-1");
  EXPECT_EQ(MakeBatchKey({.add = true, .batch = "PO-7"}, "a", 2),
            "batch-b6ac07f227e8424f3b411c161d91ff61-2");
  EXPECT_EQ(KeysOf(text, {.currency = "EUR"}), keys);
}

TEST(StockFile, AnApostropheIsRemovedOnlyBeforeANumberOrAFormula) {
  EXPECT_EQ(KeysOf("sku,qty\n'007,1\n'=a,'2\n"), KeysOf("sku,qty\n007,1\n=a,2\n"));
  for (const std::string name : {"'90s-shirt", "'", "'Tis", "''7"}) {
    EXPECT_EQ(ParseStockFile("sku,qty\n" + name + ",1\n", {})->rows[0].sku, name);
  }
}

TEST(StockFile, RefusesOptionsThatWouldHaveNoEffect) {
  const std::string text = "sku,qty\na,1\n";
  EXPECT_TRUE(FirstResult(text, {.add = true, .correct = true}).starts_with("--correct needs"));
  EXPECT_TRUE(FirstResult(text, {.add = true, .as_of = kEndOfTime}).starts_with("--as-of cannot"));
  EXPECT_TRUE(FirstResult(text, {.locations = {"all"}}).starts_with("--location needs"));
  EXPECT_TRUE(FirstResult(text, {.currency = "euro"}).starts_with("--currency must"));
}

}  // namespace
}  // namespace holdfast::orders
