// Implements the admin requests for stream faults. A request with a member that its fault does not
// know is rejected, because a misspelled restriction would otherwise affect the whole stream.
#include "dynamodb/protocol/stream_faults.h"

#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "dynamodb/protocol/stream_names.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

using Kind = items::StreamFault::Kind;

std::optional<items::Failure> SelectLatestStream(const items::Store& store, const std::string& name,
                                                 items::StreamFault& fault) {
  const items::Table* table = store.FindTable(name);
  if (table == nullptr || !table->stream.has_value()) {
    return MakeFailure(table == nullptr ? "there is no table " + name
                                        : fmt::format("table {} has no stream", name),
                       items::FailureCode::kNotFound);
  }
  fault.stream = {name, table->stream->label};
  return std::nullopt;
}

std::optional<items::Failure> ReadMember(const items::Store& store, const JsonMember& member,
                                         items::StreamFault& fault) {
  const auto* string = member.value.As<std::string>();
  const std::string text = string == nullptr ? std::string() : *string;
  const auto expect = [&member](bool is_valid, std::string_view what) {
    return is_valid ? std::nullopt
                    : std::optional(MakeFailure(fmt::format("{} must be {}", member.name, what)));
  };
  if (member.name == "table") {
    return text.empty() ? expect(false, "the name of a table")
                        : SelectLatestStream(store, text, fault);
  }
  if (member.name == "stream") {
    fault.stream = ParseStreamArn(text).value_or(items::StreamName());
    return expect(!fault.stream.table.empty(), "the ARN of a stream");
  }
  if (member.name == "shard" && fault.kind == Kind::kSplit) {
    fault.shard = text;
    return expect(!text.empty(), "the id of a shard");
  }
  if (member.name == "children" && fault.kind == Kind::kSplit) {
    const auto* number = member.value.As<JsonNumber>();
    fault.children = number != nullptr && number->text == "1" ? 1 : 2;
    return expect(number != nullptr && number->text == std::to_string(fault.children), "1 or 2");
  }
  if (member.name == "through" && fault.kind == Kind::kTrim) {
    const std::optional<items::SequenceNumber> sequence = ParseSequenceNumber(text);
    fault.through = sequence.value_or(0);
    return expect(sequence.has_value(), "the SequenceNumber of a record, as a string");
  }
  return MakeFailure(fmt::format(R"(this request has no member "{}")", member.name));
}

void WriteIds(std::string_view name, const std::vector<std::string>& ids, JsonWriter& out) {
  out.Name(name);
  out.BeginArray();
  for (const std::string& id : ids) {
    out.String(id);
  }
  out.EndArray();
}

}  // namespace

items::Outcome<std::string> InjectStreamFault(items::Store& store, items::StreamFault::Kind kind,
                                              const JsonObject& request, WallTime now) {
  if ((request.Find("table") == nullptr) == (request.Find("stream") == nullptr)) {
    return MakeFailure(
        R"(the body must name either a table or a stream: {"table": "orders"} or {"stream": "ARN"})");
  }
  items::StreamFault fault{.kind = kind};
  for (const JsonMember& member : request.members) {
    if (std::optional<items::Failure> failure = ReadMember(store, member, fault)) {
      return *std::move(failure);
    }
  }
  items::Outcome<items::ShardChanges> outcome = store.InjectStreamFault(fault, now);
  if (auto* failure = std::get_if<items::Failure>(&outcome)) {
    return std::move(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  if (kind == Kind::kSplit) {
    WriteIds("closed", std::get<items::ShardChanges>(outcome).closed, out);
    WriteIds("opened", std::get<items::ShardChanges>(outcome).opened, out);
  }
  out.EndObject();
  return out.Take();
}

}  // namespace holdfast::dynamodb
