// Dispatches the commands of an ExtensionServer's client, and orders their replies.
#include "service/front/resp/extension_session.h"

#include "common/base/check.h"

namespace holdfast::resp {

template <typename Write>
void ExtensionSession::AddReply(const Write& write) {
  std::string& target = pending_.empty() ? output_ : pending_.back().replies;
  const std::size_t before = target.size();
  RespWriter writer(target, session_.version);
  write(writer);
  held_back_bytes_ += pending_.empty() ? 0 : target.size() - before;
}

bool ExtensionSession::Execute(const std::vector<std::string_view>& arguments) {
  const std::string_view name = arguments.front();
  if (IsHttp(name)) {
    return false;
  }
  if (FindCommand(extension_.commands(), name) != nullptr) {
    const std::uint32_t cookie = first_cookie_ + static_cast<std::uint32_t>(pending_.size());
    bool has_reply = false;
    AddReply([&](RespWriter& writer) {
      has_reply = inbox_->Execute(extension_, arguments, cookie, writer);
    });
    if (!has_reply) {
      pending_.emplace_back();
    }
  } else if (std::string reply;
             AnswerSessionCommand({nullptr, extension_.commands()}, arguments, session_, reply)) {
    AddReply([&](RespWriter& writer) { writer.Raw(reply); });
  } else {
    AddError("unknown command '" + std::string(name.substr(0, 64)) + "'");
  }
  return !session_.quit;
}

void ExtensionSession::AddError(const std::string& message) {
  AddReply([&](RespWriter& writer) { writer.Error("ERR", message); });
}

void ExtensionSession::TakeLateReplies() {
  for (const ReplyInbox::LateReply& late : inbox_->TakeReplies()) {
    PendingCommand& command = pending_.at(late.cookie - first_cookie_);
    HF_CHECK(command.is_waiting, "a command has two replies");
    command.is_waiting = false;
    command.replies.insert(0, late.bytes);
    held_back_bytes_ += late.bytes.size();
  }
  for (; !pending_.empty() && !pending_.front().is_waiting; pending_.pop_front()) {
    output_ += pending_.front().replies;
    held_back_bytes_ -= pending_.front().replies.size();
    ++first_cookie_;
  }
}

}  // namespace holdfast::resp
