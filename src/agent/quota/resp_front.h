// The Redis protocol for the processes around an agent, on a thread of its own (resp_talk.h).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/quota/agent.h"
#include "agent/quota/throttle_pools.h"
#include "holdfast/result.h"
#include "service/front/resp/command_extension.h"

namespace holdfast::agent {

class RespFront {
 public:
  struct Options {
    std::string listen;      // HOST:PORT; port 0 takes a free one
    std::string name_space;  // of the agent
    ThrottlePools::Options pools;
  };

  // The agent has to outlive it.
  static Result<std::unique_ptr<RespFront>> Start(Agent& agent, const Options& options);
  // Cuts the connections.
  ~RespFront();
  RespFront(const RespFront&) = delete;
  RespFront& operator=(const RespFront&) = delete;

  // HOST:PORT with the port that it has.
  const std::string& address() const;

 private:
  class Impl;
  explicit RespFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// The same commands for the connections of another front, which has one thread. `listen` is not
// looked at. The agent has to outlive them.
std::function<std::unique_ptr<resp::Guest>()> GuestsOf(Agent& agent,
                                                       const RespFront::Options& options);

}  // namespace holdfast::agent
