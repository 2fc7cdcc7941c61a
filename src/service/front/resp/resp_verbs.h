// The native verbs, from the tables of the API, and how they answer. docs/reference/resp.md is the
// reference. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/api/resp_call.h"
#include "service/core/command.h"
#include "service/core/view.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"
#include "service/front/resp/resp_error.h"
#include "service/front/resp/resp_session.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::resp {

struct RespVerb {
  const api::RespCall* call;
  api::Access access;
  std::string_view name;  // The call's name, whose length is then computed only once.
};

// The verb with this name, in any case; null if it is none of ours.
const RespVerb* FindVerb(std::string_view name);
const std::vector<RespVerb>& AllVerbs();
// The same, the rate limit commands and the commands of Redis locks, as COMMAND tells of them.
const std::vector<RespCommand>& AllCommands();

// `arguments` without the name. kInvalidArgument names the argument and its limit. What it returns
// has passed core::Validate.
Result<api::RespRequest> ReadCall(const RespVerb& verb, std::span<const std::string_view> arguments,
                                  const std::string& principal);
// The answer to such a call, or its error (resp_error.h). `request_id` as in the RespRequest.
void WriteReply(const std::string& request_id, engine::Reply& reply, RespWriter& writer);

struct WatchCall {
  engine::WatchFilter filter;
  std::uint64_t after_index = 0;
};
// [PREFIX p | EXACT name] [AFTER index] [NAMESPACE ns]
Result<WatchCall> ReadWatchCall(const std::vector<std::string_view>& arguments);
// As a push of version 3; `watch` is what the client knows it by.
void WriteWatchItem(std::int64_t watch, const engine::WatchItem& item, RespWriter& writer);

}  // namespace holdfast::resp
