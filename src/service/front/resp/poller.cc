// Implements the event loop and the sockets of the RESP servers on epoll.
#include "service/front/resp/poller.h"

#include <algorithm>
#include <array>
#include <utility>

#include <netdb.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/check.h"

namespace holdfast::resp {
namespace {

// RunOnce stops polling after this many events, so that their requests get to the engine.
constexpr int kMaxEventsPerRun = 1024;

}  // namespace

Poller::Poller(rpc::Completion& on_wake)
    : epoll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      on_wake_(on_wake) {
  epoll_event event{EPOLLIN, {nullptr}};
  const int added = epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event);
  HF_CHECK(added == 0, "an epoll with an eventfd");
}

void Poller::Wake() const {
  eventfd_write(wake_.get(), 1);
}

void Poller::After(Duration time, rpc::Completion& done) {
  timers_.emplace(Clock::now() + time, &done);
}

void Poller::RunOnce() {
  const std::int64_t millis =
      !failed_.empty() || !deferred_.empty() ? 0
      : timers_.empty()                      ? -1
                                             : std::clamp<std::int64_t>(
                              ToMillis(timers_.begin()->first - Clock::now()) + 1, 0, 60'000);
  ends_early_ = false;
  int events = Poll(static_cast<int>(millis));
  for (int all = events; events > 0 && all < kMaxEventsPerRun && !ends_early_; all += events) {
    events = Poll(0);
  }
  while (!timers_.empty() && timers_.begin()->first <= Clock::now()) {
    timers_.extract(timers_.begin()).mapped()->OnCompletion(true);
  }
  if (!deferred_.empty()) {
    rpc::Completion& newest = *deferred_.back();
    deferred_.pop_back();
    newest.OnCompletion(true);
  }
}

void Poller::CancelDeferred(rpc::Completion& done) {
  const auto found = std::ranges::find(deferred_, &done);
  HF_CHECK(found != deferred_.end(), "the completion is deferred");
  deferred_.erase(found);
  failed_.push_back(&done);
}

int Poller::Poll(int millis) {
  std::array<epoll_event, 256> events;
  const int count = std::max(epoll_wait(epoll_.get(), events.data(), events.size(), millis), 0);
  for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(count))) {
    if (eventfd_t wakes = 0; event.data.ptr == nullptr) {
      eventfd_read(wake_.get(), &wakes);
      on_wake_.OnCompletion(true);
    } else {
      static_cast<RespSocket*>(event.data.ptr)->OnEvents(event.events);
    }
  }
  // Failures run last, because they can destroy sockets that the events above refer to.
  for (rpc::Completion* completion : std::exchange(failed_, {})) {
    completion->OnCompletion(false);
  }
  return count;
}

void Poller::Drain() {
  while (!failed_.empty() || !timers_.empty()) {
    for (const auto& [at, timer] : std::exchange(timers_, {})) {
      failed_.push_back(timer);
    }
    Poll(0);
  }
}

RespSocket::RespSocket(Poller& poller, int descriptor, rpc::Completion& on_close)
    : poller_(poller), descriptor_(descriptor), on_close_(&on_close) {
  if (epoll_event event{0, {this}};
      epoll_ctl(poller.epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) != 0) {
    Close();
  }
}

std::string RespSocket::PeerAddress() const {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> host{};
  if (getpeername(descriptor_, address, &size) == 0) {
    getnameinfo(address, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
  }
  return host.data();
}

void RespSocket::Read(std::span<char> buffer, rpc::Completion& done) {
  buffer_ = buffer;
  Await(read_, done);
}

void RespSocket::WriteAll(std::string_view bytes, rpc::Completion& done) {
  unwritten_ = bytes;
  Await(written_, done);
}

void RespSocket::Await(rpc::Completion*& slot, rpc::Completion& done) {
  slot = &done;
  descriptor_ < 0 ? Close() : UpdateInterest();
}

void RespSocket::UpdateInterest() {
  epoll_event event{(read_ != nullptr ? EPOLLIN : 0U) | (written_ != nullptr ? EPOLLOUT : 0U),
                    {this}};
  if (descriptor_ >= 0 && interest_ != event.events) {
    interest_ = event.events;
    epoll_ctl(poller_.epoll_.get(), EPOLL_CTL_MOD, descriptor_, &event);
  }
}

std::optional<std::size_t> RespSocket::TryWrite(std::string_view bytes) const {
  const ssize_t sent = send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN && errno != EINTR) {
    return std::nullopt;
  }
  return std::max<ssize_t>(sent, 0);
}

void RespSocket::OnEvents(std::uint32_t events) {
  bool broken = (events & (EPOLLERR | EPOLLHUP)) != 0;
  if ((events & EPOLLIN) != 0 && read_ != nullptr) {
    const ssize_t size =
        buffer_.data() == nullptr ? 1 : recv(descriptor_, buffer_.data(), buffer_.size(), 0);
    broken = size == 0 ? !stays_open_ : size < 0 && errno != EAGAIN && errno != EINTR;
    if (size >= 0 && !broken) {
      received_ = static_cast<std::size_t>(size);
      std::exchange(read_, nullptr)->OnCompletion(true);
    }
  }
  if ((events & EPOLLOUT) != 0 && written_ != nullptr) {
    const std::optional<std::size_t> sent = TryWrite(unwritten_);
    broken = broken || !sent.has_value();
    unwritten_.remove_prefix(sent.value_or(0));
    if (unwritten_.empty()) {
      std::exchange(written_, nullptr)->OnCompletion(true);
    }
  }
  broken ? Close() : UpdateInterest();
}

void RespSocket::Close() {
  if (descriptor_ >= 0) {
    epoll_ctl(poller_.epoll_.get(), EPOLL_CTL_DEL, descriptor_, nullptr);
    close(std::exchange(descriptor_, -1));
  }
  for (rpc::Completion** outstanding : {&read_, &written_, &on_close_}) {
    if (*outstanding != nullptr) {
      poller_.failed_.push_back(std::exchange(*outstanding, nullptr));
    }
  }
}

}  // namespace holdfast::resp
