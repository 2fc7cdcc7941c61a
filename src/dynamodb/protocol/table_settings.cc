#include "dynamodb/protocol/table_settings.h"

#include <fmt/format.h>

#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

struct Unit {
  std::string_view name;
  std::int64_t otherwise = 0;  // 0: it is left out
};

// {"MaxReadRequestUnits":5}, or "null" if the request names none.
std::string ReadUnits(const Members& owner, std::initializer_list<Unit> units) {
  JsonWriter out;
  bool any = false;
  out.BeginObject();
  for (const Unit& unit : units) {
    const std::int64_t sent = owner.Integer(unit.name).value_or(0);  // -1 takes a limit away
    any = any || sent > 0;
    if (const std::int64_t number = sent > 0 ? sent : unit.otherwise; number > 0) {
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
  return fmt::format("arn:aws:kms:{}:{}:{}", context.call.region, context.call.account,
                     key.starts_with("alias/") ? key : "key/" + key);
}

items::Answer<std::string> DescribeEncryption(const SettingsRequest::Encryption& encryption,
                                              const Context& context) {
  if (!encryption.enabled) {
    if (encryption.type.has_value()) {
      return Invalid("SSEType can not be specified if Enabled is false");
    }
    if (encryption.key.has_value()) {
      return Invalid("KMSMasterKeyId can not be specified if Enabled is false");
    }
    return std::string("null");
  }
  if (encryption.type == "AES256") {
    return Invalid("SSEType AES256 is not supported");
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

// Of a table that is made with it, or changed to it.
std::string DescribeClass(const std::string& table_class, const Context& context, bool changed) {
  JsonWriter out;
  out.BeginObject();
  out.Name("TableClass");
  out.String(table_class);
  if (changed) {
    out.Name("LastUpdateDateTime");
    out.Raw(SecondsOf(context.now));
  }
  out.EndObject();
  return out.Take();
}

items::Answer<std::string> DescribeStream(const SettingsRequest::Stream& stream,
                                          const Context& context, const items::Table* old) {
  if (!stream.enabled) {
    if (stream.has_view) {
      return Invalid(old == nullptr ? "Table is being created with a stream disabled, "
                                      "UpdateViewType should not be specified"
                                    : "If stream is being disabled, then UpdateViewType must not "
                                      "be specified");
    }
    return std::string("null");
  }
  if (!context.options.ignore_streams) {
    return Invalid(
        "This server has no streams: StreamEnabled must be false. With its option "
        "--ignore-streams it takes such tables and leaves the stream disabled");
  }
  return std::string(R"({"StreamEnabled":false})");
}

}  // namespace

Settings ReadThroughputSettings(const Members& owner, const std::string& index) {
  Settings settings;
  const auto read = [&](std::string_view name, std::initializer_list<Unit> units) {
    if (const std::optional<Members> object = owner.Object(name)) {
      settings.emplace_back(index.empty() ? name : NameOfIndexSetting(index, name),
                            ReadUnits(*object, units));
    }
  };
  read(kOnDemandThroughput, {{"MaxReadRequestUnits"}, {"MaxWriteRequestUnits"}});
  read(kWarmThroughput,
       {{"ReadUnitsPerSecond", kWarmOnDemand.read}, {"WriteUnitsPerSecond", kWarmOnDemand.write}});
  return settings;
}

SettingsRequest ReadSettings(const Members& request) {
  SettingsRequest settings;
  if (const std::optional<Members> encryption = request.Object("SSESpecification")) {
    settings.encryption = {.enabled = encryption->Flag("Enabled").value_or(false),
                           .type = encryption->Choice("SSEType", {"AES256", "KMS"}),
                           .key = encryption->Text("KMSMasterKeyId")};
  }
  if (const std::optional<Members> stream = request.Object("StreamSpecification")) {
    stream->Need({"StreamEnabled"});
    settings.stream = {
        .enabled = stream->Flag("StreamEnabled").value_or(false),
        .has_view = stream
                        ->Choice("StreamViewType",
                                 {"OLD_IMAGE", "KEYS_ONLY", "NEW_AND_OLD_IMAGES", "NEW_IMAGE"})
                        .has_value()};
  }
  settings.table_class = request.Text("TableClass");
  settings.throughput = ReadThroughputSettings(request);
  return settings;
}

items::Answer<Settings> MakeSettings(const SettingsRequest& request, const Context& context,
                                     const items::Table* old) {
  Settings settings = request.throughput;
  if (request.table_class.has_value()) {
    if (request.table_class != "STANDARD" && request.table_class != "STANDARD_INFREQUENT_ACCESS") {
      return Refuse(
          "Invalid table-class parameter provided. Please try again with a valid "
          "table-class value: [STANDARD, STANDARD_INFREQUENT_ACCESS].");
    }
    settings.emplace_back(kTableClassSummary,
                          DescribeClass(*request.table_class, context, old != nullptr));
  }
  const auto add = [&settings](std::string_view name, items::Answer<std::string>&& described) {
    if (auto* refused = std::get_if<items::Refused>(&described)) {
      return std::optional(std::move(*refused));
    }
    settings.emplace_back(name, std::get<std::string>(std::move(described)));
    return std::optional<items::Refused>();
  };
  std::optional<items::Refused> refused;
  if (request.encryption.has_value()) {
    refused = add(kSseDescription, DescribeEncryption(*request.encryption, context));
  }
  if (!refused.has_value() && request.stream.has_value()) {
    refused = add(kStreamSpecification, DescribeStream(*request.stream, context, old));
  }
  if (refused.has_value()) {
    return *std::move(refused);
  }
  return settings;
}

}  // namespace holdfast::dynamodb
