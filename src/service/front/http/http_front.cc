#include "service/front/http/http_front.h"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <pthread.h>

#include "common/tls/tls_context.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;

// Events handled before the turn is handed to the engine: the sockets never starve it.
constexpr int kTurnEventsMax = 1024;

// How exact the deadlines of connections are.
constexpr Duration kPulse = Millis(100);

}  // namespace

class HttpFront::Impl {
 public:
  Impl(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
       observe::AuditLog* audit, const HttpFrontOptions& options)
      : options_(options),
        mailbox_(std::make_shared<front::Mailbox>([this] { Ring(); })),
        loop_(runner, clock, authenticator, audit, mailbox_, options.loop) {}

  Status Listen() {
    if (!options_.tls.certificate.empty()) {
      auto tls = rpc::MakeTlsContext(options_.tls);
      if (!tls.ok()) {
        return tls.error();
      }
      tls_ = std::move(*tls);
    }
    listener_.emplace(io_, loop_, options_.calls, options_.limits, tls_.get());
    const Status listening =
        options_.loop.agent_hooks != nullptr ? Status() : listener_->Listen(options_.listen);
    if (!listening.ok()) {
      return listening;
    }
    port_ = listener_->port();
    Pulse();
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "http front");
      Run();
    });
    return {};
  }

  Status ReloadTls() {
    if (options_.tls.certificate.empty()) {
      return {};
    }
    Result<rpc::TlsContext> tls = rpc::MakeTlsContext(options_.tls);
    if (!tls.ok()) {
      return tls.error();
    }
    asio::post(io_, [this, fresh = std::shared_ptr<rpc::TlsContext>(
                               std::make_shared<rpc::TlsContext>(std::move(*tls)))] {
      listener_->UseTls(fresh->get());
      tls_ = std::move(*fresh);  // connections that are open hold what they need of the old one
    });
    return {};
  }

  void Stop(Duration grace) {
    if (!thread_.joinable()) {
      return;
    }
    mailbox_->PostStop();
    {
      std::unique_lock lock(mutex_);
      idle_changed_.wait_for(lock, grace, [this] { return idle_; });
    }
    mailbox_->PostClose();
    thread_.join();
  }

  void Adopt(const front::AcceptedConnection& arrival) {
    asio::post(io_, [this, arrival] { listener_->Adopt(arrival); });
  }

  int port() const { return port_; }
  observe::FrontCounters counters() const { return loop_.counters(); }
  const observe::RequestMeter& meter() const { return loop_.meter(); }

 private:
  // Any thread, under the mailbox's mutex.
  void Ring() {
    asio::post(io_, [mailbox = mailbox_] { mailbox->OnRung(); });
  }

  void Run() {
    loop_.Begin();
    while (io_.run_one() > 0) {
      for (int events = 1; events < kTurnEventsMax && io_.poll_one() > 0; ++events) {
      }
      loop_.EndTurn();
      if (loop_.stopping()) {
        OnStopping();
      }
    }
  }

  void OnStopping() {
    listener_->StopListening();
    if (listener_->connections() == 0) {
      const std::lock_guard lock(mutex_);
      idle_ = true;
      idle_changed_.notify_one();
    }
    if (loop_.close_wanted() && !loop_.closed()) {
      loop_.Close();
      listener_->CutAll();
      loop_.EndTurn();
      timer_.cancel();
      work_.reset();
    }
  }

  void Pulse() {
    timer_.expires_after(kPulse);
    timer_.async_wait([this](const boost::system::error_code& error) {
      if (!error && !loop_.closed()) {
        listener_->Pulse(loop_.clock().Now());
        Pulse();
      }
    });
  }

  const HttpFrontOptions options_;
  std::shared_ptr<front::Mailbox> mailbox_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::steady_timer timer_{io_};
  front::Loop loop_;
  rpc::TlsContext tls_;
  std::optional<HttpListener> listener_;
  int port_ = 0;

  std::mutex mutex_;
  std::condition_variable idle_changed_;
  bool idle_ = false;  // under mutex_: stopping, and no connection is open

  std::thread thread_;
};

Result<std::unique_ptr<HttpFront>> HttpFront::Start(engine::Runner& runner, Clock& clock,
                                                    const api::Authenticator& authenticator,
                                                    observe::AuditLog* audit,
                                                    const HttpFrontOptions& options) {
  auto impl = std::make_unique<Impl>(runner, clock, authenticator, audit, options);
  const Status status = impl->Listen();
  if (!status.ok()) {
    return status.error();
  }
  return std::unique_ptr<HttpFront>(new HttpFront(std::move(impl)));
}

HttpFront::HttpFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

HttpFront::~HttpFront() {
  Stop(Duration::zero());
}

Status HttpFront::ReloadTls() {
  return impl_->ReloadTls();
}

void HttpFront::Adopt(const front::AcceptedConnection& arrival) {
  impl_->Adopt(arrival);
}

int HttpFront::port() const {
  return impl_->port();
}

observe::FrontCounters HttpFront::counters() const {
  return impl_->counters();
}

const observe::RequestMeter& HttpFront::meter() const {
  return impl_->meter();
}

void HttpFront::Stop(Duration grace) {
  impl_->Stop(grace);
}

}  // namespace holdfast::http
