// Operations over a pool of HTTP/1.1 connections.
#include <deque>
#include <optional>
#include <vector>

#include "common/base/errors.h"
#include "holdfast/v1/stream.pb.h"
#include "tools/bench/http_operations.h"
#include "tools/bench/socket_links.h"

namespace holdfast::bench {
namespace {

class HttpLink final : public Link {
 public:
  HttpLink(SocketLoop& loop, const std::string& endpoint, LinkOwner& owner, int connections)
      : loop_(loop), owner_(owner) {
    for (int i = 0; i < connections; ++i) {
      idle_.push_back(&connections_.emplace_back(*this, endpoint));
    }
  }

  Status Connect(LoadTime /*deadline*/) override {
    for (PooledConnection& connection : connections_) {
      if (Status dialed = connection.Dial(); !dialed.ok()) {
        return dialed;
      }
    }
    return {};
  }

  void Open() override {}

  void Send(std::uint64_t tag) override { outbox_.push_back(tag); }

  void Flush() override {
    while (!closed_ && !outbox_.empty() && !idle_.empty()) {
      PooledConnection& connection = *idle_.back();
      idle_.pop_back();
      connection.Start(outbox_.front());
      outbox_.pop_front();
    }
  }

  void Close() override {
    closed_ = true;
    for (PooledConnection& connection : connections_) {
      connection.Disconnect();
    }
  }

  bool Closed() const override { return closed_; }

 private:
  class PooledConnection final : public LoopSocket {
   public:
    PooledConnection(HttpLink& link, const std::string& endpoint)
        : LoopSocket(link.loop_, endpoint), link_(link) {}

    void Start(std::uint64_t tag) {
      tag_ = tag;
      if (const Status dialed = connected() ? Status() : Dial(); !dialed.ok()) {
        OnBroken(dialed.error());
        return;
      }
      v1::Operation operation;
      link_.owner_.FillOperation(tag, operation);
      route_ = AppendHttpOperation(operation, endpoint(), out());
      Write();
    }

   private:
    Status OnInput(std::string_view& in, LoadTime now) override {
      if (!tag_.has_value()) {
        return UnavailableError("the server sent a response on an idle connection");
      }
      v1::OperationResult result;
      if (TakeHttpResult(route_, in, result)) {
        result.set_tag(*tag_);
        tag_.reset();
        link_.idle_.push_back(this);
        link_.owner_.OnResult(result, now);
        link_.Flush();
      }
      return {};
    }

    // The server may close an idle connection. That is no error, and Start opens it again.
    void OnBroken(const Error& error) override {
      if (!tag_.has_value()) {
        return;
      }
      const LoadTime now = LoadClock::now();
      link_.loop_.RunAt(now + kRedialDelay, [this, tag = *tag_] {
        if (!link_.closed_) {
          Start(tag);
        }
      });
      link_.owner_.OnLost(error, now);
    }

    HttpLink& link_;
    std::optional<std::uint64_t> tag_;  // It is empty while the connection is idle.
    HttpRoute route_ = HttpRoute::kAcquire;
  };

  SocketLoop& loop_;
  LinkOwner& owner_;
  std::deque<PooledConnection> connections_;  // This is a deque, because idle_ points into it.
  std::vector<PooledConnection*> idle_;
  std::deque<std::uint64_t> outbox_;
  bool closed_ = false;
};

}  // namespace

std::unique_ptr<Link> MakeHttpLink(SocketLoop& loop, const std::string& endpoint, LinkOwner& owner,
                                   int connections) {
  return std::make_unique<HttpLink>(loop, endpoint, owner, connections);
}

}  // namespace holdfast::bench
