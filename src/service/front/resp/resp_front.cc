#include "service/front/resp/resp_front.h"

#include <limits>
#include <mutex>
#include <thread>
#include <utility>

#include <pthread.h>

#include "common/net/connection_limiter.h"
#include "service/front/resp/refusal_reporter.h"
#include "service/front/resp/resp_connection.h"
#include "service/front/resp/resp_listener.h"
#include "service/observe/audit.h"
#include "service/redis_locks/job_executor.h"

namespace holdfast::resp {
namespace {

class RespFront final : public front::FrontHandle {
 public:
  RespFront(const front::FrontContext& context, AgentExtras extras, const RespTimeouts& timeouts,
            const tls::ServerSessionFactory* tls)
      : context_(context),
        extras_(std::move(extras)),
        tls_(tls),
        limiter_({.listener = "resp",
                  .max_connections = context.max_calls,
                  .count_open = [this] { return loop_.counters().calls; },
                  .refusal = [this](const std::string& reason) { return Refusal(reason); }}),
        timeouts_(timeouts, context.clock, poller_, limiter_),
        mailbox_(std::make_shared<front::Mailbox>([this] { poller_.Wake(); })),
        loop_(context.runner, context.clock, context.authenticator, context.audit, mailbox_,
              {.max_calls = std::numeric_limits<std::size_t>::max(),
               .telemetry = context.telemetry,
               .quota = context.quota,
               .agent_hooks = context.agent_hooks}) {
    redis_state_.on_refusal = std::bind_front(&RefusalReporter::Report, &refusals_);
  }
  ~RespFront() override { Stop(Duration{}); }
  RespFront(const RespFront&) = delete;
  RespFront& operator=(const RespFront&) = delete;

  Status Listen(const std::string& listen) {
    if (const Status listening = listener_.Listen(listen); !listening.ok()) {
      Error error = listening.error();
      error.field = "resp_listen";
      return error;
    }
    Start();
    return {};
  }

  void Start() {
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "resp");
      Run();
    });
  }

  void Adopt(const front::AcceptedConnection& arrival) override {
    const std::lock_guard lock(arrivals_mutex_);
    arrivals_.push_back(arrival);
    poller_.Wake();
  }

  void Stop(Duration grace) override {
    if (!thread_.joinable()) {
      return;
    }
    grace_ = grace;
    mailbox_->PostStop();
    thread_.join();
  }

  void Drain() override { mailbox_->PostDrain(); }

  const std::string& address() const override { return listener_.address(); }
  const char* name() const override { return "resp"; }
  observe::FrontCounters counters() const override { return loop_.counters(); }
  const observe::RequestMeter& meter() const override { return loop_.meter(); }

 private:
  void OnWoken(bool /*ok*/) {
    mailbox_->OnRung();
    const std::lock_guard lock(arrivals_mutex_);
    for (front::AcceptedConnection& arrival : std::exchange(arrivals_, {})) {
      arrival.descriptor = limiter_.Admit(arrival.descriptor);
      if (arrival.descriptor < 0 || !Serve(arrival)) {
        loop_.NoteClosed(arrival.connection);
      }
    }
  }
  void OnGraceOver(bool /*ok*/) { mailbox_->PostClose(); }
  void OnBudgetCheck(bool /*ok*/) { checks_budget_ = false; }

  // A TLS client is not told the reason, because that would take a handshake.
  std::string Refusal(const std::string& reason) {
    if (loop_.counters().calls >= context_.max_calls) {
      loop_.RecordTurnedAway();
    }
    const ErrorCode code = loop_.stopping() ? ErrorCode::kUnavailable : ErrorCode::kOverloaded;
    return tls_ != nullptr ? std::string() : ConnectionRefusal(reason, code);
  }

  // A connection counts as one open call, also during its handshake. The limiter bounds these,
  // because it can evict one. Returns false if the connection is refused.
  bool Serve(const front::AcceptedConnection& arrival) {
    if (const Status admitted = loop_.Admit(); !admitted.ok()) {
      limiter_.Refuse(arrival.descriptor, admitted.error().message);
      return false;
    }
    new RespConnection(loop_, {redis_state_, poller_, timeouts_, pacer_, extras_}, arrival,
                       tls_ != nullptr ? tls_->CreateSession() : nullptr);
    return true;
  }

  void Run() {
    loop_.Begin();
    bool winds_down = false;
    while (!loop_.close_wanted() && !(loop_.stopping() && loop_.counters().calls == 0)) {
      poller_.RunOnce();
      loop_.EndTurn();
      if (pacer_.EndTurn()) {
        poller_.Wake();  // The mailbox does not do this for a post from its own thread.
      }
      if (loop_.has_deferred() && !std::exchange(checks_budget_, true)) {
        poller_.After(front::ResponseBudget::kCheckInterval, budget_check_);
      }
      if (loop_.stopping() && !std::exchange(winds_down, true)) {
        listener_.Close();
        poller_.After(grace_, grace_over_);
      }
    }
    // Connections that outlived the grace lose what they are owed; then their handlers run out.
    loop_.Close();
    poller_.Drain();
    loop_.EndTurn();
  }

  const front::FrontContext context_;
  const AgentExtras extras_;
  const tls::ServerSessionFactory* const tls_;  // It is null without TLS.
  std::mutex arrivals_mutex_;
  std::vector<front::AcceptedConnection> arrivals_;
  rpc::Event<RespFront> woken_{*this, &RespFront::OnWoken};
  rpc::Event<RespFront> grace_over_{*this, &RespFront::OnGraceOver};
  // This causes a turn while lists wait for room, even if no client sends anything.
  rpc::Event<RespFront> budget_check_{*this, &RespFront::OnBudgetCheck};
  bool checks_budget_ = false;
  Poller poller_{woken_};
  const net::ConnectionLimiter limiter_;
  TimeoutMonitor timeouts_;
  TakePacer pacer_;
  RespListener listener_{poller_, limiter_, [this](int descriptor) {
                           Serve({descriptor, ++connections_});
                         }};
  Duration grace_{};  // read after the mailbox has told of the stop
  std::shared_ptr<front::Mailbox> mailbox_;
  RefusalReporter refusals_{context_.telemetry};
  redis_locks::SharedState redis_state_{ToHex(RandomId()).substr(0, 15),
                                        !context_.runner.Replicated()};
  front::Loop loop_;
  std::uint64_t connections_ = 0;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<front::FrontHandle>> StartRespFront(const front::FrontContext& context,
                                                           const std::string& listen,
                                                           const RespTimeouts& timeouts,
                                                           const tls::ServerSessionFactory* tls) {
  auto front = std::make_unique<RespFront>(context, AgentExtras(), timeouts, tls);
  if (const Status listening = front->Listen(listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<front::FrontHandle>(std::move(front));
}

std::unique_ptr<front::FrontHandle> StartRespFront(const front::FrontContext& context,
                                                   AgentExtras extras) {
  auto front = std::make_unique<RespFront>(context, std::move(extras), RespTimeouts(), nullptr);
  front->Start();
  return front;
}

}  // namespace holdfast::resp
