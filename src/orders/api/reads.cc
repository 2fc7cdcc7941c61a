// The handlers of the GET routes for operations, orders, stock, the ledger, the lists of unfinished
// work and the consistency check.
#include <list>
#include <set>

#include <absl/strings/escaping.h>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/base/value_text.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/audit_log.h"
#include "orders/core/consistency.h"
#include "orders/core/open_index.h"
#include "orders/core/operation_lookup.h"
#include "orders/core/outbox.h"
#include "orders/core/stock.h"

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

Result<std::size_t> ParseLimit(ApiCall& call) {
  const std::optional<std::uint64_t> limit =
      call.query.contains("limit") ? ParseCount(call.query["limit"]) : 100;
  if (!limit.has_value() || *limit < 1 || *limit > 1000) {
    return InvalidArgument("limit", "1 .. 1000", "limit must be a whole number from 1 to 1000");
  }
  return *limit;
}

// Encodes the position of the next page as the `next_page` token.
std::string EncodePageToken(const Record& next) {
  return next.empty() ? ""
                      : absl::WebSafeBase64Escape(
                            fmt::format("{} {}", GetNumber(next, kCreated), GetText(next, kId)));
}

// Reads the page that the parameters `limit` and `page` select. A non-empty `customer` reads that
// customer's orders from the index.
Task<Result<StoreResponse>> ReadRequestedPage(ApiCall& call, StoreClient& store, Table table,
                                              const std::string& customer) {
  const Result<std::size_t> limit = ParseLimit(call);
  if (!limit.ok()) {
    co_return limit.error();
  }
  PageQuery page_query{.table = table,
                       .index = customer.empty() ? Index::kNone : Index::kByCustomer,
                       .partition = customer,
                       .backward = true,
                       .limit = *limit};
  if (!call.query["page"].empty()) {
    std::string plain;
    absl::WebSafeBase64Unescape(call.query["page"], &plain);
    std::string_view id = plain;
    const std::optional<std::uint64_t> created = ParseCount(CutAt(id, ' '));
    if (!created.has_value() || id.empty() || id.size() > 2 * kNameBytesMax || !IsUtf8(id)) {
      co_return InvalidArgument("page", "next_page of a response",
                                "page must be the next_page value of an earlier response");
    }
    page_query.after.Set(kId, values::String(std::string(id)));
    if (!customer.empty()) {
      page_query.after.Set(kCustomer, values::String(customer));
      page_query.after.Set(kCreated, values::Number(static_cast<std::int64_t>(*created)));
    }
  }
  co_return co_await ReadPage(store, Cause::kLookup, page_query);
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

// Returns the hash of the idempotency key in the query.
Result<std::string> HashQueryKey(ApiCall& call) {
  const Result<std::string> key = ParseKey("idempotency_key", call.query["idempotency_key"]);
  const std::string& principal =
      call.query.try_emplace("principal", call.caller.principal).first->second;
  if (principal != call.caller.principal && call.caller.role == auth::Role::kUser) {
    return Error{ErrorCode::kPermissionDenied,
                 call.caller.principal + " may look up only its own idempotency keys",
                 "principal",
                 {}};
  }
  return key.ok() ? HashOfKey(principal, *key) : key;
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

Result<http::HttpResponse> ListEntries(const StoreResponse& page, const std::string& item) {
  std::vector<Verbatim> entries;
  std::vector<std::string> damaged;
  for (const Record& record : page.records) {
    const Result<LedgerEntry> entry = ParseEntry(record);
    if (!entry.ok()) {
      damaged.push_back(GetText(record, kId));
    } else if (item.empty() ||
               std::any_of(entry->changes.begin(), entry->changes.end(),
                           [&](const StockChange& change) { return change.item == item; })) {
      entries.push_back({GetText(record, kEntry)});
    }
  }
  return JsonAnswer(JsonOut()("entries", entries)
                        .Maybe("damaged", damaged)
                        .Maybe("next_page", EncodePageToken(page.next))
                        .Take());
}

// A kind of unfinished record: its table, the name of its list, and the type of its rows.
struct OpenKind {
  Table table;
  const char* list;
  const char* type;
};
constexpr std::array<OpenKind, 3> kOpenKinds = {{{Table::kOperations, "operations", "operation"},
                                                 {Table::kEvents, "events", "event"},
                                                 {Table::kOrders, "reservations", "reservation"}}};

// What the rows of a list are built from.
struct ListSources {
  StoreClient& store;
  AuditLog& audit;
  const RecoveryPolicy& recovery;
};

// Returns the list row of one record. It is empty if the record has been finished meanwhile.
Task<Result<Verbatim>> MakeListRow(const ListSources& sources, const OpenKind& kind,
                                   const OpenRecord& open) {
  RetryContext retry(sources.store);
  const Key key{kind.table, open.id};
  const Result<Record> record = co_await retry.Read(Cause::kLookup, key);
  if (!record.ok()) {
    co_return record.error();
  }
  if (record->Find(kLane) == nullptr) {
    co_return Verbatim();
  }
  const bool in_review = GetText(*record, kLane) == kReviewLane;
  const Result<Operation> operation = ParseOperation(*record);
  const char* state = operation.ok() ? NameOf(sources.recovery.GetVisibleState(*operation))
                      : kind.table != Table::kEvents ? GetText(*record, "state").c_str()
                      : in_review                    ? "REFUSED"
                                                     : "UNSENT";
  JsonOut out;
  const std::string& id = GetText(*record, "id");
  out("is", kind.type)("id", IsId(id) ? id : open.id)("state", state);
  out("due", open.due).Maybe("why", GetText(*record, kAttention));
  if (in_review && operation.ok()) {
    const Result<std::vector<AuditRow>> evidence = co_await sources.audit.Read(open.id);
    if (evidence.ok()) {
      out("evidence", *evidence);
    }
  }
  co_return out.Nested();
}

// Adds rows until there are `max`. A record in the index may be finished before it is read. The
// search then goes further, so that a list which is being worked off does not look empty.
Task<Status> AddListRows(const ListSources& sources, const OpenKind& kind,
                         const std::vector<std::string>& lanes, std::size_t max,
                         std::vector<Verbatim>& rows) {
  constexpr std::size_t kWindowMax = 8192;
  std::set<std::string> seen;
  for (std::size_t window = max; rows.size() < max && window <= kWindowMax; window *= 4) {
    const Result<std::vector<OpenRecord>> open =
        co_await ReadOldestOpen(sources.store, kind.table, lanes, window);
    if (!open.ok()) {
      co_return open.error();
    }
    for (auto next = open->begin(); next != open->end() && rows.size() < max;) {
      std::vector<Task<Result<Verbatim>>> reads;
      for (; next != open->end() && rows.size() + reads.size() < max; ++next) {
        if (seen.insert(next->id).second) {
          reads.push_back(MakeListRow(sources, kind, *next));
        }
      }
      const std::vector<Result<Verbatim>> shown = co_await All(reads);
      for (const Result<Verbatim>& row : shown) {
        if (!row.ok()) {
          co_return row.error();
        }
        if (!row->empty()) {
          rows.push_back(*row);
        }
      }
    }
    if (open->size() < window) {
      break;
    }
  }
  co_return Status();
}

}  // namespace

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
  const Result<std::string> id = call.subject.empty() ? HashQueryKey(call) : call.subject;
  if (!id.ok()) {
    co_return id.error();
  }
  RetryContext retry(store);
  const Result<Operation> operation = co_await ReadOperation(retry, Cause::kLookup, *id);
  if (!operation.ok()) {
    const bool by_key = call.subject.empty() && operation.error().code == ErrorCode::kNotFound;
    co_return by_key
        ? NoSuch("operation with this key; a request that is still in flight may yet create one")
        : operation.error();
  }
  if (call.caller.role == auth::Role::kUser && operation->is_from_caller() &&
      operation->principal != call.caller.principal) {
    co_return NoSuch("such operation");
  }
  co_return co_await ShowOperation(*operation, audit, recovery);
}

