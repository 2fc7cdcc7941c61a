// Executes the commands of one client of an ExtensionServer, and keeps their replies in order. It
// knows the commands of the extension, and those that every Redis client sends, such as HELLO and
// PING. It does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "service/front/resp/command_extension.h"
#include "service/front/resp/resp_session.h"

namespace holdfast::resp {

class ExtensionSession {
 public:
  // Replies are appended to `output` as soon as all earlier ones are there. `id` is what CLIENT ID
  // returns. The references must outlive the session. `wake` is that of ReplyInbox, and must lead
  // to a call of TakeLateReplies().
  ExtensionSession(CommandExtension& extension, std::uint64_t id, std::string& output,
                   std::function<void()> wake)
      : extension_(extension),
        output_(output),
        inbox_(std::make_shared<ReplyInbox>(std::move(wake))) {
    session_.id = id;
  }

  // Executes a command, even while earlier ones are waiting. Returns false if the connection must
  // be closed after the replies so far.
  bool Execute(const std::vector<std::string_view>& arguments);
  // Queues an ERR reply.
  void AddError(const std::string& message);
  // Collects the replies that have arrived for waiting commands.
  void TakeLateReplies();

  // Returns the number of commands that are waiting, or were waiting and are behind one that is.
  std::size_t pending_count() const { return pending_.size(); }
  // Returns the size of the replies that are behind a waiting command.
  std::size_t held_back_bytes() const { return held_back_bytes_; }

 private:
  struct PendingCommand {
    bool is_waiting = true;
    // This holds the command's own reply, if any, and those up to the next pending command.
    std::string replies;
  };

  // Calls `write` with the writer for the reply to the current command.
  template <typename Write>
  void AddReply(const Write& write);

  CommandExtension& extension_;
  std::string& output_;
  const std::shared_ptr<ReplyInbox> inbox_;
  RespSession session_;
  std::deque<PendingCommand> pending_;
  std::uint32_t first_cookie_ = 0;  // This is the cookie of the first pending command.
  std::size_t held_back_bytes_ = 0;
};

}  // namespace holdfast::resp
