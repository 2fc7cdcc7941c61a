// The handlers of the GET routes for one operation, order, item or ledger entry, and for the
// consistency check.
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/operation_lookup.h"
#include "orders/core/order_rules.h"
#include "orders/core/refund_rules.h"

namespace holdfast::orders {
namespace {

Error NoSuch(const std::string& what) {
  return NotFoundError("there is no " + what);
}

// Embeds stored JSON in a response. Damaged text is left out, so that the response stays valid
// JSON.
Verbatim EmbedStoredJson(const std::string& text) {
  return {json::ParseJson(text).ok() ? text : ""};
}

Task<Result<Record>> ReadExisting(StoreClient& store, Key key, const char* what) {
  RetryContext retry(store);
  Result<Record> record = co_await retry.Read(Cause::kLookup, std::move(key));
  if (record.ok() && record->empty()) {
    co_return NoSuch(what);
  }
  co_return record;
}

std::vector<Verbatim> BuildHistory(const Operation& operation, const RecoveryPolicy& recovery) {
  std::vector<Verbatim> history = {
      JsonOut()("state", State::kPending)("at", operation.begun).Nested()};
  const WallTime abandoned_at = operation.begun + recovery.reconcile_after();
  if (operation.has_ended() ? operation.ended >= abandoned_at : recovery.IsAbandoned(operation)) {
    history.push_back(JsonOut()("state", State::kReconciling)("at", abandoned_at).Nested());
  }
  if (operation.has_ended()) {
    history.push_back(JsonOut()("state", operation.state)("at", operation.ended)
                          .Maybe("by", operation.ended_by)
                          .Nested());
  }
  return history;
}

// Reads the operation that the path or the idempotency key in the query names.
Task<Result<Operation>> FindOperation(ApiCall& call, StoreClient& store) {
  RetryContext retry(store);
  if (!call.subject.empty()) {
    co_return co_await ReadOperation(retry, Cause::kLookup, call.subject);
  }
  const Result<ParsedKey> parsed = ParseKey("idempotency_key", call.query["idempotency_key"]);
  const std::string& principal =
      call.query.try_emplace("principal", call.caller.principal).first->second;
  if (principal != call.caller.principal && call.caller.role == auth::Role::kUser) {
    co_return Error{ErrorCode::kPermissionDenied,
                    call.caller.principal + " may look up only its own idempotency keys",
                    "principal",
                    {}};
  }
  if (!parsed.ok()) {
    co_return parsed.error();
  }
  for (int i = parsed->released.empty() ? 1 : 0; i < 2; ++i) {
    const std::string hash = HashOfKey(principal, i == 0 ? parsed->released : parsed->key);
    Result<Operation> operation = co_await ReadOperation(retry, Cause::kLookup, hash);
    if (operation.ok() || operation.error().code != ErrorCode::kNotFound) {
      co_return operation;
    }
  }
  co_return NoSuch("operation with this key; a request that is still in flight may yet create one");
}

}  // namespace

Verbatim FormatOrder(const LedgerEntry& last) {
  HF_CHECK(last.order.has_value(), "the last entry of an order contains it");
  JsonOut out;
  Order order = *last.order;
  ShowFullRefund(last.kind, order);
  Order::Fields(order, out);
  // The reason is derived instead of stored, so orders of earlier releases have it too.
  const std::string_view reason = GetClosedReason(last.order->state, last.kind);
  return out.Maybe("closed_reason", reason).Nested();
}

Verbatim FormatStock(const Stock& stock) {
  std::vector<Verbatim> shards;
  for (const Shard& shard : stock.shards) {
    JsonOut one;
    Counts::Fields(shard.counts, one("shard", shards.size()));
    shards.push_back(one.Nested());
  }
  JsonOut out;
  const Counts sum = stock.Sum();
  Counts::Fields(sum, out("item", stock.item.name).Maybe("currency", stock.item.currency));
  return out("shards", shards).Nested();
}

HandlerTask ShowOperation(const Operation& operation, AuditLog& audit,
                          const RecoveryPolicy& recovery) {
  const Result<std::vector<AuditRow>> evidence = co_await audit.Read(operation.id);
  JsonOut out;
  out("operation", operation.id)("state", recovery.GetVisibleState(operation));
  out("kind", operation.kind)("principal", operation.principal)
      .Maybe("idempotency_key", operation.key);
  out("fingerprint", operation.fingerprint).Maybe("traceparent", operation.traceparent);
  out.Maybe("request", EmbedStoredJson(operation.request))
      .Maybe("result", EmbedStoredJson(operation.entry));
  out.Maybe("failure", EmbedStoredJson(operation.failure)).Maybe("attention", operation.attention);
  out("history", BuildHistory(operation, recovery));
  // A caller that polls for the state gets it even if the audit table cannot be read.
  evidence.ok() ? out("evidence", *evidence) : out("evidence_error", evidence.error().message);
  co_return JsonAnswer(out.Take());
}

HandlerTask GetOperation(ApiCall& call, StoreClient& store, AuditLog& audit,
                         const RecoveryPolicy& recovery) {
  const Result<Operation> operation = co_await FindOperation(call, store);
  if (!operation.ok()) {
    co_return operation.error();
  }
  if (call.caller.role == auth::Role::kUser && operation->is_from_caller() &&
      operation->principal != call.caller.principal) {
    co_return NoSuch("such operation");
  }
  co_return co_await ShowOperation(*operation, audit, recovery);
}

HandlerTask GetOrder(ApiCall& call, StoreClient& store) {
  const Result<Record> record = co_await ReadExisting(store, OrderKey(call.subject), "such order");
  HF_CO_RETURN_IF_ERROR(record);
  const Result<LedgerEntry> last = ParseOrderEntry(*record);
  HF_CO_RETURN_IF_ERROR(last);
  co_return JsonAnswer(FormatOrder(*last).text);
}

HandlerTask GetItem(ApiCall& call, StoreClient& store, StockReader& reader) {
  RetryContext retry(store);
  const Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kLookup, call.subject);
  if (!stock.ok() || !stock->IsVisible()) {
    co_return stock.ok() ? NoSuch("item " + Quoted(call.subject)) : stock.error();
  }
  co_return JsonAnswer(FormatStock(*stock).text);
}

HandlerTask GetEntry(ApiCall& call, StoreClient& store) {
  const Result<Record> record = co_await ReadExisting(store, LedgerKey(call.subject), "such entry");
  HF_CO_RETURN_IF_ERROR(record);
  HF_CO_RETURN_IF_ERROR(ParseEntry(*record));
  co_return JsonAnswer(GetEntryText(*record));
}

HandlerTask GetConsistency(ConsistencyChecker& checker) {
  const Result<ConsistencyReport> report = co_await checker.Check();
  if (!report.ok()) {
    co_return report.error();
  }
  co_return JsonAnswer(ToJson(*report));
}

}  // namespace holdfast::orders
