// Connects the quota commands to the running agent, and carries the requests by which CL.THROTTLE
// creates its pools to the service and back.
#include "agent/quota/resp_front.h"

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "agent/quota/resp_commands.h"
#include "client/library/wire.h"
#include "common/base/clock.h"

namespace holdfast::agent {
namespace {

constexpr Duration kRefreshInterval = Millis(50);

// Passes the service's responses from the agent's thread to the RESP thread.
class ResponseQueue {
 public:
  using Response = std::function<void(ThrottlePools&, BootTime now)>;

  void Push(Response response) {
    const std::lock_guard lock(mutex_);
    responses_.push_back(std::move(response));
  }
  std::vector<Response> TakeAll() {
    const std::lock_guard lock(mutex_);
    return std::exchange(responses_, {});
  }

 private:
  std::mutex mutex_;
  std::vector<Response> responses_;
};

// Wraps QuotaCommands with the I/O that they need. Each attempt of a command first applies the
// responses that have arrived, and afterwards sends the requests that it has caused.
class QuotaExtension final : public resp::CommandExtension {
 public:
  QuotaExtension(Agent& agent, const RespFrontOptions& options)
      : agent_(agent), name_space_(options.name_space), pools_(options.pools) {}

  const std::vector<resp::RespCommand>& commands() const override { return commands_.commands(); }

  Retry Execute(const std::vector<std::string_view>& arguments, resp::RespWriter& writer) override {
    BeginAttempt();
    Retry retry = commands_.Execute(arguments, writer);
    EndAttempt(/*is_done=*/!retry);
    if (!retry) {
      return nullptr;
    }
    return [this, attempt = std::move(retry)](resp::RespWriter& retry_writer) {
      BeginAttempt();
      const bool is_done = attempt(retry_writer);
      EndAttempt(is_done);
      return is_done;
    };
  }

 private:
  Result<TakeResult> TakeTokens(const std::string& pool, MilliTokens cost) {
    auto taken = agent_.Take({{pool, cost}});
    return taken.ok() ? Result<TakeResult>(taken->front()) : taken.error();
  }
  void BeginAttempt() {
    now_ = BootNow();
    for (const ResponseQueue::Response& response : responses_->TakeAll()) {
      response(pools_, now_);
    }
  }

  void EndAttempt(bool is_done) {
    for (const ThrottlePools::Call& call : pools_.TakeCalls()) {
      if (call.set.has_value()) {
        Send(call.pool, client::EncodeSetPool(name_space_, call.pool, *call.set),
             client::DecodeSetPool, &ThrottlePools::OnSet);
      } else {
        Send(call.pool, client::EncodeDescribePool(name_space_, call.pool),
             client::DecodeDescribePool, &ThrottlePools::OnDescribed);
      }
    }
    // A waiting command needs a lease soon. The interval applies however many commands wait.
    if (!is_done && now_ >= next_refresh_at_) {
      next_refresh_at_ = now_ + kRefreshInterval;
      agent_.RenewSoon();
    }
  }

  template <typename T>
  void Send(const std::string& pool, client::RawRequest&& request,
            Result<T> (*decode)(std::string_view),
            void (ThrottlePools::*deliver)(const std::string&, const Result<T>&, BootTime)) {
    agent_.CallService(
        std::move(request), ThrottlePools::kFirstLeaseTimeout,
        [responses = responses_, pool, decode, deliver](const Result<std::string>& body) {
          responses->Push(
              [pool, deliver, result = body.ok() ? decode(*body) : Result<T>(body.error())](
                  ThrottlePools& pools, BootTime now) { (pools.*deliver)(pool, result, now); });
        });
  }

  Agent& agent_;
  const std::string name_space_;
  ThrottlePools pools_;
  BootTime now_{};  // The current attempt began at this time.
  BootTime next_refresh_at_{};
  QuotaCommands commands_{std::bind_front(&QuotaExtension::TakeTokens, this), pools_,
                          [this] { return now_; }};
  // The queue is shared because a response can arrive after this object is destroyed.
  const std::shared_ptr<ResponseQueue> responses_ = std::make_shared<ResponseQueue>();
};

}  // namespace

std::shared_ptr<resp::CommandExtension> MakeQuotaExtension(Agent& agent,
                                                           const RespFrontOptions& options) {
  return std::make_shared<QuotaExtension>(agent, options);
}

Result<std::unique_ptr<resp::ExtensionServer>> StartRespFront(Agent& agent,

                                                              const RespFrontOptions& options) {
  if (options.listen.find(':') == std::string::npos) {
    return InvalidArgument("resp", "HOST:PORT", options.listen + " is not a valid listen address");
  }
  return resp::ExtensionServer::Start(options.listen, MakeQuotaExtension(agent, options));
}

}  // namespace holdfast::agent
