#include "orders/store/tables.h"

#include <fmt/format.h>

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

std::vector<Index> IndexesOf(Table table) {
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

std::vector<KeyPart> KeyOf(Table table, Index index) {
  std::vector<KeyPart> key = {{PartitionOf(index), "HASH"}};
  if (index != Index::kNone || table == Table::kAudit) {
    key.push_back({OrderingOf(index), "RANGE"});
  }
  return key;
}

// The members that CreateTable and CloudFormation share.
JsonOut DefinitionOf(const std::string& prefix, Table table) {
  std::vector<Verbatim> attributes;
  const auto key = [&](Index index) {
    for (const KeyPart& part : KeyOf(table, index)) {
      const bool number = index != Index::kNone && part.type == "RANGE";
      attributes.push_back(
          JsonOut()("AttributeName", part.name)("AttributeType", number ? "N" : "S").Nested());
    }
    return KeyOf(table, index);
  };
  JsonOut out;
  out("TableName", TableName(prefix, table))("BillingMode", "PAY_PER_REQUEST");
  out("KeySchema", key(Index::kNone));
  std::vector<Verbatim> indexes;
  for (const Index index : IndexesOf(table)) {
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

struct Described {
  struct OfIndex {
    std::string name;
    std::vector<KeyPart> key;
    bool operator==(const OfIndex&) const = default;
    static void Fields(auto& self, auto& io) { io("IndexName", self.name)("KeySchema", self.key); }
  };
  struct OfTable {
    std::string id;
    std::string status;
    std::vector<KeyPart> key;
    std::vector<OfIndex> indexes;
    static void Fields(auto& self, auto& io) {
      io.Maybe("TableId", self.id)("TableStatus", self.status)("KeySchema", self.key);
      io.Maybe("GlobalSecondaryIndexes", self.indexes);
    }
  };
  struct OfPurge {
    std::string status;
    static void Fields(auto& self, auto& io) { io("TimeToLiveStatus", self.status); }
  };
  OfTable table;
  OfPurge purge;
  static void Fields(auto& self, auto& io) {
    io.Maybe("Table", self.table).Maybe("TimeToLiveDescription", self.purge);
  }
};

Result<Described> DescribedBy(const Result<std::string>& body) {
  return body.ok() ? FromJson<Described>(*body) : body.error();
}

bool Fits(const Described::OfTable& found, Table table) {
  const std::vector<Index> wanted = IndexesOf(table);
  return found.key == KeyOf(table, Index::kNone) &&
         std::all_of(wanted.begin(), wanted.end(), [&](Index index) {
           return std::count(found.indexes.begin(), found.indexes.end(),
                             Described::OfIndex{NameOf(index), KeyOf(table, index)}) > 0;
         });
}

ErrorCode CodeOf(const Answer& answer) {
  if (answer.text.starts_with("ResourceNotFoundException")) {
    return ErrorCode::kNotFound;
  }
  if (answer.text.starts_with("ResourceInUseException")) {
    return ErrorCode::kAlreadyExists;
  }
  if (answer.text.starts_with("ValidationException")) {
    return ErrorCode::kInvalidArgument;
  }
  return answer.verdict == Verdict::kRejected ? ErrorCode::kPermissionDenied
                                              : ErrorCode::kUnavailable;
}

}  // namespace

std::string CloudFormationOf(const std::string& prefix) {
  std::vector<std::string> resources;
  for (const Table table : kTables) {
    JsonOut properties = DefinitionOf(prefix, table);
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

Task<Result<std::string>> Tables::Call(const WireRequest& request) {
  for (int calls = 1;; ++calls) {
    WireReply reply = co_await wire_.Call(request);
    const Answer answer = AnswerOf(reply, false);
    if (answer.verdict == Verdict::kDone) {
      co_return std::move(reply.body);
    }
    if (CodeOf(answer) != ErrorCode::kUnavailable || calls == kCallsMax) {
      co_return MakeError(CodeOf(answer), request.operation + ": " + answer.text);
    }
    const Backoff backoff = BackoffAfter(Conclusion::kThrottled, calls);
    co_await world_.Pause(backoff.least + world_.DrawUpTo(backoff.jitter));
  }
}

Task<Result<Record>> Tables::ReadFirst(const Question& question) {
  const WireRequest request = RequestOf(question, prefix_);
  const Result<std::string> body = co_await Call(request);
  if (!body.ok()) {
    co_return body.error();
  }
  Answer answer = AnswerOf({200, *body}, false);
  answer.records.resize(1);
  co_return std::move(answer.records.front());
}

Task<Result<std::string>> Tables::AwaitTable(Table table) {
  const std::string name = TableName(prefix_, table);
  const WireRequest describe{"DescribeTable", JsonOut()("TableName", name).Take()};
  for (const BootTime end = world_.Ticks() + kCreationMax; world_.Ticks() < end;) {
    const Result<std::string> body = co_await Call(describe);
    const Result<Described> described = DescribedBy(body);
    if (!described.ok()) {
      const bool missing = described.error().code == ErrorCode::kNotFound;
      co_return missing
          ? NotFoundError("there is no table " + name + ": `holdfast-orders setup` makes it")
          : described.error();
    }
    if (described->table.status != "CREATING") {
      if (!Fits(described->table, table)) {
        co_return UnsupportedError(name +
                                   " lacks keys or indexes of holdfast-orders; if it is another "
                                   "program's, choose another --tables");
      }
      co_return described->table.id;
    }
    co_await world_.Pause(Seconds(1));
  }
  co_return UnavailableError(name + " is still being created");
}

Task<Result<std::vector<std::string>>> Tables::Create() {
  std::vector<std::string> made;
  for (const Table table : kTables) {
    const WireRequest create{"CreateTable", DefinitionOf(prefix_, table).Take()};
    const Result<std::string> created = co_await Call(create);
    if (created.ok()) {
      made.push_back(TableName(prefix_, table));
    } else if (created.error().code != ErrorCode::kAlreadyExists) {
      co_return created.error();
    }
    // DescribeTable is eventually consistent, and may not know a new table for some seconds.
    Result<std::string> id = co_await AwaitTable(table);
    for (int looks = 0; looks < 30 && !id.ok() && id.error().code == ErrorCode::kNotFound;
         ++looks) {
      co_await world_.Pause(Seconds(1));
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
  co_return made;
}

// O12. To enable it twice is an error.
Task<Status> Tables::EnablePurge() {
  const std::string name = TableName(prefix_, Table::kOperations);
  const WireRequest describe{"DescribeTimeToLive", JsonOut()("TableName", name).Take()};
  const WireRequest enable{
      "UpdateTimeToLive",
      JsonOut()("TableName", name)("TimeToLiveSpecification", PurgeSetting()).Take()};
  Result<std::string> body = co_await Call(describe);
  const Result<Described> described = DescribedBy(body);
  if (!described.ok()) {
    co_return described.error();
  }
  if (described->purge.status != "ENABLED" && described->purge.status != "ENABLING") {
    body = co_await Call(enable);
  }
  co_return body.ok() ? Status() : body.error();
}

Task<Result<Tables::Condition>> Tables::Inspect() {
  ids_.clear();
  bool used = false;  // before the seal is read: another service may begin meanwhile
  for (const Table table : kTables) {
    const Result<std::string> id = co_await AwaitTable(table);
    if (!id.ok()) {
      co_return id.error();
    }
    ids_ += *id + ' ';
    const Question scan = Select{.table = table, .limit = 1};
    const Result<Record> any = co_await ReadFirst(scan);
    if (!any.ok()) {
      co_return any.error();
    }
    used = used || !any->empty();
  }
  const Question key = SealKey();
  const Result<Record> seal = co_await ReadFirst(key);
  if (!seal.ok()) {
    co_return seal.error();
  }
  if (NumberOf(*seal, "format") > kFormat) {
    co_return UnsupportedError("these tables are of a newer release");
  }
  co_return Condition{Named<Role>(TextOf(*seal, "role")), used && TextOf(*seal, "tables") != ids_};
}

Task<Status> Tables::Claim(Role role) {
  const Result<Condition> found = co_await Inspect();
  if (!found.ok()) {
    co_return found.error();
  }
  if (found->restored) {
    co_return CorruptError(
        "these tables were restored or copied, and may hold halves of transactions: "
        "run `holdfast-orders repair` first");
  }
  if (!found->role.has_value()) {
    co_return co_await Seal(role);
  }
  if (found->role != role) {
    co_return MakeError(
        ErrorCode::kInvalidArgument,
        role == Role::kHome
            ? "this store mirrors another region, and sells nothing: it is for `follow`"
            : "this store has orders of its own: `follow` needs another one");
  }
  co_return Status();
}

Task<Status> Tables::Seal(Role role) {
  Write write{.key = SealKey(), .whole = true};
  write.set.Set("format", values::Number(kFormat));
  write.set.Set("role", values::String(NameOf(role)));
  write.set.Set("tables", values::String(ids_));
  const WireRequest put = RequestOf(write, prefix_);
  const Result<std::string> body = co_await Call(put);
  co_return body.ok() ? Status() : body.error();
}

}  // namespace holdfast::orders
