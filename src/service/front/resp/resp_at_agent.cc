// The methods of RespConnection that only an agent uses: it tags requests with the local process
// that sent them, and serves HOLDFAST.LINGER and the commands of an extension.
#include "service/api/arguments.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {

void RespConnection::UpdateSender() {
  if (loop().agent_hooks() != nullptr && session_.caller != nullptr) {
    ActFor(std::make_shared<const engine::Sender>(engine::Sender{session_.caller->authorization,
                                                                 session_.id, on_socket_, linger_,
                                                                 certificate_.is_own_account}));
    redis_->SetSender(sender());
  }
}

// Returns false if the command is neither `HOLDFAST.LINGER time|forever` nor about quota.
bool RespConnection::ExecuteAtAgent(const std::vector<std::string_view>& arguments) {
  if (extension_ != nullptr && FindCommand(extension_->commands(), arguments.front()) != nullptr) {
    ExecuteExtension(arguments);
    return true;
  }
  if (FindLimitCommand(arguments.front()) != LimitCommand::kNone) {
    AnswerError({ErrorCode::kUnsupported,
                 "this agent does not serve quota: start it with `--throttle central`, or with "
                 "`--region` for leased pools",
                 "", ""});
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

void RespConnection::ExecuteExtension(const std::vector<std::string_view>& arguments) {
  if (inbox_ == nullptr) {
    inbox_ = std::make_shared<ReplyInbox>(wake_);
  }
  // A command needs a slot only if it waits, or is behind one that does.
  const bool is_first = slots_.empty();
  const std::uint32_t cookie = (CookieOfLast() + 1) & kCookieMask;
  RespWriter writer(is_first ? stream_.output() : NewSlot().reply, session_.version);
  if (!inbox_->Execute(*extension_, arguments, cookie, writer)) {
    (is_first ? NewSlot() : slots_.back()).of_extension = true;
  } else if (!is_first) {
    held_back_ += slots_.back().reply.size();
  }
}

void RespConnection::TakeExtensionReplies() {
  if (inbox_ == nullptr || stream_.is_closed()) {
    return;
  }
  for (ReplyInbox::LateReply& late : inbox_->TakeReplies()) {
    Slot& slot = SlotOf(late.cookie);
    slot.of_extension = false;
    slot.reply = std::move(late.bytes);
    held_back_ += slot.reply.size();
  }
  FlushSlots();
}

}  // namespace holdfast::resp
