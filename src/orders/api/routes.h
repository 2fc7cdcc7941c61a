// The handler of each route, and the helpers that they share. api.cc has the route table.
#pragma once

#include <map>
#include <string>

#include "common/http/problem.h"
#include "orders/api/api.h"
#include "orders/core/json.h"
#include "orders/core/ledger_list.h"
#include "orders/core/recovery.h"

namespace holdfast::orders {

// A request that has been routed and authorized.
struct ApiCall {
  const http::HttpRequest& request;
  const auth::Caller& caller;
  Kind kind;            // The kind of operation, for a route that starts one.
  std::string subject;  // The validated path parameter: an id, an item or the name of a list.
  std::map<std::string, std::string> query;
};
// An error is sent as a problem document.
using HandlerTask = Task<Result<http::HttpResponse>>;

// These are defined in writes.cc.
HandlerTask PostOperation(ApiCall& call, OperationRunner& operations,
                          const RecoveryPolicy& recovery, Environment& env, Metrics& metrics);
HandlerTask PostResolve(ApiCall& call, Reconciler& reconciler, AuditLog& audit,
                        const RecoveryPolicy& recovery);
HandlerTask PostReconcile(ApiCall& call, Reconciler& reconciler);
HandlerTask PostEvent(ApiCall& call, Mirror& mirror);

// These are defined in store_routes.cc.
HandlerTask PostBackup(ApiCall& call, const OrderService::BackUp& back_up);
HandlerTask PostSealDecision(ApiCall& call, SealDecision::Action action, StoreClient& store,
                             AuditLog& audit);

// These are defined in destination_routes.cc.
HandlerTask PostReplay(ApiCall& call, const Settings& settings, StoreClient& store,
                       AuditLog& audit);
HandlerTask PostResend(ApiCall& call, const Settings& settings, StoreClient& store,
                       AuditLog& audit);
HandlerTask PostResumeDestination(ApiCall& call, const Settings& settings, StoreClient& store,
                                  AuditLog& audit);
HandlerTask PostDropDestination(ApiCall& call, const Settings& settings, StoreClient& store,
                                AuditLog& audit);

// These are defined in lists.cc and open_lists.cc.
HandlerTask GetOrders(ApiCall& call, StoreClient& store);
HandlerTask GetItems(ApiCall& call, StoreClient& store, StockReader& reader);
HandlerTask GetLedger(ApiCall& call, StoreClient& store);
HandlerTask GetList(ApiCall& call, const Settings& settings, StoreClient& store, AuditLog& audit,
                    const RecoveryPolicy& recovery);
Result<std::size_t> ParseLimit(ApiCall& call);
// Returns a query for this range. An empty text leaves that end open.
Result<ListQuery> ParseTimeRange(const std::string& since, const std::string& until);
// These convert between a position in a list and the `next_page` token. Both may be empty.
std::string EncodePosition(const std::string& position);
Result<std::string> DecodePosition(const std::string& token);

// These are defined in reads.cc.
HandlerTask GetOperation(ApiCall& call, StoreClient& store, AuditLog& audit,
                         const RecoveryPolicy& recovery);
HandlerTask GetOrder(ApiCall& call, StoreClient& store);
HandlerTask GetItem(ApiCall& call, StoreClient& store, StockReader& reader);
HandlerTask GetEntry(ApiCall& call, StoreClient& store);
// Returns the order of an entry as reads and lists show it.
Verbatim FormatOrder(const LedgerEntry& last);
Verbatim FormatStock(const Stock& stock);
HandlerTask GetConsistency(ConsistencyChecker& checker);
// Responds with the operation, its state history and its audit rows.
HandlerTask ShowOperation(const Operation& operation, AuditLog& audit,
                          const RecoveryPolicy& recovery);

// These are defined in metrics.cc and status_page.cc.
HandlerTask GetStatus(const Settings& settings, const Seal& seal, BacklogReader& reader,
                      PollSchedule& schedule);
HandlerTask GetMetrics(const Metrics& metrics, const Seal& seal, BacklogReader& reader,
                       PollSchedule& schedule, const ItemQueues& queues);
HandlerTask GetPage(const Settings& settings, const Seal& seal, const Metrics& metrics,
                    BacklogReader& reader, Environment& env);

inline http::HttpResponse JsonAnswer(std::string body, int status = 200) {
  return Document(status, "application/json", std::move(body));
}
// Returns the response that carries a problem.
http::HttpResponse ProblemDocument(const http::Problem& problem);

}  // namespace holdfast::orders
