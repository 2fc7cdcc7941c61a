// Implements TransactWriteItems and TransactGetItems.
#include <array>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/write.h"
#include "dynamodb/protocol/fingerprint.h"
#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kActionsMax = 100;
constexpr std::size_t kTokenMax = 36;
// Expressions hold a copy for each use of a placeholder. This bounds the memory of the copies after
// the first, in all actions together.
constexpr std::size_t kRepeatedMemoryMax = std::size_t{20} << 20U;

// Returns the elements of TransactItems, and records an error if it is absent or invalid.
std::vector<MemberReader> ReadTransactItems(const MemberReader& members) {
  members.Require({"TransactItems"});
  std::optional<std::vector<MemberReader>> actions = members.Objects("TransactItems");
  if (!actions.has_value()) {
    return {};
  }
  const std::size_t count = actions->size();
  members.constraints().Length(count == 0 ? "[]" : fmt::format("[{} actions]", count),
                               "transactItems", count, 1, kActionsMax);
  return *std::move(actions);
}

// ---- TransactWriteItems.

enum class Kind { kCheck, kPut, kUpdate, kDelete };
struct ActionRequest {
  const JsonObject* json = nullptr;
  Kind kind = Kind::kCheck;
  std::string table;
  bool item_on_failure = false;
};

// Returns the operations in one element of TransactItems and records their errors. A valid element
// has exactly one.
std::vector<ActionRequest> ReadAction(const MemberReader& action) {
  std::vector<ActionRequest> requested;
  const auto read = [&](std::string_view name, Kind kind,
                        std::initializer_list<std::string_view> required) {
    if (const std::optional<MemberReader> members = action.Object(name)) {
      std::string table = ReadTableName(*members);
      members->Require(required);
      requested.push_back({&members->json(), kind, std::move(table), WantsItemOnFailure(*members)});
      CheckItemParameterTypes(*members);
    }
  };
  read("ConditionCheck", Kind::kCheck, {"Key", "ConditionExpression"});
  read("Put", Kind::kPut, {"Item"});
  read("Delete", Kind::kDelete, {"Key"});
  read("Update", Kind::kUpdate, {"Key", "UpdateExpression"});
  return requested;
}

items::Action ParseAction(const ActionRequest& requested, ItemRequestParser& parser) {
  expression::Update update;
  if (requested.kind == Kind::kUpdate) {
    update = parser.ParseUpdate();
  }
  std::optional<expression::Condition> condition = parser.ParseCondition("ConditionExpression");
  parser.CheckAllPlaceholdersUsed();
  switch (requested.kind) {
    case Kind::kPut:
      return items::Put{requested.table, parser.ParseItem(), std::move(condition)};
    case Kind::kUpdate:
      return items::Update{requested.table, parser.ParseKey(), std::move(update),
                           std::move(condition)};
    case Kind::kDelete:
      return items::Delete{requested.table, parser.ParseKey(), std::move(condition)};
    case Kind::kCheck:
      break;
  }
  return items::ConditionCheck{requested.table, parser.ParseKey(), std::move(condition)};
}

std::optional<ApiResponse> ParseActions(const std::vector<ActionRequest>& all,
                                        std::vector<items::Action>& actions) {
  std::size_t bytes = 0;
  std::size_t repeated_memory = 0;
  for (const ActionRequest& requested : all) {
    ItemRequestParser parser(*requested.json, OperationKind::kTransaction);
    actions.push_back(ParseAction(requested, parser));
    if (std::optional<ApiResponse> rejection = parser.Rejection()) {
      return rejection;
    }
    bytes += parser.bytes();
    repeated_memory += parser.repeated_memory();
    if (bytes > items::kTransactionBytesMax || repeated_memory > kRepeatedMemoryMax) {
      return ValidationResponse(items::kTransactionTooLarge);
    }
  }
  return std::nullopt;
}

ApiResponse TransactionResponse(const items::TransactionResult& transacted, CapacityDetail capacity,
                                const ItemCollectionMetrics& collections) {
  JsonWriter out;
  out.BeginObject();
  collections.WriteAll(out);
  WriteConsumed(transacted.consumed, capacity, true, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = TotalUnits(transacted.consumed);
  return response;
}

ApiResponse TransactionFailureResponse(items::Failure&& failure,
                                       const std::vector<ActionRequest>& all) {
  for (std::size_t i = 0; i < failure.reasons.size(); ++i) {
    if (!all[i].item_on_failure) {
      failure.reasons[i].item.reset();
    }
  }
  return FailureResponse(failure);
}

struct TransactionRequest {
  std::vector<ActionRequest> requested;
  items::Transaction transaction;
  CapacityDetail capacity = CapacityDetail::kNone;
  bool collection = false;
};

std::optional<ApiResponse> ReadTransaction(const Context& context, const JsonObject& request,
                                           TransactionRequest& out) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  out.transaction.account = context.api_request.account;
  if (std::optional<std::string> token = members.String("ClientRequestToken")) {
    errors.constraints.Length(*token, "clientRequestToken", CharacterCount(*token), 1, kTokenMax);
    out.transaction.token = *std::move(token);
  }
  out.capacity = ReadCapacityDetail(members);
  out.collection = WantsCollectionMetrics(members);
  bool unambiguous = true;  // Each element has exactly one operation.
  for (const MemberReader& action : ReadTransactItems(members)) {
    std::vector<ActionRequest> requested = ReadAction(action);
    unambiguous = unambiguous && requested.size() == 1;
    std::move(requested.begin(), requested.end(), std::back_inserter(out.requested));
  }
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return rejection;
  }
  if (!unambiguous) {
    return ValidationResponse("TransactItems can only contain one of Check, Put, Update or Delete");
  }
  if (!out.transaction.token.empty()) {
    out.transaction.fingerprint = ComputeFingerprint(*request.Find("TransactItems"));
  }
  return ParseActions(out.requested, out.transaction.actions);
}

