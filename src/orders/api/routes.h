// A function for each route, and what they share.
#pragma once

#include <map>
#include <string>

#include "common/http/problem.h"
#include "orders/api/api.h"
#include "orders/core/json.h"
#include "orders/core/operations.h"

namespace holdfast::orders {

struct Call {
  Shop& shop;
  const http::HttpRequest& request;
  const auth::Caller& caller;
  Kind kind;            // of a route that begins an operation
  std::string subject;  // what stands in the path, checked
  std::map<std::string, std::string> query;
};
using Reply = Task<Result<http::HttpResponse>>;

// changes.cc
Reply PostOperation(Call& call);
Reply PostResolve(Call& call);
Reply PostResend(Call& call);
Reply PostReconcile(Call& call);
Reply PostEvent(Call& call);

// reads.cc
Reply GetOperation(Call& call);
Reply GetOrder(Call& call);
Reply GetOrders(Call& call);
Reply GetItem(Call& call);
Reply GetItems(Call& call);
Reply GetEntry(Call& call);
Reply GetLedger(Call& call);
Reply GetList(Call& call);
Reply GetBooks(Call& call);
// With its history and its evidence.
Reply ShowOperation(Shop& shop, const Operation& operation);

// metrics.cc, page.cc
Reply GetStatus(Call& call);
Reply GetMetrics(Call& call);
Reply GetPage(Call& call);

inline http::HttpResponse JsonAnswer(std::string body, int status = 200) {
  return Document(status, "application/json", std::move(body));
}
// Returns the response that carries a problem.
http::HttpResponse ProblemDocument(const http::Problem& problem);

}  // namespace holdfast::orders
