// A closed-loop load of rate limit decisions over the Redis protocol or HTTP. It uses one thread,
// checks every reply, and fails at the first one that it does not expect.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

// The load replaces the end of this word with the number of a key. Keys have 36 bytes, like a UUID.
inline constexpr std::string_view kKeyPlaceholder = "00000000-0000-4000-8000-############";
// A reply to HOLDFAST.ALLOW that admits the request starts with these elements.
inline constexpr std::string_view kAllowAdmits = "$7\r\nallowed\r\n:1\r\n";

// A server, and the command that asks it for one decision.
struct DecisionTarget {
  std::string name;
  int port = 0;
  std::vector<pid_t> pids;  // The processes that work on a decision.
  std::string command;      // It is encoded, and may contain kKeyPlaceholder once.
  std::string_view admits;  // The first elements of a reply that admits.
  // The reasons for which HOLDFAST.ALLOW may refuse without failing the load.
  std::vector<std::string_view> expected_refusals{};
  // If true, `command` is an HTTP request, and `admits` is the start of a response's body.
  bool is_http = false;
  std::string ca{};  // Unless it is empty, the load uses TLS and trusts this file.
};

struct LoadShape {
  int connections = 1;
  int outstanding = 1;  // Per connection.

  // Returns a text such as "64 x 1".
  std::string ToString() const;
};

// Chooses the number of each request's key.
class KeySequence {
 public:
  // Picks random numbers below `count`.
  static KeySequence Random(std::uint64_t count) { return KeySequence(count); }
  // Counts up from 0, so that no key is used twice.
  static KeySequence Distinct() { return KeySequence(0); }

  std::uint64_t Next() { return count_ == 0 ? next_++ : random_() % count_; }

 private:
  explicit KeySequence(std::uint64_t count) : count_(count) {}

  std::uint64_t count_;
  std::uint64_t next_ = 0;
  std::mt19937_64 random_;
};

struct DecisionResult {
  double per_second = 0;
  LatencySummary latency;  // SendDecisions() leaves it empty.
  // The remaining members also cover the warm-up.
  double admitted_share = 0;
  std::vector<double> cpu_us;  // The CPU time per decision of each of the target's processes.
  double generator_cpu_us = 0;
};

// Sends requests for `warm_up` and then for `measured`.
Result<DecisionResult> MeasureDecisions(const DecisionTarget& target, LoadShape shape,
                                        KeySequence& keys, Duration warm_up, Duration measured);
// Sends exactly `count` requests, and waits for their replies.
Result<DecisionResult> SendDecisions(const DecisionTarget& target, LoadShape shape,
                                     KeySequence& keys, std::uint64_t count);

std::string EncodeCommand(std::initializer_list<std::string_view> words);
// Sends one command on a new connection, and returns the text of the reply. It fails unless the
// reply is of this kind, such as ':' for an integer.
Result<std::string> CallOnce(int port, char kind, std::initializer_list<std::string_view> words);

}  // namespace holdfast::bench
