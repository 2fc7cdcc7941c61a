// The store interface implemented on DynamoDB's JSON protocol. This code only encodes and decodes;
// a DynamoTransport does the I/O.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "orders/core/json.h"
#include "orders/core/store.h"

namespace holdfast::orders {

struct DynamoRequest {
  std::string operation = {};  // For example "PutItem".
  std::string body = {};
};

struct DynamoResponse {
  // No complete response arrived, and `body` says why.
  static constexpr int kNoResponse = 0;
  // The request was not sent because there are no credentials, and `body` says why.
  static constexpr int kNotSent = -1;
  int status = kNoResponse;  // An HTTP status, or one of the two values above.
  std::string body = {};
  std::string request_id = {};
};

// Carries requests to a server that speaks DynamoDB's protocol.
class DynamoTransport {
 public:
  virtual ~DynamoTransport() = default;
  // Sends the request once. The task always finishes.
  virtual Task<DynamoResponse> Call(DynamoRequest request) = 0;
};

inline std::string TableName(const std::string& prefix, Table table) {
  return prefix + '-' + NameOf(table);
}

// Encodes a request for the tables whose names start with `prefix`. A transaction's idempotency
// token is a hash of its other bytes, so a retry has the same token and a new plan has a new one.
DynamoRequest EncodeRequest(const StoreRequest& request, const std::string& prefix);
// Decodes a response. The text of an error starts with DynamoDB's exception type.
StoreResponse DecodeResponse(const DynamoResponse& reply, bool is_write);
// Makes the response to a BatchRead from those to its single reads.
StoreResponse MergeReads(const BatchRead& batch, std::vector<StoreResponse> reads);

// Encodes a record in DynamoDB's typed JSON, such as {"pk":{"S":"a"}}.
Verbatim EncodeRecord(const Record& record);

class DynamoStore final : public Store {
 public:
  DynamoStore(DynamoTransport& transport, std::string prefix)
      : transport_(transport), prefix_(std::move(prefix)) {}
  Task<StoreResponse> Send(const StoreRequest& request) override;

 private:
  DynamoTransport& transport_;
  const std::string prefix_;
};

}  // namespace holdfast::orders
