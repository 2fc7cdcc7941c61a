// Implements the simple table operations, and lists all table operations.
#include "dynamodb/protocol/table_operations.h"

#include <algorithm>
#include <utility>

#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::int64_t kListMax = 100;

ApiResponse DescribeTable(const Context& context, const JsonObject& json) {
  return RespondForTable(context, json, [&context](const items::Table& table, JsonWriter& out) {
    out.Name("Table");
    WriteTable(table, context, StatusOf(table), out);
  });
}

ApiResponse DeleteTable(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const std::string name = MemberReader(json, {}, errors).TableName();
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const items::Outcome<items::Table> deleted = context.store.DeleteTable(name, context.now);
  if (const auto* failure = std::get_if<items::Failure>(&deleted)) {
    return FailureResponse(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("TableDescription");
  WriteDeletedTable(std::get<items::Table>(deleted), context, out);
  out.EndObject();
  return OkResponse(std::move(out));
}

ApiResponse ListTables(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const MemberReader members(json, {}, errors);
  const std::string after = members.IndexName("ExclusiveStartTableName");
  const std::int64_t limit = members.Integer("Limit").value_or(kListMax);
  errors.constraints.Range(limit, "limit", 1, kListMax);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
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
  return OkResponse(std::move(out));
}

// ---- Operations that infrastructure tools call routinely. Their responses are mostly fixed.

// Returns the quotas of a new AWS account. They are not enforced.
ApiResponse DescribeLimits(const Context& /*context*/, const JsonObject& /*json*/) {
  JsonWriter out;
  out.Raw(R"({"AccountMaxReadCapacityUnits":80000,"AccountMaxWriteCapacityUnits":80000,)"
          R"("TableMaxReadCapacityUnits":40000,"TableMaxWriteCapacityUnits":40000})");
  return OkResponse(std::move(out));
}

// Returns the address that the client used, so that endpoint discovery leads back to this server.
ApiResponse DescribeEndpoints(const Context& context, const JsonObject& /*json*/) {
  JsonWriter out;
  out.BeginObject();
  out.Name("Endpoints");
  out.BeginArray();
  out.BeginObject();
  out.Name("Address");
  out.String(context.api_request.host);
  out.Name("CachePeriodInMinutes");
  out.Integer(1440);
  out.EndObject();
  out.EndArray();
  out.EndObject();
  return OkResponse(std::move(out));
}

ApiResponse DescribeContributorInsights(const Context& context, const JsonObject& json) {
  return RespondForTable(context, json, [](const items::Table& table, JsonWriter& out) {
    out.Name("TableName");
    out.String(table.name);
    out.Name("ContributorInsightsStatus");
    out.String("DISABLED");
  });
}

ApiResponse DescribeTableReplicaAutoScaling(const Context& context, const JsonObject& json) {
  return RespondForTable(context, json, [](const items::Table& table, JsonWriter& out) {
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

ApiResponse GetResourcePolicy(const Context& /*context*/, const JsonObject& json) {
  RequestErrors errors;
  const MemberReader members(json, {}, errors);
  members.Require({"ResourceArn"});
  const std::string arn = members.String("ResourceArn").value_or("");
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  return ErrorResponse(400, "PolicyNotFoundException",
                       "Resource-based policy not found for the provided ResourceArn: " + arn);
}

template <const char* kMember>
ApiResponse EmptyList(const Context& /*context*/, const JsonObject& /*json*/) {
  JsonWriter out;
  out.BeginObject();
  out.Name(kMember);
  out.Raw("[]");
  out.EndObject();
  return OkResponse(std::move(out));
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
    {"DisableKinesisStreamingDestination", DisableKinesisStreamingDestination},
    {"EnableKinesisStreamingDestination", EnableKinesisStreamingDestination},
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
    {"UpdateKinesisStreamingDestination", UpdateKinesisStreamingDestination},
    {"UpdateTable", UpdateTable},
    {"UpdateTimeToLive", UpdateTimeToLive},
};

}  // namespace

items::Outcome<items::Table> FindUncommittedTable(const Context& context, const std::string& name) {
  items::TableChange no_change;
  no_change.table = name;
  return context.store.ChangeTable(no_change, context.now);
}

items::Outcome<items::Table> FindCommittedTable(const Context& context, const std::string& name) {
  const items::Reader reader = context.store.Read();
  if (const items::Table* table = reader.FindTable(name)) {
    return *table;
  }
  return MakeFailure("Requested resource not found: Table: " + name + " not found",
                     items::FailureCode::kNotFound);
}

ApiResponse RespondForTable(const Context& context, const JsonObject& json,
                            const std::function<void(const items::Table&, JsonWriter&)>& write) {
  RequestErrors errors;
  const std::string name = MemberReader(json, {}, errors).TableName();
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const items::Outcome<items::Table> table = FindCommittedTable(context, name);
  if (const auto* failure = std::get_if<items::Failure>(&table)) {
    return FailureResponse(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  write(std::get<items::Table>(table), out);
  out.EndObject();
  return OkResponse(std::move(out));
}

ApiResponse DescriptionResponse(const items::Table& table, const Context& context,
                                std::string_view status) {
  JsonWriter out;
  out.BeginObject();
  out.Name("TableDescription");
  WriteTable(table, context, status, out);
  out.EndObject();
  return OkResponse(std::move(out));
}

Operation FindTableOperation(std::string_view name) {
  const auto* found = std::find_if(std::begin(kTableOperations), std::end(kTableOperations),
                                   [name](const auto& one) { return one.first == name; });
  return found == std::end(kTableOperations) ? nullptr : found->second;
}

}  // namespace holdfast::dynamodb
