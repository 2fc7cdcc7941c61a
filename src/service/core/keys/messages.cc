// Validates the commands and queries for Redis keys.
#include "service/core/keys/messages.h"

#include "common/base/lock_name.h"
#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr std::size_t kSha1Digits = 40;

}  // namespace

const char* KeyActionName(KeyAction action) {
  constexpr std::array kNames = {"KEEP", "GRANT", "RETIME", "END"};
  return kNames.at(static_cast<std::size_t>(action) - 1);
}

Status Check(const ChangeKeys& command) {
  std::string_view previous;
  for (const KeyStep& step : command.steps) {
    if (Status valid = First({ValidateLockName(step.resource),
                              CheckLength(step.value, kKeyValueBytesMax, "value"),
                              CheckRange(step.Lifetime(), kKeyTtlMin, kKeyTtlMax, "ttl")});
        !valid.ok()) {
      return valid;
    }
    if (std::exchange(previous, step.resource) >= step.resource) {
      return InvalidArgument("keys", "each key once, sorted by name", "the keys are out of order");
    }
  }
  return First(
      {CheckRange(command.steps.size(), 1, kKeysAtOnceMax, "keys"),
       CheckText(command.owner, kOwnerBytesMax, "owner"),
       CheckRange(command.client.client_id.size(), 1, kClientIdBytesMax, "client.client_id"),
       CheckClient(command.client)});
}

Status Check(const KeepScript& command) {
  return First({CheckText(command.sha1, kSha1Digits, "sha1"),
                CheckLength(command.text, kScriptBytesMax, "script")});
}

Status Check(const AllotToken& command) {
  return ValidateLockName(command.resource);
}

Status Check(const ReadKeys& query) {
  for (const std::string& resource : query.resources) {
    if (Status valid = CheckLength(resource, kLockNameBytesMax, "resource"); !valid.ok()) {
      return valid;
    }
  }
  return CheckRange(query.resources.size(), 1, kKeysAtOnceMax, "keys");
}

Status Check(const FindScript& query) {
  return CheckLength(query.sha1, kSha1Digits, "sha1");
}

}  // namespace holdfast::core
