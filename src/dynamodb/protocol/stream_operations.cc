// Implements the four operations of the DynamoDB Streams API.
#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "common/base/crc32c.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/stream_names.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::int64_t kListMax = 100;  // streams or shards in one response
constexpr std::int64_t kRecordsMax = 1000;

// The lengths that the API's model allows for an identifier.
struct Lengths {
  std::size_t low;
  std::size_t high;
};
constexpr Lengths kArnLengths{37, 1024};
constexpr Lengths kShardIdLengths{28, 65};
constexpr Lengths kSequenceLengths{21, 40};
constexpr Lengths kIteratorLengths{1, 2048};

// Returns an empty string if the member is absent.
std::string ReadIdentifier(const MemberReader& members, std::string_view name, Lengths lengths) {
  const std::optional<std::string> text = members.String(name);
  if (text.has_value()) {
    members.constraints().Length(*text, members.PathTo(name), CharacterCount(*text), lengths.low,
                                 lengths.high);
  }
  return text.value_or("");
}

ApiResponse InvalidArnResponse() {
  return ValidationResponse("Invalid StreamArn");
}

// Names the table in the request log.
ApiResponse WithTable(ApiResponse&& response, const items::StreamName& name) {
  response.table = name.table;
  return std::move(response);
}

void WriteStreamName(const Context& context, const items::StreamName& name, JsonWriter& out) {
  WriteText("StreamArn", StreamArn(context, name), out);
  WriteText("TableName", name.table, out);
  WriteText("StreamLabel", name.label, out);
}

// ---- ListStreams

ApiResponse ListStreams(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  const std::string table = members.Has("TableName") ? members.TableName() : "";
  const std::int64_t limit = members.Integer("Limit", "Integer").value_or(kListMax);
  errors.constraints.Range(limit, "limit", 1, kListMax);
  const std::string after = ReadIdentifier(members, "ExclusiveStartStreamArn", kArnLengths);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const items::Reader reader = context.store.Read();
  const items::StreamList& streams = reader.streams();
  auto begin = items::LowerBound(streams, {table, {}});
  const auto end = table.empty() ? streams.end() : items::LowerBound(streams, {table + '\0', {}});
  if (!table.empty() && begin == end && reader.FindTable(table) == nullptr) {
    return ErrorResponse(400, "ResourceNotFoundException",
                         "Requested resource not found: Table: " + table + " not found");
  }
  if (!after.empty()) {
    const std::optional<items::StreamName> last = ParseStreamArn(after);
    if (!last.has_value()) {
      return InvalidArnResponse();
    }
    begin = std::clamp(items::LowerBound(streams, {last->table, last->label + '\0'}), begin, end);
  }
  const auto page_end = begin + std::min<std::int64_t>(limit, end - begin);
  JsonWriter out;
  out.BeginObject();
  out.Name("Streams");
  out.BeginArray();
  std::for_each(begin, page_end, [&](const auto& stream) {
    out.BeginObject();
    WriteStreamName(context, stream->name, out);
    out.EndObject();
  });
  out.EndArray();
  if (page_end != end) {
    WriteText("LastEvaluatedStreamArn", StreamArn(context, (*(page_end - 1))->name), out);
  }
  out.EndObject();
  return OkResponse(std::move(out));
}

// ---- DescribeStream

struct ShardSelection {
  std::string after;   // the id of the last shard of the previous page
  std::string parent;  // If it is not empty, only the children of this shard are selected.
  std::int64_t limit = kListMax;
};

ShardSelection ReadShardSelection(const MemberReader& members) {
  ShardSelection selection;
  const std::int64_t limit = members.Integer("Limit", "Integer").value_or(kListMax);
  members.constraints().Range(limit, "limit", 1, std::nullopt);
  selection.limit = std::min(limit, kListMax);
  selection.after = ReadIdentifier(members, "ExclusiveStartShardId", kShardIdLengths);
  if (const std::optional<MemberReader> filter = members.Object("ShardFilter")) {
    filter->Require({"Type", "ShardId"});
    filter->Enum("Type", {"CHILD_SHARDS"});
    selection.parent = ReadIdentifier(*filter, "ShardId", kShardIdLengths);
  }
  return selection;
}

void WriteShard(const items::Shard& shard, JsonWriter& out) {
  out.BeginObject();
  WriteText("ShardId", shard.id, out);
  if (!shard.parent_id.empty()) {
    WriteText("ParentShardId", shard.parent_id, out);
  }
  out.Name("SequenceNumberRange");
  out.BeginObject();
  WriteText("StartingSequenceNumber", FormatSequenceNumber(shard.start), out);
  if (shard.closed.has_value()) {
    WriteText("EndingSequenceNumber", FormatSequenceNumber(shard.end), out);
  }
  out.EndObject();
  out.EndObject();
}

