// The completion queue of gRPC, and the thread that serves it.
//
// Whichever thread waits on a completion queue polls for the whole process, and wakes the one whose
// event it was: with each further queue every event costs more. So a server has one, for its
// clients and, as a replicated node, for etcd and its peers.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <thread>

#include "common/grpc/completion.h"

namespace grpc {
class ServerBuilder;
class ServerCompletionQueue;
}  // namespace grpc

namespace holdfast::rpc {

class Queue {
 public:
  // A poll handles one connection and may find nothing for us there (a ping, a window update),
  // though others are ready. A turn that ended at the first such poll would commit a few operations
  // at a time, and let the rest wait for several commits. So it ends after so many in a row.
  explicit Queue(int empty_polls = 4);
  // Every operation that was started must be over, and the server shut down.
  ~Queue();
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;

  // Operations are started with Completion::tag(). Thread-safe.
  grpc::ServerCompletionQueue* get() const { return queue_.get(); }

  // Builds the one server whose calls this queue announces.
  grpc::ServerBuilder& server_builder() { return *builder_; }

  // Runs `task` on the queue's thread, and returns when it is done. From any other thread.
  void Run(const std::function<void()>& task);

  // What the thread does after each turn: when it has handled everything that was ready. Only
  // inside of Run; empty: nothing.
  void SetTurnEnd(std::function<void()> turn_end) { turn_end_ = std::move(turn_end); }

 private:
  void Complete(void* tag, bool ok);
  void Serve();

  const int empty_polls_;
  const std::unique_ptr<grpc::ServerBuilder> builder_;
  const std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::function<void()> turn_end_;  // only the thread
  // gRPC orders the creation of a task before its completion, but ThreadSanitizer cannot see into
  // gRPC. This counter repeats that order where it can see it; the value is not used.
  std::atomic<unsigned> tasks_posted_{0};
  std::thread thread_;
};

}  // namespace holdfast::rpc
