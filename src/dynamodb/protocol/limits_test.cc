// Tests the limits on names, paths, nesting and sizes in every operation. Each request is also sent
// with padding, which makes ParseRequest leave its items unparsed.
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamodb/protocol/fingerprint.h"
#include "dynamodb/protocol/request_json.h"
#include "dynamodb/protocol/test_service.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

class Limits : public ServiceFixture {
 protected:
  struct Request {
    std::string operation;
    std::string body;
  };

  Limits() { MakeTables(); }

  static std::string Padded(const std::string& body) {
    return body + std::string(kSmallRequestBytesMax, ' ');
  }

  // Returns `count` copies of `text` with `separator` between them.
  static std::string Repeated(const std::string& text, std::size_t count,
                              const char* separator = ",") {
    return fmt::format("{}", fmt::join(std::vector(count, text), separator));
  }
  static std::string Text(std::size_t bytes) {
    return R"({"S":")" + std::string(bytes, 'x') + "\"}";
  }
  // Each member of this list counts as one byte.
  static std::string TinyValues(std::size_t count) {
    return R"({"L":[)" + Repeated(R"({"S":""})", count) + "]}";
  }

  static Request Single(const std::string& operation, const std::string& members) {
    return {operation, R"({"TableName":"t01",)" + members + "}"};
  }
  static Request Keyed(const std::string& operation, const std::string& members) {
    return Single(operation, R"("Key":{"p":{"S":"a"}},)" + members);
  }
  static Request InTransaction(const std::string& action, const Request& request) {
    return {action == "Get" ? "TransactGetItems" : "TransactWriteItems",
            fmt::format(R"({{"TransactItems":[{{"{}":{}}}]}})", action, request.body)};
  }
  static Request Batch(const std::string& operation, const std::string& entry) {
    return {operation, R"({"RequestItems":{"t01":)" + entry + "}}"};
  }

  static std::vector<Request> Puts(const std::string& attributes) {
    const std::string item = R"("Item":{"p":{"S":"a"},)" + attributes + "}";
    return {Single("PutItem", item), InTransaction("Put", Single("", item)),
            Batch("BatchWriteItem", R"([{"PutRequest":{)" + item + "}}]")};
  }
  static std::vector<Request> UsesOfKey(const std::string& key) {
    const std::string member = R"("Key":)" + key;
    return {Single("GetItem", member), Single("DeleteItem", member), Single("UpdateItem", member),
            Batch("BatchGetItem", R"({"Keys":[)" + key + "]}"),
            Batch("BatchWriteItem", R"([{"DeleteRequest":{)" + member + "}}]")};
  }
  // `more` holds the placeholders and begins with a comma.
  static std::vector<Request> Conditions(const std::string& text, const std::string& more) {
    const std::string condition = R"("ConditionExpression":")" + text + "\"" + more;
    return {Keyed("DeleteItem", condition), Keyed("UpdateItem", condition),
            Single("PutItem", R"("Item":{"p":{"S":"a"}},)" + condition),
            Single("Scan", R"("FilterExpression":")" + text + "\"" + more),
            InTransaction("ConditionCheck", Keyed("", condition))};
  }
  static std::vector<Request> UsesOfValue(const std::string& value) {
    return Conditions("z <> :v", R"(,"ExpressionAttributeValues":{":v":)" + value + "}");
  }
  static std::vector<Request> UsesOfPath(const std::string& path, const std::string& more = "") {
    const std::string projection = R"("ProjectionExpression":")" + path + "\"" + more;
    const std::string update = R"("UpdateExpression":"REMOVE )" + path + "\"" + more;
    const std::string absent = R"("Key":{"p":{"S":"absent"}},)";
    std::vector<Request> all = Conditions("attribute_not_exists(" + path + ")", more);
    all.insert(all.end(),
               {Keyed("GetItem", projection), Single("Scan", projection),
                InTransaction("Get", Keyed("", projection)),
                Batch("BatchGetItem", R"({"Keys":[{"p":{"S":"a"}}],)" + projection + "}"),
                Single("UpdateItem", absent + update),
                InTransaction("Update", Single("", absent + update))});
    return all;
  }
  static std::vector<Request> LegacyUses(const std::string& name, const std::string& value) {
    const std::string entry = fmt::format(
        R"({{"{}":{{"ComparisonOperator":"NE","AttributeValueList":[{}]}}}})", name, value);
    return {Keyed("DeleteItem", R"("Expected":)" + entry),
            Single("Scan", R"("ScanFilter":)" + entry),
            Keyed("UpdateItem",
                  fmt::format(R"("AttributeUpdates":{{"{}":{{"Value":{}}}}})", name, value))};
  }

  // Returns the start of the response, which must not depend on the padding.
  std::string Outcome(const Request& request) {
    const auto send = [&](const std::string& body) {
      const ApiResponse response = Send(request.operation, body);
      return response.status == 200 ? "accepted" : FormatResponse(response).substr(0, 400);
    };
    std::string outcome = send(request.body);
    if (request.body.size() <= kSmallRequestBytesMax) {
      EXPECT_EQ(send(Padded(request.body)), outcome) << request.body.substr(0, 200);
    }
    return outcome;
  }
  void ExpectAccepted(const std::vector<Request>& requests) {
    for (const Request& request : requests) {
      EXPECT_EQ(Outcome(request), "accepted") << request.operation << request.body.substr(0, 200);
    }
  }
  void ExpectRefused(const std::vector<Request>& requests, const std::string& message) {
    for (const Request& request : requests) {
      EXPECT_THAT(Outcome(request),
                  testing::AllOf(StartsWith("! ValidationException: "), HasSubstr(message)))
          << request.operation << request.body.substr(0, 200);
    }
  }
};

