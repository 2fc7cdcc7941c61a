#include <algorithm>

#include <fmt/format.h>

#include "common/base/id.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"
#include "dynamodb/protocol/table_settings.h"
#include "dynamodb/protocol/tags.h"

namespace holdfast::dynamodb {
namespace {

struct CreateRequest {
  std::string name;
  Definitions definitions;
  std::vector<KeyElement> key;
  bool pays_per_request = false;
  std::optional<items::Throughput> throughput;
  std::optional<std::vector<IndexRequest>> global;
  std::optional<std::vector<IndexRequest>> local;
  bool deletion_protected = false;
  SettingsRequest settings;
  Tags tags;
  bool is_replica = false;
};

std::optional<std::vector<IndexRequest>> ReadIndexes(const Members& request, bool local,
                                                     Settings& settings) {
  const std::string_view name = local ? "LocalSecondaryIndexes" : "GlobalSecondaryIndexes";
  if (!request.Has(name)) {
    return std::nullopt;
  }
  std::vector<IndexRequest> indexes;
  for (const Members& member : request.Objects(name).value_or(std::vector<Members>())) {
    indexes.push_back(ReadIndex(member, local));
    if (!local) {
      const Settings of_index = ReadThroughputSettings(member, indexes.back().name);
      settings.insert(settings.end(), of_index.begin(), of_index.end());
    }
  }
  return indexes;
}

CreateRequest ReadRequest(const Members& members) {
  CreateRequest request;
  members.Need({"AttributeDefinitions"});
  request.definitions = ReadDefinitions(members);
  request.name = members.TableName();
  request.pays_per_request =
      members.Choice("BillingMode", {"PROVISIONED", "PAY_PER_REQUEST"}) == "PAY_PER_REQUEST";
  request.throughput = ReadThroughput(members);
  request.key = ReadKeySchema(members, 2);
  request.settings = ReadSettings(members);
  request.global = ReadIndexes(members, false, request.settings.throughput);
  request.local = ReadIndexes(members, true, request.settings.throughput);
  request.deletion_protected = members.Flag("DeletionProtectionEnabled").value_or(false);
  request.tags = ReadTags(members);
  request.is_replica = members.Has("GlobalTableSourceArn");
  return request;
}

std::optional<items::Refused> CheckThroughput(const CreateRequest& request) {
  if (request.pays_per_request) {
    return request.throughput.has_value()
               ? std::optional(Invalid("Neither ReadCapacityUnits nor WriteCapacityUnits can be "
                                       "specified when BillingMode is PAY_PER_REQUEST"))
               : std::nullopt;
  }
  if (!request.throughput.has_value()) {
    return Invalid(
        "ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode is "
        "PROVISIONED");
  }
  return CheckUnits(*request.throughput);
}

// Every index in its turn: names are those that came before it.
std::optional<items::Refused> AddIndex(items::Answer<items::Index>&& made, items::Table& table) {
  if (auto* refused = std::get_if<items::Refused>(&made)) {
    return std::move(*refused);
  }
  auto& index = std::get<items::Index>(made);
  if (table.FindIndex(index.name) != nullptr) {
    return Invalid("Duplicate index name: " + index.name);
  }
  table.indexes.push_back(std::move(index));
  return std::nullopt;
}

std::optional<items::Refused> AddLocalIndexes(const CreateRequest& request, items::Table& table) {
  if (!request.local.has_value()) {
    return std::nullopt;
  }
  if (request.local->empty()) {
    return Invalid("List of LocalSecondaryIndexes is empty");
  }
  if (!table.key.sort.has_value()) {
    return Invalid(
        "Table KeySchema does not have a range key, which is required when specifying a "
        "LocalSecondaryIndex");
  }
  for (const IndexRequest& index : *request.local) {
    if (auto refused = AddIndex(MakeLocalIndex(index, request.definitions, table.key), table)) {
      return refused;
    }
  }
  if (request.local->size() > kLocalIndexesMax) {
    return Invalid(fmt::format("Number of LocalSecondaryIndexes exceeds per-table limit of {}",
                               kLocalIndexesMax));
  }
  return std::nullopt;
}

std::optional<items::Refused> AddGlobalIndexes(const CreateRequest& request, items::Table& table) {
  if (!request.global.has_value()) {
    return std::nullopt;
  }
  if (request.global->empty()) {
    return Invalid("List of GlobalSecondaryIndexes is empty");
  }
  for (const IndexRequest& index : *request.global) {
    if (auto refused = AddIndex(MakeGlobalIndex(index, request.definitions), table)) {
      return refused;
    }
    if (index.throughput.has_value() == request.pays_per_request) {
      return Invalid(
          request.pays_per_request
              ? fmt::format("ProvisionedThroughput should not be specified for index: {} when "
                            "BillingMode is PAY_PER_REQUEST",
                            index.name)
              : "ProvisionedThroughput is not specified for index: " + index.name);
    }
  }
  if (request.global->size() > kGlobalIndexesMax) {
    return Invalid(fmt::format("GlobalSecondaryIndex count exceeds the per-table limit of {}",
                               kGlobalIndexesMax));
  }
  return std::nullopt;
}

std::optional<items::Refused> CheckDefinitions(const CreateRequest& request,
                                               const items::Table& table) {
  const Definitions used = UsedDefinitions(table);
  if (used.size() == request.definitions.size()) {
    return std::nullopt;
  }
  if (table.indexes.empty()) {
    return Invalid(
        "Number of attributes in KeySchema does not exactly match number of attributes defined in "
        "AttributeDefinitions");
  }
  return Invalid(
      fmt::format("Some AttributeDefinitions are not used. AttributeDefinitions: [{}], "
                  "keys used: [{}]",
                  NamesOf(request.definitions), NamesOf(used)));
}

// 128 random bits as a UUID of version 4.
std::string RandomUuid() {
  Id128 id = RandomId();
  id[6] = static_cast<std::uint8_t>((id[6] & 0x0FU) | 0x40U);
  id[8] = static_cast<std::uint8_t>((id[8] & 0x3FU) | 0x80U);
  std::string text = ToHex(id);
  for (const std::size_t dash : {8U, 13U, 18U, 23U}) {
    text.insert(dash, 1, '-');
  }
  return text;
}

items::Answer<items::Table> MakeTable(const CreateRequest& request, const Context& context) {
  if (std::optional<items::Refused> refused = CheckThroughput(request)) {
    return *std::move(refused);
  }
  items::Answer<items::KeySchema> key = MakeTableKey(request.key, request.definitions);
  if (auto* refused = std::get_if<items::Refused>(&key)) {
    return std::move(*refused);
  }
  items::Table table;
  table.name = request.name;
  table.uuid = RandomUuid();
  table.key = std::get<items::KeySchema>(key);
  table.pays_per_request = request.pays_per_request;
  table.throughput = request.throughput.value_or(items::Throughput{});
  table.deletion_protected = request.deletion_protected;
  table.tags = request.tags;
  std::optional<items::Refused> refused = AddLocalIndexes(request, table);
  if (!refused.has_value()) {
    refused = AddGlobalIndexes(request, table);
  }
  if (!refused.has_value()) {
    refused = CheckDefinitions(request, table);
  }
  if (!refused.has_value()) {
    refused = CheckTags(request.tags);
  }
  if (!refused.has_value() && request.is_replica) {
    refused = Invalid("This server has no global tables: GlobalTableSourceArn is not supported");
  }
  if (refused.has_value()) {
    return *std::move(refused);
  }
  items::Answer<Settings> settings = MakeSettings(request.settings, context, nullptr);
  if (auto* wrong = std::get_if<items::Refused>(&settings)) {
    return std::move(*wrong);
  }
  table.remembered = std::get<Settings>(std::move(settings));
  if (table.pays_per_request) {
    table.remembered.emplace_back(kBilledByRequestSince, SecondsOf(context.now));
  }
  return table;
}

}  // namespace

Reply CreateTable(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const CreateRequest request = ReadRequest(Members(json, {}, faults));
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  items::Answer<items::Table> made = MakeTable(request, context);
  if (auto* table = std::get_if<items::Table>(&made)) {
    made = context.store.CreateTable(std::move(*table), context.now);
  }
  if (const auto* refused = std::get_if<items::Refused>(&made)) {
    return RefusalReply(*refused);
  }
  return DescriptionReply(std::get<items::Table>(made), context, "CREATING");
}

}  // namespace holdfast::dynamodb
