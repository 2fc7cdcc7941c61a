#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/protocol/batch_common.h"
#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kReadsMax = 100;
constexpr std::size_t kResponseBytesMax = std::size_t{16} << 20U;

std::string ShowJson(const Json& json) {
  JsonWriter out;
  WriteJson(json, out);
  return out.Take();
}

struct Reads {
  std::string table;
  const JsonObject* json = nullptr;  // as they were sent
  std::vector<values::Map> keys = {};
  std::optional<std::vector<expression::Path>> projection = {};
  bool consistent = false;
  std::size_t done = 0;  // the keys behind them are to be asked for again
};

void CheckReads(const std::vector<Reads>& all, const JsonObject& request, RequestFaults& faults) {
  if (std::any_of(all.begin(), all.end(),
                  [](const Reads& reads) { return !IsTableName(reads.table); })) {
    faults.constraints.MapKeys(ShowJson(*request.Find("RequestItems")), "requestItems");
    return;
  }
  for (const Reads& reads : all) {
    const std::string at = fmt::format("RequestItems.{}.member.Keys", reads.table);
    const Json* keys = reads.json->Find("Keys");
    if (const auto* list = keys == nullptr ? nullptr : keys->As<JsonArray>()) {
      faults.constraints.Length(at, list->size(), 1, kReadsMax);
    } else {
      faults.constraints.NotNull(at);
    }
  }
}

std::optional<Reply> ConvertReads(Reads& reads) {
  Parts parts(*reads.json, Layer::kRead);
  reads.projection = parts.Projection();
  parts.EndExpressions();
  reads.keys = parts.Keys();
  return parts.Refusal();
}

std::optional<Reply> CheckKeys(const std::vector<Reads>& all, const items::Reader& reader) {
  std::set<std::string> seen;
  for (const Reads& reads : all) {
    const items::Table* table = reader.FindTable(reads.table);
    for (const values::Map& key : reads.keys) {
      if (std::optional<Reply> refusal = CheckKey(table, key, seen)) {
        return refusal;
      }
    }
  }
  return std::nullopt;
}

// Writes the items that there are, until the answer is full.
std::optional<items::Refused> ReadItems(const items::Reader& reader, Reads& reads,
                                        std::size_t& bytes, AllConsumed& consumed,
                                        JsonWriter& out) {
  for (; reads.done < reads.keys.size() && bytes < kResponseBytesMax; ++reads.done) {
    items::Answer<items::Found> answer =
        reader.Find(items::Get{reads.table, reads.keys[reads.done], reads.consistent});
    if (auto* refused = std::get_if<items::Refused>(&answer)) {
      return std::move(*refused);
    }
    const auto& found = std::get<items::Found>(answer);
    if (found.item.has_value()) {
      const std::size_t size = values::SizeOf(*found.item);
      if (bytes + size > kResponseBytesMax) {
        bytes = kResponseBytesMax;
        break;
      }
      bytes += size;
      WriteItem(reads.projection.has_value() ? expression::Project(*found.item, *reads.projection)
                                             : *found.item,
                out);
    }
    AddTo(consumed, found.consumed);
  }
  return std::nullopt;
}

// With everything else that was sent for the table.
void WriteUnprocessedKeys(const Reads& reads, JsonWriter& out) {
  out.BeginObject();
  for (const JsonMember& member : reads.json->members) {
    if (member.name != "Keys") {
      out.Name(member.name);
      WriteJson(member.value, out);
    }
  }
  out.Name("Keys");
  out.BeginArray();
  for (std::size_t i = reads.done; i < reads.keys.size(); ++i) {
    WriteItem(reads.keys[i], out);
  }
  out.EndArray();
  out.EndObject();
}

Reply AnswerReads(const items::Reader& reader, std::vector<Reads>& all, Capacity capacity) {
  std::size_t bytes = 0;
  AllConsumed consumed;
  JsonWriter out;
  out.BeginObject();
  out.Name("Responses");
  out.BeginObject();
  for (Reads& reads : all) {
    out.Name(reads.table);
    out.BeginArray();
    if (const std::optional<items::Refused> refused =
            ReadItems(reader, reads, bytes, consumed, out)) {
      return RefusalReply(*refused);
    }
    out.EndArray();
  }
  out.EndObject();
  out.Name("UnprocessedKeys");
  out.BeginObject();
  for (const Reads& reads : all) {
    if (reads.done < reads.keys.size()) {
      out.Name(reads.table);
      WriteUnprocessedKeys(reads, out);
    }
  }
  out.EndObject();
  WriteConsumed(consumed, capacity, false, out);
  out.EndObject();
  Reply reply = OkReply(std::move(out));
  reply.half_units = TotalOf(consumed);
  return Concerning(std::move(reply), all.front().table, all.front().keys.front());
}

}  // namespace

Reply BatchGetItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  std::vector<Reads> all;
  for (const JsonMember* table : TablesOf(members)) {
    if (const auto* json = table->value.As<JsonObject>()) {
      const Members of_table(*json, {}, faults);
      NotePartTypes(of_table);
      all.push_back({.table = table->name,
                     .json = json,
                     .consistent = of_table.Flag("ConsistentRead").value_or(false)});
    } else {
      members.WrongType("Unexpected value type in payload");
    }
  }
  CheckReads(all, request, faults);
  const Capacity capacity = CapacityOf(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  std::size_t keys = 0;
  for (Reads& reads : all) {
    if (std::optional<Reply> refusal = ConvertReads(reads)) {
      return *std::move(refusal);
    }
    keys += reads.keys.size();
  }
  if (keys > kReadsMax) {
    return ValidationReply("Too many items requested for the BatchGetItem call");
  }
  const items::Reader reader = context.store.Read();
  if (std::optional<Reply> refusal = CheckKeys(all, reader)) {
    return *std::move(refusal);
  }
  return AnswerReads(reader, all, capacity);
}

}  // namespace holdfast::dynamodb
