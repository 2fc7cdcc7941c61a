#include <set>

#include <absl/strings/escaping.h>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/base/value_text.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/audit.h"
#include "orders/core/books.h"
#include "orders/core/outbox.h"
#include "orders/core/stock.h"
#include "orders/core/sweep.h"

namespace holdfast::orders {
namespace {

Error NoSuch(const std::string& what) {
  return NotFoundError("there is no " + what);
}

// Whatever became of the record, the answer stays JSON.
Verbatim Stored(const std::string& text) {
  return {dynamodb::ParseJson(text).ok() ? text : ""};
}

Result<std::size_t> LimitOf(Call& call) {
  const std::optional<std::uint64_t> limit =
      call.query.contains("limit") ? ParseCount(call.query["limit"]) : 100;
  if (!limit.has_value() || *limit < 1 || *limit > 1000) {
    return InvalidArgument("limit", "1 .. 1000", "limit must be a whole number from 1 to 1000");
  }
  return *limit;
}

std::string TokenOf(const Record& next) {
  return next.empty() ? ""
                      : absl::WebSafeBase64Escape(
                            fmt::format("{} {}", NumberOf(next, kCreated), TextOf(next, kId)));
}

// With `limit` and `page` of the call. `customer`: of an index by that.
Task<Result<Answer>> PageOf(Call& call, Table table, const std::string& customer) {
  const Result<std::size_t> limit = LimitOf(call);
  if (!limit.ok()) {
    co_return limit.error();
  }
  Select select{.table = table,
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
      co_return InvalidArgument("page", "next_page of an answer",
                                "page is not what an answer gave as next_page");
    }
    select.after.Set(kId, values::String(std::string(id)));
    if (!customer.empty()) {
      select.after.Set(kCustomer, values::String(customer));
      select.after.Set(kCreated, values::Number(static_cast<std::int64_t>(*created)));
    }
  }
  co_return co_await ReadPage(call.shop, Cause::kLookup, select);
}

Task<Result<Record>> ReadExisting(Shop& shop, Key key, const char* what) {
  Errand errand(shop);
  Result<Record> record = co_await errand.Read(Cause::kLookup, std::move(key));
  if (record.ok() && record->empty()) {
    co_return NoSuch(what);
  }
  co_return record;
}

std::vector<Verbatim> HistoryOf(const Shop& shop, const Operation& operation) {
  std::vector<Verbatim> history = {
      JsonOut()("state", State::kPending)("at", operation.begun).Nested()};
  const WallTime old = operation.begun + shop.settings.reconcile_after;
  if ((operation.has_ended() ? operation.ended : shop.Now()) >= old) {
    history.push_back(JsonOut()("state", State::kReconciling)("at", old).Nested());
  }
  if (operation.has_ended()) {
    history.push_back(JsonOut()("state", operation.state)("at", operation.ended)
                          .Maybe("by", operation.ended_by)
                          .Nested());
  }
  return history;
}

Result<std::string> HashInQuery(Call& call) {
  const Result<std::string> key = ParseKey("idempotency_key", call.query["idempotency_key"]);
  const std::string& principal =
      call.query.try_emplace("principal", call.caller.principal).first->second;
  if (principal != call.caller.principal && call.caller.role == auth::Role::kUser) {
    return Error{ErrorCode::kPermissionDenied,
                 call.caller.principal + " may look at its own keys only",
                 "principal",
                 {}};
  }
  return key.ok() ? HashOfKey(principal, *key) : key;
}

Verbatim ViewOf(const Stock& stock) {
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

Result<http::HttpResponse> ListEntries(const Answer& page, const std::string& item) {
  std::vector<Verbatim> entries;
  std::vector<std::string> damaged;
  for (const Record& record : page.records) {
    const Result<Entry> entry = EntryOf(record);
    if (!entry.ok()) {
      damaged.push_back(TextOf(record, kId));
    } else if (item.empty() ||
               std::any_of(entry->changes.begin(), entry->changes.end(),
                           [&](const Change& change) { return change.item == item; })) {
      entries.push_back({TextOf(record, kEntry)});
    }
  }
  return JsonAnswer(JsonOut()("entries", entries)
                        .Maybe("damaged", damaged)
                        .Maybe("next_page", TokenOf(page.next))
                        .Take());
}

struct OpenKind {
  Table table;
  const char* list;
  const char* is;
};
constexpr std::array<OpenKind, 3> kOpenKinds = {{{Table::kOperations, "operations", "operation"},
                                                 {Table::kEvents, "events", "event"},
                                                 {Table::kOrders, "reservations", "reservation"}}};

// Empty: it is not open any more.
Task<Result<Verbatim>> ShowOpen(Shop& shop, const OpenKind& kind, const Open& open) {
  Errand errand(shop);
  const Key key{kind.table, open.id};
  const Result<Record> record = co_await errand.Read(Cause::kLookup, key);
  if (!record.ok()) {
    co_return record.error();
  }
  if (record->Find(kLane) == nullptr) {
    co_return Verbatim();
  }
  const bool aside = TextOf(*record, kLane) == kAside;
  const Result<Operation> operation = OperationOf(*record);
  const char* state = operation.ok()                 ? NameOf(ShownState(shop, *operation))
                      : kind.table != Table::kEvents ? TextOf(*record, "state").c_str()
                      : aside                        ? "REFUSED"
                                                     : "UNSENT";
  JsonOut out;
  out("is", kind.is)("id", IsId(TextOf(*record, "id")) ? TextOf(*record, "id") : open.id)("state",
                                                                                          state);
  out("due", open.due).Maybe("why", TextOf(*record, kAttention));
  if (aside && operation.ok()) {
    const Result<std::vector<AuditRow>> evidence = co_await ReadAudit(shop, open.id);
    if (evidence.ok()) {
      out("evidence", *evidence);
    }
  }
  co_return out.Nested();
}

// Until there are so many rows. What the index names may have ended before it is read; then it
// looks further, so that a list which is being worked off does not seem empty.
Task<Status> AddOpen(Shop& shop, const OpenKind& kind, const std::vector<std::string>& lanes,
                     std::size_t most, std::vector<Verbatim>& rows) {
  constexpr std::size_t kLookMax = 8192;
  std::set<std::string> seen;
  for (std::size_t look = most; rows.size() < most && look <= kLookMax; look *= 4) {
    const Result<std::vector<Open>> open = co_await OldestOpen(shop, kind.table, lanes, look);
    if (!open.ok()) {
      co_return open.error();
    }
    for (auto next = open->begin(); next != open->end() && rows.size() < most;) {
      std::vector<Task<Result<Verbatim>>> reads;
      for (; next != open->end() && rows.size() + reads.size() < most; ++next) {
        if (seen.insert(next->id).second) {
          reads.push_back(ShowOpen(shop, kind, *next));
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
    if (open->size() < look) {
      break;
    }
  }
  co_return Status();
}

}  // namespace

Reply ShowOperation(Shop& shop, const Operation& operation) {
  const Result<std::vector<AuditRow>> evidence = co_await ReadAudit(shop, operation.id);
  JsonOut out;
  out("operation", operation.id)("state", ShownState(shop, operation))("kind", operation.kind);
  out("principal", operation.principal).Maybe("idempotency_key", operation.key);
  out("fingerprint", operation.fingerprint).Maybe("traceparent", operation.traceparent);
  out.Maybe("request", Stored(operation.request)).Maybe("result", Stored(operation.entry));
  out.Maybe("failure", Stored(operation.failure)).Maybe("attention", operation.attention);
  out("history", HistoryOf(shop, operation));
  // Whoever waits for the state gets it, whatever the audit table does.
  evidence.ok() ? out("evidence", *evidence) : out("evidence_error", evidence.error().message);
  co_return JsonAnswer(out.Take());
}

Reply GetOperation(Call& call) {
  const Result<std::string> id = call.subject.empty() ? HashInQuery(call) : call.subject;
  if (!id.ok()) {
    co_return id.error();
  }
  Errand errand(call.shop);
  const Result<Operation> operation = co_await ReadOperation(errand, Cause::kLookup, *id);
  if (!operation.ok()) {
    const bool by_key = call.subject.empty() && operation.error().code == ErrorCode::kNotFound;
    co_return by_key
        ? NoSuch("operation with this key; a request that is still on its way may yet begin one")
        : operation.error();
  }
  if (call.caller.role == auth::Role::kUser && operation->is_of_a_caller() &&
      operation->principal != call.caller.principal) {
    co_return NoSuch("such operation");
  }
  co_return co_await ShowOperation(call.shop, *operation);
}

Reply GetOrder(Call& call) {
  const Result<Record> record =
      co_await ReadExisting(call.shop, OrderKey(call.subject), "such order");
  const Result<Order> order = record.ok() ? OrderOf(*record) : record.error();
  if (!order.ok()) {
    co_return order.error();
  }
  co_return JsonAnswer(ToJson(*order));
}

Reply GetOrders(Call& call) {
  const std::string& customer = call.query["customer"];
  if (const Status named = CheckName("customer", customer); !named.ok()) {
    co_return named.error().WithContext("orders are listed by ?customer=");
  }
  const Result<Answer> page = co_await PageOf(call, Table::kOrders, customer);
  if (!page.ok()) {
    co_return page.error();
  }
  std::vector<Key> keys;
  for (const Record& record : page->records) {
    keys.push_back(OrderKey(TextOf(record, kId)));
  }
  Errand errand(call.shop);
  const Result<std::vector<Record>> records = co_await errand.ReadAll(Cause::kLookup, keys);
  if (!records.ok()) {
    co_return records.error();
  }
  std::vector<Order> orders;
  std::vector<std::string> damaged;
  for (const Record& record : *records) {
    Result<Order> order = OrderOf(record);
    if (order.ok()) {
      orders.push_back(std::move(*order));
    } else if (!record.empty()) {
      damaged.push_back(TextOf(record, kId));
    }
  }
  co_return JsonAnswer(JsonOut()("orders", orders)
                           .Maybe("damaged", damaged)
                           .Maybe("next_page", TokenOf(page->next))
                           .Take());
}

Reply GetItem(Call& call) {
  Errand errand(call.shop);
  const Result<Stock> stock = co_await ReadStock(errand, Cause::kLookup, call.subject);
  if (!stock.ok() || stock->item.shards == 0) {
    co_return stock.ok() ? NoSuch("item " + Quoted(call.subject)) : stock.error();
  }
  co_return JsonAnswer(ViewOf(*stock).text);
}

Reply GetItems(Call& call) {
  const Result<Answer> page = co_await PageOf(call, Table::kStock, "");
  if (!page.ok()) {
    co_return page.error();
  }
  Errand errand(call.shop);
  std::list<std::string> names;
  std::vector<Task<Result<Stock>>> reads;
  for (const Record& record : page->records) {
    if (ItemOf("", record).shards > 0) {
      reads.push_back(ReadStock(errand, Cause::kLookup,
                                names.emplace_back(SplitKey(TextOf(record, kId)).first)));
    }
  }
  const std::vector<Result<Stock>> stocks = co_await All(reads);
  std::vector<Verbatim> items;
  for (const Result<Stock>& stock : stocks) {
    if (!stock.ok()) {
      co_return stock.error();
    }
    items.push_back(ViewOf(*stock));
  }
  co_return JsonAnswer(JsonOut()("items", items).Maybe("next_page", TokenOf(page->next)).Take());
}

Reply GetEntry(Call& call) {
  const Result<Record> record =
      co_await ReadExisting(call.shop, LedgerKey(call.subject), "such entry");
  const Result<Entry> entry = record.ok() ? EntryOf(*record) : record.error();
  if (!entry.ok()) {
    co_return entry.error();
  }
  co_return JsonAnswer(TextOf(*record, kEntry));
}

Reply GetLedger(Call& call) {
  const Status named =
      call.query.contains("item") ? CheckName("item", call.query["item"]) : Status();
  if (!named.ok()) {
    co_return named.error();
  }
  if (!call.query.contains("order")) {
    const Result<Answer> page = co_await PageOf(call, Table::kLedger, "");
    co_return page.ok() ? ListEntries(*page, call.query["item"]) : page.error();
  }
  const std::string order = Lower(call.query["order"]);
  if (!IsId(order)) {
    co_return InvalidArgument("order", "48 hexadecimal digits", "order is not an id");
  }
  Errand errand(call.shop);  // its events hold the same entries, and are found by number
  Result<std::vector<Record>> events = co_await ReadEvents(errand, order);
  if (!events.ok()) {
    co_return events.error();
  }
  const Answer page{.records = std::move(*events)};
  co_return ListEntries(page, call.query["item"]);
}

Reply GetList(Call& call) {
  const Result<std::size_t> limit = LimitOf(call);
  if (!limit.ok()) {
    co_return limit.error();
  }
  const bool attention = call.subject == "attention";
  std::vector<std::string> lanes = attention ? std::vector<std::string>() : Lanes();
  lanes.emplace_back(kAside);
  std::vector<Verbatim> rows;
  Status status = NoSuch("such list; there are attention, operations, events and reservations");
  for (const OpenKind& kind : kOpenKinds) {
    if (attention || call.subject == kind.list) {
      status = co_await AddOpen(call.shop, kind, lanes, *limit + 1, rows);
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

Reply GetBooks(Call& call) {
  const Result<Books> books = co_await CheckBooks(call.shop);
  if (!books.ok()) {
    co_return books.error();
  }
  co_return JsonAnswer(ToJson(*books));
}

}  // namespace holdfast::orders
