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
constexpr std::size_t kBytesMax = std::size_t{4} << 20U;
constexpr std::string_view kTooLarge = "Transaction payload size cannot exceed 4 MB";

// The members of TransactItems. None: it is absent, or what is wrong with it is noted.
std::vector<Members> ActionsOf(const Members& members) {
  members.Need({"TransactItems"});
  std::optional<std::vector<Members>> actions = members.Objects("TransactItems");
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
struct Sent {
  const JsonObject* json = nullptr;
  Kind kind = Kind::kCheck;
  std::string table;
  bool item_of_failure = false;
};

// Notes what is wrong with the members. Several, or none: the action does not say what to do.
std::vector<Sent> ReadAction(const Members& action) {
  std::vector<Sent> sent;
  const auto read = [&](std::string_view name, Kind kind,
                        std::initializer_list<std::string_view> needs) {
    if (const std::optional<Members> members = action.Object(name)) {
      std::string table = TableOf(*members);
      members->Need(needs);
      sent.push_back({&members->json(), kind, std::move(table), WantsItemOfFailure(*members)});
      NotePartTypes(*members);
    }
  };
  read("ConditionCheck", Kind::kCheck, {"Key", "ConditionExpression"});
  read("Put", Kind::kPut, {"Item"});
  read("Delete", Kind::kDelete, {"Key"});
  read("Update", Kind::kUpdate, {"Key", "UpdateExpression"});
  return sent;
}

items::Action Converted(const Sent& sent, Parts& parts) {
  expression::Update update;
  if (sent.kind == Kind::kUpdate) {
    update = parts.Update();
  }
  std::optional<expression::Condition> condition = parts.Condition("ConditionExpression");
  parts.EndExpressions();
  switch (sent.kind) {
    case Kind::kPut:
      return items::Put{sent.table, parts.NewItem(), std::move(condition)};
    case Kind::kUpdate:
      return items::Update{sent.table, parts.Key(), std::move(update), std::move(condition)};
    case Kind::kDelete:
      return items::Delete{sent.table, parts.Key(), std::move(condition)};
    case Kind::kCheck:
      break;
  }
  return items::Check{sent.table, parts.Key(), std::move(condition)};
}

std::optional<Reply> Convert(const std::vector<Sent>& all, std::vector<items::Action>& actions) {
  std::size_t bytes = 0;
  for (const Sent& sent : all) {
    Parts parts(*sent.json, Layer::kTransaction);
    actions.push_back(Converted(sent, parts));
    if (std::optional<Reply> refusal = parts.Refusal()) {
      return refusal;
    }
    bytes += parts.bytes();
  }
  return bytes > kBytesMax ? std::optional(ValidationReply(kTooLarge)) : std::nullopt;
}

Reply AnswerTransacted(const items::Transacted& transacted, Capacity capacity,
                       const Collections& collections) {
  JsonWriter out;
  out.BeginObject();
  collections.WriteAll(out);
  WriteConsumed(transacted.consumed, capacity, true, out);
  out.EndObject();
  Reply reply = OkReply(std::move(out));
  reply.half_units = TotalOf(transacted.consumed);
  return reply;
}

Reply AnswerRefused(items::Refused&& refused, const std::vector<Sent>& all) {
  for (std::size_t i = 0; i < refused.reasons.size(); ++i) {
    if (!all[i].item_of_failure) {
      refused.reasons[i].item.reset();
    }
  }
  return RefusalReply(refused);
}

struct TransactionRequest {
  std::vector<Sent> sent;
  items::Transaction transaction;
  Capacity capacity = Capacity::kNone;
  bool collection = false;
};

std::optional<Reply> ReadTransaction(const Context& context, const JsonObject& request,
                                     TransactionRequest& out) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  out.transaction.account = context.call.account;
  if (std::optional<std::string> token = members.Text("ClientRequestToken")) {
    faults.constraints.Length(*token, "clientRequestToken", CharacterCount(*token), 1, kTokenMax);
    out.transaction.token = *std::move(token);
  }
  out.capacity = CapacityOf(members);
  out.collection = WantsCollection(members);
  bool clear = true;  // what each action is
  for (const Members& action : ActionsOf(members)) {
    std::vector<Sent> sent = ReadAction(action);
    clear = clear && sent.size() == 1;
    std::move(sent.begin(), sent.end(), std::back_inserter(out.sent));
  }
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return refusal;
  }
  if (!clear) {
    return ValidationReply("TransactItems can only contain one of Check, Put, Update or Delete");
  }
  if (!out.transaction.token.empty()) {
    out.transaction.fingerprint = FingerprintOf(*request.Find("TransactItems"));
  }
  return Convert(out.sent, out.transaction.actions);
}

