#include <set>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/keys.h"
#include "dynamodb/protocol/batch_common.h"
#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kWritesMax = 25;

struct Write {
  const std::string* table = nullptr;
  const Json* json = nullptr;  // {"PutRequest": ...}
  items::Action action = {};
};

const JsonObject* RequestIn(const Json& json, std::string_view name) {
  const Json* request = json.As<JsonObject>()->Find(name);
  return request == nullptr ? nullptr : request->As<JsonObject>();
}

void CheckRequest(const Members& members) {
  if (const std::optional<Members> put = members.Object("PutRequest")) {
    put->Need({"Item"});
    NotePartTypes(*put);
  }
  if (const std::optional<Members> erase = members.Object("DeleteRequest")) {
    erase->Need({"Key"});
    NotePartTypes(*erase);
  }
}

void ReadTable(const JsonMember& table, const Members& members, RequestFaults& faults,
               std::vector<Write>& writes) {
  const auto* list = table.value.As<JsonArray>();
  if (list == nullptr) {
    return members.WrongType(table.value, "List");
  }
  if (list->empty() || list->size() > kWritesMax) {
    const std::string requests =
        list->empty() ? std::string() : fmt::format("{} requests", list->size());
    return faults.constraints.MapValues(fmt::format("{{{}=[{}]}}", table.name, requests),
                                        "requestItems", 1, kWritesMax);
  }
  for (std::size_t i = 0; i < list->size(); ++i) {
    writes.push_back({&table.name, &(*list)[i]});
    if (const auto* request = (*list)[i].As<JsonObject>()) {
      CheckRequest(Members(
          *request, fmt::format("requestItems.{}.member.{}.member", table.name, i + 1), faults));
    } else {
      members.WrongType("Unexpected value type in payload");
    }
  }
}

std::optional<Reply> ConvertWrite(Write& write) {
  const JsonObject* put = RequestIn(*write.json, "PutRequest");
  const JsonObject* erase = RequestIn(*write.json, "DeleteRequest");
  if ((put == nullptr) == (erase == nullptr)) {
    return ValidationReply(put == nullptr ? "Supplied AttributeValue is empty, must contain "
                                            "exactly one of the supported datatypes"
                                          : "Supplied AttributeValue has more than one datatypes "
                                            "set, must contain exactly one of "
                                            "the supported datatypes");
  }
  Parts parts(put == nullptr ? *erase : *put, Layer::kBulk);
  if (put == nullptr) {
    write.action = items::Delete{*write.table, parts.Key(), {}};
  } else {
    write.action = items::Put{*write.table, parts.NewItem(), {}};
  }
  return parts.Refusal();
}

// What would be wrong with any of them, so that nothing is written if something is.
std::optional<Reply> CheckAll(const Context& context, const std::vector<Write>& writes) {
  std::set<std::string> seen;
  for (const Write& write : writes) {
    const items::Table* table = context.store.FindTable(*write.table);
    const values::Map key = KeyOf(write.action, table);
    if (std::optional<Reply> refusal = CheckKey(table, key, seen)) {
      return refusal;
    }
    if (const auto* put = std::get_if<items::Put>(&write.action)) {
      if (const std::optional<items::Fault> fault = items::CheckIndexKeys(*table, put->item)) {
        return ValidationReply(fault->message);
      }
    }
  }
  return std::nullopt;
}

void WriteUnprocessed(const std::vector<const Write*>& left, JsonWriter& out) {
  out.BeginObject();
  for (std::size_t i = 0; i < left.size(); ++i) {
    if (i == 0 || left[i]->table != left[i - 1]->table) {
      out.Name(*left[i]->table);
      out.BeginArray();
    }
    WriteJson(*left[i]->json, out);
    if (i + 1 == left.size() || left[i]->table != left[i + 1]->table) {
      out.EndArray();
    }
  }
  out.EndObject();
}

Reply WriteAll(const Context& context, const std::vector<Write>& writes, Capacity capacity,
               bool collection) {
  AllConsumed consumed;
  std::vector<const Write*> left;  // others hold their items
  Collections collections(context.store);
  for (const Write& write : writes) {
    const items::Answer<items::Written> answer = context.store.Write(write.action);
    if (const auto* written = std::get_if<items::Written>(&answer)) {
      AddTo(consumed, written->consumed);
      collections.Add(write.action);
    } else if (const auto& refused = std::get<items::Refused>(answer);
               refused.why == items::Refusal::kConflict) {
      left.push_back(&write);
    } else {
      return RefusalReply(refused);
    }
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("UnprocessedItems");
  WriteUnprocessed(left, out);
  if (collection) {
    collections.WriteAll(out);
  }
  WriteConsumed(consumed, capacity, false, out);
  out.EndObject();
  Reply reply = OkReply(std::move(out));
  reply.half_units = TotalOf(consumed);
  const std::string& table = *writes.front().table;
  return Concerning(std::move(reply), table,
                    KeyOf(writes.front().action, context.store.FindTable(table)));
}

}  // namespace

Reply BatchWriteItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  const Capacity capacity = CapacityOf(members);
  const bool collection = WantsCollection(members);
  std::vector<Write> writes;
  const std::vector<const JsonMember*> tables = TablesOf(members);
  for (const JsonMember* table : tables) {
    ReadTable(*table, members, faults, writes);
  }
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  for (const JsonMember* table : tables) {
    if (!IsTableName(table->name)) {  // only if there is no other fault
      faults.constraints.MapKeys(fmt::format("{{{}=[...]}}", table->name), "requestItems");
      return *faults.Refusal();
    }
  }
  if (writes.size() > kWritesMax) {
    return ValidationReply("Too many items requested for the BatchWriteItem call");
  }
  for (Write& write : writes) {
    if (std::optional<Reply> refusal = ConvertWrite(write)) {
      return *std::move(refusal);
    }
  }
  if (std::optional<Reply> refusal = CheckAll(context, writes)) {
    return *std::move(refusal);
  }
  return WriteAll(context, writes, capacity, collection);
}

}  // namespace holdfast::dynamodb
