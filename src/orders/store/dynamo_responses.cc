// Decodes DynamoDB's responses. A response that is not understood counts as an unknown outcome, so
// the caller concludes nothing from it.
#include <array>
#include <string_view>

#include <fmt/core.h>

#include "dynamodb/protocol/value_json.h"
#include "orders/core/records.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {
namespace {

struct ErrorRow {
  std::string_view type;
  StoreStatus status;
  CancelReason reason = CancelReason::kNone;  // For errors of a request with a single write.
};
constexpr std::array<ErrorRow, 20> kErrors = {{
    {"TransactionCanceledException", StoreStatus::kRefused},
    {"ConditionalCheckFailedException", StoreStatus::kRefused, CancelReason::kCondition},
    {"TransactionConflictException", StoreStatus::kRefused, CancelReason::kConflict},
    {"ReplicatedWriteConflictException", StoreStatus::kRefused, CancelReason::kConflict},
    {"ProvisionedThroughputExceededException", StoreStatus::kThrottled},
    {"RequestLimitExceeded", StoreStatus::kThrottled},
    {"ThrottlingException", StoreStatus::kThrottled},
    {"LimitExceededException", StoreStatus::kThrottled},
    {"TransactionInProgressException", StoreStatus::kInProgress},
    {"IdempotentParameterMismatchException", StoreStatus::kTokenMismatch},
    {"ValidationException", StoreStatus::kRejected},
    {"SerializationException", StoreStatus::kRejected},
    {"UnknownOperationException", StoreStatus::kRejected},
    {"ResourceNotFoundException", StoreStatus::kRejected},
    {"AccessDeniedException", StoreStatus::kRejected},
    {"UnrecognizedClientException", StoreStatus::kRejected},
    {"InvalidSignatureException", StoreStatus::kRejected},
    {"IncompleteSignatureException", StoreStatus::kRejected},
    {"MissingAuthenticationTokenException", StoreStatus::kRejected},
    {"ExpiredTokenException", StoreStatus::kRejected},
}};

constexpr std::array<std::pair<std::string_view, CancelReason>, 6> kReasons = {{
    {"ConditionalCheckFailed", CancelReason::kCondition},
    {"TransactionConflict", CancelReason::kConflict},
    {"ProvisionedThroughputExceeded", CancelReason::kThrottled},
    {"ThrottlingError", CancelReason::kThrottled},
    {"ValidationError", CancelReason::kInvalid},
    {"ItemCollectionSizeLimitExceeded", CancelReason::kInvalid},
}};

struct Cancellation {
  std::string code;
  std::string message;
  const JsonObject* item = nullptr;
  static void Fields(auto& self, auto& io) {
    io.Maybe("Code", self.code).Maybe("Message", self.message).Maybe("Item", self.item);
  }
};

bool AddRecord(const JsonObject* json, std::vector<Record>& records) {
  if (json == nullptr) {
    return true;
  }
  Result<Record> record = dynamodb::ItemFromJson(*json);
  if (record.ok()) {
    records.push_back(std::move(*record));
  }
  return record.ok();
}

// Returns the first line of `message`, cut to 400 bytes. The later lines of a signature error
// repeat the session token, which must not reach the log.
std::string Abbreviate(const std::string& message) {
  std::size_t end = std::min({message.find('\n'), message.size(), std::size_t{400}});
  while (end > 0 && (static_cast<unsigned char>(message[end]) & 0xC0U) == 0x80U) {
    --end;
  }
  return message.substr(0, end);
}

void ReadError(const Json& json, int status, StoreResponse& response) {
  std::string type;
  std::string message;
  std::vector<Cancellation> cancellations;
  JsonIn(json)
      .Maybe("__type", type)
      .Maybe("message", message)
      .Maybe("Message", message)
      .Maybe("CancellationReasons", cancellations);
  type.erase(0, type.rfind('#') + 1);
  response.text = Abbreviate(
      fmt::format("{}: {}", type.empty() ? "HTTP " + std::to_string(status) : type, message));
  const auto* row = std::find_if(kErrors.begin(), kErrors.end(),
                                 [&](const ErrorRow& one) { return one.type == type; });
  if (row == kErrors.end() || status / 100 != 4) {
    return;
  }
  response.status = row->status;
  if (row->reason != CancelReason::kNone) {
    response.reasons = {row->reason};
  }
  for (const Cancellation& one : cancellations) {
    const auto* known = std::find_if(kReasons.begin(), kReasons.end(),
                                     [&](const auto& reason) { return reason.first == one.code; });
    response.reasons.push_back(known == kReasons.end() ? CancelReason::kNone : known->second);
    if (response.reasons.back() == CancelReason::kInvalid) {
      response.text = Abbreviate(type + ": " + one.message);
    }
  }
  if (!cancellations.empty()) {
    AddRecord(cancellations.front().item, response.records);
  }
}

void ReadCapacity(const Json& json, bool writes, StoreResponse& response) {
  std::string name;
  double all = 0;
  double read = 0;
  double written = 0;
  const JsonObject* indexes = nullptr;
  JsonIn(json)
      .Maybe("TableName", name)
      .Maybe("CapacityUnits", all)
      .Maybe("ReadCapacityUnits", read)
      .Maybe("WriteCapacityUnits", written)
      .Maybe("GlobalSecondaryIndexes", indexes);
  const std::optional<Table> table = Named<Table>(name.substr(name.rfind('-') + 1));
  if (!table.has_value()) {
    return;
  }
  // A replayed transaction consumes only read capacity. Nothing else distinguishes it from the
  // first execution.
  if (writes && read > 0 && written == 0) {
    response.status = StoreStatus::kReplayed;
    writes = false;
  }
  for (const Index index : {Index::kOpen, Index::kByCustomer, Index::kByTime}) {
    if (const Json* index_json = indexes == nullptr ? nullptr : indexes->Find(NameOf(index))) {
      double units = 0;
      JsonIn(*index_json).Maybe("CapacityUnits", units);
      response.capacity.push_back({*table, index, writes, units});
      all -= units;
    }
  }
  if (all > 0) {
    response.capacity.push_back({*table, Index::kNone, writes, all});
  }
}

bool AddBatchItems(const JsonObject& by_table, std::vector<const JsonObject*>& items) {
  for (const auto& [table, json] : by_table.members) {
    const JsonArray* found = json.As<JsonArray>();
    if (found == nullptr) {
      return false;
    }
    for (const Json& item : *found) {
      items.push_back(item.As<JsonObject>());
    }
  }
  return std::find(items.begin(), items.end(), nullptr) == items.end();
}

bool AddUnread(const JsonObject& by_table, std::vector<std::string>& ids) {
  std::vector<Record> keys;
  for (const auto& [table, json] : by_table.members) {
    std::vector<const JsonObject*> objects;
    if (!JsonIn(json)("Keys", objects).status().ok() ||
        !std::all_of(objects.begin(), objects.end(),
                     [&](const JsonObject* key) { return AddRecord(key, keys); })) {
      return false;
    }
  }
  for (const Record& key : keys) {
    ids.push_back(GetText(key, kId));
  }
  return true;
}

void ReadSuccess(const Json& json, bool writes, StoreResponse& response) {
  const JsonObject* item = nullptr;
  const JsonObject* last = nullptr;
  std::vector<const JsonObject*> items;
  std::vector<Record> next;
  const JsonObject* by_table = nullptr;
  const JsonObject* unprocessed = nullptr;
  const bool well_formed = JsonIn(json)
                               .Maybe("Responses", by_table)
                               .Maybe("UnprocessedKeys", unprocessed)
                               .Maybe("Item", item)
                               .Maybe("Items", items)
                               .Maybe("LastEvaluatedKey", last)
                               .status()
                               .ok() &&
                           AddRecord(item, response.records) && AddRecord(last, next) &&
                           (by_table == nullptr || AddBatchItems(*by_table, items)) &&
                           (unprocessed == nullptr || AddUnread(*unprocessed, response.unread)) &&
                           std::all_of(items.begin(), items.end(), [&](const JsonObject* one) {
                             return AddRecord(one, response.records);
                           });
  if (!well_formed) {
    response.text = "HTTP 200 with a body that is not DynamoDB's";
    return;
  }
  response.status = StoreStatus::kDone;
  response.next = next.empty() ? Record() : std::move(next.front());
  const Json* consumed = json.As<JsonObject>()->Find("ConsumedCapacity");
  if (const JsonArray* tables = consumed == nullptr ? nullptr : consumed->As<JsonArray>()) {
    for (const Json& table_json : *tables) {
      ReadCapacity(table_json, writes, response);
    }
  } else if (consumed != nullptr) {
    ReadCapacity(*consumed, writes, response);
  }
}

}  // namespace