HandlerTask GetOrder(ApiCall& call, StoreClient& store) {
  const Result<Record> record = co_await ReadExisting(store, OrderKey(call.subject), "such order");
  const Result<Order> order = record.ok() ? ParseOrder(*record) : record.error();
  if (!order.ok()) {
    co_return order.error();
  }
  co_return JsonAnswer(ToJson(*order));
}

HandlerTask GetOrders(ApiCall& call, StoreClient& store) {
  const std::string& customer = call.query["customer"];
  if (const Status named = CheckName("customer", customer); !named.ok()) {
    co_return named.error().WithContext("orders are listed by ?customer=");
  }
  const Result<StoreResponse> page =
      co_await ReadRequestedPage(call, store, Table::kOrders, customer);
  if (!page.ok()) {
    co_return page.error();
  }
  std::vector<Key> keys;
  for (const Record& record : page->records) {
    keys.push_back(OrderKey(GetText(record, kId)));
  }
  RetryContext retry(store);
  const Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kLookup, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  std::vector<Order> orders;
  std::vector<std::string> damaged;
  for (const Record& record : *records) {
    Result<Order> order = ParseOrder(record);
    if (order.ok()) {
      orders.push_back(std::move(*order));
    } else if (!record.empty()) {
      damaged.push_back(GetText(record, kId));
    }
  }
  co_return JsonAnswer(JsonOut()("orders", orders)
                           .Maybe("damaged", damaged)
                           .Maybe("next_page", EncodePageToken(page->next))
                           .Take());
}

