#include "common/grpc/queue.h"

#include <grpcpp/grpcpp.h>
#include <pthread.h>

namespace holdfast::rpc {

Queue::Queue() : queue_(std::make_unique<grpc::CompletionQueue>()) {
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "grpc");
    void* tag = nullptr;
    bool ok = false;
    while (queue_->Next(&tag, &ok)) {
      static_cast<Completion*>(tag)->OnCompletion(ok);
    }
  });
}

Queue::~Queue() {
  queue_->Shutdown();
  thread_.join();
}

}  // namespace holdfast::rpc
