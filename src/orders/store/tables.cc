// The table definitions, and the DynamoDB calls that create, inspect and seal the tables.
#include "orders/store/tables.h"

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "orders/core/store_outcome.h"

namespace holdfast::orders {
namespace {

constexpr std::int64_t kFormat = 1;
constexpr int kCallsMax = 7;
constexpr Duration kCreationMax = Seconds(600);

Key SealKey() {
  return {Table::kAudit, "store", "seal"};
}

std::vector<Index> GetIndexes(Table table) {
  if (table == Table::kOrders) {
    return {Index::kOpen, Index::kByCustomer};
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
  if (index != Index::kNone || table == Table::kAudit) {
    key.push_back({SortKeyName(index), "RANGE"});
  }
  return key;
}

// Returns the part of a table's definition that CreateTable and CloudFormation share.
JsonOut DefineTable(const std::string& prefix, Table table) {
  std::vector<Verbatim> attributes;
  const auto key = [&](Index index) {
    for (const KeyPart& part : GetKeySchema(table, index)) {
      const bool number = index != Index::kNone && part.type == "RANGE";
      attributes.push_back(
          JsonOut()("AttributeName", part.name)("AttributeType", number ? "N" : "S").Nested());
    }
    return GetKeySchema(table, index);
  };
  JsonOut out;
  out("TableName", TableName(prefix, table))("BillingMode", "PAY_PER_REQUEST");
  out("KeySchema", key(Index::kNone));
  std::vector<Verbatim> indexes;
  for (const Index index : GetIndexes(table)) {
    const Verbatim projection = JsonOut()("ProjectionType", "KEYS_ONLY").Nested();
    indexes.push_back(
        JsonOut()("IndexName", index)("KeySchema", key(index))("Projection", projection).Nested());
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
    bool operator==(const IndexInfo&) const = default;
    static void Fields(auto& self, auto& io) { io("IndexName", self.name)("KeySchema", self.key); }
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

bool HasExpectedSchema(const Description::TableInfo& found, Table table) {
  const std::vector<Index> wanted = GetIndexes(table);
  return found.key == GetKeySchema(table, Index::kNone) &&
         std::all_of(wanted.begin(), wanted.end(), [&](Index index) {
           return std::count(found.indexes.begin(), found.indexes.end(),
                             Description::IndexInfo{NameOf(index), GetKeySchema(table, index)}) > 0;
         });
}

ErrorCode ToErrorCode(const StoreResponse& response) {
  if (response.text.starts_with("ResourceNotFoundException")) {
    return ErrorCode::kNotFound;
  }
  if (response.text.starts_with("ResourceInUseException")) {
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

Task<Result<std::string>> Tables::AwaitTable(Table table) {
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
      co_return described->table.id;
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
    Result<std::string> id = co_await AwaitTable(table);
    for (int polls = 0; polls < 30 && !id.ok() && id.error().code == ErrorCode::kNotFound;
         ++polls) {
      co_await env_.Pause(Seconds(1));
      id = co_await AwaitTable(table);
    }
    if (!id.ok()) {
      co_return id.error();
    }
  }
  const Status enabled = co_await EnablePurge();
  if (!enabled.ok()) {
    co_return enabled.error();
  }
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

Task<Result<Tables::Inspection>> Tables::Inspect() {
  ids_.clear();
  // This is determined before the seal is read, because another service may seal the tables and
  // start writing meanwhile.
  bool used = false;
  for (const Table table : kTables) {
    const Result<std::string> id = co_await AwaitTable(table);
    if (!id.ok()) {
      co_return id.error();
    }
    ids_ += *id + ' ';
    const StoreRequest scan = PageQuery{.table = table, .limit = 1};
    const Result<Record> any = co_await ReadFirst(scan);
    if (!any.ok()) {
      co_return any.error();
    }
    used = used || !any->empty();
  }
  const StoreRequest key = SealKey();
  const Result<Record> seal = co_await ReadFirst(key);
  if (!seal.ok()) {
    co_return seal.error();
  }
  if (GetNumber(*seal, "format") > kFormat) {
    co_return UnsupportedError("these tables were written by a newer release");
  }
  co_return Inspection{Named<Role>(GetText(*seal, "role")),
                       used && GetText(*seal, "tables") != ids_};
}

Task<Status> Tables::Claim(Role role) {
  const Result<Inspection> found = co_await Inspect();
  if (!found.ok()) {
    co_return found.error();
  }
  if (found->restored) {
    co_return CorruptError(
        "these tables were restored or copied, and may contain partial transactions: "
        "run `holdfast-orders repair` first");
  }
  if (!found->role.has_value()) {
    co_return co_await Seal(role);
  }
  if (found->role != role) {
    co_return MakeError(ErrorCode::kInvalidArgument,
                        role == Role::kHome
                            ? "this store is a mirror of another region and cannot accept orders: "
                              "use it with `follow`"
                            : "this store has its own orders: `follow` needs a separate store");
  }
  co_return Status();
}

Task<Status> Tables::Seal(Role role) {
  HF_CHECK(!ids_.empty(), "the tables are inspected before they are sealed");
  Write write{.key = SealKey(), .replace = true};
  write.set.Set("format", values::Number(kFormat));
  write.set.Set("role", values::String(NameOf(role)));
  write.set.Set("tables", values::String(ids_));
  const DynamoRequest put = EncodeRequest(write, prefix_);
  const Result<std::string> body = co_await Call(put);
  co_return body.ok() ? Status() : body.error();
}

}  // namespace holdfast::orders
