// What the agent says to one Redis client, without sockets: HOLDFAST.ALLOW, CL.THROTTLE, and what
// every such client sends when it connects.
//
// Answers come from memory. Only the first commands with a new key of CL.THROTTLE wait, until its
// pool is made and has a lease; the answers behind them wait, too, as the protocol wants.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/quota/agent.h"
#include "agent/quota/throttle.h"
#include "agent/quota/throttle_pools.h"
#include "common/base/time.h"
#include "service/front/resp/resp_parser.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::agent {

// What all connections share.
struct RespDesk {
  std::function<Result<Taken>(const std::string& pool, MilliTokens cost)> take;
  ThrottlePools pools;
};

class RespTalk {
 public:
  // `id`: for humans. The desk outlives it.
  RespTalk(RespDesk& desk, std::uint64_t id) : desk_(desk) { session_.id = id; }

  // Takes every complete command at the start of `input`, and says how many bytes they had.
  std::size_t Read(std::string_view input, BootTime now);

  // The same for one command that somebody else has read, and that is of quota.
  static bool IsOfQuota(std::string_view name);
  void Run(const std::vector<std::string_view>& arguments, int version, BootTime now);

  // While an answer waits, Retry is to be called every few milliseconds.
  bool waits() const { return waiting_ > 0; }
  void Retry(BootTime now);

  // What was answered since the last call. To be asked when nothing waits.
  std::string TakeAnswers();
  // Nothing more is read; to be closed when the answers are sent.
  bool is_over() const { return is_over_; }

 private:
  using Arguments = std::vector<std::string_view>;
  struct Question {
    Throttle throttle;
    bool is_told = false;  // the agent knows that somebody wants tokens of this pool
  };
  // An answer that waits, and the finished ones behind it.
  struct Held {
    std::optional<Question> question;
    int version = 2;
    std::string answers;
  };

  void Execute(const Arguments& arguments, BootTime now);
  void Allow(const Arguments& arguments);
  void StartThrottle(const Arguments& arguments, BootTime now);
  // False: not yet.
  bool Answer(Question& question, BootTime now, resp::RespWriter& writer);
  Result<Taken> Take(Question& question);
  resp::RespWriter Writer() {
    return {held_.empty() ? answers_ : held_.back().answers, session_.version};
  }

  RespDesk& desk_;
  resp::RespParser parser_;
  resp::RespSession session_;
  std::string answers_;  // before the first that waits
  std::deque<Held> held_;
  std::size_t waiting_ = 0;
  bool is_over_ = false;
};

}  // namespace holdfast::agent
