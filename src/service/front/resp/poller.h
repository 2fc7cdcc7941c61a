// The event loop of the RESP servers: sockets and timers directly on epoll. Asio needs a second
// system call for each read, which costs about 5 % of the time of a command. Only Wake may be
// called from another thread.
//
// Each completion that is passed in runs exactly once, and never inside the call that takes it.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/grpc/completion.h"

namespace holdfast::resp {

class RespSocket;

class Poller {
 public:
  // `on_wake` runs after Wake. Several calls of Wake may be merged into one.
  explicit Poller(rpc::Completion& on_wake);
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  void Wake() const;
  // Runs `done` after `time`. A timer cannot be cancelled.
  void After(Duration time, rpc::Completion& done);
  // Runs `done`, which is slow, at the end of a RunOnce. Each of those runs only the newest such
  // completion, so that a burst of them delays neither the sockets nor a later one.
  void Defer(rpc::Completion& done) { deferred_.push_back(&done); }
  // Makes a deferred completion fail. This must be done for all of them before Drain.
  void CancelDeferred(rpc::Completion& done);
  // Waits for an event or a timer, and runs all completions that are ready.
  void RunOnce();
  // Makes the current RunOnce return without polling again. A completion calls this after slow
  // work, so that a series of such completions does not delay the end of the turn.
  void EndRunEarly() { ends_early_ = true; }
  // Fails all timers, and runs the outstanding completions of closed sockets.
  void Drain();

 private:
  friend class RespSocket;
  using Clock = std::chrono::steady_clock;
  int Poll(int millis);

  const FileDescriptor epoll_;
  const FileDescriptor wake_;
  rpc::Completion& on_wake_;
  std::multimap<Clock::time_point, rpc::Completion*> timers_;
  std::vector<rpc::Completion*> failed_;
  std::deque<rpc::Completion*> deferred_;
  bool ends_early_ = false;
};

// A socket on a Poller. It may be destroyed only when none of its completions is outstanding.
class RespSocket {
 public:
  // Takes ownership of a non-blocking descriptor. `on_close` runs, with false, when the socket
  // breaks or is closed.
  RespSocket(Poller& poller, int descriptor, rpc::Completion& on_close);
  ~RespSocket() = default;
  RespSocket(const RespSocket&) = delete;
  RespSocket& operator=(const RespSocket&) = delete;

  int descriptor() const { return descriptor_; }
  std::string PeerAddress() const;
  // At most one read and one write may be outstanding. With an empty buffer, Read only waits until
  // the socket is readable. The end of the input closes the socket.
  void Read(std::span<char> buffer, rpc::Completion& done);
  // Makes the end of the input complete a read with 0 bytes instead.
  void StayOpenAtEndOfInput() { stays_open_ = true; }
  // Returns the number of bytes of the last read.
  std::size_t received() const { return received_; }
  void WriteAll(std::string_view bytes, rpc::Completion& done);
  // Writes as much as fits without blocking, and returns the count. Returns nullopt if the socket
  // is broken.
  std::optional<std::size_t> TryWrite(std::string_view bytes) const;
  // Closes the socket, and fails its outstanding completions.
  void Close();

 private:
  friend class Poller;
  void OnEvents(std::uint32_t events);
  void Await(rpc::Completion*& slot, rpc::Completion& done);
  void UpdateInterest();

  Poller& poller_;
  int descriptor_;
  std::uint32_t interest_ = 0;
  bool stays_open_ = false;
  rpc::Completion* on_close_;
  rpc::Completion* read_ = nullptr;
  rpc::Completion* written_ = nullptr;
  std::span<char> buffer_;
  std::size_t received_ = 0;
  std::string_view unwritten_;
};

}  // namespace holdfast::resp
