// What every Redis client expects of a connection beside the verbs: who it is, which version of the
// protocol it speaks, PING, INFO, COMMAND and the like. No I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/api/auth.h"
#include "service/front/resp/resp_writer.h"

namespace holdfast::resp {

struct RespCommand {
  std::string_view name;       // in capitals
  std::size_t positional = 0;  // arguments that it needs
};

// What a connection leads to.
struct RespService {
  const api::Authenticator* authenticator = nullptr;  // null: nobody has to say who he is
  const std::vector<RespCommand>& commands;           // beside those of the connection
  bool locks = false;                                 // it serves Redis lock libraries
};

struct RespSession {
  static constexpr std::size_t kNameMax = 128;

  std::uint64_t id = 0;  // of the connection, for humans
  int version = 2;
  std::string name;                           // CLIENT SETNAME
  std::shared_ptr<const api::Caller> caller;  // null: must authenticate first, if anybody must
  std::string authorization;  // The header that the token of the last AUTH stands for, if any.
  bool subscribed = false;
  bool quit = false;                   // close when everything is answered
  std::optional<Error> refused_token;  // set by a failed AUTH or HELLO, for the audit log
};

// Answers a command of the connection. False if it is none; then nothing was written.
bool AnswerSessionCommand(const RespService& service,
                          const std::vector<std::string_view>& arguments, RespSession& session,
                          std::string& out);

// The command with this name, in any case; null if there is none.
const RespCommand* FindCommand(const std::vector<RespCommand>& commands, std::string_view name);

// The first word of a request that a browser sends for any web page: its lines would be commands.
bool IsHttp(std::string_view word);

}  // namespace holdfast::resp
