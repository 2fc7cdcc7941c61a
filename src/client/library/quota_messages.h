// Converts between the LeaseManager's messages (client/bucket/messages.h) and the protobuf messages
// of holdfast.v1.Quota.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "client/bucket/messages.h"
#include "client/library/decision_counter.h"
#include "client/library/machine.h"
#include "holdfast/result.h"

namespace holdfast::client {

// Identifies the agent in each request.
struct QuotaAgentInfo {
  std::string name_space;
  std::string id;
  std::string region;
};

// The state of a pool that the agent adds to its demand report.
struct LocalPoolState {
  MilliTokens balance = 0;
  std::optional<PoolRefusal> last_refusal;
};
using LocalStateFunction = std::function<LocalPoolState(const std::string& pool)>;

// Encodes a renewal. `elapsed` is the time on the agent's clock since its incarnation began.
client::RawRequest Encode(const QuotaAgentInfo& agent_info, const bucket::RenewRequest& renew,
                          const LocalStateFunction& get_local_state, BootTime now,
                          Duration elapsed);
client::RawRequest Encode(const QuotaAgentInfo& agent_info, const bucket::LeaveRequest& leave);
// Encodes the request that opens the stream of offer notifications.
client::RawRequest EncodeListen(const QuotaAgentInfo& agent_info);

// Decodes the response to the renewal with this `start` and `seq`. Fails with kBusy if another
// process runs under the agent's id, and with kOverloaded if the service has too many agents.
Result<bucket::RenewResponse> Decode(const QuotaAgentInfo& agent_info, std::uint64_t start,
                                     std::uint64_t seq, std::string_view body);

}  // namespace holdfast::client
