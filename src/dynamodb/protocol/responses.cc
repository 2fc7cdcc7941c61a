// Builds success and error responses in DynamoDB's format.
#include <array>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/transaction.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

struct ErrorType {
  std::string_view type;
  std::string_view prefix;
  bool capitalized_message = false;  // The member is `Message` instead of `message`.
};
constexpr std::string_view kDynamoDb = "com.amazonaws.dynamodb.v20120810#";
constexpr std::string_view kCoralService = "com.amazon.coral.service#";
constexpr std::array kErrorTypes = {
    ErrorType{"ValidationException", "com.amazon.coral.validate#"},
    ErrorType{"SerializationException", kCoralService, true},
    ErrorType{"UnknownOperationException", kCoralService},
    ErrorType{"InvalidSignatureException", kCoralService},
    ErrorType{"ThrottlingException", "com.amazon.coral.availability#"},
    ErrorType{"TransactionCanceledException", kDynamoDb, true},
    ErrorType{"TransactionInProgressException", kDynamoDb, true},
    ErrorType{"IdempotentParameterMismatchException", kDynamoDb, true},
};

ErrorType FindErrorType(std::string_view type) {
  const auto* const found =
      std::find_if(kErrorTypes.begin(), kErrorTypes.end(),
                   [type](const ErrorType& error_type) { return error_type.type == type; });
  return found == kErrorTypes.end() ? ErrorType{type, kDynamoDb} : *found;
}

// Returns `,"Item":{...}`, or an empty string if there is no item.
std::string ItemMember(const std::optional<values::Map>& item) {
  if (!item.has_value()) {
    return {};
  }
  JsonWriter out;
  WriteItem(*item, out);
  return R"(,"Item":)" + out.Take();
}

std::string ReasonsMember(const std::vector<items::CancellationReason>& reasons) {
  JsonWriter out;
  out.BeginArray();
  for (const items::CancellationReason& reason : reasons) {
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

const char* ExceptionName(items::FailureCode code) {
  switch (code) {
    case items::FailureCode::kValidation:
      return "ValidationException";
    case items::FailureCode::kNotFound:
      return "ResourceNotFoundException";
    case items::FailureCode::kInUse:
      return "ResourceInUseException";
    case items::FailureCode::kConditionFailed:
      return "ConditionalCheckFailedException";
    case items::FailureCode::kConflict:
      return "TransactionConflictException";
    case items::FailureCode::kCanceled:
      return "TransactionCanceledException";
    case items::FailureCode::kInProgress:
      return "TransactionInProgressException";
    case items::FailureCode::kTokenReused:
      return "IdempotentParameterMismatchException";
    case items::FailureCode::kLimitExceeded:
      return "LimitExceededException";
    case items::FailureCode::kIteratorExpired:
      return "ExpiredIteratorException";
    case items::FailureCode::kTrimmed:
      return "TrimmedDataAccessException";
    case items::FailureCode::kStorage:
      break;
  }
  return "InternalServerError";
}

}  // namespace

ApiResponse ErrorResponse(int status, std::string_view type, std::string_view message,
                          std::string_view more) {
  // Without a '#', npos + 1 is 0, which selects the whole string.
  const std::string_view name = type.substr(type.find('#') + 1);
  const ErrorType error_type = FindErrorType(name);
  JsonWriter out;
  out.BeginObject();
  out.Name("__type");
  out.String(name == type ? fmt::format("{}{}", error_type.prefix, name) : std::string(type));
  if (!message.empty()) {
    out.Name(error_type.capitalized_message ? "Message" : "message");
    out.String(message);
  }
  ApiResponse response;
  response.status = status;
  response.body = out.Take();
  response.body.append(more);
  response.body.push_back('}');
  response.error = name;
  return response;
}

ApiResponse ValidationResponse(std::string_view message) {
  return ErrorResponse(400, "ValidationException", message);
}

ApiResponse FailureResponse(const items::Failure& failure) {
  const bool canceled = failure.code == items::FailureCode::kCanceled;
  return ErrorResponse(failure.code == items::FailureCode::kStorage ? 500 : 400,
                       ExceptionName(failure.code), failure.message,
                       canceled ? ReasonsMember(failure.reasons) : ItemMember(failure.item));
}

ApiResponse OkResponse(JsonWriter&& writer) {
  ApiResponse response;
  response.body = writer.Take();
  return response;
}

void WriteText(std::string_view name, std::string_view text, JsonWriter& out) {
  out.Name(name);
  out.String(text);
}

void WriteInteger(std::string_view name, std::int64_t number, JsonWriter& out) {
  out.Name(name);
  out.Integer(number);
}

std::string TableArn(const Context& context, std::string_view table) {
  return fmt::format("arn:aws:dynamodb:{}:{}:table/{}", context.api_request.region,
                     context.api_request.account, table);
}

}  // namespace holdfast::dynamodb
