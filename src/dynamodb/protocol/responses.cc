#include <array>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/transaction.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

struct Fault {
  std::string_view type;
  std::string_view space;
  bool capital = false;  // its text is the member `Message`
};
constexpr std::string_view kDynamoDb = "com.amazonaws.dynamodb.v20120810#";
constexpr std::string_view kCoralService = "com.amazon.coral.service#";
constexpr std::array kFaults = {
    Fault{"ValidationException", "com.amazon.coral.validate#"},
    Fault{"SerializationException", kCoralService, true},
    Fault{"UnknownOperationException", kCoralService},
    Fault{"InvalidSignatureException", kCoralService},
    Fault{"ThrottlingException", "com.amazon.coral.availability#"},
    Fault{"TransactionCanceledException", kDynamoDb, true},
    Fault{"TransactionInProgressException", kDynamoDb, true},
    Fault{"IdempotentParameterMismatchException", kDynamoDb, true},
};

Fault FaultNamed(std::string_view type) {
  const auto* const found = std::find_if(kFaults.begin(), kFaults.end(),
                                         [type](const Fault& fault) { return fault.type == type; });
  return found == kFaults.end() ? Fault{type, kDynamoDb} : *found;
}

// `,"Item":{...}`
std::string ItemMember(const std::optional<values::Map>& item) {
  if (!item.has_value()) {
    return {};
  }
  JsonWriter out;
  WriteItem(*item, out);
  return R"(,"Item":)" + out.Take();
}

std::string ReasonsMember(const std::vector<items::Reason>& reasons) {
  JsonWriter out;
  out.BeginArray();
  for (const items::Reason& reason : reasons) {
    out.BeginObject();
    if (reason.item.has_value()) {
      out.Name("Item");
      WriteItem(*reason.item, out);
    }
    out.Name("Code");
    out.String(items::ReasonName(reason.code));
    if (reason.code != items::ReasonCode::kNone) {
      out.Name("Message");
      out.String(reason.message);
    }
    out.EndObject();
  }
  out.EndArray();
  return R"(,"CancellationReasons":)" + out.Take();
}

const char* TypeOf(items::Refusal why) {
  switch (why) {
    case items::Refusal::kValidation:
      return "ValidationException";
    case items::Refusal::kNotFound:
      return "ResourceNotFoundException";
    case items::Refusal::kInUse:
      return "ResourceInUseException";
    case items::Refusal::kConditionFailed:
      return "ConditionalCheckFailedException";
    case items::Refusal::kConflict:
      return "TransactionConflictException";
    case items::Refusal::kCanceled:
      return "TransactionCanceledException";
    case items::Refusal::kInProgress:
      return "TransactionInProgressException";
    case items::Refusal::kTokenReused:
      return "IdempotentParameterMismatchException";
    case items::Refusal::kCollectionTooLarge:
      return "ItemCollectionSizeLimitExceededException";
    case items::Refusal::kLimitExceeded:
      return "LimitExceededException";
    case items::Refusal::kStorage:
      break;
  }
  return "InternalServerError";
}

}  // namespace

Reply ErrorReply(int status, std::string_view type, std::string_view message,
                 std::string_view more) {
  const std::string_view name = type.substr(type.find('#') + 1);  // all of it, if there is none
  const Fault fault = FaultNamed(name);
  JsonWriter out;
  out.BeginObject();
  out.Name("__type");
  out.String(name == type ? fmt::format("{}{}", fault.space, name) : std::string(type));
  if (!message.empty()) {
    out.Name(fault.capital ? "Message" : "message");
    out.String(message);
  }
  Reply reply;
  reply.status = status;
  reply.body = out.Take();
  reply.body.append(more);
  reply.body.push_back('}');
  reply.error = name;
  return reply;
}

Reply ValidationReply(std::string_view message) {
  return ErrorReply(400, "ValidationException", message);
}

Reply RefusalReply(const items::Refused& refused) {
  const bool canceled = refused.why == items::Refusal::kCanceled;
  return ErrorReply(refused.why == items::Refusal::kStorage ? 500 : 400, TypeOf(refused.why),
                    refused.message,
                    canceled ? ReasonsMember(refused.reasons) : ItemMember(refused.item));
}

Reply OkReply(JsonWriter&& writer) {
  Reply reply;
  reply.body = writer.Take();
  return reply;
}

std::string TableArn(const Context& context, std::string_view table) {
  return fmt::format("arn:aws:dynamodb:{}:{}:table/{}", context.call.region, context.call.account,
                     table);
}

}  // namespace holdfast::dynamodb
