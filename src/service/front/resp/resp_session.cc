#include "service/front/resp/resp_session.h"

#include <algorithm>

#include "service/api/arguments.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::resp {
namespace {

using Arguments = std::vector<std::string_view>;

// What the version fields claim, for clients that look before they use a feature.
constexpr const char* kRedisVersion = "7.0.0";
// From this one on, lock libraries use SET IFEQ and DELEX instead of transactions.
constexpr const char* kVersionForLocks = "8.4.0";

struct Answering {
  const RespService& service;
  const Arguments& arguments;
  RespSession& session;
  std::string& out;

  RespWriter writer() const { return {out, session.version}; }
  bool must_authenticate() const {
    return service.authenticator != nullptr && session.caller == nullptr;
  }
  std::string_view word(std::size_t at) const {
    return at < arguments.size() ? arguments[at] : std::string_view();
  }
};

void WrongNumber(const Answering& a) {
  a.writer().Error("ERR", "wrong number of arguments for " + std::string(a.word(0).substr(0, 64)));
}

// True if the token is right; else the error is written.
bool Authenticate(const Answering& a, std::string_view token) {
  if (a.service.authenticator == nullptr || a.service.authenticator->IsOpen()) {
    a.writer().Error("ERR", "AUTH was called, but this server has no identities configured");
    return false;
  }
  const std::string header = "Bearer " + std::string(token);
  api::Credentials credentials;
  credentials.authorization = header;
  auto caller = a.service.authenticator->Authenticate(credentials);
  if (!caller.ok() && caller.error().code == ErrorCode::kUnavailable) {
    RespWriter writer = a.writer();
    WriteError(caller.error(), writer);
    return false;
  }
  if (!caller.ok()) {
    a.session.refused_token = caller.error();
    a.writer().Error("WRONGPASS", "the token does not match any configured identity");
    return false;
  }
  a.session.caller = std::move(*caller);
  a.session.authorization = header;
  return true;
}

// AUTH [user] token: the token alone says who it is.
void Auth(const Answering& a) {
  if (a.arguments.size() != 2 && a.arguments.size() != 3) {
    WrongNumber(a);
  } else if (Authenticate(a, a.arguments.back())) {
    a.writer().Simple("OK");
  }
}

bool SetName(const Answering& a, std::string_view name) {
  const bool graphic =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
  if (name.size() > RespSession::kNameMax || !graphic) {
    a.writer().Error("ERR", "a client name must have at most 128 characters and no spaces");
    return false;
  }
  a.session.name = std::string(name);
  return true;
}

// HELLO [version [AUTH user token] [SETNAME name]]
void Hello(const Answering& a) {
  int version = a.session.version;
  std::size_t next = 1;
  if (next < a.arguments.size()) {
    if (a.word(next) != "2" && a.word(next) != "3") {
      a.writer().Error("NOPROTO", "unsupported protocol version, only 2 and 3 are supported");
      return;
    }
    version = a.word(next) == "3" ? 3 : 2;
    ++next;
  }
  while (next < a.arguments.size()) {
    if (api::EqualsIgnoringCase(a.word(next), "AUTH") && next + 2 < a.arguments.size()) {
      if (!Authenticate(a, a.word(next + 2))) {
        return;
      }
      next += 3;
    } else if (api::EqualsIgnoringCase(a.word(next), "SETNAME") && next + 1 < a.arguments.size()) {
      if (!SetName(a, a.word(next + 1))) {
        return;
      }
      next += 2;
    } else {
      a.writer().Error("ERR", "syntax error in HELLO");
      return;
    }
  }
  if (a.must_authenticate()) {
    a.writer().Error("NOAUTH", "HELLO must be called with AUTH, or after it");
    return;
  }
  a.session.version = version;
  RespWriter writer = a.writer();
  RespMap map(writer);
  map.Add("server", "holdfast")
      .Add("version", a.service.locks ? kVersionForLocks : HOLDFAST_VERSION)
      .Add("proto", version)
      .Add("id", static_cast<std::int64_t>(a.session.id))
      .Add("mode", "standalone")
      .Add("role", "master");
  map.Key("modules").Array(0);
  map.Add("holdfast_version", HOLDFAST_VERSION);
  map.WriteTo(writer);
}

void Client(const Answering& a) {
  const std::string_view what = a.word(1);
  RespWriter writer = a.writer();
  if (api::EqualsIgnoringCase(what, "SETNAME") && a.arguments.size() == 3) {
    if (SetName(a, a.word(2))) {
      writer.Simple("OK");
    }
  } else if (api::EqualsIgnoringCase(what, "GETNAME")) {
    writer.Bulk(a.session.name);
  } else if (api::EqualsIgnoringCase(what, "ID")) {
    writer.Integer(static_cast<std::int64_t>(a.session.id));
  } else if (api::EqualsIgnoringCase(what, "SETINFO") && a.arguments.size() == 4) {
    writer.Simple("OK");  // which library it is does not matter here
  } else if (api::EqualsIgnoringCase(what, "TRACKING")) {
    writer.Error("ERR",
                 "CLIENT TRACKING is not supported, because a cached lock can be out of date: turn "
                 "off client-side caching, for example with DisableCache in rueidis");
  } else {
    writer.Error("ERR", "CLIENT supports only SETNAME, GETNAME, ID and SETINFO");
  }
}

void Info(const Answering& a) {
  std::string text = "# Server\r\nredis_version:";
  text += a.service.locks ? kVersionForLocks : kRedisVersion;
  text += "\r\nredis_mode:standalone\r\nholdfast_version:" HOLDFAST_VERSION
          "\r\n\r\n# Persistence\r\nloading:0\r\n\r\n# Replication\r\nrole:master\r\n";
  a.writer().Bulk(text);
}

void WriteCommand(const RespCommand& command, RespWriter& writer) {
  std::string name(command.name);
  std::transform(name.begin(), name.end(), name.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  writer.Array(6);
  writer.Bulk(name);
  writer.Integer(-static_cast<std::int64_t>(1 + command.positional));  // at least so many
  writer.Array(0);
  // No keys in the sense of Redis: nothing to route by.
  writer.Integer(0);
  writer.Integer(0);
  writer.Integer(0);
}

void Command(const Answering& a) {
  RespWriter writer = a.writer();
  const std::string_view what = a.word(1);
  if (a.arguments.size() == 1) {
    writer.Array(a.service.commands.size());
    for (const RespCommand& command : a.service.commands) {
      WriteCommand(command, writer);
    }
  } else if (api::EqualsIgnoringCase(what, "COUNT")) {
    writer.Integer(static_cast<std::int64_t>(a.service.commands.size()));
  } else if (api::EqualsIgnoringCase(what, "DOCS")) {
    writer.Map(0);
  } else if (api::EqualsIgnoringCase(what, "INFO")) {
    writer.Array(a.arguments.size() - 2);
    for (std::size_t i = 2; i < a.arguments.size(); ++i) {
      const RespCommand* command = FindCommand(a.service.commands, a.word(i));
      if (command == nullptr) {
        writer.Null();
      } else {
        WriteCommand(*command, writer);
      }
    }
  } else {
    writer.Error("ERR", "COMMAND supports only COUNT, DOCS and INFO");
  }
}

void Ping(const Answering& a) {
  if (a.session.subscribed && a.session.version == 2) {
    a.writer().Array(2);
    a.writer().Bulk("pong");
    a.writer().Bulk(a.word(1));
  } else if (a.arguments.size() == 1) {
    a.writer().Simple("PONG");
  } else if (a.arguments.size() == 2) {
    a.writer().Bulk(a.word(1));
  } else {
    WrongNumber(a);
  }
}

void Echo(const Answering& a) {
  if (a.arguments.size() == 2) {
    a.writer().Bulk(a.word(1));
  } else {
    WrongNumber(a);
  }
}

// Of an agent, which has one database.
void Select(const Answering& a) {
  if (a.arguments.size() == 2 && a.word(1) == "0") {
    a.writer().Simple("OK");
  } else {
    a.writer().Error("ERR", "DB index is out of range");
  }
}

void Quit(const Answering& a) {
  a.session.quit = true;
  a.writer().Simple("OK");
}

struct Entry {
  std::string_view name;
  bool before_auth;
  void (*answer)(const Answering&);
};

constexpr Entry kEntries[] = {
    {"PING", false, Ping},     {"HELLO", true, Hello},    {"AUTH", true, Auth},
    {"CLIENT", false, Client}, {"INFO", false, Info},     {"COMMAND", false, Command},
    {"ECHO", false, Echo},     {"SELECT", false, Select}, {"QUIT", true, Quit},
};

}  // namespace

bool AnswerSessionCommand(const RespService& service,
                          const std::vector<std::string_view>& arguments, RespSession& session,
                          std::string& out) {
  for (const Entry& entry : kEntries) {
    if (api::EqualsIgnoringCase(arguments.front(), entry.name)) {
      const Answering answering{service, arguments, session, out};
      if (answering.must_authenticate() && !entry.before_auth) {
        answering.writer().Error("NOAUTH", "authentication required");
      } else {
        entry.answer(answering);
      }
      return true;
    }
  }
  return false;
}

const RespCommand* FindCommand(const std::vector<RespCommand>& commands, std::string_view name) {
  const auto found = std::find_if(commands.begin(), commands.end(), [&](const RespCommand& one) {
    return api::EqualsIgnoringCase(name, one.name);
  });
  return found == commands.end() ? nullptr : &*found;
}

bool IsHttp(std::string_view word) {
  return api::EqualsIgnoringCase(word, "POST") || api::EqualsIgnoringCase(word, "HOST:");
}

}  // namespace holdfast::resp
