// Implements the validation that the two batch operations share.
#include "dynamodb/protocol/batch_common.h"

#include <utility>

#include "dynamodb/items/keys.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

std::vector<const JsonMember*> ReadRequestItems(const MemberReader& members) {
  std::vector<const JsonMember*> tables;
  members.Require({"RequestItems"});
  if (const std::optional<MemberReader> requests = members.Object("RequestItems")) {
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

std::optional<ApiResponse> CheckBatchKey(const items::Table* table, const values::Map& key,
                                         std::set<std::string>& seen) {
  if (table == nullptr) {
    return FailureResponse(
        {.code = items::FailureCode::kNotFound, .message = "Requested resource not found"});
  }
  items::ActionResult<std::string> storage_key = items::StorageKeyForKey(*table, key);
  if (const auto* error = std::get_if<items::ActionError>(&storage_key)) {
    return ValidationResponse(error->message);
  }
  if (!seen.insert(std::get<std::string>(std::move(storage_key))).second) {
    return ValidationResponse("Provided list of item keys contains duplicates");
  }
  return std::nullopt;
}

}  // namespace holdfast::dynamodb
