// Executes the commands of one client of an ExtensionServer, and keeps their replies in order. It
// knows the commands of the extension, and those that every Redis client sends, such as HELLO and
// PING. It does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "service/front/resp/command_extension.h"
#include "service/front/resp/resp_session.h"

namespace holdfast::resp {

class ExtensionSession {
 public:
  // Replies are appended to `output` as soon as all earlier ones are there. `id` is what CLIENT ID
  // returns. The references must outlive the session.
  ExtensionSession(CommandExtension& extension, std::uint64_t id, std::string& output)
      : extension_(extension), output_(output) {
    session_.id = id;
  }

  // Executes a command, even while earlier ones are waiting. Returns false if the connection must
  // be closed after the replies so far.
  bool Execute(const std::vector<std::string_view>& arguments);
  // Queues an ERR reply.
  void AddError(const std::string& message) { NextWriter().Error("ERR", message); }
  // Retries all waiting commands.
  void RetryPending();

  // Returns the number of commands that are waiting, or were waiting and are behind one that is.
  std::size_t pending_count() const { return pending_.size(); }

 private:
  struct PendingCommand {
    CommandExtension::Retry retry;  // This is empty once the command has its reply.
    int version = 2;
    // This holds the command's own reply, if any, and those up to the next pending command.
    std::string replies;
  };

  RespWriter NextWriter() {
    return {pending_.empty() ? output_ : pending_.back().replies, session_.version};
  }

  CommandExtension& extension_;
  std::string& output_;
  RespSession session_;
  std::deque<PendingCommand> pending_;
};

}  // namespace holdfast::resp
