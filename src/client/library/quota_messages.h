// Between the keeper's messages and those of holdfast.v1.Quota.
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

// Who speaks.
struct Speaker {
  std::string name_space;
  std::string id;
  std::string region;
};

// What only the agent knows of a pool.
struct Local {
  MilliTokens balance = 0;
  std::optional<PoolRefusal> last_refusal;
};
using LocalOf = std::function<Local(const std::string& pool)>;

// `counted`: by the agent's clock since this start began.
client::RawRequest Encode(const Speaker& speaker, const bucket::Renew& renew,
                          const LocalOf& local_of, BootTime now, Duration counted);
client::RawRequest Encode(const Speaker& speaker, const bucket::Farewell& farewell);
client::RawRequest EncodeListen(const Speaker& speaker);

// The answer to that renewal. An error for what this agent cannot go on with: kBusy if another
// process runs under its id, kOverloaded if the service has too many agents.
Result<bucket::Answer> Decode(const Speaker& speaker, std::uint64_t start, std::uint64_t seq,
                              std::string_view body);

}  // namespace holdfast::client
