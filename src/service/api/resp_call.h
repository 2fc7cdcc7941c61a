// A verb as RESP has it: its name, and how its arguments become a request. docs/RESP.md is the
// reference. No protobuf here, so that it can be fuzzed alone.
#pragma once

#include <cstddef>
#include <string>

#include "holdfast/result.h"
#include "service/api/arguments.h"
#include "service/engine/front.h"

namespace holdfast::api {

// A call as far as it goes to the engine.
struct RespRequest {
  engine::Request request;
  std::string request_id;  // of an acquire, a campaign, an opened session
  bool waits = false;      // its answer may take as long as its caller is willing to wait
  bool async = false;      // answered at once, with the outcome as a push
};

struct RespCall {
  const char* name;  // in capitals
  // What follows the name, for the message of a call that does not fit.
  const char* usage;
  std::size_t positional;  // arguments that are never left out
  Result<RespRequest> (*read)(ArgumentReader& reader, const std::string& principal);
  bool lists = false;  // its answer may be large
};

extern const RespCall kAcquireCall;
extern const RespCall kReleaseCall;
extern const RespCall kRenewCall;
extern const RespCall kCancelCall;
extern const RespCall kDescribeCall;
extern const RespCall kListCall;
extern const RespCall kCheckCall;
extern const RespCall kAllotCall;
extern const RespCall kBreakCall;
extern const RespCall kCampaignCall;
extern const RespCall kProclaimCall;
extern const RespCall kResignCall;
extern const RespCall kLeaderCall;

extern const RespCall kOpenSessionCall;
extern const RespCall kKeepAliveCall;
extern const RespCall kCloseSessionCall;
extern const RespCall kDescribeSessionCall;

}  // namespace holdfast::api
