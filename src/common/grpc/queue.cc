#include "common/grpc/queue.h"

#include <future>
#include <utility>

#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/server_builder.h>
#include <pthread.h>

namespace holdfast::rpc {
namespace {

// Events handled before the turn ends, however many are ready.
constexpr int kTurnEventsMax = 1024;

struct Task final : Completion {
  explicit Task(const std::function<void()>& what) : run(what) {}
  void OnCompletion(bool /*ok*/) override {
    run();
    std::promise<void> told = std::move(done);
    delete this;
    told.set_value();
  }

  const std::function<void()>& run;
  std::promise<void> done;
  grpc::Alarm alarm;
};

}  // namespace

Queue::Queue(int empty_polls)
    : empty_polls_(empty_polls),
      builder_(std::make_unique<grpc::ServerBuilder>()),
      queue_(builder_->AddCompletionQueue()) {
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "grpc");
    Serve();
  });
}

Queue::~Queue() {
  queue_->Shutdown();
  thread_.join();
}

void Queue::Run(const std::function<void()>& task) {
  auto* made = new Task(task);
  const std::future<void> done = made->done.get_future();
  tasks_posted_.fetch_add(1, std::memory_order_release);
  made->alarm.Set(queue_.get(), gpr_time_0(GPR_CLOCK_REALTIME), made->tag());
  done.wait();
}

void Queue::Complete(void* tag, bool ok) {
  static_cast<void>(tasks_posted_.load(std::memory_order_acquire));
  static_cast<Completion*>(tag)->OnCompletion(ok);
}

void Queue::Serve() {
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok)) {
    Complete(tag, ok);
    for (int events = 1, empty = 0; events < kTurnEventsMax && empty < empty_polls_;) {
      if (queue_->AsyncNext(&tag, &ok, gpr_time_0(GPR_CLOCK_REALTIME)) !=
          grpc::CompletionQueue::GOT_EVENT) {
        ++empty;
        continue;
      }
      empty = 0;
      ++events;
      Complete(tag, ok);
    }
    if (turn_end_) {
      turn_end_();
    }
  }
}

}  // namespace holdfast::rpc
