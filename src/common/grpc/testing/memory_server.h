// One connection of the HTTP server, in memory and in virtual time, for tests and the fuzzer.
//
// gRPC calls echo their messages, except that "/t.T/Hold" reads none. Of the other paths, "/hold"
// is never answered, "/large" and "/login" get 1 MiB, "/healthz" is a health check, and "/events"
// is a stream of heartbeats. Any other is answered with its body. "/t.T/Unary" takes one message.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/grpc/server_call.h"
#include "common/http/connection.h"

namespace holdfast::rpc {

class MemoryServer final : private http::RequestHandler, private Clock {
 public:
  // With `needs_login`, only the head of "/login" has valid credentials, and "/signed" signs its
  // body.
  explicit MemoryServer(const http::ServerOptions& options, http::Admission admission = {},
                        bool needs_login = false)
      : needs_login_(needs_login),
        state_{options, *this, this},
        connection_(std::make_shared<http::Connection>(state_, listener_,
                                                       std::make_unique<Socket>(*this),
                                                       http::ClientInfo(), std::move(admission))) {
    ++listener_.connections;
    connection_->Start();
  }
  ~MemoryServer() override {
    connection_->Close();
    HF_CHECK(observers == 0, "every observer learns of the close");
  }
  MemoryServer(const MemoryServer&) = delete;
  MemoryServer& operator=(const MemoryServer&) = delete;

  void Receive(std::string_view bytes) {
    while (!bytes.empty() && !space_.empty() && !has_ended) {
      const std::size_t size = bytes.copy(space_.data(), space_.size());
      bytes.remove_prefix(size);
      space_ = {};
      connection_->OnRead(size);
      Run();
    }
  }

  // Lets the time pass, with one check of the timeouts at its end.
  void Pass(Duration time) {
    now_ += time;
    connection_->CheckTimeouts(now_);
    Run();
  }

  // Handles events until there are none.
  void Run() {
    for (bool has_event = true; has_event;) {
      if (is_readable && std::exchange(is_writing_, false)) {
        connection_->OnWritten();
      }
      if (!std::exchange(state_.unflushed, {}).empty()) {
        connection_->Flush();
      }
      has_event = std::exchange(wants_resume_, false);
      if (has_event) {
        connection_->OnResumed();
      }
    }
  }

  http::Connection& connection() { return *connection_; }

  std::string sent;
  bool is_readable = true;  // While this is false, a write does not complete.
  bool has_ended = false;   // The server has closed its side.
  int requests = 0;
  int observers = 0;

 private:
  struct Socket final : http::Transport {
    explicit Socket(MemoryServer& owner) : server(owner) {}
    const ssl_st* tls() override { return nullptr; }
    void Handshake(Owner owner) override { owner->OnEstablished(); }
    void Read(std::span<char> space, Owner /*owner*/) override { server.space_ = space; }
    bool Write(std::string_view first, std::string_view second,
               http::Connection& /*owner*/) override {
      HF_CHECK(!server.is_writing_ && !server.has_ended, "one write at a time, before the end");
      server.sent.append(first).append(second);
      server.is_writing_ = !server.is_readable;
      return server.is_readable;
    }
    void ResumeLater(Owner /*owner*/) override { server.wants_resume_ = true; }
    bool IsBroken() override { return false; }
    void ShutDownSending() override { server.has_ended = true; }
    void Close() override { server.has_ended = true; }

    MemoryServer& server;
  };

  struct Echo final : ServerCall {
    Echo(int& count, std::shared_ptr<http::Http2Stream> stream)
        : ServerCall(std::move(stream), 1U << 16U), open(++count) {}
    void OnInput() override {
      if (stream().request().target == "/t.T/Hold") {
        return;
      }
      if (stream().request().target == "/t.T/Unary") {
        std::ignore = ReadRequest();
        return;
      }
      while (const auto message = CanWrite() ? Read() : std::nullopt) {
        Write(*message);
      }
      if (is_input_over()) {
        Finish({CallStatus::kNotFound, stream().request().target, stream().request().target});
      }
    }
    void OnPieceSent() override { OnInput(); }
    void OnClosed() override {
      --open;
      delete this;
    }

    int& open;
  };

  struct Events final : http::ExchangeObserver {
    Events(int& count, std::shared_ptr<http::Exchange> observed)
        : open(++count), exchange(std::move(observed)) {
      exchange->SetObserver(*this);
    }
    void OnStreamIdle() override { exchange->SendPiece("beat", /*last=*/false); }
    void OnClosed() override {
      --open;
      delete this;
    }

    int& open;
    const std::shared_ptr<http::Exchange> exchange;
  };

  BootTime Now() override { return now_; }

  bool TakeStream(const std::shared_ptr<http::Http2Stream>& stream) override {
    const bool is_call = IsCall(stream->request());
    if (is_call) {
      new Echo(observers, stream);
    }
    return is_call;
  }

  bool requires_authentication() const override { return needs_login_; }
  http::CredentialCheck CheckCredentials(const http::HttpRequest& head,
                                         const http::ClientInfo& /*client*/) override {
    using enum http::CredentialCheck;
    return head.target == "/login" ? kValid : head.target == "/signed" ? kNeedsBody : kInvalid;
  }

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override {
    ++requests;
    const std::string path = exchange->request().target;
    if (path == "/login") {
      exchange->MarkAuthenticated();
    } else if (path == "/healthz") {
      exchange->MarkHealthCheck();
    }
    if (exchange->request().is_body_refused) {
      exchange->Respond(http::TextResponse("no credentials"));
    } else if (path == "/events") {
      new Events(observers, exchange);
      exchange->BeginStream(http::TextResponse(""));
    } else if (path == "/large" || path == "/login") {
      exchange->Respond(http::TextResponse(std::string(1U << 20U, 'x')));
    } else if (path != "/hold") {
      exchange->Respond(http::TextResponse(exchange->request().body));
    }
  }

  const bool needs_login_;
  BootTime now_{Seconds(1000)};
  std::span<char> space_;
  bool is_writing_ = false;
  bool wants_resume_ = false;
  http::ListenerState listener_{{.serves_http2 = true},
                                net::ConnectionLimiter({.listener = "memory"})};
  http::ServerState state_;
  const std::shared_ptr<http::Connection> connection_;
};

}  // namespace holdfast::rpc