HandlerTask GetItem(ApiCall& call, StoreClient& store, StockReader& reader) {
  RetryContext retry(store);
  const Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kLookup, call.subject);
  if (!stock.ok() || stock->item.shards == 0) {
    co_return stock.ok() ? NoSuch("item " + Quoted(call.subject)) : stock.error();
  }
  co_return JsonAnswer(FormatStock(*stock).text);
}

HandlerTask GetItems(ApiCall& call, StoreClient& store, StockReader& reader) {
  const Result<StoreResponse> page = co_await ReadRequestedPage(call, store, Table::kStock, "");
  if (!page.ok()) {
    co_return page.error();
  }
  RetryContext retry(store);
  std::list<std::string> names;
  std::vector<Task<Result<Stock>>> reads;
  for (const Record& record : page->records) {
    if (ParseItem("", record).shards > 0) {
      reads.push_back(reader.ReadStock(retry, Cause::kLookup,
                                       names.emplace_back(SplitKey(GetText(record, kId)).first)));
    }
  }
  const std::vector<Result<Stock>> stocks = co_await All(reads);
  std::vector<Verbatim> items;
  for (const Result<Stock>& stock : stocks) {
    if (!stock.ok()) {
      co_return stock.error();
    }
    items.push_back(FormatStock(*stock));
  }
  co_return JsonAnswer(
      JsonOut()("items", items).Maybe("next_page", EncodePageToken(page->next)).Take());
}

HandlerTask GetEntry(ApiCall& call, StoreClient& store) {
  const Result<Record> record = co_await ReadExisting(store, LedgerKey(call.subject), "such entry");
  const Result<LedgerEntry> entry = record.ok() ? ParseEntry(*record) : record.error();
  if (!entry.ok()) {
    co_return entry.error();
  }
  co_return JsonAnswer(GetText(*record, kEntry));
}

HandlerTask GetLedger(ApiCall& call, StoreClient& store) {
  const Status named =
      call.query.contains("item") ? CheckName("item", call.query["item"]) : Status();
  if (!named.ok()) {
    co_return named.error();
  }
  if (!call.query.contains("order")) {
    const Result<StoreResponse> page = co_await ReadRequestedPage(call, store, Table::kLedger, "");
    co_return page.ok() ? ListEntries(*page, call.query["item"]) : page.error();
  }
  const std::string order = Lower(call.query["order"]);
  if (!IsId(order)) {
    co_return InvalidArgument("order", "48 hexadecimal digits", "order is not an id");
  }
  // The order's events contain the same entries as the ledger, and can be found by order and
  // number.
  RetryContext retry(store);
  Result<std::vector<Record>> events = co_await ReadEvents(retry, order);
  if (!events.ok()) {
    co_return events.error();
  }
  const StoreResponse page{.records = std::move(*events)};
  co_return ListEntries(page, call.query["item"]);
}

HandlerTask GetList(ApiCall& call, StoreClient& store, AuditLog& audit,
                    const RecoveryPolicy& recovery) {
  const Result<std::size_t> limit = ParseLimit(call);
  if (!limit.ok()) {
    co_return limit.error();
  }
  const bool attention = call.subject == "attention";
  std::vector<std::string> lanes = attention ? std::vector<std::string>() : Lanes();
  lanes.emplace_back(kReviewLane);
  std::vector<Verbatim> rows;
  const ListSources sources{store, audit, recovery};
  Status status = NoSuch("such list; the lists are attention, operations, events and reservations");
  for (const OpenKind& kind : kOpenKinds) {
    if (attention || call.subject == kind.list) {
      status = co_await AddListRows(sources, kind, lanes, *limit + 1, rows);
      if (!status.ok()) {
        break;
      }
    }
  }
  if (!status.ok()) {
    co_return status.error();
  }
  const bool more = rows.size() > *limit;
  rows.resize(std::min(rows.size(), *limit));
  co_return JsonAnswer(JsonOut()("count", rows.size())("more", more)("rows", rows).Take());
}

HandlerTask GetConsistency(ConsistencyChecker& checker) {
  const Result<ConsistencyReport> report = co_await checker.Check();
  if (!report.ok()) {
    co_return report.error();
  }
  co_return JsonAnswer(ToJson(*report));
}

}  // namespace holdfast::orders
