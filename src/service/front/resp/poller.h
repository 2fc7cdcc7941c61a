// Sockets and timers of the RESP front, straight on epoll. Asio needs a second system call for each
// read, which here is each command, and a twentieth of its time. For one thread, but Wake.
//
// Every completion that is given comes exactly once, and never within the call that takes it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "common/grpc/completion.h"

namespace holdfast::resp {

class RespSocket;

class Poller {
 public:
  // `woken` comes after each Wake, or after several.
  explicit Poller(rpc::Completion& woken);
  ~Poller();
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  void Wake() const;
  void After(Duration time, rpc::Completion& done);
  // Waits for something, and completes all that is ready.
  void Turn();
  // Completes what closed sockets owe, and fails the timers.
  void RunOut();

 private:
  friend class RespSocket;
  using Clock = std::chrono::steady_clock;
  int Poll(int millis);

  const int epoll_;
  const int wake_;
  rpc::Completion& woken_;
  std::multimap<Clock::time_point, rpc::Completion*> timers_;
  std::vector<rpc::Completion*> failed_;
};

// To be destroyed only when it owes nothing.
class RespSocket {
 public:
  // Takes the descriptor, which does not block. `gone` fails when it is broken or closed.
  RespSocket(Poller& poller, int descriptor, rpc::Completion& gone);
  ~RespSocket() = default;
  RespSocket(const RespSocket&) = delete;
  RespSocket& operator=(const RespSocket&) = delete;

  int descriptor() const { return descriptor_; }
  std::string PeerAddress() const;
  // One of each at a time. With the room `{}`, it only waits until something is there.
  void Read(std::span<char> room, rpc::Completion& done);
  std::size_t received() const { return received_; }
  void WriteAll(std::string_view bytes, rpc::Completion& done);
  // As much as fits now. Nothing: it is broken.
  std::optional<std::size_t> WriteSome(std::string_view bytes) const;
  void Close();

 private:
  friend class Poller;
  void OnEvents(std::uint32_t events);
  void Await(rpc::Completion*& slot, rpc::Completion& done);
  void Watch();

  Poller& poller_;
  int descriptor_;
  std::uint32_t watched_ = 0;
  rpc::Completion* gone_;
  rpc::Completion* read_ = nullptr;
  rpc::Completion* written_ = nullptr;
  std::span<char> room_;
  std::size_t received_ = 0;
  std::string_view unwritten_;
};

}  // namespace holdfast::resp