// If `held` is set, this releases that held transaction instead of starting a new one.
ApiResponse Transact(const Context& context, const JsonObject& request,
                     std::optional<std::uint64_t> held) {
  TransactionRequest read;
  if (std::optional<ApiResponse> rejection = ReadTransaction(context, request, read)) {
    return *std::move(rejection);
  }
  const items::Action& first = read.transaction.actions.front();
  const std::string& table = items::TableNameOf(first);
  const values::Map key = KeyOf(first, context.store.FindTable(table));
  if (context.hold && !held.has_value()) {
    items::Outcome<std::uint64_t> outcome = context.store.Hold(read.transaction, context.now);
    if (auto* failure = std::get_if<items::Failure>(&outcome)) {
      return WithTarget(TransactionFailureResponse(std::move(*failure), read.requested), table,
                        key);
    }
    ApiResponse pending;
    pending.held = std::get<std::uint64_t>(outcome);
    return WithTarget(std::move(pending), table, key);
  }
  items::Outcome<items::TransactionResult> outcome =
      held.has_value() ? context.store.Release(*held, context.now)
                       : context.store.Transact(read.transaction, context.now);
  if (auto* failure = std::get_if<items::Failure>(&outcome)) {
    return WithTarget(TransactionFailureResponse(std::move(*failure), read.requested), table, key);
  }
  ItemCollectionMetrics collections(context.store);
  if (read.collection) {
    for (const items::Action& action : read.transaction.actions) {
      collections.Add(action);
    }
  }
  return WithTarget(
      TransactionResponse(std::get<items::TransactionResult>(outcome), read.capacity, collections),
      table, key);
}

// ---- TransactGetItems.

std::optional<ApiResponse> ParseActions(const std::vector<MemberReader>& all,
                                        std::vector<items::Get>& gets) {
  for (std::size_t i = 0; i < all.size(); ++i) {
    ItemRequestParser parser(all[i].json(), OperationKind::kTransaction);
    gets[i].projection = parser.ParseProjection();
    parser.CheckAllPlaceholdersUsed();
    gets[i].key = parser.ParseKey();
    if (std::optional<ApiResponse> rejection = parser.Rejection()) {
      return rejection;
    }
  }
  return std::nullopt;
}

ApiResponse TransactGetResponse(const std::vector<items::GetResult>& all, CapacityDetail capacity) {
  ConsumedByTable consumed;
  JsonWriter out;
  out.BeginObject();
  out.Name("Responses");
  out.BeginArray();
  for (const items::GetResult& found : all) {
    AddConsumed(consumed, found.consumed);
    out.BeginObject();
    if (found.item.has_value() && !found.item->empty()) {
      out.Name("Item");
      WriteItem(*found.item, out);
    }
    out.EndObject();
  }
  out.EndArray();
  WriteConsumed(consumed, capacity, true, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = TotalUnits(consumed);
  return response;
}

}  // namespace

ApiResponse TransactWriteItems(const Context& context, const JsonObject& request) {
  return Transact(context, request, std::nullopt);
}

ApiResponse FinishTransactWriteItems(const Context& context, const JsonObject& request,
                                     std::uint64_t held) {
  return Transact(context, request, held);
}

ApiResponse TransactGetItems(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  const CapacityDetail capacity = ReadCapacityDetail(members);
  std::vector<MemberReader> all;
  std::vector<items::Get> gets;
  for (const MemberReader& action : ReadTransactItems(members)) {
    action.Require({"Get"});
    if (const std::optional<MemberReader> get = action.Object("Get")) {
      gets.push_back({ReadTableName(*get), {}, true});
      get->Require({"Key"});
      CheckItemParameterTypes(*get);
      all.push_back(*get);
    }
  }
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  if (std::optional<ApiResponse> rejection = ParseActions(all, gets)) {
    return *std::move(rejection);
  }
  items::Outcome<std::vector<items::GetResult>> outcome = context.store.Read().TransactGet(gets);
  const auto* failure = std::get_if<items::Failure>(&outcome);
  return WithTarget(
      failure != nullptr
          ? FailureResponse(*failure)
          : TransactGetResponse(std::get<std::vector<items::GetResult>>(outcome), capacity),
      gets.front().table, gets.front().key);
}

}  // namespace holdfast::dynamodb
