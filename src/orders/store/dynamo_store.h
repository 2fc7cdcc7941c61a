// The order service on DynamoDB: questions to requests and replies to answers, without sockets.
#pragma once

#include <string>
#include <utility>

#include "orders/core/json.h"
#include "orders/core/store.h"

namespace holdfast::orders {

struct WireRequest {
  std::string operation = {};  // "PutItem"
  std::string body = {};
};

struct WireReply {
  static constexpr int kSilence = 0;   // no whole reply came; the body says why
  static constexpr int kNotSent = -1;  // there are no credentials; the body says why
  int status = kSilence;
  std::string body = {};
  std::string request_id = {};
};

// A way to something that speaks DynamoDB's protocol.
class Wire {
 public:
  virtual ~Wire() = default;
  virtual Task<WireReply> Call(WireRequest request) = 0;
};

inline std::string TableName(const std::string& prefix, Table table) {
  return prefix + '-' + NameOf(table);
}

// The token of a transaction is a hash of its other bytes (O4).
WireRequest RequestOf(const Question& question, const std::string& prefix);
// The text of an error begins with its type.
Answer AnswerOf(const WireReply& reply, bool of_a_write);

// {"pk":{"S":"a"}}
Verbatim RecordJson(const Record& record);

class DynamoStore final : public Store {
 public:
  DynamoStore(Wire& wire, std::string prefix) : wire_(wire), prefix_(std::move(prefix)) {}
  Task<Answer> Ask(const Question& question) override;

 private:
  Wire& wire_;
  const std::string prefix_;
};

}  // namespace holdfast::orders
