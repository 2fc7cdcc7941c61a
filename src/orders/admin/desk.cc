#include "orders/admin/desk.h"

#include <array>

#include <fmt/core.h>
#include <pwd.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "orders/api/api.h"

namespace holdfast::orders {
namespace {

struct ProblemSeen {
  std::string reason;
  Error error;
  static void Fields(auto& self, auto& io) {
    io("reason", self.reason)("detail", self.error.message);
    io.Maybe("field", self.error.field).Maybe("limit", self.error.limit);
  }
};

Result<std::string> BodyOrError(int status, std::string&& body) {
  if (status == 200 && body.starts_with('{')) {
    return std::move(body);
  }
  Result<ProblemSeen> problem = FromJson<ProblemSeen>(body);
  if (!problem.ok()) {
    return UnavailableError(
        fmt::format("the answer (HTTP {}) is not that of an order service", status));
  }
  for (int code = 0; code < static_cast<int>(ErrorCode::kInternal); ++code) {
    if (problem->reason == ErrorCodeName(static_cast<ErrorCode>(code))) {
      problem->error.code = static_cast<ErrorCode>(code);
    }
  }
  problem->error.message += status == 401 ? " (--token-file, or HOLDFAST_TOKEN_FILE)" : "";
  return problem->error;
}

// Whoever can open the store may do everything; audit rows say who it was.
auth::Caller LocalUser() {
  passwd user{};
  passwd* found = nullptr;
  std::array<char, 4096> room{};
  getpwuid_r(getuid(), &user, room.data(), room.size(), &found);
  return {found != nullptr ? found->pw_name : std::to_string(getuid()), auth::Role::kAdmin, {}, {}};
}

}  // namespace

Desk::Desk(Remote service) : service_(std::move(service)) {
  std::string& url = service_.address;
  url.erase(url.find_last_not_of("/ ") + 1);
  url.insert(0, fetch::LooksLikeUrl(url) ? "" : service_.trust.ca.empty() ? "http://" : "https://");
}

Result<Desk> Desk::Open(const Config& config, OpenShop::To purpose) {
  auto open = OpenShop::Open(config, purpose);
  if (!open.ok()) {
    Error error = open.error();
    error.message +=
        error.code == ErrorCode::kBusy ? ": ask the running service by its URL instead" : "";
    return error;
  }
  Desk desk{Remote()};
  desk.own_ = std::move(*open);
  return desk;
}

Result<std::string> Desk::Ask(const std::string& method, const std::string& target,
                              const std::string& json) const {
  if (own_ != nullptr) {
    const http::HttpRequest request{method, target, {{"content-type", "application/json"}}, json};
    http::HttpResponse answer = own_->loop().Run(Respond(own_->shop(), request, LocalUser()));
    own_->Settle();
    return BodyOrError(answer.status, std::move(answer.body));
  }
  const Status usable = service_.Check("server");
  Result<fetch::Request> request =
      usable.ok() ? service_.RequestTo(method, service_.address + target, json) : usable.error();
  if (!request.ok()) {
    return request.error();
  }
  request->timeout = target == "/v1/books" ? Duration(0) : Seconds(120);  // that reads all tables
  request->max_response_bytes = std::size_t{1} << 30U;
  fetch::Response response = fetch::FetchNow(std::move(*request));
  if (response.status == 0) {
    const bool perhaps = method == "POST" && response.sent;
    return MakeError(perhaps ? ErrorCode::kUnknownOutcome : ErrorCode::kUnavailable,
                     fmt::format("no answer from {}: {}{}", service_.address, response.body,
                                 perhaps ? "; the same command may be repeated" : ""));
  }
  return BodyOrError(response.status, std::move(response.body));
}

}  // namespace holdfast::orders
