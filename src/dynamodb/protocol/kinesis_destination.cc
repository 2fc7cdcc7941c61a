// Implements the operations on a table's Kinesis streaming destination. The destination is stored
// and described, but nothing is sent to it. A table remembers only its latest destination.
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"
#include "dynamodb/protocol/table_settings.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kKinesisArnMin = 37;
constexpr std::size_t kKinesisArnMax = 1024;
constexpr std::string_view kPrecisionMember = "ApproximateCreationDateTimePrecision";

// These are entries of Table::passive_settings.
constexpr std::string_view kKinesisArn = "KinesisStreamArn";
constexpr std::string_view kKinesisStatus = "KinesisDestinationStatus";
constexpr std::string_view kKinesisPrecision = "KinesisPrecision";

struct DestinationRequest {
  std::string table;
  std::string arn;
  std::optional<std::string> precision;
};

// What distinguishes the three operations that change a destination.
struct DestinationOperation {
  // The member of the request and of the response that contains the precision.
  std::string_view configuration;
  // The response has DynamoDB's transitional status, although the change is complete.
  std::string_view status;
  // Returns the settings to store, or why the table's destination does not allow the request.
  items::Outcome<Settings> (*decide)(const DestinationRequest&, const items::Table&);
};

// Returns the stored form of a setting, which is JSON.
std::string EncodeSetting(const std::optional<std::string>& text) {
  if (!text.has_value()) {
    return "null";
  }
  JsonWriter out;
  out.String(*text);
  return out.Take();
}

bool HasSetting(const items::Table& table, std::string_view name, const std::string& text) {
  return FindSetting(table, name) == EncodeSetting(text);
}

// DynamoDB begins the message in this way for all three operations.
items::Failure DestinationStateFailure(std::string_view reason) {
  return MakeFailure(fmt::format(
      "Table is not in a valid state to enable Kinesis Streaming Destination: {}", reason));
}

items::Outcome<Settings> DecideEnable(const DestinationRequest& request,
                                      const items::Table& table) {
  if (HasSetting(table, kKinesisStatus, "ACTIVE")) {
    return DestinationStateFailure(
        "EnableKinesisStreamingDestination must be DISABLED or ENABLE_FAILED to perform ENABLE "
        "operation.");
  }
  return Settings{{std::string(kKinesisArn), EncodeSetting(request.arn)},
                  {std::string(kKinesisStatus), EncodeSetting("ACTIVE")},
                  {std::string(kKinesisPrecision), EncodeSetting(request.precision)}};
}

items::Outcome<Settings> DecideDisable(const DestinationRequest& request,
                                       const items::Table& table) {
  if (!HasSetting(table, kKinesisArn, request.arn) ||
      !HasSetting(table, kKinesisStatus, "ACTIVE")) {
    return DestinationStateFailure(
        "KinesisStreamingDestination must be ACTIVE to perform DISABLE operation.");
  }
  return Settings{{std::string(kKinesisStatus), EncodeSetting("DISABLED")},
                  {std::string(kKinesisPrecision), EncodeSetting(std::nullopt)}};
}

items::Outcome<Settings> DecideUpdate(const DestinationRequest& request,
                                      const items::Table& table) {
  if (!request.precision.has_value()) {
    return InvalidParameters(
        fmt::format("UpdateKinesisStreamingConfiguration must contain {}", kPrecisionMember));
  }
  if (!HasSetting(table, kKinesisArn, request.arn)) {
    return DestinationStateFailure(fmt::format(
        "No streaming destination with streamArn: {} found for table with tableName: {}",
        request.arn, table.name));
  }
  if (!HasSetting(table, kKinesisStatus, "ACTIVE")) {
    return DestinationStateFailure(
        fmt::format("Kinesis streaming is not in ACTIVE state. Updates are only allowed in ACTIVE "
                    "state. TableName: {}, kdsArn: {}",
                    table.name, request.arn));
  }
  if (HasSetting(table, kKinesisPrecision, *request.precision)) {
    return MakeFailure(fmt::format(
        "Invalid Request: Precision is already set to the desired value of {} for tableId: {}, "
        "kdsArn: {}",
        *request.precision, table.uuid, request.arn));
  }
  return Settings{{std::string(kKinesisPrecision), EncodeSetting(request.precision)}};
}

