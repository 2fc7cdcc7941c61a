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

std::string SelectOf(const Members& members) {
  return members
      .Choice("Select",
              {"SPECIFIC_ATTRIBUTES", "COUNT", "ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES"})
      .value_or("");
}

// Whether the attributes that are selected are also named.
void CheckSelect(const std::string& select, bool names_some, bool of_index, Parts& parts) {
  if (select == "SPECIFIC_ATTRIBUTES" && !names_some) {
    parts.Fail(
        "Must specify the AttributesToGet or ProjectionExpression when choosing to get "
        "SPECIFIC_ATTRIBUTES");
  } else if (select == "ALL_PROJECTED_ATTRIBUTES" && !of_index) {
    parts.Fail(
        "One or more parameter values were invalid: ALL_PROJECTED_ATTRIBUTES can be used only when "
        "Querying using an IndexName");
  } else if (!select.empty() && select != "SPECIFIC_ATTRIBUTES" && names_some) {
    parts.Fail(fmt::format("Cannot specify the ProjectionExpression when choosing to get {}",
                           select == "COUNT" ? "only the Count" : select));
  }
}

std::optional<std::uint32_t> LimitOf(std::optional<std::int64_t> limit) {
  constexpr std::int64_t kMax = std::numeric_limits<std::uint32_t>::max();
  return limit.has_value() ? std::optional(static_cast<std::uint32_t>(std::min(*limit, kMax)))
                           : std::nullopt;
}

Reply AnswerPage(const items::Answer<items::Page>& answer, const std::string& table,
                 Capacity capacity, bool only_count) {
  if (const auto* refused = std::get_if<items::Refused>(&answer)) {
    return Concerning(RefusalReply(*refused), table, {});
  }
  const auto& page = std::get<items::Page>(answer);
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
  Reply reply = OkReply(std::move(out));
  reply.half_units = page.consumed.total();
  return Concerning(std::move(reply), table, {});
}

void CheckSegments(const std::optional<std::int64_t>& segment,
                   const std::optional<std::int64_t>& segments, Parts& parts) {
  if (segment.has_value() && !segments.has_value()) {
    parts.Fail(
        "The TotalSegments parameter is required but was not present in the request when Segment "
        "parameter is present");
  } else if (!segment.has_value() && segments.has_value()) {
    parts.Fail(
        "The Segment parameter is required but was not present in the request when parameter "
        "TotalSegments is present");
  } else if (segment.has_value() && *segment >= *segments) {
    parts.Fail(
        fmt::format("The Segment parameter is zero-based and must be less than parameter "
                    "TotalSegments: Segment: {} is not less than TotalSegments: {}",
                    *segment, *segments));
  }
}

// What Query and Scan read in the same way.
template <typename Request>
void ReadRange(const Members& members, Request& request) {
  request.table = TableOf(members);
  request.index = members.IndexName();
  request.consistent = members.Flag("ConsistentRead").value_or(false);
  NotePartTypes(members);
}

template <typename Request>
void ReadStart(const Members& members, Parts& parts, Request& request) {
  if (members.Has("ExclusiveStartKey")) {
    request.start_after = parts.Key("ExclusiveStartKey");
  }
}

}  // namespace

Reply Query(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  const std::optional<std::int64_t> limit = members.Integer("Limit", "Integer");
  if (limit.value_or(1) < 1) {  // before everything else, and in other words than Scan's
    return ValidationReply(
        "1 validation error detected: Value at 'Limit' failed to satisfy constraint: Member must "
        "have value greater than or equal to 1");
  }
  items::Query query;
  const Capacity capacity = CapacityOf(members);
  const std::string select = SelectOf(members);
  CheckConditionalOperator(members);
  ReadRange(members, query);
  query.backward = !members.Flag("ScanIndexForward").value_or(true);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kRead);
  query.filter = parts.Condition("FilterExpression");
  std::optional<expression::Condition> key = parts.Condition("KeyConditionExpression");
  if (!key.has_value()) {
    parts.Fail(
        "Either the KeyConditions or KeyConditionExpression parameter must be specified in the "
        "request.");
  }
  query.projection = parts.Projection();
  parts.EndExpressions();
  ReadStart(members, parts, query);
  CheckSelect(select, query.projection.has_value(), !query.index.empty(), parts);
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  query.key_condition = std::move(*key);
  query.limit = LimitOf(limit);
  query.all_attributes = select == "ALL_ATTRIBUTES";
  return AnswerPage(context.store.Read().Find(query), query.table, capacity, select == "COUNT");
}

Reply Scan(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  items::Scan scan;
  const std::string select = SelectOf(members);
  const Capacity capacity = CapacityOf(members);
  const std::optional<std::int64_t> limit = members.Integer("Limit", "Integer");
  faults.constraints.Range(limit.value_or(1), "limit", 1, std::nullopt);
  const std::optional<std::int64_t> segment = members.Integer("Segment", "Integer");
  faults.constraints.Range(segment.value_or(0), "segment", 0, kSegmentsMax - 1);
  const std::optional<std::int64_t> segments = members.Integer("TotalSegments", "Integer");
  faults.constraints.Range(segments.value_or(1), "totalSegments", 1, kSegmentsMax);
  CheckConditionalOperator(members);
  ReadRange(members, scan);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kBulk);
  CheckSegments(segment, segments, parts);
  scan.filter = parts.Condition("FilterExpression");
  scan.projection = parts.Projection();
  parts.EndExpressions();
  ReadStart(members, parts, scan);
  CheckSelect(select, scan.projection.has_value(), !scan.index.empty(), parts);
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  scan.segment = static_cast<std::uint32_t>(segment.value_or(0));
  scan.segments = static_cast<std::uint32_t>(segments.value_or(1));
  scan.limit = LimitOf(limit);
  scan.all_attributes = select == "ALL_ATTRIBUTES";
  return AnswerPage(context.store.Read().Find(scan), scan.table, capacity, select == "COUNT");
}

}  // namespace holdfast::dynamodb
