// Serves the agent's quota commands (resp_commands.h) over the Redis protocol, either on a port of
// their own or as an extension of the RESP front that also serves locks.
#pragma once

#include <memory>
#include <string>

#include "agent/quota/agent.h"
#include "agent/quota/throttle_pools.h"
#include "holdfast/result.h"
#include "service/front/resp/command_extension.h"
#include "service/front/resp/extension_server.h"

namespace holdfast::agent {

struct RespFrontOptions {
  std::string listen;      // This HOST:PORT is used only by StartRespFront.
  std::string name_space;  // The pools of CL.THROTTLE are created in this namespace.
  ThrottlePools::Options pools;
};

// Returns the quota commands for one RESP server. The agent must outlive them.
std::shared_ptr<resp::CommandExtension> MakeQuotaExtension(Agent& agent,
                                                           const RespFrontOptions& options);

// Starts a server for the quota commands alone. The agent must outlive it.
Result<std::unique_ptr<resp::ExtensionServer>> StartRespFront(Agent& agent,

                                                              const RespFrontOptions& options);

}  // namespace holdfast::agent
