// Validates the commands and queries for Redis keys.
#include "service/core/keys/messages.h"

#include "common/base/lock_name.h"
#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr std::size_t kSha1Digits = 40;

// Checks the steps that follow those about keys.
Status CheckMessagesAndToken(const ChangeKeys& command) {
  std::size_t messages = 0;
  std::size_t tokens = 0;
  std::size_t key_bytes = 0;
  for (const KeyStep& step : command.steps) {
    if (step.IsAboutKey() && messages + tokens > 0) {
      return InvalidArgument("keys", "keys before messages", "the steps are out of order");
    }
    messages += step.action == KeyAction::kPublish ? 1 : 0;
    tokens += step.action == KeyAction::kDrawToken ? 1 : 0;
    key_bytes += step.IsAboutKey() ? step.resource.size() : 0;
  }
  if (messages > 0 && key_bytes > kMessageKeyBytesMax) {
    return InvalidArgument("messages", "at most 4096 bytes of escaped names",
                           "a script or transaction that publishes uses too many keys");
  }
  return First({CheckRange(messages, 0, kMessagesAtOnceMax, "messages"),
                CheckRange(tokens, 0, 1, "tokens"),
                CheckRange(command.steps.size() - messages - tokens, messages + tokens > 0 ? 0 : 1,
                           kKeysAtOnceMax, "keys")});
}

}  // namespace

const char* KeyActionName(KeyAction action) {
  constexpr std::array kNames = {"KEEP", "GRANT", "RETIME", "END", "PUBLISH", "DRAW_TOKEN"};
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
    if (step.IsAboutKey() && std::exchange(previous, step.resource) >= step.resource) {
      return InvalidArgument("keys", "each key once, sorted by name", "the keys are out of order");
    }
  }
  return First(
      {CheckMessagesAndToken(command), CheckText(command.owner, kOwnerBytesMax, "owner"),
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

Status Check(const FlushKeys& command) {
  return CheckLength(command.from, kLockNameBytesMax, "from");
}

Status Check(const ScanKeys& query) {
  for (const std::string& prefix : query.prefixes) {
    if (Status valid = CheckLength(prefix, kLockNameBytesMax, "prefix"); !valid.ok()) {
      return valid;
    }
  }
  return First({CheckRange(query.prefixes.size(), 0, kEntriesExaminedMax, "prefixes"),
                CheckLength(query.from, kLockNameBytesMax, "from"),
                CheckRange(query.page_size, 1, kListPageMax, "page_size")});
}

Status Check(const FindScript& query) {
  return CheckLength(query.sha1, kSha1Digits, "sha1");
}

}  // namespace holdfast::core
