#include "service/front/resp/resp_front.h"

#include <mutex>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/connection_limiter.h"
#include "common/net/listen.h"
#include "service/front/resp/resp_connection.h"
#include "service/observe/audit.h"
#include "service/redis_locks/exchange.h"

namespace holdfast::resp {
namespace {

// Finds clients that are gone without a word: after 10 s of silence it asks, and gives up after 15
// s.
void SetSocketOptions(int socket) {
  const int on = 1;
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  const std::pair<int, int> options[] = {{TCP_NODELAY, 1},
                                         {TCP_KEEPIDLE, 10},
                                         {TCP_KEEPINTVL, 5},
                                         {TCP_KEEPCNT, 3},
                                         {TCP_USER_TIMEOUT, 25'000}};
  for (const auto& [option, value] : options) {
    setsockopt(socket, IPPROTO_TCP, option, &value, sizeof value);
  }
}

class RespFront final : public front::FrontHandle {
 public:
  RespFront(const front::FrontContext& context, AgentExtras extras, const RespTimeouts& timeouts)
      : context_(context),
        extras_(std::move(extras)),
        limiter_({.listener = "resp",
                  .refusal =
                      [this](const std::string& reason) {
                        return ConnectionRefusal(reason, loop_.stopping() ? ErrorCode::kUnavailable
                                                                          : ErrorCode::kOverloaded);
                      }}),
        timeouts_(timeouts, context.clock, poller_, limiter_),
        mailbox_(std::make_shared<front::Mailbox>([this] { poller_.Wake(); })),
        loop_(context.runner, context.clock, context.authenticator, context.audit, mailbox_,
              {.max_calls = context.max_calls,
               .telemetry = context.telemetry,
               .quota = context.quota,
               .agent_hooks = context.agent_hooks}) {}
  ~RespFront() override { Stop(Duration{}); }
  RespFront(const RespFront&) = delete;
  RespFront& operator=(const RespFront&) = delete;

  Status Listen(const std::string& listen) {
    Result<net::ListeningSocket> socket = net::Listen(listen);
    if (!socket.ok()) {
      Error error = socket.error();
      error.field = "resp_listen";
      return error;
    }
    fcntl(socket->descriptor, F_SETFL, O_NONBLOCK);
    listener_.emplace(poller_, socket->descriptor, acceptable_);
    address_ = net::WithPort(listen, socket->port);
    listener_->Read({}, acceptable_);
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

  const std::string& address() const override { return address_; }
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

  void Accept(bool ok) {
    if (!ok || listener_->descriptor() < 0) {
      return;
    }
    const net::ConnectionLimiter::Accepted accepted = limiter_.Accept(listener_->descriptor());
    if (accepted.retry_later) {
      return poller_.After(net::kAcceptRetryDelay, acceptable_);
    }
    listener_->Read({}, acceptable_);
    if (accepted.descriptor >= 0) {
      SetSocketOptions(accepted.descriptor);
      Serve({accepted.descriptor, ++connections_});
    }
  }

  // A connection counts as one open call. Returns false if it is refused for that.
  bool Serve(const front::AcceptedConnection& arrival) {
    if (const Status admitted = loop_.Admit(); !admitted.ok()) {
      limiter_.Refuse(arrival.descriptor, admitted.error().message);
      return false;
    }
    new RespConnection(loop_, desk_, poller_, timeouts_, arrival, extras_);
    return true;
  }

  void Run() {
    loop_.Begin();
    bool winds_down = false;
    while (!loop_.close_wanted() && !(loop_.stopping() && loop_.counters().calls == 0)) {
      poller_.Turn();
      loop_.EndTurn();
      if (loop_.stopping() && !std::exchange(winds_down, true)) {
        if (listener_.has_value()) {
          listener_->Close();
        }
        poller_.After(grace_, grace_over_);
      }
    }
    // Connections that outlived the grace lose what they are owed; then their handlers run out.
    loop_.Close();
    poller_.RunOut();
    loop_.EndTurn();
  }

  const front::FrontContext context_;
  const AgentExtras extras_;
  std::mutex arrivals_mutex_;
  std::vector<front::AcceptedConnection> arrivals_;
  rpc::Event<RespFront> woken_{*this, &RespFront::OnWoken};
  rpc::Event<RespFront> acceptable_{*this, &RespFront::Accept};
  rpc::Event<RespFront> grace_over_{*this, &RespFront::OnGraceOver};
  Poller poller_{woken_};
  const net::ConnectionLimiter limiter_;
  TimeoutMonitor timeouts_;
  std::optional<RespSocket> listener_;
  Duration grace_{};  // read after the mailbox has told of the stop
  std::shared_ptr<front::Mailbox> mailbox_;
  redis_locks::Desk desk_{ToHex(RandomId()).substr(0, 15), !context_.runner.Replicated()};
  front::Loop loop_;
  std::uint64_t connections_ = 0;
  std::string address_;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<front::FrontHandle>> StartRespFront(const front::FrontContext& context,
                                                           const std::string& listen,
                                                           const RespTimeouts& timeouts) {
  auto front = std::make_unique<RespFront>(context, AgentExtras(), timeouts);
  if (const Status listening = front->Listen(listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<front::FrontHandle>(std::move(front));
}

std::unique_ptr<front::FrontHandle> StartRespFront(const front::FrontContext& context,
                                                   AgentExtras extras) {
  auto front = std::make_unique<RespFront>(context, std::move(extras), RespTimeouts());
  front->Start();
  return front;
}

std::string ConnectionRefusal(const std::string& reason, ErrorCode code) {
  std::string text;
  RespWriter writer(text, 2);
  WriteError({code, reason, "", ""}, writer);
  return text;
}

}  // namespace holdfast::resp
