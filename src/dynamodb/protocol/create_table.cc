// Implements CreateTable.
#include <algorithm>

#include <fmt/format.h>

#include "common/base/id.h"
#include "dynamodb/protocol/stream_specification.h"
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
  std::optional<StreamSpecification> stream;
  Tags tags;
  bool is_replica = false;
  bool has_vector_indexes = false;
};

std::optional<std::vector<IndexRequest>> ReadIndexes(const MemberReader& request, bool local,
                                                     Settings& settings) {
  const std::string_view name = local ? "LocalSecondaryIndexes" : "GlobalSecondaryIndexes";
  if (!request.Has(name)) {
    return std::nullopt;
  }
  std::vector<IndexRequest> indexes;
  for (const MemberReader& member : request.Objects(name).value_or(std::vector<MemberReader>())) {
    indexes.push_back(ReadIndex(member, local));
    if (!local) {
      const Settings index_settings = ReadThroughputSettings(member, indexes.back().name);
      settings.insert(settings.end(), index_settings.begin(), index_settings.end());
    }
  }
  return indexes;
}

CreateRequest ReadRequest(const MemberReader& members) {
  CreateRequest request;
  members.Require({"AttributeDefinitions"});
  request.definitions = ReadDefinitions(members);
  request.name = members.TableName();
  request.pays_per_request =
      members.Enum("BillingMode", {"PROVISIONED", "PAY_PER_REQUEST"}) == "PAY_PER_REQUEST";
  request.throughput = ReadThroughput(members);
  request.key = ReadKeySchema(members, 2);
  request.settings = ReadSettings(members);
  request.stream = ReadStreamSpecification(members);
  request.global = ReadIndexes(members, false, request.settings.throughput);
  request.local = ReadIndexes(members, true, request.settings.throughput);
  request.deletion_protected = members.Bool("DeletionProtectionEnabled").value_or(false);
  request.tags = ReadTags(members);
  request.is_replica = members.Has("GlobalTableSourceArn");
  request.has_vector_indexes =
      !members.Objects("VectorIndexes").value_or(std::vector<MemberReader>()).empty();
  return request;
}

std::optional<items::Failure> CheckThroughput(const CreateRequest& request) {
  if (request.pays_per_request) {
    return request.throughput.has_value()
               ? std::optional(
                     InvalidParameters("Neither ReadCapacityUnits nor WriteCapacityUnits can be "
                                       "specified when BillingMode is PAY_PER_REQUEST"))
               : std::nullopt;
  }
  if (!request.throughput.has_value()) {
    return InvalidParameters(
        "ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode is "
        "PROVISIONED");
  }
  return CheckUnits(*request.throughput);
}

// Adds the index to the table, unless it is invalid or an earlier index has the same name.
std::optional<items::Failure> AddIndex(items::Outcome<items::Index>&& built, items::Table& table) {
  if (auto* failure = std::get_if<items::Failure>(&built)) {
    return std::move(*failure);
  }
  auto& index = std::get<items::Index>(built);
  if (table.FindIndex(index.name) != nullptr) {
    return InvalidParameters("Duplicate index name: " + index.name);
  }
  if (std::optional<items::Failure> failure = CheckIncludedCount(table, index)) {
    return failure;
  }
  table.indexes.push_back(std::move(index));
  return std::nullopt;
}

std::optional<items::Failure> AddLocalIndexes(const CreateRequest& request, items::Table& table) {
  if (!request.local.has_value()) {
    return std::nullopt;
  }
  if (request.local->empty()) {
    return InvalidParameters("List of LocalSecondaryIndexes is empty");
  }
  if (table.key.sort.empty()) {
    return InvalidParameters(
        "Table KeySchema does not have a range key, which is required when specifying a "
        "LocalSecondaryIndex");
  }
  for (const IndexRequest& index : *request.local) {
    if (auto failure = AddIndex(MakeLocalIndex(index, request.definitions, table.key), table)) {
      return failure;
    }
  }
  if (request.local->size() > kLocalIndexesMax) {
    return InvalidParameters(fmt::format(
        "Number of LocalSecondaryIndexes exceeds per-table limit of {}", kLocalIndexesMax));
  }
  return std::nullopt;
}

