// Reads and validates the table settings that are stored but have no effect.
#include "dynamodb/protocol/table_settings.h"

#include <fmt/format.h>

#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

struct Unit {
  std::string_view name;
  std::int64_t default_value = 0;  // 0 omits the member
};

// Returns JSON such as {"MaxReadRequestUnits":5}, or "null" if the request sets none of the units.
std::string ReadUnits(const MemberReader& owner, std::initializer_list<Unit> units) {
  JsonWriter out;
  bool any = false;
  out.BeginObject();
  for (const Unit& unit : units) {
    const std::int64_t sent = owner.Integer(unit.name).value_or(0);  // -1 removes a limit.
    any = any || sent > 0;
    if (const std::int64_t number = sent > 0 ? sent : unit.default_value; number > 0) {
      out.Name(unit.name);
      out.Integer(number);
    }
  }
  out.EndObject();
  return any ? out.Take() : "null";
}

std::string KeyArn(const Context& context, const std::string& key) {
  if (key.starts_with("arn:")) {
    return key;
  }
  return fmt::format("arn:aws:kms:{}:{}:{}", context.api_request.region,
                     context.api_request.account, key.starts_with("alias/") ? key : "key/" + key);
}

items::Outcome<std::string> DescribeEncryption(const SettingsRequest::Encryption& encryption,
                                               const Context& context) {
  if (!encryption.enabled) {
    if (encryption.type.has_value()) {
      return InvalidParameters("SSEType can not be specified if Enabled is false");
    }
    if (encryption.key.has_value()) {
      return InvalidParameters("KMSMasterKeyId can not be specified if Enabled is false");
    }
    return std::string("null");
  }
  if (encryption.type == "AES256") {
    return InvalidParameters("SSEType AES256 is not supported");
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("Status");
  out.String("ENABLED");
  out.Name("SSEType");
  out.String("KMS");
  out.Name("KMSMasterKeyArn");
  out.String(KeyArn(context, encryption.key.value_or("alias/aws/dynamodb")));
  out.EndObject();
  return out.Take();
}

// Returns the TableClassSummary. `changed` is false for a new table.
std::string DescribeClass(const std::string& table_class, const Context& context, bool changed) {
  JsonWriter out;
  out.BeginObject();
  out.Name("TableClass");
  out.String(table_class);
  if (changed) {
    out.Name("LastUpdateDateTime");
    out.Raw(FormatEpochSeconds(context.now));
  }
  out.EndObject();
  return out.Take();
}

}  // namespace

Settings ReadThroughputSettings(const MemberReader& owner, const std::string& index) {
  Settings settings;
  const auto read = [&](std::string_view name, std::initializer_list<Unit> units) {
    if (const std::optional<MemberReader> object = owner.Object(name)) {
      settings.emplace_back(IndexSettingName(index, name), ReadUnits(*object, units));
    }
  };
  read(kOnDemandThroughput, {{"MaxReadRequestUnits"}, {"MaxWriteRequestUnits"}});
  read(kWarmThroughput,
       {{"ReadUnitsPerSecond", kWarmOnDemand.read}, {"WriteUnitsPerSecond", kWarmOnDemand.write}});
  return settings;
}

SettingsRequest ReadSettings(const MemberReader& request) {
  SettingsRequest settings;
  if (const std::optional<MemberReader> encryption = request.Object("SSESpecification")) {
    settings.encryption = {.enabled = encryption->Bool("Enabled").value_or(false),
                           .type = encryption->Enum("SSEType", {"AES256", "KMS"}),
                           .key = encryption->String("KMSMasterKeyId")};
  }
  settings.table_class = request.String("TableClass");
  settings.throughput = ReadThroughputSettings(request);
  return settings;
}

items::Outcome<Settings> MakeSettings(const SettingsRequest& request, const Context& context,
                                      const items::Table* old) {
  Settings settings = request.throughput;
  if (request.table_class.has_value()) {
    if (request.table_class != "STANDARD" && request.table_class != "STANDARD_INFREQUENT_ACCESS") {
      return MakeFailure(
          "Invalid table-class parameter provided. Please try again with a valid "
          "table-class value: [STANDARD, STANDARD_INFREQUENT_ACCESS].");
    }
    settings.emplace_back(kTableClassSummary,
                          DescribeClass(*request.table_class, context, old != nullptr));
  }
  if (request.encryption.has_value()) {
    items::Outcome<std::string> described = DescribeEncryption(*request.encryption, context);
    if (auto* failure = std::get_if<items::Failure>(&described)) {
      return std::move(*failure);
    }
    settings.emplace_back(kSseDescription, std::get<std::string>(std::move(described)));
  }
  return settings;
}

}  // namespace holdfast::dynamodb
