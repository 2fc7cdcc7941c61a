// The RESP form of an API method: its name, and how its arguments become a request.
// docs/reference/resp.md is the reference. This code does not use protobuf, so that it can be
// fuzzed alone.
#pragma once

#include <cstddef>
#include <string>

#include "holdfast/result.h"
#include "service/api/arguments.h"
#include "service/engine/front.h"

namespace holdfast::api {

// The part of a RESP command that goes to the engine.
struct RespRequest {
  engine::Request request;
  std::string request_id;  // It is set for an acquire, a campaign or a new session.
  bool waits = false;      // The reply may take as long as the caller is willing to wait.
  bool async = false;      // The reply is sent at once, and the outcome follows as a push.
};

struct RespCall {
  const char* name;  // In upper case.
  // The arguments after the name, for the error message of a malformed command.
  const char* usage;
  std::size_t positional;  // The number of required arguments.
  Result<RespRequest> (*read)(ArgumentReader& reader, const std::string& principal);
  bool lists = false;  // Whether the reply may be large.
};

extern const RespCall kAcquireCall;
extern const RespCall kAcquireSharedCall;
extern const RespCall kReleaseCall;
extern const RespCall kRenewCall;
extern const RespCall kCancelCall;
extern const RespCall kDescribeCall;
extern const RespCall kListCall;
extern const RespCall kCheckCall;
extern const RespCall kAllotCall;
extern const RespCall kBreakCall;
extern const RespCall kBreakHolderCall;
extern const RespCall kHoldersCall;
extern const RespCall kCampaignCall;
extern const RespCall kProclaimCall;
extern const RespCall kResignCall;
extern const RespCall kLeaderCall;

extern const RespCall kOpenSessionCall;
extern const RespCall kKeepAliveCall;
extern const RespCall kCloseSessionCall;
extern const RespCall kDescribeSessionCall;

}  // namespace holdfast::api
