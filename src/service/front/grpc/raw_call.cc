// Runs the handler of a raw gRPC call, and brings its result back to the server's thread.
#include "service/front/grpc/raw_call.h"

#include <algorithm>
#include <utility>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/grpc/server_call.h"
#include "service/front/pending_result.h"

namespace holdfast::grpc_front {

class RawCalls::Call final : public rpc::ServerCall {
 public:
  Call(RawCalls& owner, std::uint64_t id, std::shared_ptr<http::Http2Stream> stream)
      : ServerCall(std::move(stream), owner.max_request_bytes_), owner_(owner), id_(id) {}

  void RespondOrWait() {
    const auto wake = [&owner = owner_, id = id_] {
      owner.server_.Post([&owner, id] { owner.Resume(id); });
    };
    if (const auto response = result_.TakeOrWait([&wake] { return wake; })) {
      if (response->ok()) {
        Write(**response);
      }
      Finish(response->ok() ? rpc::CallStatus() : owner_.status_of_(response->error()));
    } else if (owner_.is_stopping_ && has_started_) {
      Finish(owner_.status_of_(
          UnknownOutcomeError("the agent stopped before the request was decided")));
    }
  }

 private:
  void OnInput() override {
    const auto method = owner_.methods_.find(stream().request().target);
    if (method == owner_.methods_.end()) {
      Finish({rpc::CallStatus::kUnimplemented, "this listener does not implement this method"});
    } else if (const std::optional<std::string_view> request = ReadRequest()) {
      const BootTime now = BootNow();
      has_started_ = true;
      method->second(*request, now + HandlerTimeout(deadline() - now), result_.Setter());
      RespondOrWait();
    }
  }

  // This deletes the call. Its handler may still be running.
  void OnClosed() override { owner_.calls_.erase(owner_.calls_.find(id_)); }

  RawCalls& owner_;
  const std::uint64_t id_;
  front::PendingResult<Result<std::string>> result_;
  bool has_started_ = false;
};

ServiceNames ServicesOf(const RawMethods& methods) {
  ServiceNames services;
  for (const auto& [path, method] : methods) {
    services.insert(path.substr(1, path.rfind('/') - 1));
  }
  return services;
}

Duration HandlerTimeout(Duration remaining) {
  // This applies to a call without a deadline, and exceeds the timeout of any pool.
  constexpr Duration kTimeoutMax = Seconds(60);
  constexpr Duration kMarginMax = Millis(20);
  remaining = std::clamp(remaining, Duration::zero(), kTimeoutMax);
  // gRPC rounds the deadline and the timers up to milliseconds, which uses about 2 ms of the
  // margin.
  return remaining - std::min(remaining * 2 / 5, kMarginMax);
}

RawCalls::RawCalls(http::HttpServer& server, RawMethods methods, std::size_t max_request_bytes,
                   StatusOf status_of)
    : server_(server),
      methods_(std::move(methods)),
      max_request_bytes_(max_request_bytes),
      status_of_(status_of) {}

RawCalls::~RawCalls() = default;

void RawCalls::Start(std::shared_ptr<http::Http2Stream> stream) {
  const std::uint64_t id = next_id_++;
  calls_.emplace(id, std::make_unique<Call>(*this, id, std::move(stream)));
}

void RawCalls::Resume(std::uint64_t id) {
  if (const auto found = calls_.find(id); found != calls_.end()) {
    found->second->RespondOrWait();
  }
}

void RawCalls::Stop() {
  is_stopping_ = true;
  for (const auto& [id, call] : calls_) {
    call->RespondOrWait();
  }
}

}  // namespace holdfast::grpc_front