// `held`: it is prepared already, and runs now.
Reply Transact(const Context& context, const JsonObject& request,
               std::optional<std::uint64_t> held) {
  TransactionRequest read;
  if (std::optional<Reply> refusal = ReadTransaction(context, request, read)) {
    return *std::move(refusal);
  }
  const items::Action& first = read.transaction.actions.front();
  const std::string& table = items::TableOf(first);
  const values::Map key = KeyOf(first, context.store.FindTable(table));
  if (context.hold && !held.has_value()) {
    items::Answer<std::uint64_t> answer = context.store.Hold(read.transaction, context.now);
    if (auto* refused = std::get_if<items::Refused>(&answer)) {
      return Concerning(AnswerRefused(std::move(*refused), read.sent), table, key);
    }
    Reply waits;
    waits.held = std::get<std::uint64_t>(answer);
    return Concerning(std::move(waits), table, key);
  }
  items::Answer<items::Transacted> answer = held.has_value()
                                                ? context.store.Release(*held, context.now)
                                                : context.store.Run(read.transaction, context.now);
  if (auto* refused = std::get_if<items::Refused>(&answer)) {
    return Concerning(AnswerRefused(std::move(*refused), read.sent), table, key);
  }
  Collections collections(context.store);
  if (read.collection) {
    for (const items::Action& action : read.transaction.actions) {
      collections.Add(action);
    }
  }
  return Concerning(
      AnswerTransacted(std::get<items::Transacted>(answer), read.capacity, collections), table,
      key);
}

// ---- TransactGetItems.

using Projection = std::optional<std::vector<expression::Path>>;

std::optional<Reply> Convert(const std::vector<Members>& all, std::vector<items::Get>& gets,
                             std::vector<Projection>& projections) {
  for (std::size_t i = 0; i < all.size(); ++i) {
    Parts parts(all[i].json(), Layer::kTransaction);
    projections.push_back(parts.Projection());
    parts.EndExpressions();
    gets[i].key = parts.Key();
    if (std::optional<Reply> refusal = parts.Refusal()) {
      return refusal;
    }
  }
  return std::nullopt;
}

Reply AnswerFound(const std::vector<items::Found>& all, const std::vector<Projection>& projections,
                  Capacity capacity) {
  std::size_t bytes = 0;
  AllConsumed consumed;
  JsonWriter out;
  out.BeginObject();
  out.Name("Responses");
  out.BeginArray();
  for (std::size_t i = 0; i < all.size(); ++i) {
    const items::Found& found = all[i];
    AddTo(consumed, found.consumed);
    out.BeginObject();
    if (found.item.has_value()) {
      bytes += values::SizeOf(*found.item);
      const Projection& paths = projections[i];
      const values::Map item =
          paths.has_value() ? expression::Project(*found.item, *paths) : *found.item;
      if (!item.empty()) {
        out.Name("Item");
        WriteItem(item, out);
      }
    }
    out.EndObject();
  }
  out.EndArray();
  WriteConsumed(consumed, capacity, true, out);
  out.EndObject();
  if (bytes > kBytesMax) {
    return ValidationReply(kTooLarge);
  }
  Reply reply = OkReply(std::move(out));
  reply.half_units = TotalOf(consumed);
  return reply;
}

}  // namespace

Reply TransactWriteItems(const Context& context, const JsonObject& request) {
  return Transact(context, request, std::nullopt);
}

Reply FinishTransactWriteItems(const Context& context, const JsonObject& request,
                               std::uint64_t held) {
  return Transact(context, request, held);
}

Reply TransactGetItems(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  const Capacity capacity = CapacityOf(members);
  std::vector<Members> all;
  std::vector<items::Get> gets;
  for (const Members& action : ActionsOf(members)) {
    action.Need({"Get"});
    if (const std::optional<Members> get = action.Object("Get")) {
      gets.push_back({TableOf(*get), {}, true});
      get->Need({"Key"});
      NotePartTypes(*get);
      all.push_back(*get);
    }
  }
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  std::vector<Projection> projections;
  if (std::optional<Reply> refusal = Convert(all, gets, projections)) {
    return *std::move(refusal);
  }
  items::Answer<std::vector<items::Found>> answer = context.store.Read().FindTogether(gets);
  const auto* refused = std::get_if<items::Refused>(&answer);
  return Concerning(refused != nullptr ? RefusalReply(*refused)
                                       : AnswerFound(std::get<std::vector<items::Found>>(answer),
                                                     projections, capacity),
                    gets.front().table, gets.front().key);
}

}  // namespace holdfast::dynamodb
