#include "common/grpc/new_connections.h"

#include <array>
#include <span>
#include <utility>

#include <sys/epoll.h>
#include <sys/socket.h>

#include "common/base/check.h"

namespace holdfast::net {

NewConnections::NewConnections(OnDetected on_detected)
    : on_detected_(std::move(on_detected)), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  HF_CHECK(epoll_.ok(), "an epoll instance can be created");
}

void NewConnections::Add(NewConnection connection) {
  const int descriptor = connection.descriptor.get();
  // This is edge-triggered, because the bytes stay in the socket.
  epoll_event event{EPOLLIN | EPOLLRDHUP | EPOLLET, {.fd = descriptor}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0) {
    waiting_.emplace(descriptor, std::move(connection));
    ProcessInput();
  }
}

void NewConnections::ProcessInput() {
  std::array<epoll_event, 64> events{};
  const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  for (const epoll_event& event :
       std::span(events).first(count > 0 ? static_cast<std::size_t>(count) : 0)) {
    Detect(event.data.fd, (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
  }
}

void NewConnections::Detect(int descriptor, bool input_ended) {
  std::array<char, kDetectionBytesMax> first{};
  const ssize_t size = recv(descriptor, first.data(), first.size(), MSG_PEEK);
  const std::optional<HttpVersion> version =
      size > 0 ? DetectHttpVersion({first.data(), static_cast<std::size_t>(size)}) : std::nullopt;
  if (!version.has_value() && !input_ended) {
    return;
  }
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  auto node = waiting_.extract(descriptor);
  HF_CHECK(!node.empty(), "only waiting connections have events");
  if (version.has_value()) {
    on_detected_(*version, std::move(node.mapped()));
  }
}

std::size_t NewConnections::CloseLate(std::chrono::steady_clock::time_point now) {
  return std::erase_if(waiting_, [this, now](const auto& entry) {
    const bool is_late = now >= entry.second.deadline;
    if (is_late) {
      epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, entry.first, nullptr);
    }
    return is_late;
  });
}

}  // namespace holdfast::net
