// The methods of RespConnection that only an agent uses: it tags requests with the local process
// that sent them, and serves HOLDFAST.LINGER and the commands of an extension.
#include "service/api/arguments.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {

void RespConnection::UpdateSender() {
  if (loop().agent_hooks() != nullptr && session_.caller != nullptr) {
    ActFor(std::make_shared<const engine::Sender>(
        engine::Sender{session_.caller->authorization, session_.id, on_socket_, linger_}));
    redis_->SetSender(sender());
  }
}

// Returns false if the command is neither `HOLDFAST.LINGER time|forever` nor one of the extension.
bool RespConnection::ExecuteAtAgent(const std::vector<std::string_view>& arguments) {
  if (extension_ != nullptr && FindCommand(extension_->commands(), arguments.front()) != nullptr) {
    std::string reply;
    RespWriter writer(reply, session_.version);
    extension_retry_ = extension_->Execute(arguments, writer);
    ContinueExtensionCommand(reply);
    return true;
  }
  if (!api::EqualsIgnoringCase(arguments.front(), "HOLDFAST.LINGER")) {
    return false;
  }
  const auto linger = front::ParseLinger(arguments.size() == 2 ? arguments[1] : "");
  if (!linger.ok()) {
    AnswerError(linger.error());
    return true;
  }
  linger_ = *linger;
  UpdateSender();
  Answer([](RespWriter& writer) { writer.Simple("OK"); });
  return true;
}

// Schedules a retry if the command is still waiting, and otherwise queues its reply.
void RespConnection::ContinueExtensionCommand(std::string_view reply) {
  if (extension_retry_) {
    poller_.After(CommandExtension::kRetryInterval, Owed(extension_step_));
  } else {
    Answer([&](RespWriter& writer) { writer.Raw(reply); });
  }
}

void RespConnection::OnExtensionTimer(bool ok) {
  if (!ok || stream_.is_closed()) {
    return;
  }
  std::string reply;
  if (RespWriter writer(reply, session_.version); extension_retry_(writer)) {
    extension_retry_ = nullptr;
  }
  ContinueExtensionCommand(reply);
  FlushSlots();
  loop().FlushLater(*this);
}

}  // namespace holdfast::resp
