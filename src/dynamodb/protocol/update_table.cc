// Implements UpdateTable.
#include <algorithm>

#include <fmt/format.h>

#include "dynamodb/protocol/stream_specification.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"
#include "dynamodb/protocol/table_settings.h"
#include "dynamodb/protocol/throughput_history.h"

namespace holdfast::dynamodb {
namespace {

// One element of GlobalSecondaryIndexUpdates.
struct IndexUpdate {
  enum class Action { kNone, kCreate, kUpdate, kDelete, kSeveral };
  Action action = Action::kNone;
  // This is complete for kCreate. Otherwise it has only the name and, for kUpdate, the throughput.
  IndexRequest index;
  Settings settings;

  bool creates_or_deletes() const { return action == Action::kCreate || action == Action::kDelete; }
};

struct UpdateRequest {
  std::string name;
  Definitions definitions;
  std::optional<bool> pays_per_request;
  std::optional<items::Throughput> throughput;
  std::vector<IndexUpdate> indexes;
  SettingsRequest settings;
  std::optional<StreamSpecification> stream;
  std::optional<bool> deletion_protected;
  bool has_replicas = false;
  bool has_vector_indexes = false;
};

IndexUpdate ReadIndexUpdate(const MemberReader& member) {
  IndexUpdate update;
  const auto read = [&](std::string_view name, IndexUpdate::Action action) {
    const std::optional<MemberReader> object = member.Object(name);
    if (!object.has_value()) {
      return;
    }
    update.action =
        update.action == IndexUpdate::Action::kNone ? action : IndexUpdate::Action::kSeveral;
    if (action == IndexUpdate::Action::kCreate) {
      update.index = ReadIndex(*object, false);
      // This clears the settings of any earlier index with the same name.
      update.settings = {{IndexSettingName(update.index.name, kOnDemandThroughput), "null"},
                         {IndexSettingName(update.index.name, kWarmThroughput), "null"}};
    } else {
      object->Require({"IndexName"});
      update.index.name = object->IndexName();
      update.index.throughput = ReadThroughput(*object);
    }
    const Settings settings = ReadThroughputSettings(*object, update.index.name);
    update.settings.insert(update.settings.end(), settings.begin(), settings.end());
  };
  read("Create", IndexUpdate::Action::kCreate);
  read("Update", IndexUpdate::Action::kUpdate);
  read("Delete", IndexUpdate::Action::kDelete);
  return update;
}

UpdateRequest ReadUpdateRequest(const MemberReader& members) {
  UpdateRequest request;
  request.name = members.TableName();
  request.definitions = ReadDefinitions(members);
  if (const auto mode = members.Enum("BillingMode", {"PROVISIONED", "PAY_PER_REQUEST"})) {
    request.pays_per_request = *mode == "PAY_PER_REQUEST";
  }
  request.throughput = ReadThroughput(members);
  for (const MemberReader& member :
       members.Objects("GlobalSecondaryIndexUpdates").value_or(std::vector<MemberReader>())) {
    request.indexes.push_back(ReadIndexUpdate(member));
  }
  request.settings = ReadSettings(members);
  request.stream = ReadStreamSpecification(members);
  request.deletion_protected = members.Bool("DeletionProtectionEnabled");
  for (const std::string_view name :
       {"ReplicaUpdates", "MultiRegionConsistency", "GlobalTableWitnessUpdates"}) {
    request.has_replicas = request.has_replicas || members.Has(name);
  }
  request.has_vector_indexes =
      !members.Objects("VectorIndexUpdates").value_or(std::vector<MemberReader>()).empty();
  return request;
}

// `what` is "table", or "index" followed by its name.
items::Failure UnchangedThroughputFailure(const std::string& what,
                                          const items::Throughput& throughput) {
  const auto units = [&what](std::string_view name, std::int64_t number) {
    return fmt::format("Current {0} provisioned for the {1}: {2}. Requested {0}: {2}. ", name, what,
                       number);
  };
  return MakeFailure(fmt::format(
      "The provisioned throughput for the {} will not change. The requested value equals "
      "the current value. {}{}Refer to the Amazon DynamoDB Developer Guide for current "
      "limits and how to request higher limits.",
      what, units("ReadCapacityUnits", throughput.read),
      units("WriteCapacityUnits", throughput.write)));
}

// Checks that the request has a change, and that its changes may be combined.
std::optional<items::Failure> CheckCombination(const UpdateRequest& request) {
  const bool capacity = request.throughput.has_value() || request.pays_per_request.has_value();
  const bool stream = request.stream.has_value();
  const bool indexes = !request.indexes.empty();
  const bool creates_or_deletes =
      std::any_of(request.indexes.begin(), request.indexes.end(),
                  [](const IndexUpdate& update) { return update.creates_or_deletes(); });
  const int kinds =
      int{capacity} + int{stream} + int{indexes} + int{request.settings.encryption.has_value()} +
      int{request.settings.table_class.has_value()} + int{request.deletion_protected.has_value()} +
      int{!request.settings.throughput.empty()};
  if (kinds == 0) {
    return MakeFailure(
        "At least one of ProvisionedThroughput, BillingMode, UpdateStreamEnabled, "
        "GlobalSecondaryIndexUpdates, SSESpecification, ReplicaUpdates, "
        "MultiAccountReplicaReady, ReplicaTransitRoleArn, MultiRegionConsistency, "
        "DeletionProtectionEnabled, OnDemandThroughput, WarmThroughput or TableClass is "
        "required");
  }
  if (kinds == 1) {
    return std::nullopt;
  }
  const std::pair<bool, std::string_view> exclusive[] = {
      {request.settings.encryption.has_value(), "Server-Side Encryption modification"},
      {request.settings.table_class.has_value(), "TableClass modification"},
      {request.deletion_protected.has_value(), "DeletionProtection modification"},
  };
  for (const auto& [is_present, what] : exclusive) {
    if (is_present) {
      return InvalidParameters(fmt::format("{} must be the only operation in the request", what));
    }
  }
  if (stream && creates_or_deletes) {
    return InvalidParameters("You cannot create or delete index while changing stream status");
  }
  if (stream && capacity) {
    return InvalidParameters("You cannot modify stream status while updating table IOPS");
  }
  if (capacity && creates_or_deletes) {
    return InvalidParameters("You cannot create or delete index while updating table IOPS");
  }
  return std::nullopt;
}

std::optional<items::Failure> CheckIndexUpdates(const std::vector<IndexUpdate>& updates) {
  for (auto update = updates.begin(); update != updates.end(); ++update) {
    if (update->action == IndexUpdate::Action::kNone) {
      return InvalidParameters(
          "One of GlobalSecondaryIndexUpdate.Update, GlobalSecondaryIndexUpdate.Create, "
          "GlobalSecondaryIndexUpdate.Delete must not be null");
    }
    if (update->action == IndexUpdate::Action::kSeveral) {
      return InvalidParameters(
          "Only one global secondary index action is allowed per GlobalSecondaryIndexUpdate "
          "object");
    }
    const std::string& name = update->index.name;
    if (std::any_of(updates.begin(), update,
                    [&name](const IndexUpdate& one) { return one.index.name == name; })) {
      return InvalidParameters(
          "Only one global secondary index update per index is allowed simultaneously. "
          "Index: " +
          name);
    }
  }
  return std::nullopt;
}

// Validates the throughput against the resulting billing mode, and adds both to `change`.
std::optional<items::Failure> ChangeCapacity(const UpdateRequest& request,
                                             const items::Table& table,
                                             items::TableChange& change) {
  const bool by_request = request.pays_per_request.value_or(table.pays_per_request);
  if (by_request && request.throughput.has_value()) {
    return InvalidParameters(
        "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is "
        "PAY_PER_REQUEST");
  }
  if (!by_request && table.pays_per_request && !request.throughput.has_value()) {
    return InvalidParameters(
        "ProvisionedThroughput must be specified when BillingMode is PROVISIONED");
  }
  if (request.throughput.has_value()) {
    if (std::optional<items::Failure> failure = CheckUnits(*request.throughput)) {
      return failure;
    }
    if (!table.pays_per_request && request.throughput == table.throughput) {
      return UnchangedThroughputFailure("table", table.throughput);
    }
    change.throughput = request.throughput;
  }
  if (by_request == table.pays_per_request) {
    return std::nullopt;
  }
  change.pays_per_request = by_request;
  if (by_request) {
    change.throughput = items::Throughput{};
  }
  for (const items::Index& index : table.indexes) {
    const bool sent =
        std::any_of(request.indexes.begin(), request.indexes.end(), [&](const IndexUpdate& update) {
          return update.index.name == index.name && update.index.throughput.has_value();
        });
    if (by_request) {
      change.index_throughput.emplace_back(index.name, items::Throughput{});
    } else if (!index.local && !sent) {
      return InvalidParameters("ProvisionedThroughput must be specified for index: " + index.name);
    }
  }
  return std::nullopt;
}

std::optional<items::Failure> ApplyIndexCreation(const UpdateRequest& request,
                                                 const IndexUpdate& update,
                                                 const items::Table& table,
                                                 items::TableChange& change) {
  const std::string& name = update.index.name;
  if (table.FindIndex(name) != nullptr) {
    return MakeFailure("Attempting to create an index which already exists");
  }
  if (request.definitions.empty()) {
    return InvalidParameters("AttributeDefinitions is not specified for index: " + name);
  }
  if (update.index.throughput.has_value() == table.pays_per_request) {
    return InvalidParameters(
        table.pays_per_request
            ? fmt::format("Neither ReadCapacityUnits nor WriteCapacityUnits can be specified for "
                          "index: {} when BillingMode is PAY_PER_REQUEST",
                          name)
            : "Both ReadCapacityUnits and WriteCapacityUnits must be specified for index: " + name);
  }
  items::Outcome<items::Index> built = MakeGlobalIndex(update.index, request.definitions);
  if (auto* failure = std::get_if<items::Failure>(&built)) {
    return std::move(*failure);
  }
  auto& index = std::get<items::Index>(built);
  if (std::optional<items::Failure> failure = CheckSameTypes(index.key, UsedDefinitions(table))) {
    return failure;
  }
  if (std::optional<items::Failure> failure = CheckIncludedCount(table, index)) {
    return failure;
  }
  const auto global = std::count_if(table.indexes.begin(), table.indexes.end(),
                                    [](const items::Index& one) { return !one.local; });
  if (static_cast<std::size_t>(global) >= kGlobalIndexesMax) {
    return MakeFailure(fmt::format("GlobalSecondaryIndex count exceeds the per-table limit of {}",
                                   kGlobalIndexesMax),
                       items::FailureCode::kLimitExceeded);
  }
  change.add = std::move(index);
  return std::nullopt;
}

std::optional<items::Failure> ChangeIndex(const IndexUpdate& update, const items::Table& table,
                                          bool by_request, items::TableChange& change) {
  const std::string& name = update.index.name;
  const items::Index* index = table.FindIndex(name);
  const bool removes = update.action == IndexUpdate::Action::kDelete;
  if (index == nullptr) {
    return MakeFailure(
        fmt::format("Requested resource not found: Index {} for table {}", name, table.name),
        items::FailureCode::kNotFound);
  }
  if (index->local) {
    return MakeFailure(fmt::format("Cannot {} an index that is not a GlobalSecondaryIndex: {}",
                                   removes ? "delete" : "update", name));
  }
  if (removes) {
    change.remove = name;
    return std::nullopt;
  }
  const std::optional<items::Throughput>& throughput = update.index.throughput;
  if (!throughput.has_value() && update.settings.empty() && !by_request) {
    return InvalidParameters("ProvisionedThroughput must be specified for index: " + name);
  }
  if (by_request && (throughput.has_value() || update.settings.empty())) {
    return InvalidParameters(
        fmt::format("The only Updates for index: {} when TableThroughputMode is PAY_PER_REQUEST "
                    "can be to OnDemandThroughput, WarmThroughput",
                    name));
  }
  if (throughput.has_value()) {
    if (throughput == index->throughput) {
      return UnchangedThroughputFailure("index " + name, index->throughput);
    }
    change.index_throughput.emplace_back(name, *throughput);
  }
  return std::nullopt;
}

std::optional<items::Failure> ChangeIndexes(const UpdateRequest& request, const items::Table& table,
                                            items::TableChange& change) {
  if (std::count_if(request.indexes.begin(), request.indexes.end(),
                    [](const IndexUpdate& update) { return update.creates_or_deletes(); }) > 1) {
    return MakeFailure(
        "Subscriber limit exceeded: Only 1 online index can be "
        "created or deleted simultaneously per table",
        items::FailureCode::kLimitExceeded);
  }
  const bool by_request = request.pays_per_request.value_or(table.pays_per_request);
  for (const IndexUpdate& update : request.indexes) {
    std::optional<items::Failure> failure = update.action == IndexUpdate::Action::kCreate
                                                ? ApplyIndexCreation(request, update, table, change)
                                                : ChangeIndex(update, table, by_request, change);
    if (failure.has_value()) {
      return failure;
    }
    change.passive_settings.insert(change.passive_settings.end(), update.settings.begin(),
                                   update.settings.end());
  }
  return std::nullopt;
}

items::Outcome<items::TableChange> MakeChange(const UpdateRequest& request, const Context& context,
                                              const items::Table& table) {
  items::TableChange change;
  change.table = request.name;
  change.deletion_protected = request.deletion_protected;
  std::optional<items::Failure> failure = ChangeCapacity(request, table, change);
  if (!failure.has_value()) {
    failure = ChangeIndexes(request, table, change);
  }
  if (!failure.has_value() && request.stream.has_value()) {
    failure = ChangeStream(*request.stream, context, &table, change);
  }
  if (failure.has_value()) {
    return *std::move(failure);
  }
  RecordThroughputChanges(table, context.now, change);
  if (change.pays_per_request == true) {
    change.passive_settings.emplace_back(kBilledByRequestSince, FormatEpochSeconds(context.now));
  }
  items::Outcome<Settings> settings = MakeSettings(request.settings, context, &table);
  if (auto* error = std::get_if<items::Failure>(&settings)) {
    return std::move(*error);
  }
  const auto& built = std::get<Settings>(settings);
  change.passive_settings.insert(change.passive_settings.end(), built.begin(), built.end());
  return change;
}

}  // namespace

ApiResponse UpdateTable(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const UpdateRequest request = ReadUpdateRequest(MemberReader(json, {}, errors));
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  std::optional<items::Failure> failure;
  if (request.has_replicas) {
    failure = InvalidParameters("This server has no global tables: replicas are not supported");
  } else if (request.has_vector_indexes) {
    failure =
        InvalidParameters("This server has no vector search: VectorIndexUpdates is not supported");
  } else {
    failure = CheckCombination(request);
  }
  if (!failure.has_value()) {
    failure = CheckIndexUpdates(request.indexes);
  }
  if (failure.has_value()) {
    return FailureResponse(*failure);
  }
  items::Outcome<items::Table> table = FindUncommittedTable(context, request.name);
  if (auto* found = std::get_if<items::Table>(&table)) {
    items::Outcome<items::TableChange> change = MakeChange(request, context, *found);
    if (auto* error = std::get_if<items::Failure>(&change)) {
      return FailureResponse(*error);
    }
    table = context.store.ChangeTable(std::get<items::TableChange>(change), context.now);
  }
  if (const auto* error = std::get_if<items::Failure>(&table)) {
    return FailureResponse(*error);
  }
  return DescriptionResponse(std::get<items::Table>(table), context, "UPDATING");
}

}  // namespace holdfast::dynamodb