std::optional<items::Failure> AddGlobalIndexes(const CreateRequest& request, items::Table& table) {
  if (!request.global.has_value()) {
    return std::nullopt;
  }
  if (request.global->empty()) {
    return InvalidParameters("List of GlobalSecondaryIndexes is empty");
  }
  for (const IndexRequest& index : *request.global) {
    if (auto failure = AddIndex(MakeGlobalIndex(index, request.definitions), table)) {
      return failure;
    }
    if (index.throughput.has_value() == request.pays_per_request) {
      return InvalidParameters(
          request.pays_per_request
              ? fmt::format("ProvisionedThroughput should not be specified for index: {} when "
                            "BillingMode is PAY_PER_REQUEST",
                            index.name)
              : "ProvisionedThroughput is not specified for index: " + index.name);
    }
  }
  if (request.global->size() > kGlobalIndexesMax) {
    return InvalidParameters(fmt::format(
        "GlobalSecondaryIndex count exceeds the per-table limit of {}", kGlobalIndexesMax));
  }
  return std::nullopt;
}

std::optional<items::Failure> CheckDefinitions(const CreateRequest& request,
                                               const items::Table& table) {
  const Definitions used = UsedDefinitions(table);
  if (used.size() == request.definitions.size()) {
    return std::nullopt;
  }
  if (table.indexes.empty()) {
    return InvalidParameters(
        "Number of attributes in KeySchema does not exactly match number of attributes defined in "
        "AttributeDefinitions");
  }
  return InvalidParameters(
      fmt::format("Some AttributeDefinitions are not used. AttributeDefinitions: [{}], "
                  "keys used: [{}]",
                  JoinNames(request.definitions), JoinNames(used)));
}

// Returns a random UUID of version 4.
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

std::optional<items::Failure> AddStream(const StreamSpecification& specification,
                                        const Context& context, items::Table& table) {
  items::TableChange change;
  std::optional<items::Failure> failure = ChangeStream(specification, context, nullptr, change);
  if (change.enable_stream.has_value()) {
    table.stream = {.view = *change.enable_stream};
  }
  table.passive_settings.insert(table.passive_settings.end(), change.passive_settings.begin(),
                                change.passive_settings.end());
  return failure;
}

items::Outcome<items::Table> MakeTable(const CreateRequest& request, const Context& context) {
  if (request.has_vector_indexes) {
    return InvalidParameters("This server has no vector search: VectorIndexes is not supported");
  }
  if (std::optional<items::Failure> failure = CheckThroughput(request)) {
    return *std::move(failure);
  }
  items::Outcome<items::KeySchema> key = MakeTableKey(request.key, request.definitions);
  if (auto* failure = std::get_if<items::Failure>(&key)) {
    return std::move(*failure);
  }
  items::Table table;
  table.name = request.name;
  table.uuid = RandomUuid();
  table.key = std::get<items::KeySchema>(key);
  table.pays_per_request = request.pays_per_request;
  table.throughput = request.throughput.value_or(items::Throughput{});
  table.deletion_protected = request.deletion_protected;
  table.tags = request.tags;
  std::optional<items::Failure> failure = AddLocalIndexes(request, table);
  if (!failure.has_value()) {
    failure = AddGlobalIndexes(request, table);
  }
  if (!failure.has_value()) {
    failure = CheckDefinitions(request, table);
  }
  if (!failure.has_value()) {
    failure = CheckTags(request.tags);
  }
  if (!failure.has_value() && request.is_replica) {
    failure = InvalidParameters(
        "This server has no global tables: GlobalTableSourceArn is not supported");
  }
  if (failure.has_value()) {
    return *std::move(failure);
  }
  items::Outcome<Settings> settings = MakeSettings(request.settings, context, nullptr);
  if (auto* error = std::get_if<items::Failure>(&settings)) {
    return std::move(*error);
  }
  table.passive_settings = std::get<Settings>(std::move(settings));
  if (table.pays_per_request) {
    table.passive_settings.emplace_back(kBilledByRequestSince, FormatEpochSeconds(context.now));
  }
  if (request.stream.has_value()) {
    if (std::optional<items::Failure> error = AddStream(*request.stream, context, table)) {
      return *std::move(error);
    }
  }
  return table;
}

}  // namespace

ApiResponse CreateTable(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const CreateRequest request = ReadRequest(MemberReader(json, {}, errors));
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  items::Outcome<items::Table> built = MakeTable(request, context);
  if (auto* table = std::get_if<items::Table>(&built)) {
    built = context.store.CreateTable(std::move(*table), context.now);
  }
  if (const auto* failure = std::get_if<items::Failure>(&built)) {
    return FailureResponse(*failure);
  }
  return DescriptionResponse(std::get<items::Table>(built), context, "CREATING");
}

}  // namespace holdfast::dynamodb
