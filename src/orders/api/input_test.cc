// Tests which input the order API accepts, and which field it blames for the rest.
#include "orders/api/input.h"

#include <gtest/gtest.h>

namespace holdfast::orders {
namespace {

// Returns the field that the error names, or "accepted".
template <typename T>
std::string BlamedField(const T& result) {
  if (result.ok()) {
    return "accepted";
  }
  EXPECT_EQ(result.error().code, ErrorCode::kInvalidArgument);
  return result.error().field;
}

std::string MakeLine(const std::string& quantity, const std::string& price,
                     const std::string& item = "a") {
  return R"({"item":")" + item + R"(","quantity":)" + quantity + R"(,"unit_price":)" + price + '}';
}

Result<Request> ParseOrderWith(const std::string& lines) {
  return ParseRequest(Kind::kBuy, "",
                      R"({"customer":"c","currency":"EUR","lines":[)" + lines + "]}");
}

// Fingerprints hash this JSON, so a change would make stored operations refuse their retries.
TEST(OrderInput, EquivalentBodiesGiveTheSameStoredRequest) {
  for (const char* body :
       {R"({"customer":"c","currency":"EUR","lines":[{"item":"a","quantity":2,"unit_price":5}]})",
        R"({ "lines": [{"unit_price": 5, "quantity": 2, "item": "a", "currency": "Eur"}],
             "note": null, "currency": " eur ", "customer": "\u0063" })"}) {
    EXPECT_EQ(ToJson(ParseRequest(Kind::kBuy, "", body).value()),
              R"({"kind":"buy","customer":"c","currency":"EUR",)"
              R"("lines":[{"item":"a","quantity":2,"unit_price":5}]})");
  }
}

TEST(OrderInput, ThePathNamesTheItemOrTheOrder) {
  EXPECT_EQ(ToJson(ParseRequest(Kind::kReceive, "rope", R"({"quantity":3,"shards":4})").value()),
            R"({"kind":"receive","item":"rope","quantity":3,"shards":4})");
  EXPECT_EQ(ToJson(ParseRequest(Kind::kCancel, "17", "").value()),
            R"({"kind":"cancel","order":"17"})");
}

TEST(OrderInput, ARefundFieldThatAsksForNothingIsNotStored) {
  const Request request =
      ParseRequest(Kind::kCancel, "17", R"({"restocking_fee":0,"share_discount":false})").value();
  EXPECT_EQ(ToJson(request), R"({"kind":"cancel","order":"17"})");
}

TEST(OrderInput, ABodyIsAJsonObjectInUtf8) {
  EXPECT_EQ(BlamedField(ParseRequest(Kind::kCancel, "1", "\xef\xbb\xbf{}")), "accepted");
  for (const char* body : {"[]", "7", "{", "{\"note\":\"\xff\"}"}) {
    EXPECT_EQ(BlamedField(ParseRequest(Kind::kCancel, "1", body)), "body") << body;
  }
}

TEST(OrderInput, EachKindHasItsOwnMembersAndLimits) {
  const std::vector<std::tuple<Kind, std::string, std::string>> rows = {
      {Kind::kReceive, R"({"quantity":1000000000,"shards":64})", "accepted"},
      {Kind::kReceive, "{}", "quantity"},
      {Kind::kReceive, R"({"quantity":-1})", "quantity"},
      {Kind::kReceive, R"({"quantity":1000000001})", "quantity"},
      {Kind::kReceive, R"({"quantity":1,"quantity":1})", "quantity"},
      {Kind::kReceive, R"({"quantity":1,"shards":65})", "shards"},
      {Kind::kReceive, R"({"quantity":1,"currency":"EURO"})", "currency"},
      {Kind::kAdjust, R"({"quantity":-1})", "accepted"},
      {Kind::kAdjust, R"({"quantity":0})", "quantity"},
      {Kind::kAdjust, R"({"quantity":1,"shards":2})", "shards"},
      {Kind::kBuy, R"({"hold_seconds":1})", "hold_seconds"},
      {Kind::kBuy, R"({"currency":"EUR"})", "lines"},
      {Kind::kBuy, R"({"customer":"","currency":"EUR"})", "customer"},
      {Kind::kCount, R"({"quantity":0})", "accepted"},
      {Kind::kCount, R"({"quantity":2.00})", "accepted"},
      {Kind::kCount, R"({"quantity":2.5})", "quantity"},
      {Kind::kCount, R"({"quantity":-1})", "quantity"},
      {Kind::kExtend, "{}", "hold_seconds"},
      {Kind::kChange, R"({"note":"nothing"})", "body"},
      {Kind::kChange, R"({"metadata":{}})", "accepted"},
      {Kind::kChange, R"({"metadata":{"a":1}})", "metadata.a"},
      {Kind::kChange, R"({"metadata":{"":"a"}})", "metadata"},
      {Kind::kChange, R"({"charges":[]})", "accepted"},
      {Kind::kCancel, R"({"charges":[]})", "charges"},
      {Kind::kCancel, R"({"lines":[]})", "lines"},
      {Kind::kCancel, R"({"lines":null})", "lines"},
      {Kind::kConfirm, R"({"lines":null})", "lines"},
      {Kind::kCancel, R"({"charges":null})", "charges"},
      {Kind::kCancel, R"({"charges":[{"type":"tax","amount":0}]})", "charges"},
      {Kind::kCancel, R"({"charges":[{"type":"tip","amount":1}]})", "charges[0].type"},
      {Kind::kCancel, R"({"charges":[{"type":"tax","amount":-1}]})", "charges[0].amount"},
      {Kind::kCancel, R"({"charges":[{"type":"tax","amount":1},{"type":"tax","amount":2}]})",
       "charges[1].name"},
      {Kind::kCancel, R"({"amount":1})", "amount"},
      {Kind::kCancel, R"({"restocking_fee":-1})", "restocking_fee"},
      {Kind::kCancel, R"({"restocking_fee":5.00})", "restocking_fee"},
      {Kind::kCancel, R"({"share_discount":"yes"})", "share_discount"},
      {Kind::kConfirm, R"({"restocking_fee":1})", "restocking_fee"},
      {Kind::kChange, R"({"share_discount":true})", "accepted"},
      {Kind::kRefund, "{}", "amount"},
      {Kind::kRefund, R"({"amount":0})", "amount"},
      {Kind::kRefund, R"({"amount":10.00})", "amount"},
      {Kind::kRefund, R"({"amount":9007199254740991})", "accepted"},
      {Kind::kRefund, R"({"amount":1,"lines":[{"item":"a","quantity":1}]})", "lines"},
      {Kind::kReturn, "{}", "restock"},
      {Kind::kReturn, R"({"restock":false,"lines":[{"item":"a","quantity":1}]})", "accepted"},
      {Kind::kReserve, R"({"customer":"c","currency":"EUR","hold_seconds":2592001})",
       "hold_seconds"},
      {Kind::kConfirm, R"({"note":")" + std::string(256, 'n') + "\"}", "accepted"},
      {Kind::kConfirm, R"({"note":")" + std::string(257, 'n') + "\"}", "note"}};
  for (const auto& [kind, body, field] : rows) {
    EXPECT_EQ(BlamedField(ParseRequest(kind, "a", body)), field) << body;
  }
}