StoreResponse DecodeResponse(const DynamoResponse& reply, bool is_write) {
  if (reply.status <= DynamoResponse::kNoResponse) {
    return {.status = reply.status == DynamoResponse::kNotSent ? StoreStatus::kRejected
                                                               : StoreStatus::kUnknown,
            .text = reply.body};
  }
  StoreResponse response{.status = StoreStatus::kUnknown, .request_id = reply.request_id};
  const Result<Json> json = json::ParseJson(reply.body);
  if (!json.ok()) {
    response.text = fmt::format("HTTP {} with a body that is not JSON", reply.status);
  } else if (reply.status == 200) {
    ReadSuccess(*json, is_write, response);
  } else {
    ReadError(*json, reply.status, response);
  }
  return response;
}

StoreResponse MergeReads(const BatchRead& batch, std::vector<StoreResponse> reads) {
  StoreResponse merged;
  for (std::size_t i = 0; i < reads.size(); ++i) {
    StoreResponse& read = reads[i];
    if (read.status != StoreStatus::kDone) {
      merged.unread.push_back(batch.ids.at(i));
    }
    if (read.status == StoreStatus::kRejected || merged.unread.size() == reads.size()) {
      return std::move(read);
    }
    std::move(read.records.begin(), read.records.end(), std::back_inserter(merged.records));
    merged.capacity.insert(merged.capacity.end(), read.capacity.begin(), read.capacity.end());
  }
  return merged;
}

}  // namespace holdfast::orders
