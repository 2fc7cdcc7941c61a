// Implements the operations for time to live and for continuous backups. The backup setting is
// stored but has no effect.
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_operations.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::int64_t kRecoveryDaysMax = 35;

struct ExpiryRequest {
  std::string table;
  std::string attribute;
  bool enabled = false;
};

ExpiryRequest ReadExpiry(const MemberReader& members) {
  ExpiryRequest request;
  request.table = members.TableName();
  members.Require({"TimeToLiveSpecification"});
  if (const std::optional<MemberReader> specification = members.Object("TimeToLiveSpecification")) {
    specification->Require({"Enabled", "AttributeName"});
    request.enabled = specification->Bool("Enabled").value_or(false);
    if (const std::optional<std::string> name = specification->String("AttributeName")) {
      specification->constraints().Length(*name, specification->PathTo("AttributeName"),
                                          CharacterCount(*name), 1, kAttributeNameMax);
      request.attribute = *name;
    }
  }
  return request;
}

// Returns an empty string if the request is a valid change. If the message ends in a space, the
// caller appends the current attribute name.
std::string_view ExpiryErrorMessage(const ExpiryRequest& request, const std::string& current) {
  if (current.empty()) {
    return request.enabled ? "" : "TimeToLive is already disabled";
  }
  if (current != request.attribute) {
    return "TimeToLive is active on a different AttributeName: current AttributeName is ";
  }
  return request.enabled ? "TimeToLive is already enabled" : "";
}

// The backup operations use this error type instead of ResourceNotFoundException.
ApiResponse TableNotFoundResponse(const std::string& table) {
  return ErrorResponse(400, "TableNotFoundException", "Table not found: " + table);
}

ApiResponse BackupsResponse(const items::Table& table) {
  const std::string_view days = FindSetting(table, kRecoveryPeriod);
  JsonWriter out;
  out.BeginObject();
  out.Name("ContinuousBackupsDescription");
  out.BeginObject();
  out.Name("ContinuousBackupsStatus");
  // This only means that the feature is available, so it holds for every table.
  out.String("ENABLED");
  out.Name("PointInTimeRecoveryDescription");
  out.BeginObject();
  out.Name("PointInTimeRecoveryStatus");
  out.String(days.empty() ? "DISABLED" : "ENABLED");
  if (!days.empty()) {
    out.Name(kRecoveryPeriod);
    out.Raw(days);
  }
  out.EndObject();
  out.EndObject();
  out.EndObject();
  return OkResponse(std::move(out));
}

}  // namespace

ApiResponse UpdateTimeToLive(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const ExpiryRequest request = ReadExpiry(MemberReader(json, {}, errors));
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  items::Outcome<items::Table> table = FindUncommittedTable(context, request.table);
  if (const auto* found = std::get_if<items::Table>(&table)) {
    const std::string& current = found->expiry_attribute;
    if (const std::string_view error = ExpiryErrorMessage(request, current); !error.empty()) {
      return ValidationResponse(std::string(error) + (error.ends_with(' ') ? current : ""));
    }
    items::TableChange change;
    change.table = request.table;
    change.expiry_attribute = request.enabled ? request.attribute : "";
    table = context.store.ChangeTable(change, context.now);
  }
  if (const auto* failure = std::get_if<items::Failure>(&table)) {
    return FailureResponse(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("TimeToLiveSpecification");
  out.BeginObject();
  out.Name("Enabled");
  out.Bool(request.enabled);
  out.Name("AttributeName");
  out.String(request.attribute);
  out.EndObject();
  out.EndObject();
  return OkResponse(std::move(out));
}

ApiResponse DescribeTimeToLive(const Context& context, const JsonObject& json) {
  return RespondForTable(context, json, [](const items::Table& table, JsonWriter& out) {
    out.Name("TimeToLiveDescription");
    out.BeginObject();
    out.Name("TimeToLiveStatus");
    out.String(table.expiry_attribute.empty() ? "DISABLED" : "ENABLED");
    if (!table.expiry_attribute.empty()) {
      out.Name("AttributeName");
      out.String(table.expiry_attribute);
    }
    out.EndObject();
  });
}

ApiResponse DescribeContinuousBackups(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const std::string name = MemberReader(json, {}, errors).TableName();
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const items::Outcome<items::Table> table = FindCommittedTable(context, name);
  const auto* found = std::get_if<items::Table>(&table);
  return found == nullptr ? TableNotFoundResponse(name) : BackupsResponse(*found);
}

ApiResponse UpdateContinuousBackups(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const MemberReader members(json, {}, errors);
  const std::string name = members.TableName();
  std::optional<std::int64_t> days;
  bool enabled = false;
  members.Require({"PointInTimeRecoverySpecification"});
  if (const auto specification = members.Object("PointInTimeRecoverySpecification")) {
    specification->Require({"PointInTimeRecoveryEnabled"});
    enabled = specification->Bool("PointInTimeRecoveryEnabled").value_or(false);
    days = specification->Integer(kRecoveryPeriod);
    if (days.has_value()) {
      specification->constraints().Range(*days, specification->PathTo(kRecoveryPeriod), 1,
                                         kRecoveryDaysMax);
    }
  }
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  if (!enabled && days.has_value()) {
    return ValidationResponse(
        "Invalid Request: Cannot specify RecoveryPeriodInDays when disabling point-in-time "
        "recovery.");
  }
  items::TableChange change;
  change.table = name;
  change.passive_settings.emplace_back(
      kRecoveryPeriod, enabled ? std::to_string(days.value_or(kRecoveryDaysMax)) : "null");
  const items::Outcome<items::Table> changed = context.store.ChangeTable(change, context.now);
  const auto* table = std::get_if<items::Table>(&changed);
  return table == nullptr ? TableNotFoundResponse(name) : BackupsResponse(*table);
}

}  // namespace holdfast::dynamodb
