// Carries the replies of extension commands to their connections. A reply that is ready before its
// command returns is written in place, without a lock or a copy.
#include "service/front/resp/command_extension.h"

#include "common/base/check.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::resp {
namespace {

// The command that the current thread is executing.
struct RunningCommand {
  const ReplyInbox* inbox = nullptr;
  std::uint32_t cookie = 0;
  RespWriter* writer = nullptr;  // It is null once the command has its reply.
};

RunningCommand& CurrentCommand() {
  thread_local RunningCommand command;
  return command;
}

}  // namespace

void Responder::ReplyWithError(const Error& error) const {
  Reply([&](RespWriter& writer) { WriteError(error, writer); });
}

RespWriter* Responder::ClaimDirectWriter() const {
  RunningCommand& running = CurrentCommand();
  if (running.inbox != inbox_.get() || running.cookie != cookie_) {
    return nullptr;
  }
  HF_CHECK(running.writer != nullptr, "a command has two replies");
  return std::exchange(running.writer, nullptr);
}

void Responder::Post(std::string reply) const {
  std::unique_lock lock(inbox_->mutex_);
  inbox_->replies_.push_back({cookie_, std::move(reply)});
  if (inbox_->replies_.size() == 1) {
    lock.unlock();
    inbox_->wake_();
  }
}

bool ReplyInbox::Execute(CommandExtension& extension,
                         const std::vector<std::string_view>& arguments, std::uint32_t cookie,
                         RespWriter& writer) {
  RunningCommand& running = CurrentCommand();
  HF_CHECK(running.inbox == nullptr, "an extension command runs inside another");
  running = {this, cookie, &writer};
  extension.Execute(arguments, Responder(shared_from_this(), cookie, writer.version()));
  return std::exchange(running, {}).writer == nullptr;
}

std::vector<ReplyInbox::LateReply> ReplyInbox::TakeReplies() {
  const std::lock_guard lock(mutex_);
  return std::exchange(replies_, {});
}

}  // namespace holdfast::resp
