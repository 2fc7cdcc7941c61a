// Implements Query and Scan.
#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::int64_t kSegmentsMax = 1'000'000;

std::string ReadSelect(const MemberReader& members) {
  return members
      .Enum("Select",
            {"SPECIFIC_ATTRIBUTES", "COUNT", "ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES"})
      .value_or("");
}

// Checks that Select is consistent with the projection and the index of the request.
void CheckSelect(const std::string& select, const MemberReader& members, bool has_index,
                 ItemRequestParser& parser) {
  const char* projection =
      members.Has("AttributesToGet") ? "AttributesToGet" : "ProjectionExpression";
  const bool has_projection = members.Has(projection);
  if (select == "SPECIFIC_ATTRIBUTES" && !has_projection) {
    parser.Fail(
        "Must specify the AttributesToGet or ProjectionExpression when choosing to get "
        "SPECIFIC_ATTRIBUTES");
  } else if (select == "ALL_PROJECTED_ATTRIBUTES" && !has_index) {
    parser.Fail(
        "One or more parameter values were invalid: ALL_PROJECTED_ATTRIBUTES can be used only when "
        "Querying using an IndexName");
  } else if (!select.empty() && select != "SPECIFIC_ATTRIBUTES" && has_projection) {
    parser.Fail(fmt::format("Cannot specify the {} when choosing to get {}", projection,
                            select == "COUNT" ? "only the Count" : select));
  }
}

std::optional<std::uint32_t> ClampLimit(std::optional<std::int64_t> limit) {
  constexpr std::int64_t kMax = std::numeric_limits<std::uint32_t>::max();
  return limit.has_value() ? std::optional(static_cast<std::uint32_t>(std::min(*limit, kMax)))
                           : std::nullopt;
}

ApiResponse PageResponse(const items::Outcome<items::Page>& outcome, const std::string& table,
                         CapacityDetail capacity, bool only_count) {
  if (const auto* failure = std::get_if<items::Failure>(&outcome)) {
    return WithTarget(FailureResponse(*failure), table, {});
  }
  const auto& page = std::get<items::Page>(outcome);
  JsonWriter out;
  out.BeginObject();
  if (!only_count) {
    out.Name("Items");
    out.BeginArray();
    for (const values::Map& item : page.items) {
      WriteItem(item, out);
    }
    out.EndArray();
  }
  out.Name("Count");
  out.Integer(static_cast<std::int64_t>(page.items.size()));
  out.Name("ScannedCount");
  out.Integer(static_cast<std::int64_t>(page.scanned));
  if (page.last.has_value()) {
    out.Name("LastEvaluatedKey");
    WriteItem(*page.last, out);
  }
  WriteConsumed(page.consumed, capacity, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = page.consumed.total();
  return WithTarget(std::move(response), table, {});
}

void CheckSegments(const std::optional<std::int64_t>& segment,
                   const std::optional<std::int64_t>& segments, ItemRequestParser& parser) {
  if (segment.has_value() && !segments.has_value()) {
    parser.Fail(
        "The TotalSegments parameter is required but was not present in the request when Segment "
        "parameter is present");
  } else if (!segment.has_value() && segments.has_value()) {
    parser.Fail(
        "The Segment parameter is required but was not present in the request when parameter "
        "TotalSegments is present");
  } else if (segment.has_value() && *segment >= *segments) {
    parser.Fail(
        fmt::format("The Segment parameter is zero-based and must be less than parameter "
                    "TotalSegments: Segment: {} is not less than TotalSegments: {}",
                    *segment, *segments));
  }
}

// Reads the members that Query and Scan share.
template <typename Request>
void ReadRange(const MemberReader& members, Request& request) {
  request.table = ReadTableName(members);
  request.index = members.IndexName();
  request.consistent = members.Bool("ConsistentRead").value_or(false);
  CheckItemParameterTypes(members);
}

template <typename Request>
void ReadStart(const MemberReader& members, ItemRequestParser& parser, Request& request) {
  if (members.Has("ExclusiveStartKey")) {
    request.start_after = parser.ParseKey("ExclusiveStartKey");
  }
}

}  // namespace

ApiResponse Query(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  const std::optional<std::int64_t> limit = members.Integer("Limit", "Integer");
  // DynamoDB checks this first, and words it differently than for Scan.
  if (limit.value_or(1) < 1) {
    return ValidationResponse(
        "1 validation error detected: Value at 'Limit' failed to satisfy constraint: Member must "
        "have value greater than or equal to 1");
  }
  items::Query query;
  const CapacityDetail capacity = ReadCapacityDetail(members);
  const std::string select = ReadSelect(members);
  CheckConditionalOperator(members);
  ReadRange(members, query);
  query.backward = !members.Bool("ScanIndexForward").value_or(true);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kRead);
  query.filter = parser.ParseCondition("FilterExpression");
  query.has_legacy_filter = members.Has("QueryFilter");
  std::optional<expression::Condition> key = parser.ParseCondition("KeyConditionExpression");
  if (!key.has_value()) {
    parser.Fail(
        "Either the KeyConditions or KeyConditionExpression parameter must be specified in the "
        "request.");
  }
  query.projection = parser.ParseProjection();
  parser.CheckAllPlaceholdersUsed();
  ReadStart(members, parser, query);
  CheckSelect(select, members, !query.index.empty(), parser);
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  query.key_condition = std::move(*key);
  query.limit = ClampLimit(limit);
  query.all_attributes = select == "ALL_ATTRIBUTES";
  return PageResponse(context.store.Read().Find(query), query.table, capacity, select == "COUNT");
}

ApiResponse Scan(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  items::Scan scan;
  const std::string select = ReadSelect(members);
  const CapacityDetail capacity = ReadCapacityDetail(members);
  const std::optional<std::int64_t> limit = members.Integer("Limit", "Integer");
  errors.constraints.Range(limit.value_or(1), "limit", 1, std::nullopt);
  const std::optional<std::int64_t> segment = members.Integer("Segment", "Integer");
  errors.constraints.Range(segment.value_or(0), "segment", 0, kSegmentsMax - 1);
  const std::optional<std::int64_t> segments = members.Integer("TotalSegments", "Integer");
  errors.constraints.Range(segments.value_or(1), "totalSegments", 1, kSegmentsMax);
  CheckConditionalOperator(members);
  ReadRange(members, scan);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kBulk);
  CheckSegments(segment, segments, parser);
  scan.filter = parser.ParseCondition("FilterExpression");
  scan.projection = parser.ParseProjection();
  parser.CheckAllPlaceholdersUsed();
  ReadStart(members, parser, scan);
  CheckSelect(select, members, !scan.index.empty(), parser);
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  scan.segment = static_cast<std::uint32_t>(segment.value_or(0));
  scan.segments = static_cast<std::uint32_t>(segments.value_or(1));
  scan.limit = ClampLimit(limit);
  scan.all_attributes = select == "ALL_ATTRIBUTES";
  return PageResponse(context.store.Read().Find(scan), scan.table, capacity, select == "COUNT");
}

}  // namespace holdfast::dynamodb
