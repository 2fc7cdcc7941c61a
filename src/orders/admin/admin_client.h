// Where a tool asks: a running service, or a store that it opens itself. Both answer the same API.
#pragma once

#include <memory>
#include <string>

#include "orders/server/service.h"

namespace holdfast::orders {

class Desk {
 public:
  explicit Desk(Remote service);
  static Result<Desk> Open(const Config& config, OpenShop::To purpose);

  // These block, and give the JSON of a success.
  Result<std::string> Get(const std::string& target) const { return Ask("GET", target, ""); }
  Result<std::string> Post(const std::string& target, const std::string& json) const {
    return Ask("POST", target, json);
  }
  template <typename T>
  Result<T> Read(const std::string& target) const {
    const Result<std::string> json = Get(target);
    return json.ok() ? FromJson<T>(*json) : json.error();
  }

 private:
  Result<std::string> Ask(const std::string& method, const std::string& target,
                          const std::string& json) const;

  Remote service_;
  std::unique_ptr<OpenShop> own_;
};

}  // namespace holdfast::orders