TEST(OrderInput, APriceIsAnIntegerInMinorUnits) {
  EXPECT_EQ(BlamedField(ParseOrderWith(MakeLine("1", "0"))), "accepted");
  for (const char* price : {"-1", "19.99", "19.00", "1e2", "\"5\"", "null", "9007199254740992",
                            "99999999999999999999999", "1e999"}) {
    EXPECT_EQ(BlamedField(ParseOrderWith(MakeLine("1", price))), "lines[0].unit_price") << price;
  }
}

TEST(OrderInput, LimitsApplyToTheSumOfTheLines) {
  const std::string dearest = MakeLine("1", std::to_string(kAmountMax));
  EXPECT_EQ(BlamedField(ParseOrderWith(dearest)), "accepted");
  EXPECT_EQ(BlamedField(ParseOrderWith(dearest + ',' + MakeLine("1", "1"))), "lines[1].unit_price");
  const std::string largest = MakeLine(std::to_string(kQuantityMax), "1");
  EXPECT_EQ(BlamedField(ParseOrderWith(largest + ',' + MakeLine("1", "1", "b"))), "accepted");
  EXPECT_EQ(BlamedField(ParseOrderWith(largest + ',' + MakeLine("1", "1"))), "lines[1].quantity");
}

TEST(OrderInput, AnOrderHasOneTo64LinesInOneCurrency) {
  std::string lines = MakeLine("1", "1");
  for (int count = 1; count < 64; ++count) {
    lines += ',' + MakeLine("1", "1");
  }
  EXPECT_EQ(BlamedField(ParseOrderWith(lines)), "accepted");
  EXPECT_EQ(BlamedField(ParseOrderWith(lines + ',' + MakeLine("1", "1"))), "lines");
  EXPECT_EQ(BlamedField(ParseOrderWith("")), "lines");
  EXPECT_EQ(BlamedField(ParseOrderWith("7")), "lines[0]");
  EXPECT_EQ(BlamedField(ParseOrderWith(MakeLine("1", R"(1,"currency":"USD")"))),
            "lines[0].currency");
}

