// Prints the tables of the API as JSON, so that a test in Python covers every method that the
// server has.
#include <iostream>
#include <utility>

#include <nlohmann/json.hpp>

#include "service/api/table.h"
#include "service/front/http/http_routes.h"
#include "service/redis_locks/commands.h"

int main() {
  namespace api = holdfast::api;
  nlohmann::json tables;
  for (const api::Row& row : api::Table()) {
    nlohmann::json method = {
        {"rpc", row.rpc}, {"path", row.path}, {"admin", row.verb.access == api::Access::kAdmin}};
    if (row.resp != nullptr) {
      method["resp"] = row.resp->name;
      method["usage"] = row.resp->usage;
    }
    tables["methods"].push_back(std::move(method));
  }
  for (const holdfast::http::HttpRoute& route : holdfast::http::HttpRoutes()) {
    if (route.kind == holdfast::http::HttpRoute::Kind::kFeed) {
      tables["feeds"][route.verb] = route.path;
    }
  }
  for (const holdfast::redis_locks::Command& command : holdfast::redis_locks::Commands()) {
    tables["redis"].push_back(command.name);
  }
  std::cout << tables << '\n';
  return 0;
}
