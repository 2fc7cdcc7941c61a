// The inside of Client, for the files that define its methods. It turns a request into a blocking
// call on the client's background thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <tuple>
#include <utility>

#include "client/library/lock_flow.h"
#include "client/library/lost_place.h"
#include "client/library/runner.h"
#include "client/library/single_call.h"
#include "client/library/warning_tally.h"
#include "client/library/wire.h"
#include "holdfast/client.h"

namespace holdfast::client {

class Client::Impl {
 public:
  Impl(const ClientOptions& client_options, std::unique_ptr<Transport> transport)
      : options(client_options),
        runner(std::move(transport), client_options.endpoints, client_options.metrics) {}

  // What makes the request and what looks at its end, both on the background thread.
  using Make = std::function<RawRequest(BootTime now)>;
  using AtEnd = std::function<void(const Result<SingleCall::Answer>&, BootTime now)>;

  struct WaitOptions {
    Duration wait{};                    // How long the request may wait in a queue.
    std::optional<Duration> timeout{};  // It replaces the client's own.
    bool (*needs_retry)(const std::string&) = nullptr;
    std::stop_token stop = {};
    OnOutage on_outage = OnOutage::kRetry;
    bool makes_each_attempt = false;  // The request depends on the time.
  };

  Result<SingleCall::Answer> Wait(Repeat repeat, const WaitOptions& how, const Make& make,
                                  const AtEnd& at_end) {
    const Duration wait = how.wait;
    const Duration timeout = how.timeout.value_or(options.timeout);
    // A call makes no attempt in the last tenth of an attempt's time, which would be all of a short
    // timeout.
    const Duration attempt_timeout = how.on_outage == OnOutage::kRetry
                                         ? options.attempt_timeout
                                         : std::min(options.attempt_timeout, timeout);
    const auto running = std::make_shared<std::weak_ptr<SingleCall>>();
    const auto promise = std::make_shared<std::promise<Result<SingleCall::Answer>>>();
    auto answer = promise->get_future();
    runner.Post([&, promise] {
      const BootTime now = runner.Now();
      const CallOptions call{.repeat = repeat,
                             .attempt_timeout = wait + attempt_timeout,
                             .deadline = now + wait + timeout,
                             .resend_after = wait > Duration::zero()
                                                 ? runner.shared().wait_resend_interval
                                                 : Duration::zero(),
                             .on_outage = how.on_outage};
      const RawRequest request = make(now);
      const auto single = std::make_shared<SingleCall>(
          runner.shared(), request, call,
          [&, promise, verb = VerbOf(request.method)](Result<SingleCall::Answer> result) {
            if (!result.ok() && result.error().code == ErrorCode::kUnknownOutcome) {
              runner.CountUnknown(verb);
            }
            if (at_end) {
              at_end(result, runner.Now());
            }
            promise->set_value(std::move(result));
          },
          now);
      single->RetryIf(how.needs_retry);
      single->RemakeWith(how.makes_each_attempt ? make : nullptr);
      *running = single;
      runner.Add(single);
    });
    const std::stop_callback on_stop(how.stop, [this, running] {
      runner.Post([this, running] {
        if (const auto single = running->lock()) {
          single->Abandon();
          runner.Touch(*single);
        }
      });
    });
    return answer.get();
  }

  template <typename T>
  Result<T> Decode(const Result<SingleCall::Answer>& answer,
                   Result<T> (*decode)(std::string_view)) {
    if (!answer.ok()) {
      return answer.error();
    }
    Result<T> decoded = decode(answer->body);
    if constexpr (requires(T value) { value.sent_at; }) {
      if (decoded.ok()) {
        decoded->sent_at = answer->timing.sent;
      }
    }
    return decoded;
  }

  template <typename T>
  Result<T> Ask(Repeat repeat, const RawRequest& request, Result<T> (*decode)(std::string_view),
                Duration timeout = Duration::max(), const std::stop_token& stop = {}) {
    return Decode(Wait(repeat, {.timeout = std::min(timeout, options.timeout), .stop = stop},
                       [&](BootTime) { return request; }, {}),
                  decode);
  }

  // A rate limit request to a server or to an agent. See take.cc.
  class TakeCall;

