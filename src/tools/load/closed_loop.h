// A closed-loop load generator for any protocol that responds in order. Each client sends its next
// request when it has the response to the last one. The generator uses one thread and does as
// little as it can, because it shares the machine with the servers.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

// Encrypts one connection. It does no I/O, so that TLS costs no further system calls.
class Cipher {
 public:
  virtual ~Cipher() = default;
  // These consume all of their input, and append what it yields to `out`.
  virtual Status Encrypt(std::string_view plaintext, std::string& out) = 0;
  virtual Status Decrypt(std::string_view ciphertext, std::string& out) = 0;
};

// A connected socket whose TLS handshake, if it has one, is complete.
struct ClientSocket {
  FileDescriptor descriptor;
  std::unique_ptr<Cipher> tls = {};
};

// Runs one operation after another. An operation has one or more requests, such as an acquire and
// its release.
class LoadClient {
 public:
  enum class Progress : std::uint8_t { kIncomplete, kNextRequest, kOperationDone };

  virtual ~LoadClient() = default;
  virtual void BeginOperation(LoadTime now) = 0;
  // Appends the next request of the current operation.
  virtual void AppendRequest(std::string& out) = 0;
  // Removes the response from the front of `in` and records it, unless it is incomplete. An error
  // ends the load.
  virtual Result<Progress> TakeResponse(std::string_view& in, Recorder& recorder, LoadTime now) = 0;
};

// Runs one load, either for a time with Measure(), or for a number of operations with Start().
class ClosedLoop {
 public:
  // Says whether Measure() waits, for 5 s at most, for the operations that are open at the end.
  enum class Ending : std::uint8_t { kDrain, kAtOnce };

  ClosedLoop();
  ~ClosedLoop();

  void AddConnection(ClientSocket socket);
  // Adds a client to the latest connection. The requests of its clients are pipelined.
  void AddClient(std::unique_ptr<LoadClient> client);
  // A server closes a connection that stays silent, and thousands of TLS handshakes take longer
  // than it waits. So call this after each connection has got its clients. From time to time, it
  // runs an unrecorded operation on the connections that are new or have long been idle.
  Status KeepConnectionsOpen();

  // Runs the warm-up and the measurement from now on, regardless of `options.begin`.
  Result<LoadResult> Measure(Recorder::Options options, Ending ending);
  // Sends the first requests of this many operations, which are not recorded. Drain() runs them.
  Status Start(std::uint64_t operations);
  // Serves the connections until no request is unanswered, for 5 s at most.
  Status Drain();

  std::uint64_t unanswered() const { return unanswered_; }

 private:
  class Connection;

  static constexpr Duration kKeepOpenInterval = Millis(100);

  Status BeginOperations(LoadTime now);

  LoadLoop loop_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::optional<Recorder> recorder_;
  // No operation begins after `end_`, or when none is left.
  LoadTime end_ = LoadTime::max();
  std::uint64_t operations_left_ = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t unanswered_ = 0;
  // A load that connects quickly needs no such operations.
  LoadTime next_keep_open_ = LoadClock::now() + kKeepOpenInterval;
};

}  // namespace holdfast::bench
