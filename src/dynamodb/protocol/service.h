// Executes DynamoDB API requests on an item store. It only translates between JSON and the store's
// types, and has no sockets, threads or clocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/store.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

struct ApiRequest {
  std::string operation;  // such as "PutItem"
  std::string body;
  std::string account;           // the caller's account, which scopes transaction tokens
  std::string region = "local";  // used in ARNs
  std::string host;              // the host and port that the client used
  bool is_streams_api = false;   // DynamoDB Streams is a separate API on the same port.
};

struct ApiResponse {
  int status = 200;
  std::string body;
  // The following fields are for the request log and metrics.
  std::string error;  // such as "ConditionalCheckFailedException"; empty on success
  std::string table;  // the first table of the request
  std::string key;    // the key of the first item, as text
  // The consumed capacity, in half units.
  std::int64_t half_units = 0;
  // Set if the transaction is held. Service::FinishHeld then gives the real response.
  std::optional<std::uint64_t> held;
};

// Builds an error response. If `type` has no namespace, DynamoDB's is added. `more` holds
// additional JSON members and begins with a comma.
ApiResponse ErrorResponse(int status, std::string_view type, std::string_view message,
                          std::string_view more = {});

// The tables and items that a request refers to. Fault rules are matched against them.
struct RequestTargets {
  std::vector<std::string> tables;
  // One key per item, in request order, formatted like `p="a",s=1`.
  std::vector<std::string> keys;
};
// `store` tells which attributes of a put item form its key. Without it, every attribute that could
// be part of a key is listed.
RequestTargets FindTargets(const ApiRequest& api_request, const items::Store* store = nullptr);

class Service {
 public:
  struct Options {
    // A request that enables a stream succeeds, but the stream stays disabled.
    bool ignore_streams = false;
  };
  // `store` must outlive the service.
  Service(items::Store& store, const Options& options);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Returns whether the operation is read-only and may take long. Handle may run such operations on
  // any thread, concurrently with others.
  static bool IsBulkRead(const std::string& operation);

  // Executes a request. Except for bulk reads, call it from the store's writer thread. The response
  // to a write is valid only after the next Store::Commit succeeds. If `hold` is true, a
  // transaction is held instead of run.
  ApiResponse Handle(const ApiRequest& api_request, WallTime now, bool hold = false);
  // Runs a held transaction and returns its response.
  ApiResponse FinishHeld(std::uint64_t held, WallTime now);

 private:
  class Operations;
  std::unique_ptr<Operations> operations_;
};

}  // namespace holdfast::dynamodb
