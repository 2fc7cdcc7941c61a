// The processes that run a fleet's clients. A generator is started with the arguments
//
//   holdfast ENDPOINTS NAMESPACE TTL_MS CA_FILE TOKEN_FILE
//
// or, for the peer, `etcd ENDPOINTS PREFIX TTL_MS CA_FILE CERT_FILE KEY_FILE`. It runs until its
// standard input ends, from which it reads one command on each line:
//
//   hold COUNT RATE     Start COUNT clients, RATE each second, that each hold a lock of their own.
//   session COUNT RATE  The same, but each lock is on a session of its own.
//   wait COUNT RATE     The same, but all clients wait for one lock.
//   probe COUNT RATE    The same, but each client keeps acquiring and releasing its lock.
//   close COUNT RATE    End the newest COUNT clients in an orderly way.
//   reset               Start the latencies and least_left_ms again.
//   mark                Count every holder as stale until a renewal that it sends from now on.
//   report              Print one line of NAME=NUMBER words.
//
// A report counts the clients that are `running`, `held` and `stale`, and since the start those
// that `failed` or `lost` their lock, and the `connections`. `least_left_ms` is the closest that a
// holder came to its deadline. `p50_ms`, `p99_ms` and `max_ms` are the time until a client had its
// lock. An external generator needs only `hold`, and for the trial `queue` also `wait` and `close`.
// It may leave out the latencies and `connections`.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"

namespace holdfast::bench {

// Given as its first argument, this makes the program `holdfast-bench` a generator.
inline constexpr const char* kGeneratorArgument = "__fleet";

// Runs the built-in generator in this process.
Status RunFleetGenerator(const std::vector<std::string>& arguments);

// Clients that play the same role, in as many generators as their descriptors need.
class ClientGroup {
 public:
  using Report = std::map<std::string, double>;

  ClientGroup() = default;
  ClientGroup(const ClientGroup&) = delete;
  ClientGroup& operator=(const ClientGroup&) = delete;
  // Kills the generators.
  ~ClientGroup();

  // Runs `command`, and returns while the clients are still starting. Call it only once.
  Status Start(std::vector<std::string> command, const std::string& role, int count, double rate);
  // Makes all clients end, `rate` each second.
  Status Close(double rate) const { return SendShares("close", rate); }
  Status Send(const std::string& line) const;
  // Returns the sums of the generators' counts, and the worst of their times.
  Result<Report> Read() const;

  std::vector<pid_t> pids() const;

 private:
  struct Generator {
    pid_t pid = 0;
    int clients = 0;
    FileDescriptor socket;
  };

  Status SendShares(const std::string& command, double rate) const;

  std::deque<Generator> generators_;
};

}  // namespace holdfast::bench
