// A fixture that tests the service with a text of requests, each followed by its expected response.
//
//   PutItem {"TableName":"t","Item":{"p":{"S":"a"}}}
//   = {}
//   GetItem {"TableName":"t"}
//   ! ValidationException: 1 validation error detected: ...
//
// The operations of the Streams API are written like "Streams.GetRecords". An indented line
// continues the previous one, # begins a comment, and "= *" accepts any success. Whitespace in JSON
// is ignored, but the order of members is not. Each request is committed before the next one.
#pragma once

#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "dynamodb/items/test_store.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {

class ServiceFixture : public items::StoreTest {
 protected:
  ServiceFixture() : service_(std::make_unique<Service>(*store_, Service::Options{})) {}

  // Creates table "t01" with key p, and table "s01" with keys p and n (a number) and two indexes.
  void MakeTables() {
    Check(R"(
CreateTable {"TableName":"t01", "BillingMode":"PAY_PER_REQUEST",
  "KeySchema":[{"AttributeName":"p","KeyType":"HASH"}],
  "AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"}]}
= *
CreateTable {"TableName":"s01", "BillingMode":"PAY_PER_REQUEST",
  "KeySchema":[{"AttributeName":"p","KeyType":"HASH"},{"AttributeName":"n","KeyType":"RANGE"}],
  "AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"},
    {"AttributeName":"n","AttributeType":"N"},{"AttributeName":"g","AttributeType":"S"},
    {"AttributeName":"l","AttributeType":"S"}],
  "LocalSecondaryIndexes":[{"IndexName":"by-l","Projection":{"ProjectionType":"KEYS_ONLY"},
    "KeySchema":[{"AttributeName":"p","KeyType":"HASH"},{"AttributeName":"l","KeyType":"RANGE"}]}],
  "GlobalSecondaryIndexes":[{"IndexName":"by-g","Projection":{"ProjectionType":"ALL"},
    "KeySchema":[{"AttributeName":"g","KeyType":"HASH"}]}]}
= *
)");
  }

  ApiResponse Send(const std::string& operation, const std::string& body) {
    ApiRequest api_request;
    api_request.is_streams_api = operation.starts_with("Streams.");
    api_request.operation = operation.substr(operation.find('.') + 1);
    api_request.body = body;
    api_request.account = "000000000000";
    ApiResponse response = service_->Handle(api_request, now_);
    Commit();
    return response;
  }

  void Check(const std::string& spec) {
    std::vector<std::string> lines;
    std::istringstream text(spec);
    for (std::string line; std::getline(text, line);) {
      if (line.starts_with(' ')) {
        lines.back() += line.substr(line.find_first_not_of(' ') - 1);
      } else if (!line.empty() && line[0] != '#') {
        lines.push_back(line);
      }
    }
    for (std::size_t i = 0; i + 1 < lines.size(); i += 2) {
      const std::size_t space = lines[i].find(' ');
      const ApiResponse response = Send(lines[i].substr(0, space), lines[i].substr(space + 1));
      if (lines[i + 1] != "= *" || response.status != 200) {
        EXPECT_EQ(FormatResponse(response), Canonical(lines[i + 1])) << lines[i];
      }
    }
  }

  static std::string Normalize(const std::string& text) {
    const Result<Json> json = ParseJson(text);
    if (!json.ok()) {
      return text;
    }
    JsonWriter out;
    WriteJson(*json, out);
    return out.Take();
  }

  static std::string Canonical(const std::string& line) {
    return line[0] == '=' ? "= " + Normalize(line.substr(1)) : line;
  }

  // Formats a response in the notation above. An error shows its type, its message, and then any
  // other members.
  static std::string FormatResponse(const ApiResponse& response) {
    if (response.status == 200) {
      return "= " + Normalize(response.body);
    }
    const Result<Json> json = ParseJson(response.body);
    EXPECT_TRUE(json.ok()) << response.body;
    std::string shown = "! " + response.error + ":";
    for (const JsonMember& member : json->As<JsonObject>()->members) {
      if (member.name == "message" || member.name == "Message") {
        shown += " " + *member.value.As<std::string>();
      } else if (member.name != "__type") {
        JsonWriter out;
        WriteJson(member.value, out);
        shown += " " + member.name + "=" + out.Take();
      }
    }
    return shown;
  }

  std::unique_ptr<Service> service_;
  WallTime now_ = items::kNoon;
};

}  // namespace holdfast::dynamodb