  // A verb with a request id. Ids that the client made are under its watermark; so is one that
  // stayed unresolved and is asked again.
  template <typename T, typename Encoded>
  Result<T> AskOnce(std::string& request_id, std::optional<ClientContext>& context, Duration wait,
                    const Encoded& encoded, Result<T> (*decode)(std::string_view)) {
    const bool made = request_id.empty();
    if (made) {
      request_id = NewRequestId();
    }
    std::uint64_t sequence = 0;
    ClientIdentity& identity = runner.shared().identity;
    const Make make = [&](BootTime now) {
      if (made || identity.IsUnresolved(request_id)) {
        sequence = identity.Begin(request_id, now);
        context = identity.Context(sequence);
      }
      return encoded();
    };
    const AtEnd at_end = [&](const Result<SingleCall::Answer>& result, BootTime now) {
      if (sequence == 0) {
        return;
      }
      if (!result.ok() && result.error().code == ErrorCode::kUnknownOutcome) {
        identity.Unresolved(sequence, request_id, now);
      } else {
        identity.Answered(sequence);
      }
    };
    // With the caller's own request id, another process may have superseded this one on purpose.
    const auto needs_retry = made && wait > Duration::zero() ? &IsSuperseded : nullptr;
    Result<T> result =
        Decode(Wait(Repeat::kIdempotent, {.wait = BoundedWait(wait), .needs_retry = needs_retry},
                    make, at_end),
               decode);
    if (!result.ok() && result.error().code == ErrorCode::kUnknownOutcome) {
      return result.error().WithContext("request " + request_id);
    }
    return result;
  }

  // Sends an acquire or a campaign. A waiter that has lost its place queues again, unless it is
  // bound to a request id of the caller.
  Result<AcquireResult> Acquire(AcquireRequest& request,
                                const std::function<RawRequest()>& encode) {
    request.namespace_name = NamespaceOr(request.namespace_name);
    const bool may_requeue = request.request_id.empty();
    const BootTime wait_ends = runner.Now() + BoundedWait(request.wait);
    while (true) {
      auto result =
          AskOnce(request.request_id, request.context, request.wait, encode, DecodeAcquire);
      request.wait = wait_ends - runner.Now() - kRequeuePause;
      if (!may_requeue || request.wait <= Duration::zero() || !result.ok() ||
          result->refused() == nullptr || !LostItsPlace(request, *result->refused())) {
        return result;
      }
      request.request_id.clear();
      std::this_thread::sleep_for(kRequeuePause);
    }
  }

  static bool IsSuperseded(const std::string& body) {
    const Result<AcquireResult> result = DecodeAcquire(body);
    return result.ok() && result->refused() != nullptr &&
           result->refused()->code == RefusalCode::kSuperseded;
  }

  Status Stream(const std::function<RawRequest()>& make,
                const std::function<Result<bool>(const std::string&)>& on_message,
                const std::stop_token& stop);

  // Releases a hold and returns its end. One that has reached its maximum hold is final at once, so
  // its release needs a call of its own here, or a program that then exits would not send it.
  static LockUpdate EndHold(Client& client, Hold& hold, const LockGoal& goal) {
    hold.Release();
    LockUpdate end = hold.WaitUntilOver();
    if (goal.max_hold.has_value() && end.cause == Cause::kHoldLimit && end.grant.has_value()) {
      std::ignore =
          client.Release({goal.acquire.namespace_name, end.resource, end.grant->lease_id});
    }
    return end;
  }

  std::string NamespaceOr(const std::string& name) const {
    return name.empty() ? options.namespace_name : name;
  }
  FlowOptions flow_options() const {
    return FlowOptions{.timeout = options.timeout, .attempt_timeout = options.attempt_timeout};
  }

  const ClientOptions options;
  std::atomic<std::uint64_t> unchecked_requests{0};
  std::function<void(std::string_view)> on_warning = [](std::string_view line) {
    std::fputs(("holdfast: " + std::string(line) + "\n").c_str(), stderr);
  };
  WarningTally warnings{[this](std::string_view line) { on_warning(line); }};
  Runner runner;
};

}  // namespace holdfast::client
