// What the wrapper and its supervisor say to each other, over a pair of sockets that keeps message
// boundaries. Both are forks of one program, so messages are plain structs. The end of the wrapper,
// however it comes, is the end of the stream at the supervisor's side, and the other way round.
#pragma once

#include <cstdint>
#include <optional>
#include <type_traits>
#include <utility>

#include <sys/types.h>

#include "client/exec/supervision.h"
#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::exec {

struct ToSupervisor {
  // kTyped: a signal that the terminal has sent to the process group that the command began in.
  enum class Kind { kStart, kLease, kRevoked, kLost, kSignal, kTyped };
  static constexpr std::size_t kLeaseIdSize = 64;
  static constexpr std::size_t kRunKeySize = 257;

  Kind kind = Kind::kLease;
  int signal = 0;       // kSignal, kTyped
  BootTime deadline{};  // kStart, kLease, kRevoked
  // kStart
  StopTimes times;
  std::uint64_t fencing_token = 0;
  std::uint64_t fence_token = 0;  // For a shared hold, this is its generation.
  std::optional<std::uint32_t> slot;
  char lease_id[kLeaseIdSize] = {};  // with a 0 behind it
  char run_key[kRunKeySize] = {};    // The same. It is empty unless the command runs once.
};

struct ToWrapper {
  enum class Kind {
    kStopped,     // the command is suspended, by `signal`
    kContinued,   // it goes on
    kLeftovers,   // `names` are stopped, which the command has left behind
    kStragglers,  // so many were killed, and are still there
    kEnded,       // nobody is left
  };
  static constexpr std::size_t kNamesSize = 256;

  Kind kind = Kind::kEnded;
  std::size_t stragglers = 0;  // kLeftovers, kStragglers
  int signal = 0;
  char names[kNamesSize] = {};  // with a 0 behind them
  // kEnded
  int wait_status = 0;  // kLeftovers too
  int exec_error = 0;   // of execve; 0: the command ran
  bool started = false;
  bool stopped_work = false;  // See Supervision::has_stopped_work.
  StopReason reason = StopReason::kNone;
};

struct LinkEnds {
  FileDescriptor wrapper;
  FileDescriptor supervisor;
};
// Closed on exec.
Result<LinkEnds> MakeLink();

// False: the other side is gone, or does not read.
bool SendBytes(int file, const void* message, std::size_t size);
enum class Received { kMessage, kNothing, kGone };
Received ReceiveBytes(int file, void* message, std::size_t size);

// Neither blocks.
template <typename Message>
bool Send(int file, const Message& message) {
  static_assert(std::is_trivially_copyable_v<Message>);
  return SendBytes(file, &message, sizeof message);
}
template <typename Message>
Received Receive(int file, Message& message) {
  static_assert(std::is_trivially_copyable_v<Message>);
  return ReceiveBytes(file, &message, sizeof message);
}

}  // namespace holdfast::exec
