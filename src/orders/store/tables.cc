// The table definitions, and the DynamoDB calls that create, inspect and seal the tables.
#include "orders/store/tables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "orders/core/store_outcome.h"

namespace holdfast::orders {
namespace {

constexpr int kCallsMax = 7;
constexpr Duration kCreationMax = Seconds(600);

std::vector<Index> GetIndexes(Table table) {
  if (table == Table::kOrders) {
    return {Index::kOpen, Index::kByCustomer};
  }
  if (table == Table::kLedger) {
    return {Index::kByTime};
  }
  return std::vector<Index>(table == Table::kOperations || table == Table::kEvents ? 1 : 0,
                            Index::kOpen);
}

struct KeyPart {
  std::string name;
  std::string type;
  bool operator==(const KeyPart&) const = default;
  static void Fields(auto& self, auto& io) { io("AttributeName", self.name)("KeyType", self.type); }
};

std::vector<KeyPart> GetKeySchema(Table table, Index index) {
  std::vector<KeyPart> key = {{PartitionKeyName(index), "HASH"}};
  if (index != Index::kNone || table == Table::kAudit || table == Table::kMovements) {
    key.push_back({SortKeyName(index), "RANGE"});
  }
  return key;
}

void AddAttributes(Table table, Index index, std::vector<Verbatim>& attributes) {
  for (const KeyPart& part : GetKeySchema(table, index)) {
    const bool number = part.name == kDue || part.name == kCreated;
    attributes.push_back(
        JsonOut()("AttributeName", part.name)("AttributeType", number ? "N" : "S").Nested());
  }
}

Verbatim DefineIndex(Table table, Index index) {
  JsonOut out;
  out("IndexName", index)("KeySchema", GetKeySchema(table, index));
  return out("Projection", JsonOut()("ProjectionType", "KEYS_ONLY").Nested()).Nested();
}

// Returns the body of the UpdateTable request that adds the index by time.
std::string DefineTimeIndex(const std::string& prefix) {
  std::vector<Verbatim> attributes;
  AddAttributes(Table::kLedger, Index::kByTime, attributes);
  const std::vector<Verbatim> updates = {
      JsonOut()("Create", DefineIndex(Table::kLedger, Index::kByTime)).Nested()};
  JsonOut out;
  out("TableName", TableName(prefix, Table::kLedger))("AttributeDefinitions", attributes);
  return out("GlobalSecondaryIndexUpdates", updates).Take();
}

// Returns the part of a table's definition that CreateTable and CloudFormation share.
JsonOut DefineTable(const std::string& prefix, Table table) {
  std::vector<Verbatim> attributes;
  AddAttributes(table, Index::kNone, attributes);
  JsonOut out;
  out("TableName", TableName(prefix, table))("BillingMode", "PAY_PER_REQUEST");
  out("KeySchema", GetKeySchema(table, Index::kNone));
  std::vector<Verbatim> indexes;
  for (const Index index : GetIndexes(table)) {
    AddAttributes(table, index, attributes);
    indexes.push_back(DefineIndex(table, index));
  }
  out("AttributeDefinitions", attributes).Maybe("GlobalSecondaryIndexes", indexes);
  return out;
}

Verbatim PurgeSetting() {
  return JsonOut()("AttributeName", kPurge)("Enabled", true).Nested();
}

struct Description {
  struct IndexInfo {
    std::string name;
    std::vector<KeyPart> key;
    std::string status;
    static void Fields(auto& self, auto& io) {
      io("IndexName", self.name)("KeySchema", self.key).Maybe("IndexStatus", self.status);
    }
  };
  struct TableInfo {
    std::string id;
    std::string status;
    std::vector<KeyPart> key;
    std::vector<IndexInfo> indexes;
    static void Fields(auto& self, auto& io) {
      io.Maybe("TableId", self.id)("TableStatus", self.status)("KeySchema", self.key);
      io.Maybe("GlobalSecondaryIndexes", self.indexes);
    }
  };
  struct TimeToLiveInfo {
    std::string status;
    static void Fields(auto& self, auto& io) { io("TimeToLiveStatus", self.status); }
  };
  TableInfo table;
  TimeToLiveInfo purge;
  static void Fields(auto& self, auto& io) {
    io.Maybe("Table", self.table).Maybe("TimeToLiveDescription", self.purge);
  }
};

Result<Description> ParseDescription(const Result<std::string>& body) {
  return body.ok() ? FromJson<Description>(*body) : body.error();
}

const Description::IndexInfo* FindIndex(const Description::TableInfo& found, Table table,
                                        Index index) {
  const auto match = std::find_if(found.indexes.begin(), found.indexes.end(), [&](const auto& one) {
    return one.name == NameOf(index) && one.key == GetKeySchema(table, index);
  });
  return match == found.indexes.end() ? nullptr : &*match;
}

// The index by time is optional, because tables of format 1 lack it.
bool HasExpectedSchema(const Description::TableInfo& found, Table table) {
  const std::vector<Index> wanted = GetIndexes(table);
  return found.key == GetKeySchema(table, Index::kNone) &&
         std::all_of(wanted.begin(), wanted.end(), [&](Index index) {
           return index == Index::kByTime || FindIndex(found, table, index) != nullptr;
         });
}

ErrorCode ToErrorCode(const StoreResponse& response) {
  if (response.text.starts_with("ResourceNotFoundException")) {
    return ErrorCode::kNotFound;
  }
  if (response.text.starts_with("ResourceInUseException") ||
      response.text.starts_with("ConditionalCheckFailedException")) {
    return ErrorCode::kAlreadyExists;
  }
  if (response.text.starts_with("ValidationException")) {
    return ErrorCode::kInvalidArgument;
  }
  return response.status == StoreStatus::kRejected ? ErrorCode::kPermissionDenied
                                                   : ErrorCode::kUnavailable;
}

}  // namespace

std::string MakeCloudFormationTemplate(const std::string& prefix) {
  std::vector<std::string> resources;
  for (const Table table : kTables) {
    JsonOut properties = DefineTable(prefix, table);
    if (table == Table::kOperations) {
      properties("TimeToLiveSpecification", PurgeSetting());
    }
    JsonOut resource;
    resource("Type", "AWS::DynamoDB::Table")("DeletionPolicy", "Retain");
    resource("UpdateReplacePolicy", "Retain")("Properties", properties.Nested());
    resources.push_back(fmt::format("    \"{}\": {}", NameOf(table), resource.Take()));
  }
  return fmt::format(
      "{{\n  \"AWSTemplateFormatVersion\": \"2010-09-09\",\n"
      "  \"Description\": \"The tables of holdfast-orders\",\n  \"Resources\": {{\n{}\n  }}\n}}\n",
      fmt::join(resources, ",\n"));
}

Task<Result<std::string>> Tables::Call(const DynamoRequest& request) {
  for (int calls = 1;; ++calls) {
    DynamoResponse reply = co_await transport_.Call(request);
    const StoreResponse response = DecodeResponse(reply, false);
    if (response.status == StoreStatus::kDone) {
      co_return std::move(reply.body);
    }
    if (ToErrorCode(response) != ErrorCode::kUnavailable || calls == kCallsMax) {
      co_return MakeError(ToErrorCode(response), request.operation + ": " + response.text);
    }
    const Backoff backoff = BackoffAfter(StoreOutcome::kThrottled, calls);
    co_await env_.Pause(backoff.min + env_.RandomDuration(backoff.jitter));
  }
}

Task<Result<Record>> Tables::ReadFirst(const StoreRequest& request) {
  const DynamoRequest encoded = EncodeRequest(request, prefix_);
  const Result<std::string> body = co_await Call(encoded);
  if (!body.ok()) {
    co_return body.error();
  }
  StoreResponse response = DecodeResponse({200, *body}, false);
  response.records.resize(1);
  co_return std::move(response.records.front());
}

Task<Result<Tables::TableState>> Tables::AwaitTable(Table table) {
  const std::string name = TableName(prefix_, table);
  const DynamoRequest describe{"DescribeTable", JsonOut()("TableName", name).Take()};
  for (const BootTime end = env_.MonotonicNow() + kCreationMax; env_.MonotonicNow() < end;) {
    const Result<std::string> body = co_await Call(describe);
    const Result<Description> described = ParseDescription(body);
    if (!described.ok()) {
      const bool missing = described.error().code == ErrorCode::kNotFound;
      co_return missing
          ? NotFoundError("there is no table " + name + ": `holdfast-orders setup` creates it")
          : described.error();
    }
    if (described->table.status != "CREATING") {
      if (!HasExpectedSchema(described->table, table)) {
        co_return UnsupportedError(name +
                                   " lacks the keys or indexes that holdfast-orders needs; if it "
                                   "belongs to another program, choose a different --tables");
      }
      const auto* by_time = FindIndex(described->table, table, Index::kByTime);
      co_return TableState{
          described->table.id, by_time != nullptr,
          by_time != nullptr && by_time->status != "CREATING" && by_time->status != "DELETING"};
    }
    co_await env_.Pause(Seconds(1));
  }
  co_return UnavailableError(name + " is still being created");
}

Task<Result<std::vector<std::string>>> Tables::Create() {
  std::vector<std::string> created_names;
  for (const Table table : kTables) {
    const DynamoRequest create{"CreateTable", DefineTable(prefix_, table).Take()};
    const Result<std::string> created = co_await Call(create);
    if (created.ok()) {
      created_names.push_back(TableName(prefix_, table));
    } else if (created.error().code != ErrorCode::kAlreadyExists) {
      co_return created.error();
    }
    // DescribeTable is eventually consistent, and may not know a new table for some seconds.
    Result<TableState> state = co_await AwaitTable(table);
    for (int polls = 0; polls < 30 && !state.ok() && state.error().code == ErrorCode::kNotFound;
         ++polls) {
      co_await env_.Pause(Seconds(1));
      state = co_await AwaitTable(table);
    }
    HF_CO_RETURN_IF_ERROR(state);
  }
  Status status = co_await EnablePurge();
  HF_CO_RETURN_IF_ERROR(status);
  status = co_await AddTimeIndex();
  HF_CO_RETURN_IF_ERROR(status);
  co_return created_names;
}

// Enables the time to live that deletes failed operations. DynamoDB refuses to enable it twice, so
// this checks first.
Task<Status> Tables::EnablePurge() {
  const std::string name = TableName(prefix_, Table::kOperations);
  const DynamoRequest describe{"DescribeTimeToLive", JsonOut()("TableName", name).Take()};
  const DynamoRequest enable{
      "UpdateTimeToLive",
      JsonOut()("TableName", name)("TimeToLiveSpecification", PurgeSetting()).Take()};
  Result<std::string> body = co_await Call(describe);
  const Result<Description> described = ParseDescription(body);
  if (!described.ok()) {
    co_return described.error();
  }
  if (described->purge.status != "ENABLED" && described->purge.status != "ENABLING") {
    body = co_await Call(enable);
  }
  co_return body.ok() ? Status() : body.error();
}

// Adds the index by time to a ledger of format 1. DynamoDB reads the whole table for this, which
// can take hours. Orders go on meanwhile.
Task<Status> Tables::AddTimeIndex() {
  for (int polls = 0;; ++polls) {
    const Result<TableState> ledger = co_await AwaitTable(Table::kLedger);
    if (!ledger.ok() || ledger->time_index_usable) {
      co_return ledger.ok() ? Status() : ledger.error();
    }
    if (!ledger->has_time_index && polls == 0) {
      const DynamoRequest update{"UpdateTable", DefineTimeIndex(prefix_)};
      const Result<std::string> updated = co_await Call(update);
      if (!updated.ok()) {
        co_return updated.error();
      }
      continue;
    }
    if (!ledger->has_time_index && polls > 30) {
      co_return UnavailableError("the new index of the ledger has not appeared");
    }
    if (polls % 60 == 10) {
      log::Info("waiting until DynamoDB has built the index by_time; it is safe to interrupt this");
    }
    co_await env_.Pause(Seconds(1));
  }
}

Task<Result<Tables::Inspection>> Tables::Inspect() {
  Inspection found;
  // This is determined before the seal is read, because another service may seal the tables and
  // start writing meanwhile.
  bool used = false;
  for (const Table table : kTables) {
    const Result<TableState> state = co_await AwaitTable(table);
    if (table == Table::kMovements) {
      // It can be rebuilt, so it does not identify the store. Tables of format 1 lack it, and
      // their IAM policy may deny access to it.
      found.has_lists = found.has_lists && state.ok();
      if (state.ok() || state.error().code != ErrorCode::kUnavailable) {
        continue;
      }
    }
    if (!state.ok()) {
      co_return state.error();
    }
    found.has_lists = found.has_lists && (table != Table::kLedger || state->time_index_usable);
    found.ids += state->id + ' ';
    const StoreRequest scan = PageQuery{.table = table, .limit = 1};
    const Result<Record> any = co_await ReadFirst(scan);
    if (!any.ok()) {
      co_return any.error();
    }
    used = used || !any->empty();
  }
  const StoreRequest key = SealKey();
  const Result<Record> record = co_await ReadFirst(key);
  if (!record.ok()) {
    co_return record.error();
  }
  found.seal = ParseSeal(*record);
  found.sealed = !record->empty();
  if (found.seal.format > Seal::kFormat) {
    co_return UnsupportedError("these tables were written by a newer release");
  }
  found.restored = used && found.seal.tables != found.ids;
  if (!found.sealed && !used) {
    found.seal.format = Seal::kFormat;
    found.seal.indexed = true;
  }
  co_return found;
}

Task<Result<Seal>> Tables::Claim(Inspection found, std::optional<Role> role) {
  HF_CHECK(!found.ids.empty(), "the tables are inspected before they are claimed");
  if (found.restored) {
    co_return CorruptError(
        "these tables were restored or copied, or their recovery has not finished, and they may "
        "contain partial transactions: "
        "run `holdfast-orders repair` first, or `recover` again");
  }
  if (found.seal.format > 1 && !found.has_lists) {
    co_return NotFoundError("the table " + TableName(prefix_, Table::kMovements) +
                            " or the index by_time is missing or not accessible: "
                            "`holdfast-orders setup` creates them");
  }
  if (!found.seal.role.has_value()) {
    found.seal.role = role;
    found.seal.tables = found.ids;
    // Another service may do the same at this moment, so the seal is read again whatever happens.
    Write write = WholeSealWrite(found.seal);
    write.conditions.push_back({"role"});
    const DynamoRequest put = EncodeRequest(write, prefix_);
    const Result<std::string> written = co_await Call(put);
    const StoreRequest key = SealKey();
    const Result<Record> record = co_await ReadFirst(key);
    if (!record.ok() || (!written.ok() && GetText(*record, "role").empty())) {
      co_return record.ok() ? written.error() : record.error();
    }
    found.seal = ParseSeal(*record);
  }
  if (role.has_value() && found.seal.role != role) {
    co_return MakeError(
        ErrorCode::kInvalidArgument,
        role == Role::kHome
            ? "this store is a mirror of another region, or was demoted, and cannot "
              "accept orders: use it with `follow`, or `promote` it"
            : "this store has its own orders: `follow` needs a separate store");
  }
  co_return found.seal;
}

Task<Status> Tables::CheckBatchReads() {
  const StoreRequest batch = BatchRead{Table::kStock, {ShardKey("any", 0).id}};
  const Result<Record> read = co_await ReadFirst(batch);
  if (!read.ok() && read.error().message.contains("AccessDeniedException")) {
    co_return PermissionDeniedError("the IAM policy must allow dynamodb:BatchGetItem on " +
                                    TableName(prefix_, Table::kStock) + ": " +
                                    read.error().message);
  }
  co_return read.ok() ? Status() : read.error();
}

}  // namespace holdfast::orders
