// What a connection does only at an agent.
#include "service/api/arguments.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {

void RespConnection::NameSender() {
  if (loop().agent_hooks() != nullptr && session_.caller != nullptr) {
    ActFor(std::make_shared<const engine::Sender>(
        engine::Sender{session_.caller->authorization, session_.id, on_socket_, linger_}));
    redis_->ActFor(sender());
  }
}

// HOLDFAST.LINGER time|forever, and the commands of the guest.
bool RespConnection::ExecuteAtAgent(const std::vector<std::string_view>& arguments) {
  if (guest_ != nullptr && guest_->Takes(arguments.front())) {
    OnGuestAnswer(guest_->Run(arguments, session_.version));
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
  NameSender();
  Answer([](RespWriter& writer) { writer.Simple("OK"); });
  return true;
}

void RespConnection::OnGuestAnswer(const std::optional<std::string>& answer) {
  constexpr Duration kRetryEach = Millis(10);
  guest_runs_ = !answer.has_value();
  if (guest_runs_) {
    poller_.After(kRetryEach, Owed(guest_step_));
  } else {
    Answer([&](RespWriter& writer) { writer.Raw(*answer); });
  }
}

void RespConnection::OnGuestDue(bool ok) {
  if (ok && !dropped_) {
    OnGuestAnswer(guest_->Retry());
    FlushSlots();
    loop().FlushLater(*this);
  }
}

}  // namespace holdfast::resp
