#include <algorithm>

#include <fmt/format.h>

#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"
#include "dynamodb/protocol/table_settings.h"

namespace holdfast::dynamodb {
namespace {

// One of GlobalSecondaryIndexUpdates.
struct IndexUpdate {
  enum class Action { kNone, kCreate, kUpdate, kDelete, kSeveral };
  Action action = Action::kNone;
  IndexRequest index;  // for kCreate; else its name, and for kUpdate its throughput
  Settings settings;

  bool moves() const { return action == Action::kCreate || action == Action::kDelete; }
};

struct UpdateRequest {
  std::string name;
  Definitions definitions;
  std::optional<bool> pays_per_request;
  std::optional<items::Throughput> throughput;
  std::vector<IndexUpdate> indexes;
  SettingsRequest settings;
  std::optional<bool> deletion_protected;
  bool has_replicas = false;
};

IndexUpdate ReadIndexUpdate(const Members& member) {
  IndexUpdate update;
  const auto read = [&](std::string_view name, IndexUpdate::Action action) {
    const std::optional<Members> object = member.Object(name);
    if (!object.has_value()) {
      return;
    }
    update.action =
        update.action == IndexUpdate::Action::kNone ? action : IndexUpdate::Action::kSeveral;
    if (action == IndexUpdate::Action::kCreate) {
      update.index = ReadIndex(*object, false);
      // An index of the same name may have been there before.
      update.settings = {{NameOfIndexSetting(update.index.name, kOnDemandThroughput), "null"},
                         {NameOfIndexSetting(update.index.name, kWarmThroughput), "null"}};
    } else {
      object->Need({"IndexName"});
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

UpdateRequest ReadUpdateRequest(const Members& members) {
  UpdateRequest request;
  request.name = members.TableName();
  request.definitions = ReadDefinitions(members);
  if (const auto mode = members.Choice("BillingMode", {"PROVISIONED", "PAY_PER_REQUEST"})) {
    request.pays_per_request = *mode == "PAY_PER_REQUEST";
  }
  request.throughput = ReadThroughput(members);
  for (const Members& member :
       members.Objects("GlobalSecondaryIndexUpdates").value_or(std::vector<Members>())) {
    request.indexes.push_back(ReadIndexUpdate(member));
  }
  request.settings = ReadSettings(members);
  request.deletion_protected = members.Flag("DeletionProtectionEnabled");
  for (const std::string_view name :
       {"ReplicaUpdates", "MultiRegionConsistency", "GlobalTableWitnessUpdates"}) {
    request.has_replicas = request.has_replicas || members.Has(name);
  }
  return request;
}

// `what`: the table, or an index with its name.
items::Refused SameThroughput(const std::string& what, const items::Throughput& throughput) {
  const auto units = [&what](std::string_view name, std::int64_t number) {
    return fmt::format("Current {0} provisioned for the {1}: {2}. Requested {0}: {2}. ", name, what,
                       number);
  };
  return Refuse(fmt::format(
      "The provisioned throughput for the {} will not change. The requested value equals "
      "the current value. {}{}Refer to the Amazon DynamoDB Developer Guide for current "
      "limits and how to request higher limits.",
      what, units("ReadCapacityUnits", throughput.read),
      units("WriteCapacityUnits", throughput.write)));
}

// What may come in one request.
std::optional<items::Refused> CheckTogether(const UpdateRequest& request) {
  const bool capacity = request.throughput.has_value() || request.pays_per_request.has_value();
  const bool stream = request.settings.stream.has_value();
  const bool indexes = !request.indexes.empty();
  const bool moves = std::any_of(request.indexes.begin(), request.indexes.end(),
                                 [](const IndexUpdate& update) { return update.moves(); });
  const int kinds =
      int{capacity} + int{stream} + int{indexes} + int{request.settings.encryption.has_value()} +
      int{request.settings.table_class.has_value()} + int{request.deletion_protected.has_value()} +
      int{!request.settings.throughput.empty()};
  if (kinds == 0) {
    return Refuse(
        "At least one of ProvisionedThroughput, BillingMode, UpdateStreamEnabled, "
        "GlobalSecondaryIndexUpdates, SSESpecification, ReplicaUpdates, "
        "MultiAccountReplicaReady, ReplicaTransitRoleArn, MultiRegionConsistency, "
        "DeletionProtectionEnabled, OnDemandThroughput, WarmThroughput or TableClass is "
        "required");
  }
  if (kinds == 1) {
    return std::nullopt;
  }
  const std::pair<bool, std::string_view> alone[] = {
      {request.settings.encryption.has_value(), "Server-Side Encryption modification"},
      {request.settings.table_class.has_value(), "TableClass modification"},
      {request.deletion_protected.has_value(), "DeletionProtection modification"},
  };
  for (const auto& [is_there, what] : alone) {
    if (is_there) {
      return Invalid(fmt::format("{} must be the only operation in the request", what));
    }
  }
  if (stream && moves) {
    return Invalid("You cannot create or delete index while changing stream status");
  }
  if (stream && capacity) {
    return Invalid("You cannot modify stream status while updating table IOPS");
  }
  if (capacity && moves) {
    return Invalid("You cannot create or delete index while updating table IOPS");
  }
  return std::nullopt;
}

std::optional<items::Refused> CheckIndexUpdates(const std::vector<IndexUpdate>& updates) {
  for (auto update = updates.begin(); update != updates.end(); ++update) {
    if (update->action == IndexUpdate::Action::kNone) {
      return Invalid(
          "One of GlobalSecondaryIndexUpdate.Update, GlobalSecondaryIndexUpdate.Create, "
          "GlobalSecondaryIndexUpdate.Delete must not be null");
    }
    if (update->action == IndexUpdate::Action::kSeveral) {
      return Invalid(
          "Only one global secondary index action is allowed per GlobalSecondaryIndexUpdate "
          "object");
    }
    const std::string& name = update->index.name;
    if (std::any_of(updates.begin(), update,
                    [&name](const IndexUpdate& one) { return one.index.name == name; })) {
      return Invalid(
          "Only one global secondary index update per index is allowed simultaneously. "
          "Index: " +
          name);
    }
  }
  return std::nullopt;
}

// How the throughput of the table goes with the way in which it is billed then.
std::optional<items::Refused> ChangeCapacity(const UpdateRequest& request,
                                             const items::Table& table,
                                             items::TableChange& change) {
  const bool by_request = request.pays_per_request.value_or(table.pays_per_request);
  if (by_request && request.throughput.has_value()) {
    return Invalid(
        "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is "
        "PAY_PER_REQUEST");
  }
  if (!by_request && table.pays_per_request && !request.throughput.has_value()) {
    return Invalid("ProvisionedThroughput must be specified when BillingMode is PROVISIONED");
  }
  if (request.throughput.has_value()) {
    if (std::optional<items::Refused> refused = CheckUnits(*request.throughput)) {
      return refused;
    }
    if (!table.pays_per_request && request.throughput == table.throughput) {
      return SameThroughput("table", table.throughput);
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
      change.of_indexes.emplace_back(index.name, items::Throughput{});
    } else if (!index.local && !sent) {
      return Invalid("ProvisionedThroughput must be specified for index: " + index.name);
    }
  }
  return std::nullopt;
}

std::optional<items::Refused> ApplyIndexCreation(const UpdateRequest& request,
                                                 const IndexUpdate& update,
                                                 const items::Table& table,
                                                 items::TableChange& change) {
  const std::string& name = update.index.name;
  if (table.FindIndex(name) != nullptr) {
    return Refuse("Attempting to create an index which already exists");
  }
  if (request.definitions.empty()) {
    return Invalid("AttributeDefinitions is not specified for index: " + name);
  }
  if (update.index.throughput.has_value() == table.pays_per_request) {
    return Invalid(
        table.pays_per_request
            ? fmt::format("Neither ReadCapacityUnits nor WriteCapacityUnits can be specified for "
                          "index: {} when BillingMode is PAY_PER_REQUEST",
                          name)
            : "Both ReadCapacityUnits and WriteCapacityUnits must be specified for index: " + name);
  }
  items::Answer<items::Index> made = MakeGlobalIndex(update.index, request.definitions);
  if (auto* refused = std::get_if<items::Refused>(&made)) {
    return std::move(*refused);
  }
  auto& index = std::get<items::Index>(made);
  if (std::optional<items::Refused> refused = CheckSameTypes(index.key, UsedDefinitions(table))) {
    return refused;
  }
  const auto global = std::count_if(table.indexes.begin(), table.indexes.end(),
                                    [](const items::Index& one) { return !one.local; });
  if (static_cast<std::size_t>(global) >= kGlobalIndexesMax) {
    return Refuse(fmt::format("GlobalSecondaryIndex count exceeds the per-table limit of {}",
                              kGlobalIndexesMax),
                  items::Refusal::kLimitExceeded);
  }
  change.add = std::move(index);
  return std::nullopt;
}

std::optional<items::Refused> ChangeIndex(const IndexUpdate& update, const items::Table& table,
                                          bool by_request, items::TableChange& change) {
  const std::string& name = update.index.name;
  const items::Index* index = table.FindIndex(name);
  const bool removes = update.action == IndexUpdate::Action::kDelete;
  if (index == nullptr) {
    return Refuse(
        fmt::format("Requested resource not found: Index {} for table {}", name, table.name),
        items::Refusal::kNotFound);
  }
  if (index->local) {
    return Refuse(fmt::format("Cannot {} an index that is not a GlobalSecondaryIndex: {}",
                              removes ? "delete" : "update", name));
  }
  if (removes) {
    change.remove = name;
    return std::nullopt;
  }
  const std::optional<items::Throughput>& throughput = update.index.throughput;
  if (!throughput.has_value() && update.settings.empty() && !by_request) {
    return Invalid("ProvisionedThroughput must be specified for index: " + name);
  }
  if (by_request && (throughput.has_value() || update.settings.empty())) {
    return Invalid(
        fmt::format("The only Updates for index: {} when TableThroughputMode is PAY_PER_REQUEST "
                    "can be to OnDemandThroughput, WarmThroughput",
                    name));
  }
  if (throughput.has_value()) {
    if (throughput == index->throughput) {
      return SameThroughput("index " + name, index->throughput);
    }
    change.of_indexes.emplace_back(name, *throughput);
  }
  return std::nullopt;
}

std::optional<items::Refused> ChangeIndexes(const UpdateRequest& request, const items::Table& table,
                                            items::TableChange& change) {
  if (std::count_if(request.indexes.begin(), request.indexes.end(),
                    [](const IndexUpdate& update) { return update.moves(); }) > 1) {
    return Refuse(
        "Subscriber limit exceeded: Only 1 online index can be "
        "created or deleted simultaneously per table",
        items::Refusal::kLimitExceeded);
  }
  const bool by_request = request.pays_per_request.value_or(table.pays_per_request);
  for (const IndexUpdate& update : request.indexes) {
    std::optional<items::Refused> refused = update.action == IndexUpdate::Action::kCreate
                                                ? ApplyIndexCreation(request, update, table, change)
                                                : ChangeIndex(update, table, by_request, change);
    if (refused.has_value()) {
      return refused;
    }
    change.remembered.insert(change.remembered.end(), update.settings.begin(),
                             update.settings.end());
  }
  return std::nullopt;
}

items::Answer<items::TableChange> MakeChange(const UpdateRequest& request, const Context& context,
                                             const items::Table& table) {
  items::TableChange change;
  change.table = request.name;
  change.deletion_protected = request.deletion_protected;
  std::optional<items::Refused> refused = ChangeCapacity(request, table, change);
  if (!refused.has_value()) {
    refused = ChangeIndexes(request, table, change);
  }
  if (refused.has_value()) {
    return *std::move(refused);
  }
  if (change.pays_per_request == true) {
    change.remembered.emplace_back(kBilledByRequestSince, SecondsOf(context.now));
  }
  items::Answer<Settings> settings = MakeSettings(request.settings, context, &table);
  if (auto* wrong = std::get_if<items::Refused>(&settings)) {
    return std::move(*wrong);
  }
  const auto& made = std::get<Settings>(settings);
  change.remembered.insert(change.remembered.end(), made.begin(), made.end());
  return change;
}

}  // namespace

Reply UpdateTable(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const UpdateRequest request = ReadUpdateRequest(Members(json, {}, faults));
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  std::optional<items::Refused> refused;
  if (request.has_replicas) {
    refused = Invalid("This server has no global tables: replicas are not supported");
  } else {
    refused = CheckTogether(request);
  }
  if (!refused.has_value()) {
    refused = CheckIndexUpdates(request.indexes);
  }
  if (refused.has_value()) {
    return RefusalReply(*refused);
  }
  items::Answer<items::Table> table = NewestTable(context, request.name);
  if (auto* found = std::get_if<items::Table>(&table)) {
    items::Answer<items::TableChange> change = MakeChange(request, context, *found);
    if (auto* wrong = std::get_if<items::Refused>(&change)) {
      return RefusalReply(*wrong);
    }
    table = context.store.ChangeTable(std::get<items::TableChange>(change));
  }
  if (const auto* wrong = std::get_if<items::Refused>(&table)) {
    return RefusalReply(*wrong);
  }
  return DescriptionReply(std::get<items::Table>(table), context, "UPDATING");
}

}  // namespace holdfast::dynamodb
