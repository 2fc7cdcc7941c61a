// Time to live, and continuous backups, which are only remembered.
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

ExpiryRequest ReadExpiry(const Members& members) {
  ExpiryRequest request;
  request.table = members.TableName();
  members.Need({"TimeToLiveSpecification"});
  if (const std::optional<Members> specification = members.Object("TimeToLiveSpecification")) {
    specification->Need({"Enabled", "AttributeName"});
    request.enabled = specification->Flag("Enabled").value_or(false);
    if (const std::optional<std::string> name = specification->Text("AttributeName")) {
      specification->constraints().Length(*name, specification->At("AttributeName"),
                                          CharacterCount(*name), 1, kAttributeNameMax);
      request.attribute = *name;
    }
  }
  return request;
}

// Nothing: it changes something.
std::string_view FaultOf(const ExpiryRequest& request, const std::string& current) {
  if (current.empty()) {
    return request.enabled ? "" : "TimeToLive is already disabled";
  }
  if (current != request.attribute) {
    return "TimeToLive is active on a different AttributeName: current AttributeName is ";
  }
  return request.enabled ? "TimeToLive is already enabled" : "";
}

// The other operations call it ResourceNotFoundException.
Reply NoTableToBackUp(const std::string& table) {
  return ErrorReply(400, "TableNotFoundException", "Table not found: " + table);
}

Reply BackupsReply(const items::Table& table) {
  const std::string_view days = Remembered(table, kRecoveryPeriod);
  JsonWriter out;
  out.BeginObject();
  out.Name("ContinuousBackupsDescription");
  out.BeginObject();
  out.Name("ContinuousBackupsStatus");
  out.String("ENABLED");  // of every table, since they can be turned on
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
  return OkReply(std::move(out));
}

}  // namespace

Reply UpdateTimeToLive(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const ExpiryRequest request = ReadExpiry(Members(json, {}, faults));
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  items::Answer<items::Table> table = NewestTable(context, request.table);
  if (const auto* found = std::get_if<items::Table>(&table)) {
    const std::string& current = found->expiry_attribute;
    if (const std::string_view fault = FaultOf(request, current); !fault.empty()) {
      return ValidationReply(std::string(fault) + (fault.ends_with(' ') ? current : ""));
    }
    items::TableChange change;
    change.table = request.table;
    change.expiry_attribute = request.enabled ? request.attribute : "";
    table = context.store.ChangeTable(change);
  }
  if (const auto* refused = std::get_if<items::Refused>(&table)) {
    return RefusalReply(*refused);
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
  return OkReply(std::move(out));
}

Reply DescribeTimeToLive(const Context& context, const JsonObject& json) {
  return AboutTable(context, json, [](const items::Table& table, JsonWriter& out) {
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

Reply DescribeContinuousBackups(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const std::string name = Members(json, {}, faults).TableName();
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  const items::Answer<items::Table> table = FindTable(context, name);
  const auto* found = std::get_if<items::Table>(&table);
  return found == nullptr ? NoTableToBackUp(name) : BackupsReply(*found);
}

Reply UpdateContinuousBackups(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const Members members(json, {}, faults);
  const std::string name = members.TableName();
  std::optional<std::int64_t> days;
  bool enabled = false;
  members.Need({"PointInTimeRecoverySpecification"});
  if (const auto specification = members.Object("PointInTimeRecoverySpecification")) {
    specification->Need({"PointInTimeRecoveryEnabled"});
    enabled = specification->Flag("PointInTimeRecoveryEnabled").value_or(false);
    days = specification->Integer(kRecoveryPeriod);
    if (days.has_value()) {
      specification->constraints().Range(*days, specification->At(kRecoveryPeriod), 1,
                                         kRecoveryDaysMax);
    }
  }
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  if (!enabled && days.has_value()) {
    return ValidationReply(
        "Invalid Request: Cannot specify RecoveryPeriodInDays when disabling point-in-time "
        "recovery.");
  }
  items::TableChange change;
  change.table = name;
  change.remembered.emplace_back(
      kRecoveryPeriod, enabled ? std::to_string(days.value_or(kRecoveryDaysMax)) : "null");
  const items::Answer<items::Table> changed = context.store.ChangeTable(change);
  const auto* table = std::get_if<items::Table>(&changed);
  return table == nullptr ? NoTableToBackUp(name) : BackupsReply(*table);
}

}  // namespace holdfast::dynamodb
