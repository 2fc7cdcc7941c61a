// Implements EventLoop on an io_context, which this file keeps out of the header.
#include "common/net/event_loop.h"

#include <list>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>

#include "common/base/check.h"

namespace holdfast::net {
namespace {

namespace asio = boost::asio;

void WaitForSignal(asio::signal_set& signals, std::function<void()> task) {
  signals.async_wait([&signals, on_signal = std::move(task)](const boost::system::error_code& error,
                                                             int /*signal_number*/) {
    if (!error) {
      on_signal();
      WaitForSignal(signals, on_signal);
    }
  });
}

}  // namespace

struct EventLoop::Impl {
  asio::io_context context{1};
  // Makes a turn block even if nothing is pending, because another thread may still post a task.
  asio::executor_work_guard<asio::io_context::executor_type> work{context.get_executor()};
  std::list<asio::signal_set> signals;
};

EventLoop::EventLoop() : impl_(std::make_unique<Impl>()) {}
EventLoop::~EventLoop() = default;

void EventLoop::RunTurn(int max_events) {
  HF_CHECK(max_events >= 1, "a turn handles at least one event");
  impl_->context.run_one();
  for (int events = 1; events < max_events && impl_->context.poll_one() > 0; ++events) {
  }
}

void EventLoop::Post(std::function<void()> task) {
  asio::post(impl_->context, std::move(task));
}

void EventLoop::After(Duration delay, std::function<void()> task) {
  auto timer = std::make_shared<asio::steady_timer>(impl_->context, delay);
  timer->async_wait([timer, on_expiry = std::move(task)](const boost::system::error_code& error) {
    if (!error) {
      on_expiry();
    }
  });
}

void EventLoop::OnSignal(int signal_number, std::function<void()> task) {
  WaitForSignal(impl_->signals.emplace_back(impl_->context, signal_number), std::move(task));
}

asio::io_context& EventLoop::io() {
  return impl_->context;
}

}  // namespace holdfast::net
