// Dispatches the commands of an ExtensionServer's client, and orders their replies.
#include "service/front/resp/extension_session.h"

#include <utility>

namespace holdfast::resp {

bool ExtensionSession::Execute(const std::vector<std::string_view>& arguments) {
  const std::string_view name = arguments.front();
  if (IsHttp(name)) {
    return false;
  }
  if (FindCommand(extension_.commands(), name) != nullptr) {
    RespWriter writer = NextWriter();
    if (CommandExtension::Retry retry = extension_.Execute(arguments, writer)) {
      pending_.push_back({std::move(retry), session_.version, {}});
    }
  } else if (std::string reply;
             AnswerSessionCommand({nullptr, extension_.commands()}, arguments, session_, reply)) {
    NextWriter().Raw(reply);
  } else {
    AddError("unknown command '" + std::string(name.substr(0, 64)) + "'");
  }
  return !session_.quit;
}

void ExtensionSession::RetryPending() {
  for (PendingCommand& command : pending_) {
    std::string reply;
    if (RespWriter writer(reply, command.version); command.retry && command.retry(writer)) {
      command.replies.insert(0, reply);
      command.retry = nullptr;
    }
  }
  for (; !pending_.empty() && !pending_.front().retry; pending_.pop_front()) {
    output_ += pending_.front().replies;
  }
}

}  // namespace holdfast::resp