TEST_F(Limits, AttributeNamesHaveAtMost65535Bytes) {
  const auto uses = [](const std::string& name) {
    const std::string map = R"({"M":{")" + name + R"(":{"N":"1"}}})";
    std::vector<Request> all = {Keyed("GetItem", R"("AttributesToGet":[")" + name + "\"]")};
    for (const std::vector<Request>& some :
         {Puts("\"" + name + R"(":{"N":"1"})"), Puts(R"("a":{"L":[)" + map + "]}"),
          UsesOfValue(map),
          UsesOfPath("y.#n", R"(,"ExpressionAttributeNames":{"#n":")" + name + "\"}"),
          LegacyUses(name, Text(1)), LegacyUses("b", map)}) {
      all.insert(all.end(), some.begin(), some.end());
    }
    return all;
  };
  for (const Request& request : uses(std::string(65'535, 'n'))) {
    for (const std::string& body : {request.body, Padded(request.body)}) {
      Send("DeleteItem", Single("", R"("Key":{"p":{"S":"a"}})").body);
      EXPECT_EQ(Send(request.operation, body).error, "") << body.substr(0, 200);
    }
  }
  const std::string name(65'536, 'n');
  const std::string message = "Attribute name is too large, must be less than 65536 bytes";
  ExpectRefused(uses(name), message);
  ExpectRefused(UsesOfKey("{\"" + name + R"(":{"S":"a"}})"), message);
  ExpectRefused(uses(""), "ttribute name");

  const Request get =
      Keyed("GetItem",
            R"("ProjectionExpression":"#n","ExpressionAttributeNames":{"#n":")" + name + "\"}");
  EXPECT_EQ(Outcome(get), "! ValidationException: " + message + " for key #n");
  EXPECT_THAT(
      Outcome(InTransaction("Get", get)),
      EndsWith(": ExpressionAttributeNames contains invalid value: " + message + " for key #n"));
}

TEST_F(Limits, PlaceholdersHaveAtMost255Bytes) {
  const auto uses = [](std::size_t bytes) {
    const std::string name = "#" + std::string(bytes - 1, 'n');
    return UsesOfPath(name, R"(,"ExpressionAttributeNames":{")" + name + R"(":"z"})");
  };
  ExpectAccepted(uses(255));
  ExpectRefused(uses(256), "key that is too long; size of key: 256");
}

TEST_F(Limits, SubstitutionsHaveAtMostTwoMegabytes) {
  ExpectAccepted(UsesOfValue(Text(kSubstitutionBytesMax)));
  ExpectRefused(UsesOfValue(Text(kSubstitutionBytesMax + 1)),
                "ExpressionAttributeValues exceeds max size");
  std::vector<std::string> names;
  for (int i = 0; i < 33; ++i) {
    names.push_back(fmt::format(R"("#n{}":"{}")", i, std::string(65'000, 'n')));
  }
  ExpectRefused(UsesOfPath("#n0", fmt::format(R"(,"ExpressionAttributeNames":{{{}}})",
                                              fmt::join(names, ","))),
                "ExpressionAttributeNames exceeds max size");
}

TEST_F(Limits, PathsHaveAtMost32Levels) {
  for (const char* step : {".y", "[0]"}) {
    ExpectAccepted(UsesOfPath("y" + Repeated(step, 31, "")));
    ExpectRefused(UsesOfPath("y" + Repeated(step, 32, "")),
                  "Expression: The document path has too many nesting levels; nesting levels: 33");
  }
  ExpectRefused({Single("Query", R"("KeyConditionExpression":"p)" + Repeated(".y", 32, "") +
                                     R"( = :v","ExpressionAttributeValues":{":v":{"S":"a"}})")},
                "nesting levels: 33");
  ExpectAccepted(UsesOfPath("y[2147483647]"));
  ExpectRefused(UsesOfPath("y[2147483648]"), "List index is not within the allowable range");
}

TEST_F(Limits, AnUpdateHasAtMost300Operators) {
  const auto update = [](int sums) {
    std::string text = "SET a=:v";
    for (int i = 0; i < sums; ++i) {
      text += fmt::format(",a{}=:v+:v", i);
    }
    return Keyed("UpdateItem", R"("ExpressionAttributeValues":{":v":{"N":"1"}},)"
                               R"("UpdateExpression":")" +
                                   text + "\"");
  };
  ExpectAccepted({update(300)});
  ExpectRefused({update(301)}, "too many operators; operator count: 301");
}

TEST_F(Limits, AReadTransactionHasAtMostFourMegabytesBeforeItsProjections) {
  std::vector<std::string> gets;
  const auto read = [&gets] {
    return Request{"TransactGetItems",
                   fmt::format(R"({{"TransactItems":[{}]}})", fmt::join(gets, ","))};
  };
  for (int i = 0; i < 11; ++i) {
    const std::string key = fmt::format(R"("p":{{"S":"{}"}})", i);
    ExpectAccepted({Single("PutItem", R"("Item":{"x":)" + Text(400'000) + "," + key + "}")});
    gets.push_back(R"({"Get":{"TableName":"t01","ProjectionExpression":"p","Key":{)" + key + "}}}");
  }
  ExpectRefused({read()}, "payload size cannot exceed 4 MB");
  gets.pop_back();
  ExpectAccepted({read()});
}

TEST_F(Limits, ValuesHaveAtMost32Levels) {
  const auto nested = [](std::size_t depth) {
    return Repeated(R"({"L":[)", depth, "") + Text(1) + Repeated("]}", depth, "");
  };
  ExpectAccepted(Puts(R"("a":)" + nested(31)));
  ExpectAccepted(UsesOfValue(nested(31)));
  for (const std::vector<Request>& requests :
       {Puts(R"("a":)" + nested(32)), UsesOfValue(nested(32)), LegacyUses("a", nested(32)),
        UsesOfKey(R"({"p":)" + nested(32) + "}")}) {
    ExpectRefused(requests, "Nesting Levels have exceeded supported limits");
  }
}

TEST_F(Limits, DecodingCountsTheSizeOfEveryTypeExactly) {
  const std::string text = R"({"s":{"S":"ab"},"n":{"N":"-1.25"},"b":{"B":"AAE="},"t":{"BOOL":true},
    "m":{"M":{"in":{"L":[{"NULL":true},{"M":{}}]}}},"ss":{"SS":["","c"]},"ns":{"NS":["0","10"]},
    "bs":{"BS":["AA=="]}})";
  const Result<Json> json = ParseJson(text);
  const values::Map item = *ItemFromJson(*json->As<JsonObject>());
  const std::size_t size = values::SizeOf(item);
  for (const JsonObject& object : {*json->As<JsonObject>(), JsonObject{{}, text}}) {
    EXPECT_TRUE(*ItemFromJson(object, MessageStyle::kCurrent, size) == item);
    EXPECT_FALSE(ItemFromJson(object, MessageStyle::kCurrent, size - 1).ok());
  }
}

TEST_F(Limits, DecodingStopsAtTheSizeOfAnItem) {
  ExpectAccepted(Puts(R"("q":)" + TinyValues(409'594)));
  // The invalid number is never reached.
  for (const Request& put : Puts(R"("q":)" + TinyValues(409'595) + R"(,"r":{"N":"x"})")) {
    EXPECT_EQ(Outcome(put),
              "! ValidationException: Item size has exceeded the maximum allowed size");
  }
  EXPECT_EQ(Outcome(LegacyUses("a", Text(409'601)).back()),
            "! ValidationException: Item size to update has exceeded the maximum allowed size");
}

TEST_F(Limits, AnOversizedKeyGetsTheErrorOfItsTable) {
  ExpectRefused(UsesOfKey(R"({"p":)" + Text(500'000) + "}"), "Size of hashkey has exceeded");
  ExpectRefused(UsesOfKey(R"({"p":{"L":[)" + Repeated(Text(1000), 500) + "]}}"),
                "does not match the schema");
  EXPECT_THAT(Outcome({"GetItem", R"({"TableName":"s01","Key":{"p":)" + Text(600'000) +
                                      R"(,"n":{"N":"1"}}})"}),
              HasSubstr("Size of hashkey has exceeded"));
}

TEST_F(Limits, UnparsedValuesGetTheSameErrors) {
  for (const char* value :
       {"null", "1", "[]", "{}", R"({"S":1})", R"({"S":null})", R"({"N":"x","S":"a"})",
        R"({"N":""})", R"({"B":"A"})", R"({"BS":[{}]})", R"({"NULL":false})", R"({"M":[]})",
        R"({"L":{}})", R"({"SS":[]})", R"({"SS":["b","a","b","c"]})", R"({"SS":["","","a"]})",
        R"({"NS":["1","1.0"]})", R"({"SS":[null]})"}) {
    for (const Request& put : Puts(R"("a":)" + std::string(value))) {
      EXPECT_THAT(Outcome(put), StartsWith("! ")) << value;
    }
  }
  ExpectAccepted(Puts(R"("a":{"X":[{}],"N":null,"S":"\u00e9"})"));
  EXPECT_EQ(Send("PutItem", Padded(R"({"Item":{"p":tru}})")).error, "SerializationException");
}

TEST_F(Limits, AttributesMayBeNamedLikeParameters) {
  for (const char* name : {"Key", "Item", "Value", "Expected"}) {
    ExpectAccepted({LegacyUses(name, Text(1)).back()});
    EXPECT_THAT(Send("Scan", R"({"TableName":"t01"})").body,
                HasSubstr(fmt::format(R"("{}":{{"S":"x"}})", name)));
  }
}

TEST_F(Limits, TheFingerprintDoesNotDependOnTheSizeOfTheRequest) {
  const auto fingerprint = [](const std::string& body) {
    return ComputeFingerprint(*ParseRequest(body));
  };
  const std::string body = Puts(R"("n":{"N":"1.0"},"b":{"B":"AAE="},"t":{"BOOL":false},
    "m":{"M":{"z":{"L":[{"NULL":true},{"M":{}}]},"a":{"S":""}}},"ss":{"SS":["b","aa"]},
    "ns":{"NS":["10","9.0"]},"bs":{"BS":["AQ==","AA=="]})")[1]
                               .body;
  EXPECT_EQ(fingerprint(Padded(body)), fingerprint(body));
  EXPECT_NE(fingerprint(Padded(Puts(R"("n":{"N":"1"})")[1].body)),
            fingerprint(Padded(Puts(R"("n":{"N":"2"})")[1].body)));
}

TEST_F(Limits, ALargeTransactionCanBeHeld) {
  ApiRequest request;
  request.operation = "TransactWriteItems";
  request.body = Padded(Puts(R"("n":{"N":"1"})")[1].body);
  EXPECT_EQ(FindTargets(request, store_.get()).keys, std::vector<std::string>{R"(p="a")"});
  const ApiResponse pending = service_->Handle(request, now_, true);
  ASSERT_TRUE(pending.held.has_value());
  request.body.assign(request.body.size(), '?');
  EXPECT_EQ(service_->FinishHeld(*pending.held, now_).status, 200);
}

TEST_F(Limits, CopiesOfPlaceholdersAreBounded) {
  const auto check = [](std::size_t uses) {
    return Keyed("DeleteItem", R"("ConditionExpression":")" + Repeated("z <> :v", uses, " OR ") +
                                   R"(","ExpressionAttributeValues":{":v":)" + TinyValues(10'000) +
                                   "}");
  };
  ExpectAccepted({check(80)});
  ExpectRefused({check(100)}, "Expression size has exceeded the maximum allowed size;");
  const std::string actions = Repeated(R"({"Delete":)" + check(30).body + "}", 2);
  ExpectRefused({{"TransactWriteItems", R"({"TransactItems":[)" + actions + "]}"}},
                "payload size cannot exceed");
}

TEST_F(Limits, TheMemoryOfOneValueIsBounded) {
  const std::string text = R"({"M":{)" + Repeated(R"("a":{"S":""})", 600'000) + "}}";
  EXPECT_FALSE(ValueFromJson({JsonObject{{}, text}}).ok());
}

TEST_F(Limits, AnUpdateStopsCopyingAtTheSizeOfAnItem) {
  ExpectAccepted({Puts(R"("a":)" + Text(300'000)).front()});
  ExpectRefused({Keyed("UpdateItem", R"("UpdateExpression":"SET b = a, c = a, d = absent")")},
                "Item size to update has exceeded the maximum allowed size");
}

TEST_F(Limits, OtherMembersAndTheirErrorsAreBounded) {
  ExpectAccepted({Keyed("GetItem", R"("Unknown":[)" + Repeated("10", 200'000) + "]")});
  EXPECT_THAT(Outcome(Keyed("GetItem", R"("Unknown":[)" + Repeated("0", kRequestValuesMax) + "]")),
              StartsWith("! SerializationException: The request has more than 262144 JSON values"));
  const ApiResponse many =
      Send("TransactGetItems", R"({"TransactItems":[)" + Repeated("{}", 5000) + "]}");
  EXPECT_THAT(many.body, HasSubstr("5001 validation errors detected"));
  EXPECT_LT(many.body.size(), 50'000U);
  const ApiResponse long_name =
      Send("DescribeTable", R"({"TableName":"x)" + Repeated("é", 100'000, "") + "\"}");
  EXPECT_LT(long_name.body.size(), 50'000U);
  EXPECT_TRUE(ParseJson(long_name.body).ok());
}

}  // namespace
}  // namespace holdfast::dynamodb
