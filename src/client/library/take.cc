// The methods of Client that ask for a rate limit decision: the call, what happens without an
// answer, and the sleep until a turn.
#include <algorithm>
#include <utility>

#include "client/library/client_impl.h"
#include "client/library/take_result.h"
#include "client/library/wire_central.h"
#include "common/base/periodic.h"

namespace holdfast::client {
namespace {

constexpr Duration kTakeWaitMax = std::chrono::hours(24);

OnOutage ToOnOutage(OnUnavailable choice) {
  if (choice == OnUnavailable::kRetry) {
    return OnOutage::kRetry;
  }
  return choice == OnUnavailable::kFail ? OnOutage::kFailIfUnreachable
                                        : OnOutage::kFailAfterOneRound;
}

Status CheckTakeOptions(const TakeOptions& options) {
  if (options.wait < Duration::zero() || options.wait > kTakeWaitMax) {
    return InvalidArgument("wait", "0 to 24h", "the wait is out of range");
  }
  if (options.timeout.has_value() && *options.timeout <= Duration::zero()) {
    return InvalidArgument("timeout", "more than 0", "the timeout is too short");
  }
  return {};
}

}  // namespace

class Client::Impl::TakeCall {
 public:
  // A request to an agent has no namespace.
  TakeCall(Impl& client, std::optional<std::string> namespace_name,
           const std::vector<Price>& prices, const TakeOptions& options)
      : client_(client),
        namespace_name_(std::move(namespace_name)),
        prices_(prices),
        options_(options),
        deadline_(client.runner.Now() +
                  BoundedWait(options.timeout.value_or(client.options.timeout))) {}

  Result<TakeResult> Run() {
    Result<TakeResult> result = Decide();
    if (result.ok() && !result->counted && !result->cancelled) {
      CountUnchecked(*result);
    }
    client_.warnings.WarnIfDue();
    return result;
  }

 private:
  Result<TakeResult> Decide() {
    if (const Status valid = CheckTakeOptions(options_); !valid.ok()) {
      return valid.error();
    }
    if (options_.stop.stop_requested()) {
      return Cancelled();
    }
    const auto answer = Send();
    if (!answer.ok()) {
      return options_.stop.stop_requested() ? Cancelled() : DecideWithoutService(answer.error());
    }
    Result<TakeResult> result = namespace_name_.has_value() ? DecodeTake(answer->body, prices_)
                                                            : DecodeAllow(answer->body, prices_);
    if (result.ok() && result->waited > Duration::zero() &&
        !SleepUnlessStopped(options_.stop, result->waited)) {
      return Cancelled();
    }
    return result;
  }

  void CountUnchecked(const TakeResult& result) {
    bool is_counted = false;
    for (std::size_t i = 0; i < prices_.size(); ++i) {
      const bool is_dropped =
          prices_[i].action == TakeAction::kCharge || prices_[i].action == TakeAction::kRefund;
      const TakeRefusal reason = result.prices.at(i).refusal;
      if (result.admitted ? IsUncounted(reason) : is_dropped) {
        client_.warnings.Add(is_dropped ? WarningTally::kDropped : WarningTally::kUnchecked,
                             prices_[i].pool,
                             Name(result.admitted ? reason : result.binding.refusal));
        is_counted = true;
      }
    }
    client_.unchecked_requests += is_counted ? 1 : 0;
  }

  Result<SingleCall::Answer> Send() {
    RawRequest request = namespace_name_.has_value()
                             ? EncodeTake(*namespace_name_, prices_, options_.wait)
                             : EncodeAllow(prices_, options_.wait);
    // A take has no request id, so a second attempt could spend the tokens twice.
    return client_.Wait(Repeat::kOnce,
                        {.timeout = deadline_ - client_.runner.Now(),
                         .stop = options_.stop,
                         .on_outage = ToOnOutage(options_.on_unavailable)},
                        [&request](BootTime /*now*/) { return std::move(request); }, {});
  }

  Result<TakeResult> DecideWithoutService(const Error& error) const {
    const bool allows = options_.on_unavailable == OnUnavailable::kAllow;
    if (!allows && options_.on_unavailable != OnUnavailable::kDeny) {
      return error;
    }
    // Clients can cause an overload, so it must not open the limit for them.
    if (error.code == ErrorCode::kOverloaded) {
      return MakeUndecidedResult(false, prices_, TakeRefusal::kOverloaded);
    }
    if (error.code != ErrorCode::kUnavailable && error.code != ErrorCode::kUnknownOutcome) {
      return error;
    }
    const bool creates_tokens = std::any_of(prices_.begin(), prices_.end(), [](const Price& price) {
      return price.action == TakeAction::kRefund || price.action == TakeAction::kReset;
    });
    return MakeUndecidedResult(allows && !creates_tokens, prices_, TakeRefusal::kUnavailable);
  }

  TakeResult Cancelled() const {
    return {
        .prices = std::vector<PriceResult>(prices_.size()), .counted = false, .cancelled = true};
  }

  Impl& client_;
  const std::optional<std::string> namespace_name_;
  const std::vector<Price>& prices_;
  const TakeOptions& options_;
  const BootTime deadline_;
};

Result<TakeResult> Client::Take(const std::vector<Price>& prices, const std::string& namespace_name,
                                const TakeOptions& options) {
  return Impl::TakeCall(*impl_, impl_->NamespaceOr(namespace_name), prices, options).Run();
}

Result<TakeResult> Client::Allow(const std::vector<Price>& prices, const TakeOptions& options) {
  return Impl::TakeCall(*impl_, std::nullopt, prices, options).Run();
}

std::uint64_t Client::UncheckedRequests() const {
  return impl_->unchecked_requests;
}

void Client::SetWarningHandler(std::function<void(std::string_view)> handler) {
  impl_->on_warning = handler ? std::move(handler) : [](std::string_view) {};
}

}  // namespace holdfast::client
