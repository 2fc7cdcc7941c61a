// Tests of the service as a text: requests, and below each what is answered.
//
//   PutItem {"TableName":"t","Item":{"p":{"S":"a"}}}
//   = {}
//   GetItem {"TableName":"t"}
//   ! ValidationException: 1 validation error detected: ...
//
// Lines that are indented go on with the line before; # begins a remark. Spaces in JSON do not
// matter, the order of its members does. Each request is committed before the next one.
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

class ServiceSpec : public items::StoreTest {
 protected:
  ServiceSpec() : service_(std::make_unique<Service>(*store_, Service::Options{})) {}

  // "t01" has the key p, "s01" the keys p and n, a number, and two indexes.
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

  Reply Ask(const std::string& operation, const std::string& body) {
    Call call;
    call.operation = operation;
    call.body = body;
    call.account = "000000000000";
    Reply reply = service_->Answer(call, now_);
    Commit();
    return reply;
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
      const Reply reply = Ask(lines[i].substr(0, space), lines[i].substr(space + 1));
      if (lines[i + 1] != "= *" || reply.status != 200) {
        EXPECT_EQ(Shown(reply), Canonical(lines[i + 1])) << lines[i];
      }
    }
  }

  static std::string Rewritten(const std::string& text) {
    const Result<Json> json = ParseJson(text);
    if (!json.ok()) {
      return text;
    }
    JsonWriter out;
    WriteJson(*json, out);
    return out.Take();
  }

  static std::string Canonical(const std::string& line) {
    return line[0] == '=' ? "= " + Rewritten(line.substr(1)) : line;
  }

  // With `{"__type":...}` taken apart, and what else is in it behind the message.
  static std::string Shown(const Reply& reply) {
    if (reply.status == 200) {
      return "= " + Rewritten(reply.body);
    }
    const Result<Json> json = ParseJson(reply.body);
    EXPECT_TRUE(json.ok()) << reply.body;
    std::string shown = "! " + reply.error + ":";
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
