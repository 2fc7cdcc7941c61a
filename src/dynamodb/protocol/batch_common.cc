#include "dynamodb/protocol/batch_common.h"

#include <utility>

#include "dynamodb/items/keys.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

std::vector<const JsonMember*> TablesOf(const Members& members) {
  std::vector<const JsonMember*> tables;
  members.Need({"RequestItems"});
  if (const std::optional<Members> requests = members.Object("RequestItems")) {
    for (const JsonMember& table : requests->json().members) {
      tables.push_back(&table);
    }
    members.constraints().Length("RequestItems", tables.size(), 1, tables.size() + 1);
  }
  return tables;
}

bool IsTableName(std::string_view name) {
  Constraints constraints;
  constraints.Name(name, {});
  return constraints.Check().ok();
}

std::optional<Reply> CheckKey(const items::Table* table, const values::Map& key,
                              std::set<std::string>& seen) {
  if (table == nullptr) {
    return RefusalReply(
        {.why = items::Refusal::kNotFound, .message = "Requested resource not found"});
  }
  items::Or<std::string> place = items::PlaceOfKey(*table, key);
  if (const auto* fault = std::get_if<items::Fault>(&place)) {
    return ValidationReply(fault->message);
  }
  if (!seen.insert(std::get<std::string>(std::move(place))).second) {
    return ValidationReply("Provided list of item keys contains duplicates");
  }
  return std::nullopt;
}

}  // namespace holdfast::dynamodb
