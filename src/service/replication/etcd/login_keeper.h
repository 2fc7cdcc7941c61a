// Keeps a valid token for one etcd endpoint. Each endpoint has its own, so that an address that
// leads to another etcd cannot disturb the others, and a failover never waits for a login.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "common/grpc/open_calls.h"
#include "service/replication/etcd/client.h"
#include "service/replication/etcd/login.h"

namespace grpc {
class Channel;
class CompletionQueue;
class Status;
}  // namespace grpc

namespace holdfast::etcd {

// Thread-safe.
class LoginKeeper {
 public:
  // How far etcd's Raft log and its store were at a login.
  struct Position {
    std::int64_t raft_index = 0;
    wire::Revision revision = 0;
  };

  // `options` and `queue` must outlive it. The queue's thread calls `on_new_token`.
  LoginKeeper(const ClientOptions& options, std::shared_ptr<grpc::Channel> channel,
              grpc::CompletionQueue* queue, std::function<void()> on_new_token);
  // Waits until nothing that it has started is left in the queue.
  ~LoginKeeper();
  LoginKeeper(const LoginKeeper&) = delete;
  LoginKeeper& operator=(const LoginKeeper&) = delete;

  // Begins a login if there is no token, or if it is due to be replaced.
  void LogInIfDue();
  // Sets the token of a call, which is empty if etcd needs none. After an error, the call must not
  // be sent. It waits at most `timeout` for a login that is in progress.
  grpc::Status GetToken(std::string& token, Duration timeout = {});
  // Call it when a call with `token` has failed. Returns whether etcd has rejected that token.
  bool OnCallFailed(const std::string& token, const grpc::Status& status);
  // For a token that may be stale, although etcd has not said so.
  void SuspectToken();

  // Why etcd rejected the last login, or empty. An earlier token may still work.
  std::string refusal() const;
  // It is known only for etcd's simple tokens.
  std::optional<Position> position() const;

 private:
  struct Call;

  void Begin();
  void ReloadPassword();
  void OnResponse(const Call& call);
  void OnAccepted(const Call& call);
  void OnFailed(const grpc::Status& status);

  const ClientOptions& options_;
  const std::shared_ptr<grpc::Channel> channel_;
  grpc::CompletionQueue* const queue_;
  const std::function<void()> on_new_token_;

  mutable std::mutex mutex_;
  std::condition_variable call_ended_;
  Call* call_ = nullptr;
  Login login_;
  std::optional<Position> position_;
  // Why the last login failed, or empty. It was either refused or got no response.
  std::string failure_;
  bool was_refused_ = false;
  bool password_unreadable_ = false;
  bool closing_ = false;
  rpc::OpenCalls open_calls_;
};

}  // namespace holdfast::etcd
