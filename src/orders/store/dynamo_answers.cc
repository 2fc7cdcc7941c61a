// Whatever is not understood here is an unknown outcome, from which nothing follows.
#include <array>
#include <string_view>

#include <fmt/core.h>

#include "dynamodb/protocol/value_json.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {
namespace {

struct ErrorRow {
  std::string_view type;
  Verdict verdict;
  Reason reason = Reason::kNone;  // of a single write
};
constexpr std::array<ErrorRow, 20> kErrors = {{
    {"TransactionCanceledException", Verdict::kRefused},
    {"ConditionalCheckFailedException", Verdict::kRefused, Reason::kCondition},
    {"TransactionConflictException", Verdict::kRefused, Reason::kConflict},
    {"ReplicatedWriteConflictException", Verdict::kRefused, Reason::kConflict},
    {"ProvisionedThroughputExceededException", Verdict::kThrottled},
    {"RequestLimitExceeded", Verdict::kThrottled},
    {"ThrottlingException", Verdict::kThrottled},
    {"LimitExceededException", Verdict::kThrottled},
    {"TransactionInProgressException", Verdict::kInProgress},
    {"IdempotentParameterMismatchException", Verdict::kTokenMismatch},
    {"ValidationException", Verdict::kRejected},
    {"SerializationException", Verdict::kRejected},
    {"UnknownOperationException", Verdict::kRejected},
    {"ResourceNotFoundException", Verdict::kRejected},
    {"AccessDeniedException", Verdict::kRejected},
    {"UnrecognizedClientException", Verdict::kRejected},
    {"InvalidSignatureException", Verdict::kRejected},
    {"IncompleteSignatureException", Verdict::kRejected},
    {"MissingAuthenticationTokenException", Verdict::kRejected},
    {"ExpiredTokenException", Verdict::kRejected},
}};

constexpr std::array<std::pair<std::string_view, Reason>, 6> kReasons = {{
    {"ConditionalCheckFailed", Reason::kCondition},
    {"TransactionConflict", Reason::kConflict},
    {"ProvisionedThroughputExceeded", Reason::kThrottled},
    {"ThrottlingError", Reason::kThrottled},
    {"ValidationError", Reason::kInvalid},
    {"ItemCollectionSizeLimitExceeded", Reason::kInvalid},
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

// The first line, and not all of a long one. The lines behind that of a wrong signature repeat the
// session token.
std::string Brief(const std::string& message) {
  std::size_t end = std::min({message.find('\n'), message.size(), std::size_t{400}});
  while (end > 0 && (static_cast<unsigned char>(message[end]) & 0xC0U) == 0x80U) {
    --end;
  }
  return message.substr(0, end);
}

void ReadError(const Json& json, int status, Answer& answer) {
  std::string type;
  std::string message;
  std::vector<Cancellation> cancellations;
  JsonIn(json)
      .Maybe("__type", type)
      .Maybe("message", message)
      .Maybe("Message", message)
      .Maybe("CancellationReasons", cancellations);
  type.erase(0, type.rfind('#') + 1);
  answer.text =
      Brief(fmt::format("{}: {}", type.empty() ? "HTTP " + std::to_string(status) : type, message));
  const auto* row = std::find_if(kErrors.begin(), kErrors.end(),
                                 [&](const ErrorRow& one) { return one.type == type; });
  if (row == kErrors.end() || status / 100 != 4) {
    return;
  }
  answer.verdict = row->verdict;
  if (row->reason != Reason::kNone) {
    answer.reasons = {row->reason};
  }
  for (const Cancellation& one : cancellations) {
    const auto* known = std::find_if(kReasons.begin(), kReasons.end(),
                                     [&](const auto& reason) { return reason.first == one.code; });
    answer.reasons.push_back(known == kReasons.end() ? Reason::kNone : known->second);
    if (answer.reasons.back() == Reason::kInvalid) {
      answer.text = Brief(type + ": " + one.message);
    }
  }
  if (!cancellations.empty()) {
    AddRecord(cancellations.front().item, answer.records);
  }
}

void ReadCapacity(const Json& json, bool writes, Answer& answer) {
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
  // All that tells a replay from the first time.
  if (writes && read > 0 && written == 0) {
    answer.verdict = Verdict::kReplayed;
    writes = false;
  }
  for (const Index index : {Index::kOpen, Index::kByCustomer}) {
    if (const Json* of_index = indexes == nullptr ? nullptr : indexes->Find(NameOf(index))) {
      double units = 0;
      JsonIn(*of_index).Maybe("CapacityUnits", units);
      answer.capacity.push_back({*table, index, writes, units});
      all -= units;
    }
  }
  if (all > 0) {
    answer.capacity.push_back({*table, Index::kNone, writes, all});
  }
}

void ReadSuccess(const Json& json, bool writes, Answer& answer) {
  const JsonObject* item = nullptr;
  const JsonObject* last = nullptr;
  std::vector<const JsonObject*> items;
  std::vector<Record> next;
  const bool whole = JsonIn(json)
                         .Maybe("Item", item)
                         .Maybe("Items", items)
                         .Maybe("LastEvaluatedKey", last)
                         .status()
                         .ok() &&
                     AddRecord(item, answer.records) && AddRecord(last, next) &&
                     std::all_of(items.begin(), items.end(), [&](const JsonObject* one) {
                       return AddRecord(one, answer.records);
                     });
  if (!whole) {
    answer.text = "HTTP 200 with a body that is not DynamoDB's";
    return;
  }
  answer.verdict = Verdict::kDone;
  answer.next = next.empty() ? Record() : std::move(next.front());
  const Json* consumed = json.As<JsonObject>()->Find("ConsumedCapacity");
  if (const JsonArray* of_tables = consumed == nullptr ? nullptr : consumed->As<JsonArray>()) {
    for (const Json& of_table : *of_tables) {
      ReadCapacity(of_table, writes, answer);
    }
  } else if (consumed != nullptr) {
    ReadCapacity(*consumed, writes, answer);
  }
}

}  // namespace

Answer AnswerOf(const WireReply& reply, bool of_a_write) {
  if (reply.status <= WireReply::kSilence) {
    return {.verdict = reply.status == WireReply::kNotSent ? Verdict::kRejected : Verdict::kUnknown,
            .text = reply.body};
  }
  Answer answer{.verdict = Verdict::kUnknown, .request_id = reply.request_id};
  const Result<Json> json = json::ParseJson(reply.body);
  if (!json.ok()) {
    answer.text = fmt::format("HTTP {} with a body that is not JSON", reply.status);
  } else if (reply.status == 200) {
    ReadSuccess(*json, of_a_write, answer);
  } else {
    ReadError(*json, reply.status, answer);
  }
  return answer;
}

}  // namespace holdfast::orders
