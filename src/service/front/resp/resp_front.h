// The RESP front: native verbs over the Redis protocol, on one thread of its own. The fast path:
// everything that one turn of its loop read goes to the engine as one batch, and what the batch
// answered goes out with one write for each connection.
#pragma once

#include <memory>
#include <string>

#include "common/tls/tls_context.h"
#include "holdfast/result.h"
#include "service/front/front_handle.h"
#include "service/front/resp/command_extension.h"
#include "service/front/resp/resp_timeouts.h"

namespace holdfast::resp {

// kUnavailable when it cannot listen. Clients must use TLS if `tls` is not null, which must then
// outlive the front. The caller has checked that the address is protected well enough.
Result<std::unique_ptr<front::FrontHandle>> StartRespFront(const front::FrontContext& context,
                                                           const std::string& listen,
                                                           const RespTimeouts& timeouts,
                                                           const tls::ServerSessionFactory* tls);

// Of an agent: it does not listen, and is given its connections.
std::unique_ptr<front::FrontHandle> StartRespFront(const front::FrontContext& context,
                                                   AgentExtras extras);

}  // namespace holdfast::resp
