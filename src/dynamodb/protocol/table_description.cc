// Writes the TableDescription structure of DynamoDB's responses.
#include "dynamodb/protocol/table_description.h"

#include <algorithm>

#include <fmt/format.h>

#include "dynamodb/protocol/stream_names.h"
#include "dynamodb/protocol/table_schema.h"
#include "dynamodb/protocol/throughput_history.h"

namespace holdfast::dynamodb {
namespace {

void WriteSetting(const items::Table& table, std::string_view name, JsonWriter& out) {
  if (const std::string_view value = FindSetting(table, name); !value.empty()) {
    out.Name(name);
    out.Raw(value);
  }
}

void WriteDefinitions(const items::Table& table, JsonWriter& out) {
  out.Name("AttributeDefinitions");
  out.BeginArray();
  for (const items::KeyPart& part : UsedDefinitions(table)) {
    out.BeginObject();
    WriteText("AttributeName", part.name, out);
    WriteText("AttributeType", values::TypeName(part.type), out);
    out.EndObject();
  }
  out.EndArray();
}

// `index` is null for the throughput of the table itself.
void WriteThroughput(const items::Table& table, const items::Index* index, WallTime now,
                     JsonWriter& out) {
  const items::Throughput& throughput = index == nullptr ? table.throughput : index->throughput;
  out.Name("ProvisionedThroughput");
  out.BeginObject();
  WriteThroughputHistory(table, index == nullptr ? "" : index->name, now, out);
  WriteInteger("ReadCapacityUnits", throughput.read, out);
  WriteInteger("WriteCapacityUnits", throughput.write, out);
  out.EndObject();
}

void WriteWarmThroughput(const items::Table& table, const items::Throughput& provisioned,
                         std::string_view passive_settings, std::string_view status,
                         JsonWriter& out) {
  out.Name(kWarmThroughput);
  out.BeginObject();
  if (!passive_settings.empty()) {
    // The braces are stripped, because the status is added to the same object.
    out.Raw(passive_settings.substr(1, passive_settings.size() - 2));
  } else {
    const items::Throughput& warm = table.pays_per_request ? kWarmOnDemand : provisioned;
    WriteInteger("ReadUnitsPerSecond", warm.read, out);
    WriteInteger("WriteUnitsPerSecond", warm.write, out);
  }
  WriteText("Status", status, out);
  out.EndObject();
}

void WriteProjection(const items::Index& index, JsonWriter& out) {
  out.Name("Projection");
  out.BeginObject();
  WriteText("ProjectionType",
            index.projection == items::ProjectionType::kAll        ? "ALL"
            : index.projection == items::ProjectionType::kKeysOnly ? "KEYS_ONLY"
                                                                   : "INCLUDE",
            out);
  if (index.projection == items::ProjectionType::kInclude) {
    out.Name("NonKeyAttributes");
    out.BeginArray();
    for (const std::string& name : index.included) {
      out.String(name);
    }
    out.EndArray();
  }
  out.EndObject();
}

std::string_view IndexStatusOf(const items::Index& index) {
  switch (index.state) {
    case items::IndexState::kCreating:
      return "CREATING";
    case items::IndexState::kActive:
      return "ACTIVE";
    case items::IndexState::kDeleting:
      return "DELETING";
  }
  return "ACTIVE";
}

void WriteIndex(const items::Table& table, const items::Index& index, const Context& context,
                std::string_view table_status, JsonWriter& out) {
  out.BeginObject();
  WriteText("IndexName", index.name, out);
  WriteKeySchema(index.key, out);
  WriteProjection(index, out);
  if (!index.local) {
    const std::string_view status =
        table_status == "CREATING" ? table_status : IndexStatusOf(index);
    WriteText("IndexStatus", status, out);
    if (index.state == items::IndexState::kCreating) {
      out.Name("Backfilling");
      out.Bool(true);
    }
    WriteThroughput(table, &index, context.now, out);
    if (const std::string_view limits =
            FindSetting(table, IndexSettingName(index.name, kOnDemandThroughput));
        !limits.empty()) {
      out.Name(kOnDemandThroughput);
      out.Raw(limits);
    }
    WriteWarmThroughput(table, index.throughput,
                        FindSetting(table, IndexSettingName(index.name, kWarmThroughput)), status,
                        out);
  }
  WriteInteger("IndexSizeBytes", index.bytes, out);
  WriteInteger("ItemCount", index.count, out);
  WriteText("IndexArn", TableArn(context, table.name) + "/index/" + index.name, out);
  out.EndObject();
}

void DescribeIndexes(const items::Table& table, const Context& context, bool local,
                     std::string_view table_status, JsonWriter& out) {
  const auto wanted = [local](const items::Index& index) { return index.local == local; };
  if (std::none_of(table.indexes.begin(), table.indexes.end(), wanted)) {
    return;
  }
  out.Name(local ? "LocalSecondaryIndexes" : "GlobalSecondaryIndexes");
  out.BeginArray();
  for (const items::Index& index : table.indexes) {
    if (wanted(index)) {
      WriteIndex(table, index, context, table_status, out);
    }
  }
  out.EndArray();
}

// A table that has always been provisioned has no billing summary.
void WriteBilling(const items::Table& table, JsonWriter& out) {
  if (FindSetting(table, kBilledByRequestSince).empty()) {
    return;
  }
  out.Name("BillingModeSummary");
  out.BeginObject();
  WriteText("BillingMode", table.pays_per_request ? "PAY_PER_REQUEST" : "PROVISIONED", out);
  WriteSetting(table, kBilledByRequestSince, out);
  out.EndObject();
}

// The ARN and the label remain after the stream has been disabled.
void WriteStream(const items::Table& table, const Context& context, JsonWriter& out) {
  if (!table.stream.has_value()) {
    return;
  }
  if (table.stream->enabled) {
    out.Name(kStreamSpecification);
    out.BeginObject();
    out.Name("StreamEnabled");
    out.Bool(true);
    WriteText("StreamViewType", StreamViewName(table.stream->view), out);
    out.EndObject();
  }
  WriteText("LatestStreamLabel", table.stream->label, out);
  WriteText("LatestStreamArn", StreamArn(context, {table.name, table.stream->label}), out);
}

// Writes the members that the descriptions of existing and deleted tables share.
void WriteCommon(const items::Table& table, const Context& context, std::string_view status,
                 JsonWriter& out) {
  WriteText("TableName", table.name, out);
  WriteText("TableStatus", status, out);
  WriteText("TableArn", TableArn(context, table.name), out);
  WriteText("TableId", table.uuid, out);
  WriteInteger("TableSizeBytes", table.bytes, out);
  WriteInteger("ItemCount", table.count, out);
  WriteThroughput(table, nullptr, context.now, out);
  WriteBilling(table, out);
  WriteSetting(table, kTableClassSummary, out);
  out.Name("DeletionProtectionEnabled");
  out.Bool(table.deletion_protected);
  WriteStream(table, context, out);
}

}  // namespace

std::string IndexSettingName(std::string_view index, std::string_view setting) {
  return index.empty() ? std::string(setting) : fmt::format("{}/{}", index, setting);
}

std::string FormatEpochSeconds(WallTime time) {
  const std::int64_t millis = ToMillis(time.time_since_epoch());
  return fmt::format("{}.{:03}", millis / 1000, millis % 1000);
}

std::string_view FindSetting(const items::Table& table, std::string_view name) {
  const auto found = std::find_if(table.passive_settings.begin(), table.passive_settings.end(),
                                  [name](const auto& setting) { return setting.first == name; });
  return found == table.passive_settings.end() || found->second == "null" ? std::string_view()
                                                                          : found->second;
}

std::string_view StatusOf(const items::Table& table) {
  const bool changing = std::any_of(
      table.indexes.begin(), table.indexes.end(),
      [](const items::Index& index) { return index.state != items::IndexState::kActive; });
  return changing ? "UPDATING" : "ACTIVE";
}

void WriteKeySchema(const items::KeySchema& key, JsonWriter& out) {
  out.Name("KeySchema");
  out.BeginArray();
  for (const auto& [parts, type] : KeyTypes(key)) {
    for (const items::KeyPart& part : *parts) {
      out.BeginObject();
      WriteText("AttributeName", part.name, out);
      WriteText("KeyType", type, out);
      out.EndObject();
    }
  }
  out.EndArray();
}

void WriteTable(const items::Table& table, const Context& context, std::string_view status,
                JsonWriter& out) {
  out.BeginObject();
  WriteDefinitions(table, out);
  WriteKeySchema(table.key, out);
  WriteCommon(table, context, status, out);
  out.Name("CreationDateTime");
  out.Raw(FormatEpochSeconds(table.created));
  DescribeIndexes(table, context, true, status, out);
  DescribeIndexes(table, context, false, status, out);
  WriteSetting(table, kOnDemandThroughput, out);
  WriteWarmThroughput(table, table.throughput, FindSetting(table, kWarmThroughput), status, out);
  WriteSetting(table, kSseDescription, out);
  WriteSetting(table, kStreamSpecification, out);
  out.EndObject();
}

void WriteDeletedTable(const items::Table& table, const Context& context, JsonWriter& out) {
  out.BeginObject();
  WriteCommon(table, context, "DELETING", out);
  out.EndObject();
}

}  // namespace holdfast::dynamodb
