#include "common/grpc/queue.h"

#include <grpc/support/log.h>
#include <grpcpp/grpcpp.h>
#include <pthread.h>

#include "common/base/log.h"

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

// What gRPC says about single connections is for developers, and its complaints are for operators.
void RedirectLibraryLog() {
  gpr_set_log_function([](gpr_log_func_args* entry) {
    if (entry->severity == GPR_LOG_SEVERITY_ERROR) {
      log::Warning("grpc: {}", entry->message);
    } else {
      log::Debug("grpc: {}", entry->message);
    }
  });
}

}  // namespace holdfast::rpc
