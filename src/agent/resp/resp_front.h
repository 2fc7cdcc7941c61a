// Serves the agent's quota commands (resp_commands.h) over the Redis protocol, either on a port of
// their own or as an extension of the RESP front that also serves locks.
#pragma once

#include <memory>

#include "agent/limiter/agent.h"
#include "agent/resp/resp_commands.h"
#include "holdfast/result.h"
#include "service/front/resp/command_extension.h"
#include "service/front/resp/extension_server.h"

namespace holdfast::agent {

// Returns the quota commands for one RESP server. The agent must outlive them.
std::shared_ptr<resp::CommandExtension> MakeQuotaExtension(Agent& agent,
                                                           const RespFrontOptions& options);

// Starts a server for the quota commands alone. The agent must outlive it.
Result<std::unique_ptr<resp::ExtensionServer>> StartRespFront(Agent& agent,
                                                              const RespFrontOptions& options);

}  // namespace holdfast::agent