void WriteShards(const items::Stream& stream, const ShardSelection& selection, JsonWriter& out) {
  std::vector<const items::Shard*> selected;
  for (const items::Shard& shard : stream.shards) {
    if (shard.id > selection.after &&
        (selection.parent.empty() || shard.parent_id == selection.parent)) {
      selected.push_back(&shard);
    }
  }
  const auto end = selected.begin() + std::min(selection.limit, std::ssize(selected));
  out.Name("Shards");
  out.BeginArray();
  std::for_each(selected.begin(), end, [&out](const auto* shard) { WriteShard(*shard, out); });
  out.EndArray();
  if (end != selected.end()) {
    WriteText("LastEvaluatedShardId", (*(end - 1))->id, out);
  }
}

ApiResponse DescribeStream(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  members.Require({"StreamArn"});
  const std::string arn = ReadIdentifier(members, "StreamArn", kArnLengths);
  const ShardSelection selection = ReadShardSelection(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const std::optional<items::StreamName> name = ParseStreamArn(arn);
  if (!name.has_value()) {
    return InvalidArnResponse();
  }
  const items::Reader reader = context.store.Read();
  const items::Stream* stream = items::FindStream(reader.streams(), *name);
  if (stream == nullptr) {
    return WithTable(FailureResponse(items::StreamNotFoundFailure(*name)), *name);
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("StreamDescription");
  out.BeginObject();
  WriteStreamName(context, *name, out);
  WriteText("StreamStatus", stream->enabled() ? "ENABLED" : "DISABLED", out);
  WriteText("StreamViewType", StreamViewName(stream->view), out);
  out.Name("CreationRequestDateTime");
  out.Raw(FormatEpochSeconds(stream->created));
  WriteKeySchema(stream->key, out);
  WriteShards(*stream, selection, out);
  out.EndObject();
  out.EndObject();
  return WithTable(OkResponse(std::move(out)), *name);
}

// ---- GetShardIterator

items::ShardStart::Kind ReadIteratorType(const MemberReader& members) {
  using Kind = items::ShardStart::Kind;
  const std::optional<std::string> type = members.Enum(
      "ShardIteratorType",
      {"AFTER_SEQUENCE_NUMBER", "LATEST", "AT_SEQUENCE_NUMBER", "TRIM_HORIZON", "AT_TIMESTAMP"});
  return type == "TRIM_HORIZON"         ? Kind::kOldest
         : type == "LATEST"             ? Kind::kLatest
         : type == "AT_TIMESTAMP"       ? Kind::kTime
         : type == "AT_SEQUENCE_NUMBER" ? Kind::kAt
                                        : Kind::kAfter;
}

std::optional<ApiResponse> SetSequenceNumber(const std::string& text, items::ShardStart& start) {
  using Kind = items::ShardStart::Kind;
  if (start.kind != Kind::kAt && start.kind != Kind::kAfter) {
    return text.empty() ? std::nullopt
                        : std::optional(ValidationResponse(
                              "A SequenceNumber must not be specified when ShardIteratorType is "
                              "TRIM_HORIZON, LATEST or AT_TIMESTAMP"));
  }
  if (text.empty()) {
    return ValidationResponse(
        "A SequenceNumber must be specified when ShardIteratorType is AT_SEQUENCE_NUMBER or "
        "AFTER_SEQUENCE_NUMBER");
  }
  const std::optional<items::SequenceNumber> sequence = ParseSequenceNumber(text);
  if (!sequence.has_value()) {
    return ValidationResponse("Invalid SequenceNumber: " + text + " was not issued by this store");
  }
  start.sequence = *sequence;
  return std::nullopt;
}

// A timestamp is a number of seconds since 1970, which may have a fraction and an exponent.
std::optional<ApiResponse> SetTime(const MemberReader& members, items::ShardStart& start) {
  if (members.Has("Timestamp") != (start.kind == items::ShardStart::Kind::kTime)) {
    return ValidationResponse(
        "A Timestamp must be specified if and only if ShardIteratorType is AT_TIMESTAMP");
  }
  if (!members.Has("Timestamp")) {
    return std::nullopt;
  }
  const auto* number = members.json().Find("Timestamp")->As<JsonNumber>();
  double seconds = 0;
  if (number == nullptr || !absl::SimpleAtod(number->text, &seconds)) {
    return ErrorResponse(400, "SerializationException", "Timestamp must be a number of seconds");
  }
  constexpr double kSecondsMax = 9e9;  // This is far in the future, but fits into a WallTime.
  start.time = WallTime(Millis(std::llround(std::clamp(seconds, 0.0, kSecondsMax) * 1000)));
  return std::nullopt;
}

ApiResponse GetShardIterator(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  members.Require({"StreamArn", "ShardId", "ShardIteratorType"});
  const std::string arn = ReadIdentifier(members, "StreamArn", kArnLengths);
  items::ShardStart start{.shard = ReadIdentifier(members, "ShardId", kShardIdLengths),
                          .kind = ReadIteratorType(members)};
  const std::string sequence = ReadIdentifier(members, "SequenceNumber", kSequenceLengths);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  std::optional<items::StreamName> name = ParseStreamArn(arn);
  if (!name.has_value()) {
    return InvalidArnResponse();
  }
  start.stream = *std::move(name);
  std::optional<ApiResponse> rejection = SetSequenceNumber(sequence, start);
  if (!rejection.has_value()) {
    rejection = SetTime(members, start);
  }
  if (rejection.has_value()) {
    return WithTable(*std::move(rejection), start.stream);
  }
  const items::Outcome<items::ShardIterator> found =
      context.store.Read().SeekShard(start, context.now);
  if (const auto* failure = std::get_if<items::Failure>(&found)) {
    return WithTable(FailureResponse(*failure), start.stream);
  }
  JsonWriter out;
  out.BeginObject();
  WriteText("ShardIterator", FormatIterator(context, std::get<items::ShardIterator>(found)), out);
  out.EndObject();
  return WithTable(OkResponse(std::move(out)), start.stream);
}

// ---- GetRecords

std::string_view EventName(items::StreamEvent event) {
  return event == items::StreamEvent::kInsert   ? "INSERT"
         : event == items::StreamEvent::kModify ? "MODIFY"
                                                : "REMOVE";
}

void WriteImage(std::string_view name, const std::optional<values::Map>& image, JsonWriter& out) {
  if (image.has_value()) {
    out.Name(name);
    WriteItem(*image, out);
  }
}

void WriteRecord(const Context& context, const items::Stream& stream,
                 const items::StreamRecord& record, JsonWriter& out) {
  out.BeginObject();
  // Consumers recognize duplicates by this id, so it is the same each time the record is read.
  WriteText(
      "eventID",
      fmt::format("{:08x}{:08x}{:016x}", Crc32c(stream.name.label), stream.id, record.sequence),
      out);
  WriteText("eventName", EventName(record.event), out);
  WriteText("eventVersion", "1.1", out);
  WriteText("eventSource", "aws:dynamodb", out);
  WriteText("awsRegion", context.api_request.region, out);
  out.Name("dynamodb");
  out.BeginObject();
  WriteInteger("ApproximateCreationDateTime", record.seconds, out);
  out.Name("Keys");
  WriteItem(record.key, out);
  WriteImage("NewImage", record.new_image, out);
  WriteImage("OldImage", record.old_image, out);
  WriteText("SequenceNumber", FormatSequenceNumber(record.sequence), out);
  WriteInteger("SizeBytes", static_cast<std::int64_t>(record.bytes), out);
  WriteText("StreamViewType", StreamViewName(stream.view), out);
  out.EndObject();
  if (record.event == items::StreamEvent::kExpire) {
    out.Name("userIdentity");
    out.Raw(R"({"Type":"Service","PrincipalId":"dynamodb.amazonaws.com"})");
  }
  out.EndObject();
}

ApiResponse GetRecords(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  members.Require({"ShardIterator"});
  const std::string text = ReadIdentifier(members, "ShardIterator", kIteratorLengths);
  const std::int64_t limit = members.Integer("Limit", "Integer").value_or(kRecordsMax);
  errors.constraints.Range(limit, "limit", 1, kRecordsMax);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const std::optional<items::ShardIterator> iterator = ParseIterator(text);
  if (!iterator.has_value()) {
    return ValidationResponse("Invalid ShardIterator");
  }
  const items::Reader reader = context.store.Read();
  const items::Outcome<items::RecordPage> outcome =
      reader.ReadShard(*iterator, static_cast<std::size_t>(limit), context.now);
  if (const auto* failure = std::get_if<items::Failure>(&outcome)) {
    return WithTable(FailureResponse(*failure), iterator->stream);
  }
  const auto& page = std::get<items::RecordPage>(outcome);
  const items::Stream& stream = *items::FindStream(reader.streams(), iterator->stream);
  JsonWriter out;
  out.BeginObject();
  out.Name("Records");
  out.BeginArray();
  for (const items::StreamRecord& record : page.records) {
    WriteRecord(context, stream, record, out);
  }
  out.EndArray();
  if (page.next.has_value()) {
    WriteText("NextShardIterator", FormatIterator(context, *page.next), out);
  }
  out.EndObject();
  return WithTable(OkResponse(std::move(out)), iterator->stream);
}

constexpr std::array<std::pair<std::string_view, Operation>, 4> kStreamOperations = {{
    {"DescribeStream", DescribeStream},
    {"GetRecords", GetRecords},
    {"GetShardIterator", GetShardIterator},
    {"ListStreams", ListStreams},
}};

}  // namespace

Operation FindStreamOperation(std::string_view name) {
  const auto* found = std::find_if(kStreamOperations.begin(), kStreamOperations.end(),
                                   [name](const auto& one) { return one.first == name; });
  return found == kStreamOperations.end() ? nullptr : found->second;
}

}  // namespace holdfast::dynamodb