TEST(OrderInput, ANameIsShortPrintableUtf8) {
  EXPECT_EQ(BlamedField(CheckName("sku", "Zo\xc3\xab / 10 m")), "accepted");
  EXPECT_EQ(BlamedField(CheckName("sku", std::string(128, 'a'))), "accepted");
  EXPECT_EQ(BlamedField(CheckName("sku", std::string(129, 'a'))), "sku");
  for (const char* name : {"", " a", "a ", "a\nb", "a\x7f", "\xc3"}) {
    EXPECT_EQ(BlamedField(CheckName("sku", name)), "sku") << name;
  }
}

TEST(OrderInput, AKeyIsBareOrQuoted) {
  EXPECT_EQ(ParseKey("key", "cart 1")->key, "cart 1");
  EXPECT_EQ(ParseKey("key", R"("cart 1")")->key, "cart 1");
  EXPECT_EQ(ParseKey("key", R"("a\"b\\c")")->key, R"(a"b\c)");
  EXPECT_EQ(BlamedField(ParseKey("key", std::string(255, 'k'))), "accepted");
  EXPECT_EQ(BlamedField(ParseKey("key", std::string(256, 'k'))), "key");
  for (const char* key : {"", "\"\"", "a\nb", "\xc3\xab"}) {
    EXPECT_EQ(BlamedField(ParseKey("key", key)), "key") << key;
  }
}

TEST(OrderInput, ParametersAndRepetitionsAreNoPartOfAKey) {
  for (const char* text : {R"("k";try=2)", R"("k"; a; b="x;,\"y")", R"("k", "k";try=2)"}) {
    EXPECT_EQ(ParseKey("key", text)->key, "k") << text;
    EXPECT_NE(ParseKey("key", text)->released, "") << text;
  }
  EXPECT_EQ(ParseKey("key", R"("k")")->released, "");
  EXPECT_EQ(ParseKey("key", "k;try=2")->key, "k;try=2");
  EXPECT_EQ(ParseKey("key", R"("a", "b")")->key, R"(a", "b)");
}

TEST(OrderInput, ATimeIsADateOrHasAZone) {
  for (const char* text : {"2026-01-31", "2026-01-31T00:00:00Z", "2026-01-31 01:00:00 01:00",
                           "2026-01-30T23:59:59.9991Z"}) {
    EXPECT_EQ(TimeText(ParseTime("since", text).value()), "2026-01-31T00:00:00.000Z") << text;
  }
  for (const char* text : {"2026-01-31T00:00:00", "2026-02-30", "31.01.2026", "yesterday"}) {
    EXPECT_EQ(BlamedField(ParseTime("since", text)), "since") << text;
  }
}

TEST(OrderInput, AnInvalidTraceparentIsIgnored) {
  const std::string ids = std::string(32, 'a') + '-' + std::string(16, 'b');
  EXPECT_EQ(ParseTraceparent("00-" + ids + "-0F"), "00-" + ids + "-0f");
  EXPECT_EQ(ParseTraceparent("01-" + ids + "-01-more"), "01-" + ids + "-01");
  EXPECT_EQ(ParseTraceparent("00-" + ids), "");
  EXPECT_EQ(ParseTraceparent("00_" + ids + "-01"), "");
  EXPECT_EQ(ParseTraceparent("00-" + ids + "-0x"), "");
}

TEST(OrderInput, PercentEscapesAreDecodedOnce) {
  EXPECT_EQ(Unescaped("sku", "a%2Fb+%2541").value(), "a/b+%41");
  for (const char* text : {"%", "a%2", "%zz", "%%41"}) {
    EXPECT_EQ(BlamedField(Unescaped("sku", text)), "sku") << text;
  }
}

TEST(OrderInput, AQueryHasEachKnownParameterAtMostOnce) {
  const std::map<std::string, std::string> expected = {{"item", "a b+"}, {"page", ""}};
  EXPECT_EQ(ParseQuery("/?item=a+b%2B&&page", "item page").value(), expected);
  EXPECT_TRUE(ParseQuery("/v1/items", "").value().empty());
  EXPECT_EQ(BlamedField(ParseQuery("/?ite=a", "item page")), "query");
  EXPECT_EQ(BlamedField(ParseQuery("/?item=a&item=a", "item page")), "item");
  EXPECT_EQ(BlamedField(ParseQuery("/?page=%", "item page")), "page");
}

TEST(OrderInput, TheReaderKeepsItsFirstError) {
  const Json json = ParseBody(R"({"reason":" ","dry_run":"yes"})").value();
  Status status;
  BodyReader reader(json, "", {"reason", "dry_run"}, status);
  reader.ReadText("reason", BodyReader::kRequired);
  EXPECT_FALSE(reader.ReadBool("dry_run"));
  EXPECT_EQ(BlamedField(status), "reason");
}

}  // namespace
}  // namespace holdfast::orders
