// The keys and indexes that a request describes: first as it has them, then as the store does, once
// it is sure that they fit together.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {

// AttributeDefinitions.
using Definitions = std::vector<items::KeyPart>;

struct KeyElement {
  std::string name;
  bool partition = false;  // HASH, else RANGE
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

// ---- What the request says. Faults go to those of its members.

Definitions ReadDefinitions(const Members& request);
// `elements_max`: 0 for any number.
std::vector<KeyElement> ReadKeySchema(const Members& owner, std::size_t elements_max);
std::optional<items::Throughput> ReadThroughput(const Members& owner);
IndexRequest ReadIndex(const Members& index, bool local);

// ---- What it means.

items::Refused Refuse(std::string message, items::Refusal why = items::Refusal::kValidation);
// "One or more parameter values were invalid: ..."
items::Refused Invalid(std::string_view rule);

items::Answer<items::KeySchema> MakeTableKey(const std::vector<KeyElement>& elements,
                                             const Definitions& definitions);
items::Answer<items::Index> MakeGlobalIndex(const IndexRequest& request,
                                            const Definitions& definitions);
items::Answer<items::Index> MakeLocalIndex(const IndexRequest& request,
                                           const Definitions& definitions,
                                           const items::KeySchema& table_key);

std::optional<items::Refused> CheckUnits(const items::Throughput& throughput);
// An attribute has one type in all keys of a table.
std::optional<items::Refused> CheckSameTypes(const items::KeySchema& key,
                                             const Definitions& definitions);

// Each attribute that is part of a key of the table or of an index, once.
Definitions UsedDefinitions(const items::Table& table);
// "a, b"
std::string NamesOf(const Definitions& definitions);

}  // namespace holdfast::dynamodb
