// The completion queue of gRPC's library, and the thread that serves it.
//
// Whichever thread waits on a completion queue polls for the whole process, and wakes the one whose
// event it was: with each further queue every event costs more. So a node has one, for etcd and its
// peers, and an agent has one for its links.
#pragma once

#include <memory>
#include <thread>

#include "common/grpc/completion.h"

namespace grpc {
class CompletionQueue;
}  // namespace grpc

namespace holdfast::rpc {

class Queue {
 public:
  Queue();
  // Every operation that was started must be over.
  ~Queue();
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;

  // Operations are started with Completion::tag(). Thread-safe.
  grpc::CompletionQueue* get() const { return queue_.get(); }

 private:
  const std::unique_ptr<grpc::CompletionQueue> queue_;
  std::thread thread_;
};

}  // namespace holdfast::rpc
