#include "dynamodb/protocol/table_operations.h"

#include <algorithm>
#include <utility>

#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::int64_t kListMax = 100;

Reply DescribeTable(const Context& context, const JsonObject& json) {
  return AboutTable(context, json, [&context](const items::Table& table, JsonWriter& out) {
    out.Name("Table");
    WriteTable(table, context, StatusOf(table), out);
  });
}

Reply DeleteTable(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const std::string name = Members(json, {}, faults).TableName();
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  const items::Answer<items::Table> deleted = context.store.DeleteTable(name);
  if (const auto* refused = std::get_if<items::Refused>(&deleted)) {
    return RefusalReply(*refused);
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("TableDescription");
  WriteDeletedTable(std::get<items::Table>(deleted), context, out);
  out.EndObject();
  return OkReply(std::move(out));
}

Reply ListTables(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const Members members(json, {}, faults);
  const std::string after = members.IndexName("ExclusiveStartTableName");
  const std::int64_t limit = members.Integer("Limit").value_or(kListMax);
  faults.constraints.Range(limit, "limit", 1, kListMax);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  const std::vector<std::string> names = context.store.Read().TableNames();
  const auto begin = std::upper_bound(names.begin(), names.end(), after);
  const auto end = begin + std::min<std::int64_t>(limit, names.end() - begin);
  JsonWriter out;
  out.BeginObject();
  out.Name("TableNames");
  out.BeginArray();
  std::for_each(begin, end, [&out](const std::string& name) { out.String(name); });
  out.EndArray();
  if (end != names.end()) {
    out.Name("LastEvaluatedTableName");
    out.String(*(end - 1));
  }
  out.EndObject();
  return OkReply(std::move(out));
}

// ---- What tools ask before they do anything else.

// The quotas of a new account. Nothing here is limited by them.
Reply DescribeLimits(const Context& /*context*/, const JsonObject& /*json*/) {
  JsonWriter out;
  out.Raw(R"({"AccountMaxReadCapacityUnits":80000,"AccountMaxWriteCapacityUnits":80000,)"
          R"("TableMaxReadCapacityUnits":40000,"TableMaxWriteCapacityUnits":40000})");
  return OkReply(std::move(out));
}

// The place that was asked: a client that looks for another one finds this server again.
Reply DescribeEndpoints(const Context& context, const JsonObject& /*json*/) {
  JsonWriter out;
  out.BeginObject();
  out.Name("Endpoints");
  out.BeginArray();
  out.BeginObject();
  out.Name("Address");
  out.String(context.call.host);
  out.Name("CachePeriodInMinutes");
  out.Integer(1440);
  out.EndObject();
  out.EndArray();
  out.EndObject();
  return OkReply(std::move(out));
}

Reply DescribeContributorInsights(const Context& context, const JsonObject& json) {
  return AboutTable(context, json, [](const items::Table& table, JsonWriter& out) {
    out.Name("TableName");
    out.String(table.name);
    out.Name("ContributorInsightsStatus");
    out.String("DISABLED");
  });
}

Reply DescribeKinesisStreamingDestination(const Context& context, const JsonObject& json) {
  return AboutTable(context, json, [](const items::Table& table, JsonWriter& out) {
    out.Name("TableName");
    out.String(table.name);
    out.Name("KinesisDataStreamDestinations");
    out.Raw("[]");
  });
}

Reply DescribeTableReplicaAutoScaling(const Context& context, const JsonObject& json) {
  return AboutTable(context, json, [](const items::Table& table, JsonWriter& out) {
    out.Name("TableAutoScalingDescription");
    out.BeginObject();
    out.Name("TableName");
    out.String(table.name);
    out.Name("TableStatus");
    out.String(StatusOf(table));
    out.Name("Replicas");
    out.Raw("[]");
    out.EndObject();
  });
}

Reply GetResourcePolicy(const Context& /*context*/, const JsonObject& json) {
  RequestFaults faults;
  const Members members(json, {}, faults);
  members.Need({"ResourceArn"});
  const std::string arn = members.Text("ResourceArn").value_or("");
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  return ErrorReply(400, "PolicyNotFoundException",
                    "Resource-based policy not found for the provided ResourceArn: " + arn);
}

template <const char* kMember>
Reply EmptyList(const Context& /*context*/, const JsonObject& /*json*/) {
  JsonWriter out;
  out.BeginObject();
  out.Name(kMember);
  out.Raw("[]");
  out.EndObject();
  return OkReply(std::move(out));
}
constexpr char kBackups[] = "BackupSummaries";
constexpr char kExports[] = "ExportSummaries";
constexpr char kGlobalTables[] = "GlobalTables";
constexpr char kImports[] = "ImportSummaryList";
constexpr char kInsights[] = "ContributorInsightsSummaries";

constexpr std::pair<std::string_view, Operation> kTableOperations[] = {
    {"CreateTable", CreateTable},
    {"DeleteTable", DeleteTable},
    {"DescribeContinuousBackups", DescribeContinuousBackups},
    {"DescribeContributorInsights", DescribeContributorInsights},
    {"DescribeEndpoints", DescribeEndpoints},
    {"DescribeKinesisStreamingDestination", DescribeKinesisStreamingDestination},
    {"DescribeLimits", DescribeLimits},
    {"DescribeTable", DescribeTable},
    {"DescribeTableReplicaAutoScaling", DescribeTableReplicaAutoScaling},
    {"DescribeTimeToLive", DescribeTimeToLive},
    {"GetResourcePolicy", GetResourcePolicy},
    {"ListBackups", EmptyList<kBackups>},
    {"ListContributorInsights", EmptyList<kInsights>},
    {"ListExports", EmptyList<kExports>},
    {"ListGlobalTables", EmptyList<kGlobalTables>},
    {"ListImports", EmptyList<kImports>},
    {"ListTables", ListTables},
    {"ListTagsOfResource", ListTagsOfResource},
    {"TagResource", TagResource},
    {"UntagResource", UntagResource},
    {"UpdateContinuousBackups", UpdateContinuousBackups},
    {"UpdateTable", UpdateTable},
    {"UpdateTimeToLive", UpdateTimeToLive},
};

}  // namespace