DestinationRequest ReadDestination(const MemberReader& members, std::string_view configuration) {
  DestinationRequest request;
  request.table = members.TableName();
  members.Require({"StreamArn"});
  if (const std::optional<std::string> arn = members.String("StreamArn")) {
    members.constraints().Length(*arn, members.PathTo("StreamArn"), CharacterCount(*arn),
                                 kKinesisArnMin, kKinesisArnMax);
    request.arn = *arn;
  }
  if (const std::optional<MemberReader> object = members.Object(configuration)) {
    request.precision = object->Enum(kPrecisionMember, {"MILLISECOND", "MICROSECOND"});
  }
  return request;
}

ApiResponse ChangeDestination(const DestinationOperation& operation, const Context& context,
                              const JsonObject& json) {
  RequestErrors errors;
  const DestinationRequest request =
      ReadDestination(MemberReader(json, {}, errors), operation.configuration);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  items::Outcome<items::Table> table = FindUncommittedTable(context, request.table);
  if (const auto* found = std::get_if<items::Table>(&table)) {
    items::Outcome<Settings> settings = operation.decide(request, *found);
    if (const auto* failure = std::get_if<items::Failure>(&settings)) {
      return FailureResponse(*failure);
    }
    table = context.store.ChangeTable(
        {.table = request.table, .passive_settings = std::get<Settings>(std::move(settings))},
        context.now);
  }
  if (const auto* failure = std::get_if<items::Failure>(&table)) {
    return FailureResponse(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  WriteText("TableName", request.table, out);
  WriteText("StreamArn", request.arn, out);
  WriteText("DestinationStatus", operation.status, out);
  if (request.precision.has_value()) {
    out.Name(operation.configuration);
    out.BeginObject();
    WriteText(kPrecisionMember, *request.precision, out);
    out.EndObject();
  }
  out.EndObject();
  return OkResponse(std::move(out));
}

void WriteDestination(const items::Table& table, JsonWriter& out) {
  const auto write = [&](std::string_view member, std::string_view setting) {
    if (const std::string_view value = FindSetting(table, setting); !value.empty()) {
      out.Name(member);
      out.Raw(value);
    }
  };
  out.BeginObject();
  write("StreamArn", kKinesisArn);
  write("DestinationStatus", kKinesisStatus);
  write(kPrecisionMember, kKinesisPrecision);
  out.EndObject();
}

}  // namespace

ApiResponse EnableKinesisStreamingDestination(const Context& context, const JsonObject& request) {
  return ChangeDestination({"EnableKinesisStreamingConfiguration", "ENABLING", DecideEnable},
                           context, request);
}

// This operation has the same request and response types as the one that enables.
ApiResponse DisableKinesisStreamingDestination(const Context& context, const JsonObject& request) {
  return ChangeDestination({"EnableKinesisStreamingConfiguration", "DISABLING", DecideDisable},
                           context, request);
}

ApiResponse UpdateKinesisStreamingDestination(const Context& context, const JsonObject& request) {
  return ChangeDestination({"UpdateKinesisStreamingConfiguration", "UPDATING", DecideUpdate},
                           context, request);
}

ApiResponse DescribeKinesisStreamingDestination(const Context& context, const JsonObject& request) {
  return RespondForTable(context, request, [](const items::Table& table, JsonWriter& out) {
    WriteText("TableName", table.name, out);
    out.Name("KinesisDataStreamDestinations");
    out.BeginArray();
    if (!FindSetting(table, kKinesisArn).empty()) {
      WriteDestination(table, out);
    }
    out.EndArray();
  });
}

}  // namespace holdfast::dynamodb
