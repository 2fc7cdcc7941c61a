// Serves an order service over HTTP.
#pragma once

#include <functional>
#include <string>

#include "orders/server/service_host.h"

namespace holdfast::orders {

// Serves until SIGTERM or SIGINT. `ready` is called with the URL once requests are accepted.
// After SIGHUP, the identities are those of the configuration that `reload` returns.
Status Serve(const Config& config, const std::function<Result<Config>()>& reload,
             const std::function<void(const std::string&)>& ready);

}  // namespace holdfast::orders
