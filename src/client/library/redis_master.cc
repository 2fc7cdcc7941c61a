#include "client/library/redis_master.h"

#include <array>
#include <system_error>

#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::client {
namespace {

constexpr std::size_t kBallotsMax = 65'536;

Error OutOfReach(int number) {
  return UnavailableError(std::generic_category().message(number));
}

}  // namespace

RedisMaster::RedisMaster(RedisUrl url, Duration patience)
    : url_(std::move(url)),
      name_(url_.host + ":" + url_.port),
      patience_(patience),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      identity_{.master = name_},
      thread_([this] { Run(); }) {
  HF_CHECK(wake_ >= 0, "an eventfd");
}

RedisMaster::~RedisMaster() {
  Stop();
  close(wake_);
  if (socket_ >= 0) {
    close(socket_);
  }
}

void RedisMaster::Stop() {
  if (!stopping_.exchange(true)) {
    Wake();
    thread_.join();
  }
}

void RedisMaster::Wake() const {
  eventfd_write(wake_, 1);
}

void RedisMaster::Ask(const std::string& command, OnVote on_vote) {
  std::unique_lock lock(mutex_);
  if (asked_.size() >= kBallotsMax) {
    lock.unlock();
    return on_vote({.error = OutOfReach(ENOBUFS), .master = name_});
  }
  asked_.push_back({std::move(on_vote), clock_.Now()});
  out_ += command;
  SendLocked();
  if (!out_.empty()) {
    Wake();
  }
}

// An error shows to the reader.
void RedisMaster::SendLocked() {
  if (ready_ && !out_.empty()) {
    const ssize_t sent = send(socket_, out_.data(), out_.size(), MSG_NOSIGNAL);
    out_.erase(0, static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
  }
}

void RedisMaster::Run() {
  while (!stopping_) {
    std::unique_lock lock(mutex_);
    const bool idle = asked_.empty();
    lock.unlock();
    if (idle) {
      Await(0, Seconds(60));
      continue;
    }
    Status status = Dial();
    status = status.ok() ? Greet() : status;
    status = status.ok() ? Converse() : status;
    if (stopping_) {
      return;
    }
    lock.lock();
    ready_ = false;
    out_.clear();
    const std::deque<Asked> lost = std::exchange(asked_, {});
    lock.unlock();
    if (socket_ >= 0) {
      close(std::exchange(socket_, -1));
    }
    in_.clear();
    for (const Asked& asked : lost) {
      asked.on_vote({.error = status.error(), .master = name_});
    }
  }
}

bool RedisMaster::Await(short events, Duration at_most) {
  std::array<pollfd, 2> waits = {{{socket_, events, 0}, {wake_, POLLIN, 0}}};
  poll(waits.data(), waits.size(), static_cast<int>(ToMillis(at_most)) + 1);
  if (eventfd_t count = 0; waits[1].revents != 0) {
    eventfd_read(wake_, &count);
  }
  return waits[0].revents != 0;
}

bool RedisMaster::AwaitUntil(short events, BootTime deadline) {
  for (BootTime now = clock_.Now(); now < deadline && !stopping_; now = clock_.Now()) {
    if (Await(events, deadline - now)) {
      return true;
    }
  }
  return false;
}

Status RedisMaster::Dial() {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int failed = getaddrinfo(url_.host.c_str(), url_.port.c_str(), &hints, &found);
      failed != 0) {
    return UnavailableError(gai_strerror(failed));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, freeaddrinfo);
  int error = 0;
  for (; found != nullptr; found = found->ai_next) {
    socket_ = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    error = socket_ >= 0 && connect(socket_, found->ai_addr, found->ai_addrlen) == 0 ? 0 : errno;
    if (socklen_t size = sizeof error;
        error == EINPROGRESS && (!AwaitUntil(POLLOUT, clock_.Now() + patience_) ||
                                 getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) != 0)) {
      error = ETIMEDOUT;
    }
    if (const int on = 1; error == 0) {
      setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      return {};
    }
    if (socket_ >= 0) {
      close(std::exchange(socket_, -1));
    }
  }
  return OutOfReach(error);
}

Status RedisMaster::Receive() {
  std::array<char, 4096> piece{};
  const ssize_t size = recv(socket_, piece.data(), piece.size(), 0);
  if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) {
    return OutOfReach(size == 0 ? ECONNRESET : errno);
  }
  in_.append(piece.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  return {};
}

Result<std::string> RedisMaster::Say(const std::string& command) {
  if (send(socket_, command.data(), command.size(), MSG_NOSIGNAL) != std::ssize(command)) {
    return OutOfReach(ECONNRESET);
  }
  for (const BootTime deadline = clock_.Now() + patience_; AwaitUntil(POLLIN, deadline);) {
    if (const Status received = Receive(); !received.ok()) {
      return received.error();
    }
    if (const auto answer = TakeRedisAnswer(in_)) {
      return answer->kind == '+' || answer->kind == '$' ? Result<std::string>(answer->text)
                                                        : ErrorOf(*answer);
    }
  }
  return OutOfReach(ETIMEDOUT);
}

Status RedisMaster::Greet() {
  Result<std::string> said = std::string();
  if (!url_.user.empty() || !url_.password.empty()) {
    said = Say(url_.user.empty() ? RedisCommand({"AUTH", url_.password})
                                 : RedisCommand({"AUTH", url_.user, url_.password}));
  }
  said = said.ok() && url_.database != "0" ? Say(RedisCommand({"SELECT", url_.database})) : said;
  said = said.ok() ? Say(RedisCommand({"INFO", "server"})) : said;
  return said.ok() ? ReadRedisInfo(*said, clock_.Now(), identity_) : said.error();
}

Status RedisMaster::Converse() {
  while (!stopping_) {
    std::unique_lock lock(mutex_);
    ready_ = true;
    SendLocked();
    const short events = out_.empty() ? POLLIN : POLLIN | POLLOUT;
    const bool overdue = !asked_.empty() && clock_.Now() - asked_.front().at > patience_;
    lock.unlock();
    if (Status received = Await(events, overdue ? Duration{} : patience_ / 2) ? Receive()
                          : overdue ? OutOfReach(ETIMEDOUT)
                                    : Status();
        !received.ok()) {
      return received;
    }
    while (const auto answer = TakeRedisAnswer(in_)) {
      lock.lock();
      if (answer->kind == 0 || asked_.empty()) {
        return ErrorOf(*answer);
      }
      const OnVote on_vote = std::move(asked_.front().on_vote);
      asked_.pop_front();
      lock.unlock();
      Vote vote = identity_;
      vote.yes = answer->text == "OK" || answer->text == "1";
      vote.error = answer->kind == '-' ? std::optional(ErrorOf(*answer)) : std::nullopt;
      on_vote(vote);
    }
  }
  return {};
}

}  // namespace holdfast::client
