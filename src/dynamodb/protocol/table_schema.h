// Key schemas and index definitions in requests. The Read functions parse them, and the Make
// functions validate them and convert them to the store's types.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {

// The AttributeDefinitions of a request.
using Definitions = std::vector<items::KeyPart>;

struct KeyElement {
  std::string name;
  bool partition = false;  // true for HASH, false for RANGE
};

struct IndexRequest {
  std::string name;
  std::vector<KeyElement> key;
  std::optional<std::string> projection;
  std::optional<std::vector<std::string>> included;
  std::optional<items::Throughput> throughput;
};

constexpr std::size_t kLocalIndexesMax = 5;
constexpr std::size_t kGlobalIndexesMax = 20;

// ---- Parsing. Errors are recorded in the reader's RequestErrors.

Definitions ReadDefinitions(const MemberReader& request);
std::vector<KeyElement> ReadKeySchema(const MemberReader& owner, std::size_t elements_max);
std::optional<items::Throughput> ReadThroughput(const MemberReader& owner);
IndexRequest ReadIndex(const MemberReader& index, bool local);

// ---- Validation and conversion.

items::Failure MakeFailure(std::string message,
                           items::FailureCode code = items::FailureCode::kValidation);
// Returns the failure "One or more parameter values were invalid: " followed by `rule`.
items::Failure InvalidParameters(std::string_view rule);

items::Outcome<items::KeySchema> MakeTableKey(const std::vector<KeyElement>& elements,
                                              const Definitions& definitions);
items::Outcome<items::Index> MakeGlobalIndex(const IndexRequest& request,
                                             const Definitions& definitions);
items::Outcome<items::Index> MakeLocalIndex(const IndexRequest& request,
                                            const Definitions& definitions,
                                            const items::KeySchema& table_key);

// Checks the number of NonKeyAttributes that all indexes of the table would have with `added`.
std::optional<items::Failure> CheckIncludedCount(const items::Table& table,
                                                 const items::Index& added);
// Checks provisioned capacity against DynamoDB's upper bound.
std::optional<items::Failure> CheckUnits(const items::Throughput& throughput);
// Checks that the attributes of `key` have the same types as in `definitions`, if they occur there.
std::optional<items::Failure> CheckSameTypes(const items::KeySchema& key,
                                             const Definitions& definitions);

// The attributes of a partition key or of a sort key, and their KeyType.
struct TypedKeyParts {
  const std::vector<items::KeyPart>* parts;
  std::string_view type;
};
// Returns the partition key as "HASH", and then the sort key as "RANGE".
std::array<TypedKeyParts, 2> KeyTypes(const items::KeySchema& key);

// Returns each attribute that is a key of the table or of an index, without duplicates.
Definitions UsedDefinitions(const items::Table& table);
// Returns the attribute names, separated by ", ".
std::string JoinNames(const Definitions& definitions);

}  // namespace holdfast::dynamodb
