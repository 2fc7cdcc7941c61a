#include "tools/load/closed_loop.h"

#include <deque>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::bench {
namespace {

constexpr Duration kConnectionIdleMax = Seconds(10);

}  // namespace

class ClosedLoop::Connection final : public LoadConnection {
 public:
  Connection(ClientSocket socket, ClosedLoop& load)
      : LoadConnection(std::move(socket.descriptor)), tls_(std::move(socket.tls)), load_(load) {}

  void AddClient(std::unique_ptr<LoadClient> client) { clients_.push_back(std::move(client)); }

  bool IsLongIdle(LoadTime now) const { return now >= idle_until_; }

  Status BeginOperations(LoadTime now) {
    idle_until_ = now + kConnectionIdleMax;
    for (const std::unique_ptr<LoadClient>& client : clients_) {
      BeginOperation(*client, now);
    }
    return EncryptRequests();
  }

 private:
  Status OnInput(std::string_view& in, LoadTime now) override {
    if (tls_ == nullptr) {
      return TakeResponses(in, now);
    }
    HF_RETURN_IF_ERROR(tls_->Decrypt(std::exchange(in, {}), plain_in_));
    std::string_view rest = plain_in_;
    HF_RETURN_IF_ERROR(TakeResponses(rest, now));
    plain_in_.erase(0, plain_in_.size() - rest.size());
    return EncryptRequests();
  }

  Status TakeResponses(std::string_view& in, LoadTime now) {
    while (!in.empty()) {
      if (waiting_.empty()) {
        return InternalError("the server sent a response that matches no request");
      }
      LoadClient& client = *waiting_.front();
      HF_ASSIGN_OR_RETURN(const LoadClient::Progress progress,
                          client.TakeResponse(in, *load_.recorder_, now));
      if (progress == LoadClient::Progress::kIncomplete) {
        break;
      }
      waiting_.pop_front();
      --load_.unanswered_;
      if (progress == LoadClient::Progress::kNextRequest) {
        QueueRequest(client);
      } else {
        BeginOperation(client, now);
      }
    }
    return {};
  }

  void BeginOperation(LoadClient& client, LoadTime now) {
    if (now < load_.end_ && load_.operations_left_ > 0) {
      --load_.operations_left_;
      client.BeginOperation(now);
      QueueRequest(client);
    }
  }

  void QueueRequest(LoadClient& client) {
    client.AppendRequest(tls_ == nullptr ? out() : plain_out_);
    waiting_.push_back(&client);
    ++load_.unanswered_;
  }

  Status EncryptRequests() {
    if (!plain_out_.empty()) {
      HF_RETURN_IF_ERROR(tls_->Encrypt(plain_out_, out()));
      plain_out_.clear();
    }
    return {};
  }

  const std::unique_ptr<Cipher> tls_;
  ClosedLoop& load_;
  std::vector<std::unique_ptr<LoadClient>> clients_;
  std::deque<LoadClient*> waiting_;  // The clients that await a response, in order.
  std::string plain_in_;
  std::string plain_out_;
  LoadTime idle_until_;
};

ClosedLoop::ClosedLoop() = default;
ClosedLoop::~ClosedLoop() = default;

void ClosedLoop::AddConnection(ClientSocket socket) {
  connections_.push_back(std::make_unique<Connection>(std::move(socket), *this));
  loop_.Add(*connections_.back());
}

void ClosedLoop::AddClient(std::unique_ptr<LoadClient> client) {
  HF_CHECK(!connections_.empty(), "a client has a connection");
  connections_.back()->AddClient(std::move(client));
}

Status ClosedLoop::KeepConnectionsOpen() {
  const LoadTime now = LoadClock::now();
  if (now < next_keep_open_) {
    return {};
  }
  for (const std::unique_ptr<Connection>& connection : connections_) {
    if (connection->IsLongIdle(now)) {
      HF_RETURN_IF_ERROR(connection->BeginOperations(now));
      HF_RETURN_IF_ERROR(loop_.Flush(*connection));
    }
  }
  const std::uint64_t operations_left = std::exchange(operations_left_, 0);
  HF_RETURN_IF_ERROR(Drain());
  operations_left_ = operations_left;
  next_keep_open_ = LoadClock::now() + kKeepOpenInterval;
  return unanswered_ == 0 ? Status() : UnavailableError("the server did not respond within 5 s");
}

Result<LoadResult> ClosedLoop::Measure(Recorder::Options options, Ending ending) {
  options.begin = LoadClock::now();
  recorder_.emplace(options);
  end_ = recorder_->end();
  HF_RETURN_IF_ERROR(BeginOperations(options.begin));
  return loop_.Run(*recorder_, [&] { return ending == Ending::kAtOnce || unanswered_ == 0; });
}

Status ClosedLoop::Start(std::uint64_t operations) {
  operations_left_ = operations;
  return BeginOperations(LoadClock::now());
}

Status ClosedLoop::Drain() {
  // With an empty measurement, LoadLoop::Run() only drains.
  recorder_.emplace(Recorder::Options{.begin = LoadClock::now(), .label = {}});
  HF_RETURN_IF_ERROR(loop_.Run(*recorder_, [this] { return unanswered_ == 0; }));
  return {};
}

Status ClosedLoop::BeginOperations(LoadTime now) {
  for (const std::unique_ptr<Connection>& connection : connections_) {
    HF_RETURN_IF_ERROR(connection->BeginOperations(now));
    HF_RETURN_IF_ERROR(loop_.Flush(*connection));
  }
  return {};
}

}  // namespace holdfast::bench