items::Answer<items::Table> NewestTable(const Context& context, const std::string& name) {
  items::TableChange nothing;
  nothing.table = name;
  return context.store.ChangeTable(nothing);
}

items::Answer<items::Table> FindTable(const Context& context, const std::string& name) {
  const items::Reader reader = context.store.Read();
  if (const items::Table* table = reader.FindTable(name)) {
    return *table;
  }
  return Refuse("Requested resource not found: Table: " + name + " not found",
                items::Refusal::kNotFound);
}

Reply AboutTable(const Context& context, const JsonObject& json,
                 const std::function<void(const items::Table&, JsonWriter&)>& write) {
  RequestFaults faults;
  const std::string name = Members(json, {}, faults).TableName();
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  const items::Answer<items::Table> table = FindTable(context, name);
  if (const auto* refused = std::get_if<items::Refused>(&table)) {
    return RefusalReply(*refused);
  }
  JsonWriter out;
  out.BeginObject();
  write(std::get<items::Table>(table), out);
  out.EndObject();
  return OkReply(std::move(out));
}

Reply DescriptionReply(const items::Table& table, const Context& context, std::string_view status) {
  JsonWriter out;
  out.BeginObject();
  out.Name("TableDescription");
  WriteTable(table, context, status, out);
  out.EndObject();
  return OkReply(std::move(out));
}

Operation FindTableOperation(std::string_view name) {
  const auto* found = std::find_if(std::begin(kTableOperations), std::end(kTableOperations),
                                   [name](const auto& one) { return one.first == name; });
  return found == std::end(kTableOperations) ? nullptr : found->second;
}

}  // namespace holdfast::dynamodb
