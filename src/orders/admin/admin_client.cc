// Sends an operator's request to a remote or an in-process service, and turns problem documents
// into errors.
#include "orders/admin/admin_client.h"

#include <array>

#include <fmt/core.h>
#include <pwd.h>
#include <unistd.h>

#include "common/base/endpoints.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "orders/api/api.h"

namespace holdfast::orders {
namespace {

struct ProblemDocument {
  std::string reason;
  Error error;
  static void Fields(auto& self, auto& io) {
    io("reason", self.reason)("detail", self.error.message);
    io.Maybe("field", self.error.field).Maybe("limit", self.error.limit);
  }
};

Result<std::string> BodyOrError(int status, std::string&& body) {
  if (status / 100 == 2 && body.starts_with('{')) {
    return std::move(body);
  }
  Result<ProblemDocument> problem = FromJson<ProblemDocument>(body);
  if (!problem.ok()) {
    return UnavailableError(
        fmt::format("the response (HTTP {}) is not from an order service: check the URL", status));
  }
  for (int code = 0; code < static_cast<int>(ErrorCode::kInternal); ++code) {
    if (problem->reason == ErrorCodeName(static_cast<ErrorCode>(code))) {
      problem->error.code = static_cast<ErrorCode>(code);
    }
  }
  problem->error.message += status == 401 ? " (pass --token-file, or set HOLDFAST_TOKEN_FILE)" : "";
  return problem->error;
}

// Anyone who can open the store is an administrator. Audit rows record the user's name.
auth::Caller LocalUser() {
  passwd user{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  getpwuid_r(getuid(), &user, buffer.data(), buffer.size(), &found);
  return {found != nullptr ? found->pw_name : std::to_string(getuid()), auth::Role::kAdmin, {}, {}};
}

}  // namespace

AdminClient::AdminClient(Remote service) : service_(std::move(service)) {
  std::string& url = service_.address;
  url.erase(url.find_last_not_of("/ ") + 1);
  if (fetch::LooksLikeUrl(url)) {
    return;
  }
  const bool has_tls = !service_.trust.ca.empty() || !service_.trust.certificate.empty();
  if (!has_tls && !service_.token_file.empty()) {
    may_send_ = CheckCleartextSecret({url}, "server");
  }
  url.insert(0, has_tls ? "https://" : "http://");
}

Result<AdminClient> AdminClient::Open(const Config& config, ServiceHost::Purpose purpose) {
  auto host = ServiceHost::Open(config, purpose);
  if (!host.ok()) {
    Error error = host.error();
    error.message +=
        error.code == ErrorCode::kBusy ? ": pass the URL of the running service instead" : "";
    return error;
  }
  AdminClient client{Remote()};
  client.local_ = std::move(*host);
  return client;
}

EventLoop& AdminClient::loop() {
  if (local_ == nullptr && remote_loop_ == nullptr) {
    remote_loop_ = std::make_unique<EventLoop>();
  }
  return local_ != nullptr ? local_->loop() : *remote_loop_;
}

RetryingSender AdminClient::MakeSender() {
  return {loop(), [this](const AdminRequest& request) {
            return local_ != nullptr ? CallLocal(request) : CallRemote(request);
          }};
}

void AdminClient::Drain() const {
  if (local_ != nullptr) {
    local_->Drain();
  }
}

Result<std::string> AdminClient::Send(const std::string& method, const std::string& target,
                                      const std::string& json) const {
  const AdminRequest request{method, target, json};
  if (local_ != nullptr) {
    AdminResponse response = local_->loop().Run(CallLocal(request));
    Drain();
    return std::move(response.body);
  }
  Result<fetch::Request> remote = ToRemoteRequest(request);
  return remote.ok() ? FromRemoteResponse(request, fetch::FetchNow(std::move(*remote))).body
                     : remote.error();
}

Task<AdminResponse> AdminClient::CallLocal(AdminRequest request) const {
  static const auth::Caller kUser = LocalUser();
  http::HttpRequest local{
      request.method, request.target, {{"content-type", "application/json"}}, request.json};
  if (!request.idempotency_key.empty()) {
    local.fields.push_back({"idempotency-key", request.idempotency_key});
  }
  http::HttpResponse response = co_await Respond(local_->service(), local, kUser);
  co_return AdminResponse{response.status, BodyOrError(response.status, std::move(response.body))};
}

Task<AdminResponse> AdminClient::CallRemote(AdminRequest request) {
  Result<fetch::Request> remote = ToRemoteRequest(request);
  if (!remote.ok()) {
    co_return AdminResponse{0, remote.error()};
  }
  fetch::Response response = co_await loop().Fetch(std::move(*remote));
  co_return FromRemoteResponse(request, std::move(response));
}

Result<fetch::Request> AdminClient::ToRemoteRequest(const AdminRequest& request) const {
  HF_RETURN_IF_ERROR(service_.Check("server"));
  HF_RETURN_IF_ERROR(may_send_);
  HF_ASSIGN_OR_RETURN(
      fetch::Request remote,
      service_.RequestTo(request.method, service_.address + request.target, request.json));
  // The consistency check and a backup may read all tables, so they have no timeout.
  remote.timeout =
      request.target == "/v1/books" || request.target == "/v1/backup" ? Duration(0) : Seconds(120);
  remote.max_response_bytes = std::size_t{1} << 30U;
  if (!request.idempotency_key.empty()) {
    remote.fields.push_back("Idempotency-Key: " + request.idempotency_key);
  }
  return remote;
}

AdminResponse AdminClient::FromRemoteResponse(const AdminRequest& request,
                                              fetch::Response response) const {
  if (response.status != 0) {
    return {response.status, BodyOrError(response.status, std::move(response.body))};
  }
  const bool maybe_applied = request.method == "POST" && response.sent;
  return {0, MakeError(maybe_applied ? ErrorCode::kUnknownOutcome : ErrorCode::kUnavailable,
                       fmt::format("no response from {}: {}{}", service_.address, response.body,
                                   maybe_applied ? "; it is safe to retry the same command" : ""))};
}

}  // namespace holdfast::orders
