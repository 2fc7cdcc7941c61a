#include "service/front/resp/resp_verbs.h"

#include <utility>

#include "common/base/lock_name.h"
#include "service/api/arguments.h"
#include "service/api/table.h"
#include "service/core/validate.h"
#include "service/front/resp/limit_commands.h"
#include "service/redis_locks/connection_state.h"

namespace holdfast::resp {

const std::vector<RespVerb>& AllVerbs() {
  static const std::vector<RespVerb> verbs = [] {
    std::vector<RespVerb> all;
    for (const api::Row& row : api::Table()) {
      if (row.resp != nullptr) {
        all.push_back({row.resp, row.verb.access, row.resp->name});
      }
    }
    return all;
  }();
  return verbs;
}

const std::vector<RespCommand>& AllCommands() {
  static const std::vector<RespCommand> commands = [] {
    std::vector<RespCommand> all;
    for (const RespVerb& verb : AllVerbs()) {
      all.push_back({verb.call->name, verb.call->positional});
    }
    all.insert(all.end(), LimitCommands().begin(), LimitCommands().end());
    for (const redis_locks::Command& command : redis_locks::Commands()) {
      all.push_back({command.name, static_cast<std::size_t>(std::abs(command.arity) - 1)});
    }
    for (const redis_locks::ConnectionState::StateCommand& command :
         redis_locks::ConnectionState::StateCommands()) {
      all.push_back({command.name, static_cast<std::size_t>(std::abs(command.arity) - 1)});
    }
    return all;
  }();
  return commands;
}

const RespVerb* FindVerb(std::string_view name) {
  for (const RespVerb& verb : AllVerbs()) {
    if (api::EqualsIgnoringCase(name, verb.name)) {
      return &verb;
    }
  }
  return nullptr;
}

Result<api::RespRequest> ReadCall(const RespVerb& verb, std::span<const std::string_view> arguments,
                                  const std::string& principal) {
  const api::RespCall& call = *verb.call;
  if (arguments.size() < call.positional) {
    return InvalidArgument(
        "arguments", call.usage,
        std::string("wrong number of arguments, usage: ") + call.name + " " + call.usage);
  }
  api::ArgumentReader reader(arguments);
  return call.read(reader, principal);
}

Result<WatchCall> ReadWatchCall(const std::vector<std::string_view>& arguments) {
  api::ArgumentReader reader(arguments);
  WatchCall call;
  call.filter.name_space = reader.Options([&] {
    if (reader.Take("PREFIX")) {
      call.filter.prefix = EscapedLockPrefix(reader.Text("prefix"));
    } else if (reader.Take("EXACT")) {
      call.filter.prefix = EscapedLockName(reader.Text("resource"));
      call.filter.exact = true;
    } else if (reader.Take("AFTER")) {
      call.after_index = reader.Number("after_index");
    } else {
      return false;
    }
    return true;
  });
  if (call.filter.exact && reader.status().ok()) {
    if (const Status named = core::ValidateLockName(call.filter.prefix); !named.ok()) {
      return named.error();
    }
  }
  // A prefix of a watch obeys the rules of a prefix of a list.
  const auto checked = reader.Finish(core::Query(core::List{.name_space = call.filter.name_space,
                                                            .prefix = call.filter.prefix,
                                                            .page_size = 0,
                                                            .after = {}}));
  if (!checked.ok()) {
    return checked.error();
  }
  return call;
}

}  // namespace holdfast::resp
