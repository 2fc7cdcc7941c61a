// Lets another component add its own commands to a RESP server. An agent uses this for its quota
// commands, HOLDFAST.ALLOW and CL.THROTTLE.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::resp {

// One extension serves all connections of a server, and is called only on that server's thread.
class CommandExtension {
 public:
  // Retries a command that is waiting. Returns true if it has written the reply, and otherwise
  // writes nothing. The server calls it once per kRetryInterval, or drops it if the client leaves.
  using Retry = std::function<bool(RespWriter&)>;
  static constexpr Duration kRetryInterval = Millis(10);

  virtual ~CommandExtension() = default;

  virtual const std::vector<RespCommand>& commands() const = 0;

  // Executes a command whose name is in commands(). It either writes the reply and returns an empty
  // function, or writes nothing and returns the function that completes the command later.
  virtual Retry Execute(const std::vector<std::string_view>& arguments, RespWriter& writer) = 0;
};

// The additional options of the RESP front of an agent that serves locks.
struct AgentExtras {
  // This replaces each client's address as the owner of its Redis locks.
  std::string host;
  std::shared_ptr<CommandExtension> extension;  // This may be null.
};

}  // namespace holdfast::resp
